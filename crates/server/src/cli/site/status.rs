//! `steadfast site status`: what the databases of both sites say.

use std::process::ExitCode;
use std::time::Duration;

use prose::duration::{precise, rounded};
use store::site::{Database, GuardState, Phase, Site};
use store::{Member, PostgresAddress, SiteReader};

use super::say;
use crate::cli::NEEDS_ATTENTION;
use crate::cli::json::{self, Json, object};
use crate::cli::page::{Look, printable};
use crate::cli::words::{counted, of_millis, rfc_3339};
use crate::config::TextOrJson;
use crate::config::site::Status;

/// One site's database.
struct Side {
    address: String,
    read: Result<Database, String>,
}

impl Side {
    async fn read(address: &PostgresAddress) -> Self {
        Self { address: address.to_string(), read: SiteReader::new(address).read().await }
    }

    fn is_standby(&self) -> bool {
        self.read.as_ref().is_ok_and(|database| database.is_standby)
    }
}

struct Both {
    own: Side,
    other: Option<Side>,
}

pub(super) async fn status(asked: &Status, look: Look) -> Result<ExitCode, String> {
    let (own, other) = (asked.databases.own()?, asked.databases.sites.other()?);
    let mut both = Both { own: Side::read(&own).await, other: None };
    if let Some(other) = &other {
        both.other = Some(Side::read(other).await);
        // The standby comes last, so that commits between the two reads do not look like a lag.
        if both.own.is_standby() {
            both.own = Side::read(&own).await;
        }
    }
    if let (Err(error), None) = (&both.own.read, both.databases().next()) {
        return Err(format!("--store {own}: {error}"));
    }
    match asked.output {
        TextOrJson::Text => both.lines(look).iter().for_each(|line| say(line)),
        TextOrJson::Json => say(json::document(&both.json()).trim_end()),
    }
    Ok(ExitCode::from(if both.problems().is_empty() { 0 } else { NEEDS_ATTENTION }))
}

impl Both {
    fn sides(&self) -> impl Iterator<Item = (&'static str, &Side)> {
        let other = self.other.as_ref().map(|other| ("Other site", other));
        [("This site", &self.own)].into_iter().chain(other)
    }

    fn databases(&self) -> impl Iterator<Item = &Database> {
        self.sides().filter_map(|(_, side)| side.read.as_ref().ok())
    }

    /// The newer of the two rows, with its database.
    fn newest(&self) -> Option<(&Site, &Database)> {
        let rows = self.databases().filter_map(|it| Some((it.site.as_ref()?, it)));
        rows.max_by_key(|(site, it)| {
            (site.generation, site.phase != Phase::Superseded, !it.is_standby, site.revision)
        })
    }

    /// The age of the standby's last commit, if it lacks a later one. `None` unless there are a primary and a standby.
    fn lag(&self) -> Option<Duration> {
        let primary = self.databases().find(|it| !it.is_standby)?;
        let standby = self.databases().find(|it| it.is_standby)?;
        let is_shown = |member: &Member| {
            standby.members.iter().any(|it| it.id == member.id && it.commits >= member.commits)
        };
        let revision = |database: &Database| database.site.as_ref().map(|site| site.revision);
        let has_all =
            primary.members.iter().all(is_shown) && revision(standby) >= revision(primary);
        if has_all { Some(Duration::ZERO) } else { standby.last_commit_age }
    }

    fn problems(&self) -> Vec<String> {
        let unread = self.sides().filter(|(_, side)| side.read.is_err());
        let unread = unread.map(|(_, side)| {
            format!("{} cannot be read; see `steadfast runbook lost-site`.", side.address)
        });
        let mut problems = Vec::from_iter(unread);
        let Some((Site { active, phase, id, .. }, _)) = self.newest() else { return problems };
        let is_unread = !problems.is_empty();
        if let Some(span) =
            self.newest().and_then(|(site, _)| site.guard_in_force()).filter(|_| is_unread)
        {
            problems.push(format!(
                "Without its standby, the guard stops {active} after {}.",
                precise(span)
            ));
        }
        if self.databases().any(|it| it.site.as_ref().is_some_and(|site| site.id != *id)) {
            problems.push(
                "The databases belong to different clusters; correct --other-site.".to_owned(),
            );
        } else if self.databases().any(|it| it.site.is_none()) {
            problems.push("Only one of the databases has sites; check both URLs with their schemas, and the replication.".to_owned());
        } else if self.other.as_ref().is_some_and(|other| {
            other.address == self.own.address && other.is_standby() == self.own.is_standby()
        }) {
            problems.push(
                "--store and --other-site name the same database; correct one of them.".to_owned(),
            );
        } else if self.databases().filter(|it| !it.is_standby).count() > 1 {
            problems.push(format!(
                "Both databases accept writes, so {active} has no standby; see `steadfast runbook lost-site`."
            ));
        }
        let is_held = |it: &Database| {
            let guard = it.site.as_ref().and_then(Site::guard_in_force);
            !it.is_standby
                && it.waiting.contains(active)
                && guard.zip(self.lag()).is_some_and(|(guard, lag)| lag > guard / 2)
        };
        if self.databases().any(is_held) {
            problems.push(format!("The guard stops {active}, because the standby is behind; see `steadfast runbook lost-site`."));
        }
        if *phase == Phase::Working
            && self.databases().filter(|it| it.is_standby).count() == 1
            && self.databases().count() == 2
        {
            // The nodes of the active site belong to the primary, and all others to the standby.
            let misplaced = self.databases().flat_map(|it| {
                it.waiting.iter().filter(move |name| (*name == active) == it.is_standby)
            });
            problems.extend(misplaced.map(|name| {
                format!("Nodes with --site {name} wait on the database of another site; correct their --site or --store.")
            }));
        }
        if matches!(phase, Phase::HandingOver | Phase::Withdrawn) {
            problems.push("A hand-over has not ended. If its last run has said \"promote now\", promote the standby, and start its nodes. Otherwise run `steadfast site hand-over` again.".to_owned());
        }
        problems
    }

    fn lines(&self, look: Look) -> Vec<String> {
        let row = |name: &str, text: &str| format!("{name:<12}{}", printable(text));
        let mut lines = match self.newest() {
            Some((site, _)) => {
                let (active, generation) = (&site.active, site.generation);
                let title = format!("{active} is the active site, with generation {generation}.");
                vec![look.bold(&title), row("Guard", &guard(site))]
            }
            None => vec![look.bold("The database has no sites; `steadfast site init` adds them.")],
        };
        lines.extend(self.lag().map(|lag| row("Lag", &rounded(lag))));
        for (name, side) in self.sides() {
            let state = side.read.as_ref().map_or_else(Clone::clone, state);
            lines.extend([row(name, &side.address), row("", &state)]);
        }
        if self.other.is_none() {
            lines.push(row("Other site", "not read; add --other-site URL"));
        }
        lines.extend(self.problems().iter().map(|problem| format!("{} {problem}", look.red("!"))));
        lines
    }

    fn json(&self) -> Json {
        let site = self.newest().map(|(site, _)| site);
        object! {
            "active": site.map(|site| site.active.as_str()),
            "generation": site.map(|site| site.generation),
            "isHandingOver": site.is_some_and(|site| matches!(site.phase, Phase::HandingOver | Phase::Withdrawn)),
            "changedAt": rfc_3339(of_millis(site.map(|site| site.changed_at / 1_000_000))),
            "guardSeconds": site.and_then(|site| site.guard).map(|span| span.as_secs_f64()),
            "isGuarded": site.and_then(Site::guard_in_force).is_some(),
            "lagSeconds": self.lag().map(|lag| lag.as_secs_f64()),
            "thisSite": side_json(&self.own),
            "otherSite": self.other.as_ref().map(side_json),
            "problems": self.problems(),
        }
    }
}

fn guard(site: &Site) -> String {
    let Some(span) = site.guard.map(precise) else { return "off".to_owned() };
    match site.guard_state {
        GuardState::On => span,
        GuardState::Paused => {
            format!("{span}, but paused until the other site follows as a standby")
        }
        GuardState::Ending => format!("{span}; `steadfast site guard off` has not ended"),
    }
}

/// Such as "standby; has east as active (generation 1); lists 3 nodes; last commit 0.4 s ago".
fn state(database: &Database) -> String {
    let role = if database.is_standby { "standby" } else { "primary" };
    let row = database.site.as_ref();
    let row =
        row.map(|site| format!("has {} as active (generation {})", site.active, site.generation));
    let age = database.last_commit_age.map(|age| format!("last commit {} ago", rounded(age)));
    let waiting = database.waiting.iter().map(|name| format!("nodes of {name} wait"));
    let nodes = format!("lists {}", counted(database.members.len(), "node"));
    let parts = [Some(role.to_owned()), row, Some(nodes), age];
    Vec::from_iter(parts.into_iter().flatten().chain(waiting)).join("; ")
}

fn side_json(side: &Side) -> Json {
    let database = side.read.as_ref().ok();
    let site = database.and_then(|it| it.site.as_ref());
    object! {
        "database": side.address,
        "error": side.read.as_ref().err(),
        "isStandby": database.map(|it| it.is_standby),
        "active": site.map(|site| site.active.as_str()),
        "generation": site.map(|site| site.generation),
        "members": database.map(|it| Vec::from_iter(it.members.iter().map(|member| &member.name))),
        "waitingSites": database.map(|it| Vec::from_iter(it.waiting.iter().map(|name| name.as_str()))),
        "lastCommitAgeSeconds": database.and_then(|it| it.last_commit_age).map(|age| age.as_secs_f64()),
    }
}
