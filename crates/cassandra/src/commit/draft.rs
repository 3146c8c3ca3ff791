//! What a group commit changes in one shard. It reads first, decides without I/O, and then derives the other rows.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use store::{ExecutionKey, Write};
use uuid::Uuid;

use crate::codec::{digest_of, encode};
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::Result;
use crate::layout::keys::{self, Body, Tag};
use crate::layout::{Counter, Group, Run, index};
use crate::shard::Shard;
use crate::tree::{Entry, Snapshot};

pub(super) struct Draft {
    pub shard: Shard,
    /// The position of the log entry, and how many runs have begun in it.
    position: u64,
    begun: u32,
    /// The runs that the group may change, as they were before it.
    stored: BTreeMap<Uuid, Option<Run>>,
    /// The runs that it has changed.
    changed: BTreeMap<Uuid, Option<Run>>,
    /// The current run of each id whose mark may move.
    current: BTreeMap<Bytes, Uuid>,
    pub changes: Vec<Entry>,
}

impl Draft {
    /// Reads all that these writes depend on.
    pub(super) async fn read(shard: Shard, position: u64, writes: Vec<&Write>) -> Result<Self> {
        let tree = &shard.tree;
        let mut stored =
            read_runs(tree, writes.iter().map(|write| write.key.run_id).collect()).await?;
        let is_current = |key: &ExecutionKey| {
            stored
                .get(&key.run_id)
                .and_then(Option::as_ref)
                .is_some_and(|run| run.row.current && run.key == *key)
        };
        let mut marks = Vec::new();
        for write in writes {
            if write.row.as_ref().is_some_and(|row| row.current) && !is_current(&write.key) {
                marks.push(keys::current_of(&write.key));
            }
        }
        let holders =
            concurrently(STATEMENTS, marks.iter().map(|key| tree.get_decoded::<Uuid>(key.clone())))
                .await?;
        let current = BTreeMap::from_iter(
            marks.into_iter().zip(holders).filter_map(|(key, holder)| Some((key, holder?))),
        );
        stored.extend(read_runs(tree, current.values().copied().collect()).await?);
        Ok(Self {
            shard,
            position,
            begun: 0,
            stored,
            changed: BTreeMap::new(),
            current,
            changes: Vec::new(),
        })
    }

    pub(super) fn run(&self, run_id: Uuid) -> Option<&Run> {
        self.changed.get(&run_id).or_else(|| self.stored.get(&run_id))?.as_ref()
    }

    /// The write must have been admitted.
    pub(super) fn apply(&mut self, write: &Write) {
        let run_id = write.key.run_id;
        let before = self.run(run_id).cloned();
        let was_current = before.as_ref().is_some_and(|run| run.row.current);
        let Some(mut run) = before.or_else(|| self.begin(write)) else { return };
        if write.delete {
            self.changes.push(Entry::put(run.body.tagged(Tag::Deleted), Bytes::new()));
            self.changes
                .extend(run.has_owned_rows.then(|| Entry::delete(run.body.tagged(Tag::Owner))));
        } else {
            self.update(&mut run, write);
        }
        match (was_current, run.row.current && !write.delete) {
            (false, true) => self.take_mark(&run.key),
            (true, false) => self.clear_mark(&run.key),
            _ => {}
        }
        self.changed.insert(run_id, (!write.delete).then_some(run));
    }

    fn begin(&mut self, write: &Write) -> Option<Run> {
        let row = write.row.clone()?;
        self.begun += 1;
        Some(Run::new(
            write.key.clone(),
            row,
            Body::new(self.shard.tenure, self.position, self.begun),
        ))
    }

    fn update(&mut self, run: &mut Run, write: &Write) {
        if let Some(row) = &write.row {
            run.row.clone_from(row);
        }
        run.wake_at = write.wake_at.unwrap_or(run.wake_at);
        if let Some(record) = &write.record {
            run.last = record.seq;
            run.journal_bytes += record.bytes.len() as u64;
            self.changes.push(Entry::insert(run.body.record(record.seq), record.bytes.clone()));
        }
        if let Some(snapshot) = &write.snapshot {
            run.snapshot_seq = snapshot.seq;
            run.snapshot_bytes = snapshot.bytes.len() as u64;
            self.changes.push(Entry::put(run.body.snapshot(), snapshot.bytes.clone()));
        }
        if !write.owned_rows.is_empty() && !std::mem::replace(&mut run.has_owned_rows, true) {
            self.changes.push(Entry::insert(run.body.tagged(Tag::Owner), encode(&run.key)));
        }
        self.changes.extend(write.owned_rows.iter().map(|(key, value)| match value {
            Some(value) => Entry::put(run.body.owned_row(key), value.clone()),
            None => Entry::delete(run.body.owned_row(key)),
        }));
    }

    fn take_mark(&mut self, key: &ExecutionKey) {
        let mark = keys::current_of(key);
        if let Some(holder) = self.current.insert(mark.clone(), key.run_id)
            && let Some(mut run) = self.run(holder).cloned()
        {
            run.row.current = false;
            self.changed.insert(holder, Some(run));
        }
        self.changes.push(Entry::put(mark, encode(&key.run_id)));
    }

    fn clear_mark(&mut self, key: &ExecutionKey) {
        let mark = keys::current_of(key);
        self.current.remove(&mark);
        self.changes.push(Entry::delete_lazily(mark));
    }

    /// All changes, in the order in which they apply.
    pub(super) async fn finish(mut self) -> Result<Vec<Entry>> {
        let mut growth = BTreeMap::<Group, (i64, i64)>::new();
        for (run_id, after) in &self.changed {
            let (before, after) =
                (self.stored.get(run_id).and_then(Option::as_ref), after.as_ref());
            if before == after {
                continue;
            }
            self.changes.push(match (before, after) {
                (None, Some(run)) => Entry::insert(keys::run(*run_id), encode(run)),
                (Some(_), Some(run)) => Entry::put(keys::run(*run_id), encode(run)),
                (_, None) => Entry::delete(keys::run(*run_id)),
            });
            self.changes.extend(wake_changes(before, after));
            self.changes.extend(index_changes(before, after));
            for (run, sign) in [before.zip(Some(-1)), after.zip(Some(1))].into_iter().flatten() {
                let (runs, bytes) = growth.entry(run.group()).or_default();
                *runs += sign;
                *bytes += sign * run.bytes().cast_signed();
            }
        }
        growth.retain(|_, growth| *growth != (0, 0));
        let counters = growth
            .into_iter()
            .map(|(group, growth)| counter_change(&self.shard.tree, group, growth));
        self.changes.extend(concurrently(STATEMENTS, counters).await?);
        Ok(self.changes)
    }
}

async fn read_runs(tree: &Snapshot, ids: BTreeSet<Uuid>) -> Result<BTreeMap<Uuid, Option<Run>>> {
    let runs =
        concurrently(STATEMENTS, ids.iter().map(|id| tree.get_decoded(keys::run(*id)))).await?;
    Ok(ids.into_iter().zip(runs).collect())
}

fn wake_changes(before: Option<&Run>, after: Option<&Run>) -> Vec<Entry> {
    let (old, new) = (before.and_then(Run::wake), after.and_then(Run::wake));
    if old == new {
        return Vec::new();
    }
    let deletion = old.map(|old| Entry::delete_lazily(keys::wake(old.wake.cursor())));
    let insertion = new.map(|new| Entry::insert(keys::wake(new.wake.cursor()), encode(&new)));
    deletion.into_iter().chain(insertion).collect()
}

fn index_changes(before: Option<&Run>, after: Option<&Run>) -> Vec<Entry> {
    if before.zip(after).is_some_and(|(before, after)| index::is_same(before, after)) {
        return Vec::new();
    }
    let [mut old, mut new] = [before, after].map(|run| run.map(index::keys).unwrap_or_default());
    let group = after.map(Run::group);
    if before.map(Run::group) == group {
        old.retain(|key| !new.remove(key));
    }
    let value = group.map(|group| encode(&digest_of(&group))).unwrap_or_default();
    let insertions = new.into_iter().map(|key| Entry::insert(key, value.clone()));
    old.into_iter().map(Entry::delete_lazily).chain(insertions).collect()
}

async fn counter_change(tree: &Snapshot, group: Group, (runs, bytes): (i64, i64)) -> Result<Entry> {
    let key = group.counter_key();
    let stored = tree.get_decoded(key.clone()).await?;
    let write = if stored.is_some() { Entry::put } else { Entry::insert };
    let mut counter = stored.unwrap_or(Counter { group, runs: 0, bytes: 0 });
    counter.runs = counter.runs.saturating_add_signed(runs);
    counter.bytes = counter.bytes.saturating_add_signed(bytes);
    Ok(if counter.runs == 0 { Entry::delete(key) } else { write(key, encode(&counter)) })
}
