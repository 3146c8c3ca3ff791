//! What a node knows of its buckets and of its mover, for pages, alerts and metrics. Each trouble is logged once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine::values::time::Timestamp;
use uuid::Uuid;

use crate::failure::Failure;
use crate::{ColdError, Settings};

const DAMAGED_MAX: usize = 20;
const UNREADABLE_MAX: usize = 1_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    pub settings: Settings,
    pub is_recalling: bool,
    /// In the order of the flags.
    pub buckets: Vec<BucketStatus>,
    /// Some packs that are missing or damaged in at least one bucket.
    pub damaged: Vec<Trouble>,
    /// What stops the mover, other than a bucket.
    pub obstacle: Option<Trouble>,
    /// How long ago the oldest waiting run should have moved. It is large while an old database moves.
    pub behind: Duration,
    /// For how long the mover has tried in vain.
    pub stalled: Duration,
    /// Why the garbage collector deletes nothing.
    pub deletions_held: Option<Trouble>,
    /// A bucket that is still getting the earlier packs.
    pub filling: Option<Trouble>,
    /// This and the other counters begin with the start of the node.
    pub moved_runs: u64,
    pub moved_bytes: u64,
    pub recalled_runs: u64,
    pub deleted_packs: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketStatus {
    pub url: String,
    pub trouble: Option<Trouble>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trouble {
    pub text: String,
    pub since: Timestamp,
}

/// Who has met a trouble. Only the same one can end it: a bucket that lists may still be full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Witness {
    Mover,
    GarbageCollector,
    Filler,
    /// The health monitor, when it reads the owner records.
    Owner,
    /// Of the bucket with this index.
    Probe(usize),
}

#[derive(Default)]
pub(crate) struct Health {
    urls: Vec<String>,
    /// Each with the index of its bucket, if a bucket is the cause.
    troubles: BTreeMap<Witness, (Option<usize>, Trouble)>,
    damaged: BTreeMap<Uuid, Trouble>,
    /// Runs whose damaged journals are in the log.
    unreadable: BTreeSet<Uuid>,
    held: Option<Trouble>,
    filling: Option<Trouble>,
    /// Whether the buckets must be compared with the pack index, because one is new.
    pub(crate) may_lack_packs: bool,
    /// When the oldest run that waits should have moved.
    pub(crate) overdue_since: Option<Timestamp>,
    pub(crate) moved_runs: u64,
    pub(crate) moved_bytes: u64,
    pub(crate) recalled_runs: u64,
    pub(crate) deleted_packs: u64,
}

impl Health {
    pub(crate) fn new(urls: Vec<String>) -> Self {
        Self { urls, ..Self::default() }
    }

    pub(crate) fn status(&self, settings: Settings, is_recalling: bool, now: Timestamp) -> Status {
        let bucket = |(index, url): (usize, &String)| BucketStatus {
            url: url.clone(),
            trouble: self.trouble_of(index).cloned(),
        };
        let mover = self.troubles.get(&Witness::Mover);
        Status {
            settings,
            is_recalling,
            buckets: self.urls.iter().enumerate().map(bucket).collect(),
            damaged: self.damaged.values().cloned().collect(),
            obstacle: mover.filter(|(bucket, _)| bucket.is_none()).map(|(_, it)| it.clone()),
            behind: self.overdue_since.map_or(Duration::ZERO, |since| now.since(since)),
            stalled: mover.map_or(Duration::ZERO, |(_, trouble)| now.since(trouble.since)),
            deletions_held: self.held.clone(),
            filling: self.filling.clone(),
            moved_runs: self.moved_runs,
            moved_bytes: self.moved_bytes,
            recalled_runs: self.recalled_runs,
            deleted_packs: self.deleted_packs,
        }
    }

    /// Returns for how long the witness has been failing.
    pub(crate) fn fail(&mut self, witness: Witness, failure: &Failure, now: Timestamp) -> Duration {
        let bucket = match (witness, failure) {
            (Witness::Probe(index), _) => Some(index),
            (_, Failure::Bucket(error)) => Some(self.bucket_of(error)),
            (_, Failure::Doubt(doubt)) => self.urls.iter().position(|url| *url == doubt.url),
            _ => None,
        };
        let before = self.troubles.get(&witness);
        let since = before.map_or(now, |(_, trouble)| trouble.since);
        match bucket {
            Some(index) if self.trouble_of(index).is_none() => {
                tracing::warn!(error = %failure, "a cold store fails; closed runs stay in the database");
            }
            None if before.is_none_or(|(bucket, _)| bucket.is_some()) => {
                tracing::warn!(cause = %failure, "the work on cold runs waits");
            }
            _ => {}
        }
        self.troubles.insert(witness, (bucket, Trouble { text: failure.to_string(), since }));
        now.since(since)
    }

    pub(crate) fn recover(&mut self, witness: Witness) {
        match self.troubles.remove(&witness) {
            Some((Some(index), _)) if self.trouble_of(index).is_none() => {
                tracing::info!(url = self.urls.get(index), "a cold store works again");
            }
            Some((None, _)) => tracing::info!("the work on cold runs goes on"),
            _ => {}
        }
    }

    /// A pack is missing or damaged in a bucket.
    pub(crate) fn damage(&mut self, pack: Uuid, error: &ColdError, now: Timestamp) {
        if self.damaged.len() < DAMAGED_MAX && !self.damaged.contains_key(&pack) {
            tracing::error!(%error, "a pack is missing or damaged; run `steadfast cold check`");
            self.damaged.insert(pack, Trouble { text: error.to_string(), since: now });
        }
    }

    pub(crate) fn forget_damage(&mut self, pack: Uuid) {
        self.damaged.remove(&pack);
    }

    pub(crate) fn damaged_packs(&self) -> Vec<Uuid> {
        self.damaged.keys().copied().collect()
    }

    pub(crate) fn is_new_unreadable(&mut self, run_id: Uuid) -> bool {
        self.unreadable.len() < UNREADABLE_MAX && self.unreadable.insert(run_id)
    }

    pub(crate) fn hold_deletions(&mut self, why: Option<String>, now: Timestamp) {
        if let (None, Some(why)) = (&self.held, &why) {
            tracing::warn!(why, "no pack is deleted yet");
        }
        let since = self.held.as_ref().map_or(now, |held| held.since);
        self.held = why.map(|text| Trouble { text, since });
    }

    pub(crate) fn begin_filling(&mut self, url: &str, now: Timestamp) {
        if self.filling.is_none() {
            tracing::warn!(url, "a bucket lacks earlier packs; the server copies them");
            self.filling = Some(Trouble { text: format!("{url} lacks earlier packs"), since: now });
        }
    }

    pub(crate) fn end_filling(&mut self) {
        self.recover(Witness::Filler);
        if self.filling.take().is_some() && !self.may_lack_packs {
            tracing::info!("the earlier packs are copied");
        }
    }

    /// The oldest.
    fn trouble_of(&self, index: usize) -> Option<&Trouble> {
        let own = self.troubles.values().filter(|(bucket, _)| *bucket == Some(index));
        own.map(|(_, trouble)| trouble).min_by_key(|trouble| trouble.since)
    }

    /// An object's URL begins as that of its bucket, and ends with the same query.
    fn bucket_of(&self, error: &ColdError) -> usize {
        let fit = |url: &String| {
            let (path, query) = url.split_once('?').unwrap_or((url, ""));
            (error.url.starts_with(path), error.url.ends_with(query), path.len())
        };
        let best = self.urls.iter().enumerate().max_by_key(|(_, url)| fit(url));
        best.map_or(0, |(index, _)| index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Fault;

    fn full(url: &str) -> Failure {
        ColdError { fault: Fault::Full, url: url.to_owned(), cause: "no room".to_owned() }.into()
    }

    #[test]
    fn a_trouble_belongs_to_its_bucket_and_only_its_witness_ends_it() {
        let mut health = Health::new(["file:///a", "file:///ab"].map(String::from).into());
        let since = |health: &Health| {
            let buckets = health.status(Settings::default(), false, Timestamp(9)).buckets;
            Vec::from_iter(buckets.into_iter().map(|it| it.trouble.map(|it| it.since.0)))
        };
        health.fail(Witness::Mover, &full("file:///ab/x.pack"), Timestamp(1));
        health.fail(Witness::Mover, &full("file:///ab/x.pack"), Timestamp(5));
        health.recover(Witness::Probe(1));
        assert_eq!(since(&health), [None, Some(1)]);
        health.recover(Witness::Mover);
        assert_eq!(since(&health), [None, None]);
    }
}
