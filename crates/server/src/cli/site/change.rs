//! The commands that change the active site or the guard. The store has their rules, and each may be run again.

use std::time::Duration;

use base::clock::wall_time;
use base::digest::Digest;
use node::peers::{Contact, SITES_LEVEL};
use prose::duration::{precise, rounded};
use store::site::{Database, Phase, SiteName};
use store::{AuditEntry, Member, SiteReader, Sites};
use telemetry::audit::{Event, action};

use super::say;
use crate::config::site::{Change, Guard, Named, OTHER_SITE, TakeOver};

/// How long the standby may take to show a change.
const REPLAY_TIME: Duration = Duration::from_secs(15);
/// Longer than the default of `functions.drainTimeout`.
const DRAIN_TIME: Duration = Duration::from_secs(90);

/// The databases that a command changes.
struct Target {
    sites: Sites,
    /// The same, with the patience for nodes that drain.
    draining: Sites,
    /// The own one, as it was before the command.
    before: Database,
}

impl Target {
    async fn open(Change { timeout, databases }: &Change) -> Result<Self, String> {
        let (own, other) = (databases.own()?, databases.sites.other()?);
        let before = SiteReader::new(&own).read().await;
        let before = before.map_err(|error| format!("--store {own}: {error}"))?;
        let sites = |patience| Sites::new(&own, other.as_ref(), timeout.unwrap_or(patience));
        Ok(Self { sites: sites(REPLAY_TIME), draining: sites(DRAIN_TIME), before })
    }
}

pub(super) async fn init(asked: &Named) -> Result<(), String> {
    let name = asked.own_name()?;
    let Target { mut sites, before, .. } = Target::open(&asked.change).await?;
    let are_upgraded = |members: &[Member]| match running(members, |it| it.is_below(SITES_LEVEL)) {
        Some(old) => Err(format!("upgrade all nodes first; these do not know of sites: {old}")),
        None => Ok(()),
    };
    let text = name.to_string();
    let digest = Digest::of(&text).as_str().to_owned();
    let is_elsewhere = |it: &Contact| it.settings.get("--site").is_some_and(|site| *site != digest);
    let accept = |members: &[Member]| match running(members, is_elsewhere) {
        Some(nodes) => Err(format!(
            "these nodes have another --site than {name}, and would stop; correct the name, or theirs: {nodes}"
        )),
        None => are_upgraded(members),
    };
    let entry = audit_entry(action::INIT_SITES, name.as_str(), String::new());
    let site = sites.init(name, accept, entry).await?;
    say(&match before.site {
        Some(_) => format!("The database has sites already, and {} is active.", site.active),
        None => format!(
            "{name} is the active site. Give each node --site with the name of its site, and --other-site with the other database."
        ),
    });
    Ok(())
}

pub(super) async fn guard(asked: &Guard) -> Result<(), String> {
    let Target { mut sites, before, .. } = Target::open(&asked.change).await?;
    let active = before.site.as_ref().map_or("", |site| site.active.as_str());
    let entry = |detail: &str| audit_entry(action::SET_SITE_GUARD, active, detail.to_owned());
    let Some(span) = asked.span.0 else {
        sites
            .guard_off(asked.force, entry(if asked.force { "off, by force" } else { "off" }))
            .await?;
        say("The guard is off. A take-over needs --other-site-is-stopped now.");
        if asked.force {
            say(
                "If the other site has not seen this, a take-over there still trusts the guard, and both sites would work.",
            );
        }
        return Ok(());
    };
    let is_blind = |it: &Contact| !it.address.is_empty() && !it.settings.contains_key(OTHER_SITE);
    if let Some(blind) = running(&before.members, is_blind).filter(|_| before.site.is_some()) {
        return Err(format!(
            "a guard would stop these nodes; restart them with --site and --other-site first: {blind}"
        ));
    }
    sites.guard(span, entry(&precise(span))).await?;
    let span = precise(span);
    say(&format!(
        "The guard is {span}: {active} stops when the other site has confirmed nothing for so long."
    ));
    if !asked.change.databases.sites.has_other() {
        say(
            "Without --other-site, this command has not checked that the standby follows; see `steadfast site status`.",
        );
    }
    Ok(())
}

pub(super) async fn hand_over(asked: &Named) -> Result<(), String> {
    let Target { mut sites, mut draining, before } = Target::open(&asked.change).await?;
    let to = receiver(asked.name.as_ref(), asked.change.databases.sites.name.as_ref(), &before)?;
    let from = before.site.as_ref().map_or("", |site| site.active.as_str());
    let entry = audit_entry(action::HAND_OVER_SITE, to.as_str(), format!("from {from}"));
    if sites.hand_over(to, entry).await?.phase == Phase::Working {
        say(&format!(
            "{to} is the active site, and its nodes work on this database. Do not promote the standby."
        ));
        return Ok(());
    }
    say(&format!(
        "The work goes to {to}. Waiting until all nodes have left, and the standby shows that."
    ));
    if !is_known(to, &before, &asked.change).await {
        say(&format!(
            "Check the name {to} before you promote: no node with it is seen to wait, though a pooler may hide them. If it is wrong, run this command again with the right one."
        ));
    }
    draining.finish_hand_over().await?;
    say(&format!(
        "The standby has everything, so promote now. The nodes of {to} start by themselves."
    ));
    Ok(())
}

/// Whether a site has worked before, or its nodes are seen to wait. Otherwise nothing could check its name.
async fn is_known(name: &SiteName, before: &Database, change: &Change) -> bool {
    if before.site.as_ref().is_some_and(|site| site.previous.as_ref() == Some(name)) {
        return true;
    }
    let Ok(Some(other)) = change.databases.sites.other() else { return false };
    let mut reader = SiteReader::new(&other);
    reader.read().await.is_ok_and(|standby| standby.waiting.contains(name))
}

/// The site that a hand-over is for. `own` is `--site`.
fn receiver<'n>(
    named: Option<&'n SiteName>,
    own: Option<&'n SiteName>,
    database: &Database,
) -> Result<&'n SiteName, String> {
    let unnamed = || "name the site that should work: steadfast site hand-over NAME".to_owned();
    let to = named.or(own).ok_or_else(unnamed)?;
    let (Some(own), Some(site)) = (own, &database.site) else { return Ok(to) };
    if named.is_none() && *own == site.active && site.phase == Phase::Working {
        return Err(format!("{own} is active already; {}", unnamed()));
    }
    if ![Some(to), Some(&site.active), site.previous.as_ref()].contains(&Some(own)) {
        let active = &site.active;
        return Err(format!(
            "--site {own}: the active site of this database is {active}; nothing has changed"
        ));
    }
    Ok(to)
}

pub(super) async fn take_over(asked: &TakeOver) -> Result<(), String> {
    let name = asked.named.own_name()?;
    let Target { mut sites, .. } = Target::open(&asked.named.change).await?;
    let Some(plan) = sites.plan_take_over(name, asked.other_site_is_stopped).await? else {
        say(&format!("{name} is the active site already."));
        return Ok(());
    };
    let from = plan.from.clone();
    if let Some(age) = plan.last_commit_age.map(rounded) {
        say(&format!(
            "The last commit of {from} in this database is {age} old. What {from} did after it is lost."
        ));
    }
    if !plan.wait.is_zero() {
        say(&format!("Waiting {} until the guard has stopped {from}.", rounded(plan.wait)));
    }
    let how = if asked.other_site_is_stopped {
        "which the operator has stopped"
    } else {
        "after its guard"
    };
    let entry = audit_entry(action::TAKE_OVER_SITE, name.as_str(), format!("from {from}, {how}"));
    let entry = AuditEntry { time: wall_time().after(plan.wait).0, ..entry };
    let generation = sites.take_over(plan, entry).await?.generation;
    say(&format!(
        "{name} is the active site, with generation {generation}. Its nodes start by themselves."
    ));
    say(&format!(
        "Before you rewind the database of {from}, `steadfast site lost --old URL` lists what only it has."
    ));
    Ok(())
}

/// The names of the members that run and are meant. `None` if there are none.
fn running(members: &[Member], is_meant: impl Fn(&Contact) -> bool) -> Option<String> {
    let meant = members.iter().filter(|it| it.holds_lease() && is_meant(&Contact::of(it)));
    let names = Vec::from_iter(meant.map(|member| member.name.as_str()));
    (!names.is_empty()).then(|| names.join(", "))
}

/// The database has checked the operator's right, so the entry names the user of this machine.
fn audit_entry(action: &'static str, site: &str, detail: String) -> AuditEntry {
    let (user, host) = (whoami::username(), whoami::hostname());
    let principal = format!("operator:{}@{}", user.unwrap_or_default(), host.unwrap_or_default());
    let subject = format!("Site {site}");
    let event = Event { principal: principal.into(), action, subject, detail, ..Event::default() };
    event.done_at(wall_time())
}
