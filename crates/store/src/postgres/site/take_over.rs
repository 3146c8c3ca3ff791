//! `site take-over`: makes a site active on its promoted database, without the help of the other one.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::commands::{Sites, check_name};
use super::error::SiteError;
use super::{lost, row};
use crate::audit::AuditEntry;
use crate::lease::Lease;
use crate::postgres::connection::Connection;
use crate::postgres::failure::Failure;
use crate::postgres::{open, withheld};
use crate::site::{Phase, Site, SiteName, Wait};

/// A take-over that nothing speaks against.
#[derive(Debug)]
pub struct TakeOver {
    /// The site that loses its place.
    pub from: SiteName,
    /// The guard. It is zero if the operator has said that the other site is stopped, and there is none.
    pub wait: Duration,
    /// What was acknowledged since then is lost.
    pub last_commit_age: Option<Duration>,
    by: SiteName,
    site: Site,
    /// The highest one of both sites.
    generation: u64,
    ready_at: Instant,
}

impl Sites {
    /// Checks that the site `name` may take over. `None` means that it is active already.
    ///
    /// # Errors
    /// What the operator must do first.
    pub async fn plan_take_over(
        &mut self,
        name: &SiteName,
        other_site_is_stopped: bool,
    ) -> Result<Option<TakeOver>, String> {
        let own = self.own.read().await.map_err(|cause| Wait::Unreachable(cause).to_string())?;
        let promoted_by = Instant::now();
        let site = own.site.ok_or(SiteError::NoSites)?;
        if own.is_standby {
            return Err("the database is still a standby; promote it first, with `pg_ctl promote` or at your provider".to_owned());
        }
        let generation = self.highest_generation(name, &site).await?;
        let is_handed_over = site.phase == Phase::HandingOver
            && own.members.is_empty()
            && !self.is_followed(&site).await;
        if site.active == *name && (site.phase == Phase::Working || is_handed_over) {
            return Ok(None);
        }
        check_name(name, &site, &own.waiting)?;
        let from = site.taken_over(name).previous.unwrap_or_else(|| site.active.clone());
        if is_in_use(&mut self.connect().await?).await? {
            return Err(format!(
                "nodes commit to this database, so it is not the promoted standby; give the database of the site \"{name}\" as \
                 --store, or use `steadfast site hand-over`"
            ));
        }
        let Some(wait) =
            site.guard_for_take_over(name).or(other_site_is_stopped.then_some(Duration::ZERO))
        else {
            return Err(format!(
                "no guard is in force, so the site \"{from}\" may still work, and both would run the same tasks; stop its nodes \
                 or its database, and then add --other-site-is-stopped"
            ));
        };
        let (by, last_commit_age, ready_at) =
            (name.clone(), own.last_commit_age, promoted_by + wait);
        Ok(Some(TakeOver { from, wait, last_commit_age, by, site, generation, ready_at }))
    }

    /// Whether the other site is a standby. Then a new node cannot tell a promoted database from the one that has handed over.
    async fn is_followed(&mut self, own: &Site) -> bool {
        let Some(reader) = &mut self.other else { return false };
        reader.read().await.is_ok_and(|other| other.as_standby_of(own).is_some())
    }

    /// The other site is usually lost. If it can be read, it must not have become active after this database was left behind.
    async fn highest_generation(&mut self, name: &SiteName, own: &Site) -> Result<u64, SiteError> {
        let Some(reader) = &mut self.other else { return Ok(own.generation) };
        let other = reader.read().await.ok().and_then(|other| other.site);
        let Some(other) = other.filter(|other| other.id == own.id) else {
            return Ok(own.generation);
        };
        let is_later = other.generation > own.generation
            || other.generation == own.generation && own.was_given_up_by(name);
        if is_later && other.phase == Phase::Working && other.active != *name {
            return Err(SiteError::ActiveSince(other.active));
        }
        Ok(other.generation.max(own.generation))
    }

    /// Waits for the rest of the guard. Then one transaction changes the row, removes all members, and writes the entry.
    ///
    /// # Errors
    /// Why nothing was changed.
    pub async fn take_over(&mut self, plan: TakeOver, audit: AuditEntry) -> Result<Site, String> {
        sleep_until(plan.ready_at).await;
        let mut connection = self.connect().await?;
        let old = row::lock(&mut connection).await?;
        if old.as_ref() != Some(&plan.site) {
            return Err(SiteError::Changed.into());
        }
        connection.execute(lost::MARK).await?;
        let taken_over_at = Some(open::time(&mut connection).await?);
        let new = Site {
            generation: plan.generation + 1,
            taken_over_at,
            ..plan.site.taken_over(&plan.by)
        };
        let site = row::write(&mut connection, old.as_ref(), new).await?;
        connection.execute("DELETE FROM nodes").await?;
        row::audit(&mut connection, &audit).await?;
        row::commit(&mut connection).await?;
        Ok(site)
    }
}

/// Whether a node has just committed to this very database, and not to the one that it has replayed.
async fn is_in_use(connection: &mut Connection) -> Result<bool, Failure> {
    const HAS_OWN_COMMIT: &str = "EXISTS (SELECT FROM nodes WHERE at > now() - interval '5 s' \
        AND at > coalesce(pg_last_xact_replay_timestamp() + interval '1 s', pg_postmaster_start_time()))";
    const RECENT_COMMIT: &str =
        "(SELECT max(at)::text FROM nodes WHERE at > now() - interval '5 s')";
    if let Some(answer) = withheld::value(connection, HAS_OWN_COMMIT).await? {
        return Ok(answer);
    }
    let Some(before) = withheld::value::<String>(connection, RECENT_COMMIT).await? else {
        return Ok(false);
    };
    // A node that runs commits again within its lease.
    sleep(Lease::MAX).await;
    Ok(withheld::value::<String>(connection, RECENT_COMMIT)
        .await?
        .is_some_and(|last| last != before))
}
