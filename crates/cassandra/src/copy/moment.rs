//! Finds a moment that all logs have in common, so that no shard has a message whose cause another one lacks.
//!
//! If two passes over all logs find the same ends, the logs had these ends at one moment. A pause only makes that likely.

use std::collections::BTreeMap;

use bytes::Bytes;
use tokio::time::Instant;

use super::hold::Holder;
use crate::concurrency::{STATEMENTS, concurrently};
use crate::database::Database;
use crate::error::{Result, unavailable};
use crate::log::{Log, Tail};
use crate::membership::heartbeats::PAUSE_MAX;
use crate::notes;
use crate::shard::Shard;
use crate::state::State;

const ATTEMPTS: usize = 10;

pub(super) struct Moment {
    pub state: State,
    pub shards: Vec<Shard>,
    /// They may be a little later. A note is only ever needed before a commit.
    pub notes: Vec<(String, Bytes)>,
}

impl Moment {
    /// It stays readable until the hold ends.
    pub(super) async fn take(holder: &Holder) -> Result<Self> {
        let mut taken = attempt(holder).await;
        for _ in 1..ATTEMPTS {
            if taken.is_err() {
                taken = attempt(holder).await;
            }
        }
        taken
    }
}

async fn attempt(holder: &Holder) -> Result<Moment> {
    let database = &holder.database;
    let logs =
        Vec::from_iter(database.state().await?.members.into_keys().map(|id| database.log(id)));
    let mut tails = concurrently(STATEMENTS, logs.iter().map(Log::read)).await?;
    let mut found = still_state(database, &logs, &mut tails).await;
    if found == Ok(None) {
        holder.set_paused(true).await?;
        let began = Instant::now();
        while found == Ok(None) && began.elapsed() < PAUSE_MAX {
            found = still_state(database, &logs, &mut tails).await;
        }
        holder.set_paused(false).await?;
    }
    let state =
        found?.ok_or_else(|| unavailable("the nodes have not paused their commits in time"))?;
    let mut tails = BTreeMap::from_iter(logs.iter().map(|log| log.member).zip(tails));
    for (tail, joined) in tails.values_mut().zip(state.members.values()) {
        tail.truncate(joined.log_end.unwrap_or(u64::MAX));
    }
    let no_log = Tail::default();
    let shards = concurrently(
        STATEMENTS,
        state.shards.iter().map(|(number, assignment)| {
            Shard::recover(
                database,
                *number,
                *assignment,
                tails.get(&assignment.owner).unwrap_or(&no_log),
            )
        }),
    );
    let last_entries = tails.values().filter_map(|tail| tail.entries.last());
    let unwritten = last_entries.flat_map(|(_, entry)| entry.notes.cells()).collect();
    let notes = notes::scan_with(&*database.tables, "", unwritten).await?;
    Ok(Moment { shards: shards.await?, notes, state })
}

/// Reads on in all logs. Returns the state if neither it nor any log has changed.
async fn still_state(
    database: &Database,
    logs: &[Log],
    tails: &mut [Tail],
) -> Result<Option<State>> {
    let before = database.state().await?;
    if !before.members.keys().eq(logs.iter().map(|log| &log.member)) {
        return Err(unavailable("nodes keep joining or leaving"));
    }
    let heartbeats = &database.heartbeats(before.members.keys().copied().collect()).await?;
    let grown = concurrently(
        STATEMENTS,
        logs.iter().zip(tails).map(|(log, tail)| async move {
            let has_grown = log.read_on(tail).await?;
            // Rows that were trimmed look like the end of the log.
            let first = log.start().await?.first;
            let confirmed = heartbeats.get(&log.member).map_or(0, |last| last.confirmed);
            if !has_grown && (tail.end() < first.max(confirmed) || tail.lacks_checkpoint()) {
                let lacking =
                    || unavailable(format!("the log of the node {} lacks entries", log.member));
                return log
                    .read_on_at_all_replicas(tail)
                    .await?
                    .then_some(true)
                    .ok_or_else(lacking);
            }
            Ok(has_grown)
        }),
    );
    let is_still = !grown.await?.contains(&true) && database.state().await? == before;
    Ok(is_still.then_some(before))
}
