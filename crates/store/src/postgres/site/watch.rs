//! The tasks of a running node that read the other site, and that end the node when its guard runs out.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};

use super::reader::{SiteReader, foremost};
use super::row;
use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::{Connection, Purpose, within};
use crate::postgres::failure::Failure;
use crate::postgres::status::{Status, Stopped};
use crate::site::{self, Database, GuardState, Phase, Site, Wait};

/// Between two readings, while the standby lacks a commit.
const PAUSE: Duration = Duration::from_millis(400);
/// The same, while the other site does not follow.
const LONG_PAUSE: Duration = Duration::from_secs(1);
/// A paused guard is switched on when the lag is smaller.
const FOLLOWS_WITHIN: Duration = Duration::from_secs(2);
/// How long a node that was outranked goes on, so that its database gets the news.
const NOTE_TIME: Duration = Duration::from_millis(500);
const RESUME_TIME: Duration = Duration::from_secs(2);

/// A commit checks the guard, too. But a node must also stop its tasks and its calls to apps while no commit ends.
pub(in crate::postgres) async fn keep_guard(status: Arc<Status>) {
    let mut heartbeats = status.view.subscribe();
    loop {
        status.obey_guard();
        match status.standing.guard_end().filter(|end| *end > Instant::now()) {
            Some(end) => drop(timeout_at(end, heartbeats.changed()).await),
            None => drop(timeout_at(Instant::now() + LONG_PAUSE, heartbeats.changed()).await),
        }
    }
}

/// Reads the other site after each heartbeat, and until it has all commits of this node.
pub(in crate::postgres) async fn follow(
    own: PostgresAddress,
    other: PostgresAddress,
    status: Arc<Status>,
) {
    let (mut reader, mut heartbeats) = (SiteReader::of_node(&other), status.view.subscribe());
    loop {
        heartbeats.mark_unchanged();
        let Some(site) = status.standing.site() else {
            drop(heartbeats.changed().await);
            continue;
        };
        let all = reader.read_all(None).await;
        if let Some(other) = all.iter().flatten().find(|other| site::outranks(other, &site))
            && let Some(newer) = &other.site
        {
            note_take_over(&own, other, NOTE_TIME).await;
            return status.stop(Stopped::Site(Wait::Superseded(newer.active.clone())));
        }
        let follows = status.note_other(&site, &all, foremost(&all));
        let has_node = |other: &Database| other.members.iter().any(|member| member.id == status.id);
        if follows
            && is_paused(&site)
            && all.iter().flatten().all(has_node)
            && status.standing.lag() < FOLLOWS_WITHIN
        {
            resume_guard(&own).await;
        }
        sleep(if follows { PAUSE } else { LONG_PAUSE }).await;
        if follows && status.standing.lag().is_zero() {
            drop(heartbeats.changed().await);
        }
    }
}

fn is_paused(site: &Site) -> bool {
    site.phase == Phase::Working && site.guard.is_some() && site.guard_state == GuardState::Paused
}

async fn resume_guard(own: &PostgresAddress) {
    let resume =
        |site: &Site| is_paused(site).then(|| Site { guard_state: GuardState::On, ..site.clone() });
    match within(RESUME_TIME, change(own, resume)).await {
        Ok(Some(_)) => {
            tracing::warn!("the other site follows as a standby, so the guard is on again")
        }
        Ok(None) => {}
        Err(failure) => tracing::warn!("the guard cannot be switched on again yet: {failure}"),
    }
}

/// Writes into this site's database that the other site has taken over. Then its nodes wait, also if they cannot read that site.
pub(super) async fn note_take_over(own: &PostgresAddress, other: &Database, limit: Duration) {
    let supersede = |site: &Site| {
        let newer = other.site.as_ref().filter(|_| site::outranks(other, site));
        newer.map(|newer| site.superseded_by(newer))
    };
    // If this fails, the node tries again while it waits.
    drop(within(limit, change(own, supersede)).await);
}

async fn change(
    own: &PostgresAddress,
    change: impl FnOnce(&Site) -> Option<Site>,
) -> Result<Option<Site>, Failure> {
    let mut connection = Connection::open(own, Purpose::Write).await?;
    let changed = row::change(&mut connection, None, change).await;
    connection.close();
    changed
}
