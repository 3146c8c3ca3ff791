//! The leader samples the size of the database while anything is written, and keeps the samples in a note.

use std::sync::Arc;
use std::time::Duration;

use base::sync::lock;
use engine::values::time::{Timestamp, wire};
use futures_util::future::BoxFuture;
use node::{InTimeError, Node, in_time};
use proto::steadfast::api::v1::{self as own, DatabaseSize, Growth, SizeSample};
use store::Disk;
use store::usage::Size;
use tokio::time::{sleep, timeout};

use super::cold_store::AskStorage;
use super::trend::{Outlook, Sample, Trend};
use super::{is_leader, signed};
use crate::Frontend;

const NOTE: &str = "storage/trend";
const INTERVAL: Duration = Duration::from_secs(10);

/// The present size, and the trend that ends with it.
#[derive(Clone)]
pub(super) struct Sizes {
    size: Size,
    trend: Trend,
}

impl Sizes {
    /// Reads the size, and the note unless the trend is known. `None` for a store without a size.
    pub(super) async fn read(frontend: &Frontend) -> Result<Option<Self>, InTimeError> {
        let node = &frontend.node;
        let Some(size) = in_time(node.store.size()).await? else { return Ok(None) };
        let known = lock(&frontend.storage.followed).clone();
        let mut trend = match known {
            Some(known) => known.trend,
            None => Trend::decode(&in_time(node.store.meta_get(NOTE)).await?.unwrap_or_default()),
        };
        trend.add(Sample { time: node.clock.now(), used: used(size) });
        Ok(Some(Self { size, trend }))
    }

    /// The leader's, as of its last sample.
    pub(super) fn followed(frontend: &Frontend) -> Option<Self> {
        lock(&frontend.storage.followed).clone().filter(|_| is_leader(&frontend.node))
    }

    pub(super) fn shown(
        &self,
        disk: Option<&Disk>,
        disk_size: Option<u64>,
        now: Timestamp,
    ) -> (DatabaseSize, Growth) {
        let room = room(self.size, disk, disk_size);
        let database = DatabaseSize {
            size: signed(self.size.total),
            reusable: signed(self.size.reusable.unwrap_or(0)),
            is_reusable_estimate: self.size.reusable.is_none(),
            room: room.map(signed),
        };
        let (outlook, rate) = match self.trend.outlook(now) {
            Outlook::TooEarly => (own::Outlook::TooEarly, None),
            Outlook::NotGrowing => (own::Outlook::NotGrowing, None),
            Outlook::Growing(rate) => (own::Outlook::Growing, Some(rate)),
        };
        let sample =
            |it: &Sample| SizeSample { time: Some(it.time.to_proto()), used: signed(it.used) };
        let growth = Growth {
            outlook: outlook.into(),
            bytes_per_day: rate.map_or(0, |rate| (rate.bytes_per_second * 86_400.0) as i64),
            basis: rate.map(|rate| wire(rate.basis)),
            full_in: rate.zip(room).map(|(rate, room)| wire(rate.time_for(room))),
            samples: self.trend.samples().iter().map(sample).collect(),
        };
        (database, growth)
    }
}

fn used(size: Size) -> u64 {
    size.total.saturating_sub(size.reusable.unwrap_or(0))
}

/// The smaller one of what the disk has and what the operator allows. Free room inside the database counts.
fn room(size: Size, disk: Option<&Disk>, disk_size: Option<u64>) -> Option<u64> {
    let on_disk = disk
        .filter(|disk| disk.total > 0)
        .map(|disk| disk.free.saturating_add(size.reusable.unwrap_or(0)));
    on_disk.into_iter().chain(disk_size.map(|allowed| allowed.saturating_sub(used(size)))).min()
}

/// Runs until the server stops.
pub fn follow_growth(frontend: Arc<Frontend>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let take_turns = async {
            loop {
                until_leader(&frontend.node).await;
                follow_while_leader(&frontend).await;
                *lock(&frontend.storage.followed) = None;
            }
        };
        let mut stopping = frontend.stopping.clone();
        tokio::select! {
            biased;
            _ = stopping.wait_for(|stopping| *stopping) => {}
            () = take_turns => {}
        }
    })
}

async fn until_leader(node: &Node) {
    let Some(mut changes) = node.peers.as_ref().map(|peers| peers.changes()) else { return };
    while !is_leader(node) {
        let _ = timeout(INTERVAL, changes.next()).await;
    }
}

async fn follow_while_leader(frontend: &Frontend) {
    let mut sampled_at = None;
    while is_leader(&frontend.node) {
        let writes = Some(writes_of_all_nodes(frontend).await);
        if writes != sampled_at {
            // The first sample waits for the second, so an idle server writes nothing.
            match take_sample(frontend, sampled_at.is_some()).await {
                Ok(()) => sampled_at = writes,
                Err(error) => tracing::debug!(%error, "the size of the database is not noted"),
            }
        }
        sleep(INTERVAL).await;
    }
}

async fn writes_of_all_nodes(frontend: &Frontend) -> u64 {
    let own = frontend.own_storage().writes;
    let Some(peers) = &frontend.node.peers else { return own };
    let others = peers.ask_reachable(&AskStorage {}).await;
    others.iter().fold(own, |sum, (_, other)| sum.wrapping_add(other.writes))
}

async fn take_sample(frontend: &Frontend, must_store: bool) -> Result<(), InTimeError> {
    let Some(sizes) = Sizes::read(frontend).await? else { return Ok(()) };
    let note = vec![(NOTE.to_owned(), Some(sizes.trend.encode()))];
    *lock(&frontend.storage.followed) = Some(sizes);
    if must_store {
        in_time(frontend.node.store.meta_put(note)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_room_inside_the_database_counts() {
        let (file, tables) =
            (Size { total: 100, reusable: Some(30) }, Size { total: 100, reusable: None });
        let disk = Disk { size: 110, free: 500, total: 1000 };
        assert_eq!(room(file, Some(&disk), None), Some(530));
        assert_eq!(room(file, Some(&disk), Some(200)), Some(130));
        assert_eq!(room(file, Some(&disk), Some(9000)), Some(530));
        assert_eq!(
            [None, Some(250), Some(50)].map(|named| room(tables, None, named)),
            [None, Some(150), Some(0)]
        );
    }
}
