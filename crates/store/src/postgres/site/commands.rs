//! What an operator does at the active site: `site init`, `site guard` and `site hand-over`.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tokio_postgres::types::Type;
use uuid::Uuid;

use super::error::{SiteError, UNCHANGED};
use super::reader::SiteReader;
use super::row;
use crate::audit::AuditEntry;
use crate::lease::Member;
use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::Connection;
use crate::postgres::failure::Failure;
use crate::postgres::statement::bigint;
use crate::postgres::view::Views;
use crate::postgres::{open, schema};
use crate::site::{Database, GUARD_MIN, GuardState, Phase, Site, SiteName, Wait};

const PAUSE: Duration = Duration::from_millis(50);
const GUARD_MAX: Duration = Duration::from_secs(24 * 3600);

/// Changes the sites of a cluster. Each error is a sentence for the operator, and each command may be run again after one.
pub struct Sites {
    pub(super) address: PostgresAddress,
    pub(super) own: SiteReader,
    pub(super) other: Option<SiteReader>,
    timeout: Duration,
}

/// Which hosts of the other site must show a change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Hosts {
    All,
    Reachable,
}

impl From<Failure> for String {
    fn from(failure: Failure) -> Self {
        failure.to_string()
    }
}

impl Sites {
    /// `timeout` is how long a command waits for the standby, and for nodes to leave.
    pub fn new(
        address: &PostgresAddress,
        other: Option<&PostgresAddress>,
        timeout: Duration,
    ) -> Self {
        let (own, other) = (SiteReader::new(address), other.map(SiteReader::new));
        Self { address: address.clone(), own, other, timeout }
    }

    /// Makes `name` the active site of a cluster that has none. `accept` gets the members that run, and may refuse.
    ///
    /// # Errors
    /// Why nothing was changed.
    pub async fn init(
        &mut self,
        name: &SiteName,
        accept: impl Fn(&[Member]) -> Result<(), String>,
        audit: AuditEntry,
    ) -> Result<Site, String> {
        let mut connection = self.connect().await?;
        open::prepare(&mut connection, &self.address.schema)
            .await
            .map_err(|error| error.to_string())?;
        row::begin(&mut connection).await?;
        // No node commits or joins meanwhile.
        connection.execute("LOCK nodes IN EXCLUSIVE MODE").await?;
        if !schema::has_sites(&mut connection).await? {
            schema::add_sites(&mut connection).await?;
        }
        match row::read(&mut connection).await? {
            Some(site) if site.active == *name => return Ok(site),
            Some(Site { active, .. }) => {
                return Err(format!(
                    "this cluster has sites already, and \"{active}\" is active; `steadfast site hand-over` moves the work, and `steadfast site take-over --other-site-is-stopped` corrects a wrong name"
                ));
            }
            None => {}
        }
        let members = Views::default().query(&mut connection).await?.members;
        let (running, late): (Vec<_>, Vec<_>) = members.into_iter().partition(Member::holds_lease);
        accept(&running)?;
        for member in &late {
            // An older program may still run, and must not come back.
            if accept(std::slice::from_ref(member)).is_err() {
                fence(&mut connection, member).await?;
            }
        }
        // The next commit of each node fails. The node then connects again, and finds the table.
        connection.execute("UPDATE nodes SET commits = commits + 2").await?;
        let site =
            row::write(&mut connection, None, Site::new(Uuid::new_v4(), name.clone())).await?;
        row::audit(&mut connection, &audit).await?;
        row::commit(&mut connection).await?;
        Ok(site)
    }

    /// Switches the guard on, or changes its time. Without the other site's address, it cannot check that a standby follows.
    ///
    /// # Errors
    /// The time is out of range, or the other site does not follow.
    pub async fn guard(&mut self, duration: Duration, audit: AuditEntry) -> Result<Site, String> {
        if !(GUARD_MIN..=GUARD_MAX).contains(&duration) {
            return Err(format!("the guard must be at least {GUARD_MIN:?}, and at most one day"));
        }
        let (mut connection, site) = self.working().await?;
        if self.other.is_some() {
            let proven = self.prove_replication(&mut connection, &site, Hosts::All).await;
            proven.map_err(|cause| {
                format!("{cause}; a guard would stop this site, so {UNCHANGED}")
            })?;
        }
        let on = |site: &Site| Site {
            guard: Some(duration),
            guard_state: GuardState::On,
            ..site.clone()
        };
        let site = change(&mut connection, &site, Some(&audit), on).await?;
        if self.other.is_some() {
            let shown = self.await_shown(&site, Hosts::All).await;
            shown.map_err(|cause| {
                format!("the guard is on, but the other site does not know that yet: {cause}")
            })?;
        }
        Ok(site)
    }

    /// Switches the guard off, after the other site has learned that it cannot rely on it. `force` leaves that out.
    ///
    /// # Errors
    /// The other site does not confirm it. The guard is still on then.
    pub async fn guard_off(&mut self, force: bool, audit: AuditEntry) -> Result<Site, String> {
        let (mut connection, site) = self.working().await?;
        if site.guard.is_none() {
            return Ok(site);
        }
        let with = |guard_state| move |site: &Site| Site { guard_state, ..site.clone() };
        let off = |site: &Site| Site { guard: None, guard_state: GuardState::On, ..site.clone() };
        // No take-over relies on a paused guard. But a node may switch it on at any moment.
        let if_paused =
            |it: &Site| (force || it.guard_state == GuardState::Paused).then(|| off(it));
        if let Some(site) = row::change(&mut connection, Some(&audit), if_paused).await? {
            return Ok(site);
        }
        let ending = change(&mut connection, &site, None, with(GuardState::Ending)).await?;
        if let Err(cause) = self.await_shown(&ending, Hosts::All).await {
            change(&mut connection, &site, None, with(GuardState::On)).await?;
            return Err(format!(
                "{cause}; a take-over there would still rely on the guard, so it stays on; add --force if you are sure that \
                 the other site has not taken over, and will not"
            ));
        }
        Ok(change(&mut connection, &site, Some(&audit), off).await?)
    }

    /// Tells the nodes to leave, because `to` shall work. If the row is then in the phase [`Phase::HandingOver`], call
    /// [`Self::finish_hand_over`]. This also takes a hand-over back, while the standby is still in recovery.
    ///
    /// # Errors
    /// The name is not known, or the other site does not follow.
    pub async fn hand_over(&mut self, to: &SiteName, audit: AuditEntry) -> Result<Site, String> {
        let (mut connection, site) = self.active().await?;
        if site.active == *to && site.phase != Phase::Withdrawn {
            return Ok(site);
        }
        let standbys = self.standbys(&site, Hosts::Reachable).await;
        let standbys = standbys.map_err(|cause| match site.phase {
            Phase::Working => format!("{cause}; {UNCHANGED}"),
            _ => format!(
                "{cause}; the hand-over cannot be taken back, because that site may work by now; if it surely does not, run \
                 `steadfast site take-over --other-site-is-stopped` here"
            ),
        })?;
        check_name(to, &site, &Vec::from_iter(standbys.into_iter().flat_map(|it| it.waiting)))?;
        if site.phase == Phase::Working && self.own.read().await?.waiting.contains(to) {
            return Err(format!(
                "nodes of the site \"{to}\" wait on this database, and not on its standby; correct their --store or --site, or \
                 run `steadfast site take-over --other-site-is-stopped` if `site init` has got a wrong name; {UNCHANGED}"
            ));
        }
        let site = if site.phase == Phase::Working {
            let proven = self.prove_replication(&mut connection, &site, Hosts::Reachable).await;
            proven.map(|()| site).map_err(|cause| format!("{cause}; {UNCHANGED}"))?
        } else {
            // The standby may be promoted at any moment. Only if it has this row first, its site cannot start.
            let withdraw = |site: &Site| Site { phase: Phase::Withdrawn, ..site.clone() };
            let site = change(&mut connection, &site, None, withdraw).await?;
            let shown = self.await_shown(&site, Hosts::Reachable).await;
            shown
                .map(|()| site)
                .map_err(|cause| format!("{cause}; no site works, so run this command again"))?
        };
        Ok(change(&mut connection, &site, Some(&audit), |site| site.handed_over(to)).await?)
    }

    /// Waits until all nodes have left, and the standby shows that. Then it may be promoted.
    ///
    /// # Errors
    /// What has not happened in time. Nothing is lost, but no site works.
    pub async fn finish_hand_over(&mut self) -> Result<(), String> {
        const ADVICE: &str = "do not promote the standby yet; run this command again, or hand back to the site that has worked";
        let (mut connection, site) = self.active().await?;
        if site.phase != Phase::HandingOver {
            return Err(SiteError::Changed.into());
        }
        self.await_departure(&mut connection)
            .await
            .map_err(|cause| format!("{cause}; {ADVICE}"))?;
        if let Ok(other) = self.other.as_mut().ok_or(SiteError::NoOtherSite)?.read().await
            && let Some(row) =
                other.site.as_ref().filter(|row| row.id == site.id && !other.is_standby)
        {
            return Ok(after_promotion(&site, row, &other)?);
        }
        // A standby that has this revision has all that the nodes have written.
        let proven = self.prove_replication(&mut connection, &site, Hosts::Reachable).await;
        proven.map_err(|cause| format!("{cause}; {ADVICE}"))
    }

    /// Fences the members whose lease has ended, as other nodes would.
    async fn await_departure(&mut self, connection: &mut Connection) -> Result<(), SiteError> {
        let deadline = Instant::now() + self.timeout;
        let mut views = Views::default();
        loop {
            let members = views.query(connection).await?.members;
            if members.is_empty() {
                return Ok(());
            }
            if Instant::now() >= deadline {
                let names = members.into_iter().map(|member| member.name).collect();
                return Err(SiteError::NodesStay { timeout: self.timeout, names });
            }
            for late in members.iter().filter(|member| !member.holds_lease()) {
                fence(connection, late).await?;
            }
            sleep(PAUSE).await;
        }
    }

    pub(super) async fn connect(&self) -> Result<Connection, SiteError> {
        let failed = |cause| SiteError::Connect { address: self.address.to_string(), cause };
        Ok(open::connect(&self.address).await.map_err(failed)?.0)
    }

    /// Connects to the database of the site that works, or has worked last.
    async fn active(&mut self) -> Result<(Connection, Site), SiteError> {
        let own = self.own.read().await.map_err(Wait::Unreachable)?;
        match own.site.ok_or(SiteError::NoSites)? {
            Site { active, .. } if own.is_standby => Err(SiteError::OwnIsStandby { active }),
            Site { active, phase: Phase::Superseded, .. } => Err(Wait::Superseded(active).into()),
            _ => {
                let mut connection = self.connect().await?;
                let site = row::read(&mut connection).await?.ok_or(SiteError::NoSites)?;
                Ok((connection, site))
            }
        }
    }

    async fn working(&mut self) -> Result<(Connection, Site), SiteError> {
        let (connection, site) = self.active().await?;
        site.lets_work(&site.active)?;
        Ok((connection, site))
    }

    /// What the hosts of the other site show. Each must be a standby. One that has no row yet may get it.
    async fn standbys(&mut self, own: &Site, hosts: Hosts) -> Result<Vec<Database>, SiteError> {
        let all = self.other.as_mut().ok_or(SiteError::NoOtherSite)?.read_all(None).await;
        let is_enough = hosts == Hosts::Reachable && all.iter().any(Result::is_ok);
        let mut standbys = Vec::new();
        for read in all {
            let database = match read {
                Ok(database) => database,
                Err(_) if is_enough => continue,
                Err(cause) => return Err(SiteError::OtherUnreadable(cause)),
            };
            if database.site.as_ref().is_some_and(|site| site.id != own.id) {
                return Err(SiteError::OtherCluster);
            }
            if !database.is_standby {
                return Err(SiteError::OtherIsNoStandby);
            }
            standbys.push(database);
        }
        Ok(standbys)
    }

    async fn await_shown(&mut self, site: &Site, hosts: Hosts) -> Result<(), SiteError> {
        let deadline = Instant::now() + self.timeout;
        let shows = |it: &Database| it.site.as_ref().is_some_and(|it| it.revision >= site.revision);
        while !self.standbys(site, hosts).await?.iter().all(shows) {
            if Instant::now() >= deadline {
                return Err(SiteError::NotReplayed(self.timeout));
            }
            sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Writes the row as it is, and waits until the other site has that.
    async fn prove_replication(
        &mut self,
        connection: &mut Connection,
        site: &Site,
        hosts: Hosts,
    ) -> Result<(), SiteError> {
        let written = change(connection, site, None, Site::clone).await?;
        self.await_shown(&written, hosts).await
    }
}

/// How a hand-over ends whose standby accepts writes already. `row` is the one that `other` has.
fn after_promotion(site: &Site, row: &Site, other: &Database) -> Result<(), SiteError> {
    let is_same = row.generation == site.generation;
    match row.phase {
        _ if row.generation > site.generation => Err(Wait::Superseded(row.active.clone()).into()),
        Phase::Working if is_same => Ok(()),
        // A wrong URL may name this very database, so nothing is proven.
        Phase::HandingOver if is_same && other.members.is_empty() => Err(SiteError::MaybePromoted),
        _ => Err(SiteError::PromotedTooEarly),
    }
}

/// Removes a member, unless it has committed since.
async fn fence(connection: &mut Connection, member: &Member) -> Result<(), Failure> {
    const FENCE: &str = "DELETE FROM nodes WHERE id = (SELECT id FROM nodes WHERE id = $1 AND commits = $2 FOR UPDATE SKIP LOCKED)";
    let commits = bigint(member.commits);
    connection.query(FENCE, &[(&member.id, Type::UUID), (&commits, Type::INT8)]).await.map(drop)
}

/// Changes the row, unless its generation or its phase is no longer that of `read`.
async fn change(
    connection: &mut Connection,
    read: &Site,
    audit: Option<&AuditEntry>,
    change: impl FnOnce(&Site) -> Site,
) -> Result<Site, SiteError> {
    let is_same = |site: &Site| (site.generation, site.phase) == (read.generation, read.phase);
    let changed =
        row::change(connection, audit, |site| is_same(site).then(|| change(site))).await?;
    changed.ok_or(SiteError::Changed)
}

/// Refuses a name that is probably mistyped. A site that has never worked and runs no node yet may have any.
pub(super) fn check_name(
    name: &SiteName,
    site: &Site,
    waiting: &[SiteName],
) -> Result<(), SiteError> {
    if waiting.contains(name) || site.previous.as_ref() == Some(name) || site.active == *name {
        return Ok(());
    }
    match waiting.first().or(site.previous.as_ref().filter(|_| site.phase == Phase::Working)) {
        None => Ok(()),
        Some(known) => Err(SiteError::UnknownName { name: name.clone(), known: known.clone() }),
    }
}
