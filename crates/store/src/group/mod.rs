//! Plans a group commit: what the waiting batches change, before anything is written.
//!
//! Batches are admitted one after the other ([`Shards`]). If one contradicts what is stored, or what the batches before
//! it write, only that batch is refused. The others become one change per execution, with final values, so that a store
//! modifies each of its tables once. This needs no database. What the plan must know about runs is in memory
//! ([`Runs`]), or the store reads it first: [`Runs::missing`], then [`Group::marks`].

mod attributes;
pub(crate) mod load;
mod runs;
mod shards;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use hashbrown::HashMap;
use hashbrown::hash_map::Entry::Vacant;
use uuid::Uuid;

use self::attributes::entries;
pub(crate) use self::attributes::{Entry, attribute_number, type_number};
pub(crate) use self::runs::{Run, Runs};
pub use self::shards::Shards;
use crate::error::StoreError;
use crate::model::{Batch, ExecutionKey, NewRecord, Row, Snapshot, Write};

#[derive(Debug)]
pub(crate) struct Group<'a> {
    /// The marks of current runs that may move. The store must add the present holders before the first batch is added.
    pub(crate) marks: Vec<Mark<'a>>,
    /// The index in `marks` for each workflow id.
    mark_of: HashMap<WorkflowId<'a>, usize>,
    /// One per changed execution. Only a run id that is deleted and begins again has two.
    pub(crate) changes: Vec<Change<'a>>,
    /// New records, each with the index of its execution in `changes`.
    records: Vec<(usize, &'a NewRecord)>,
    /// The last value of each owned row, by the index of its execution in `changes` and its key.
    owned_rows: BTreeMap<(usize, &'a [u8]), Option<&'a Bytes>>,
    /// By how much the number of rows of each kind changes.
    pub(crate) counts: HashMap<Counted, i64>,
}

/// Slot, namespace, kind and id: what all runs of a workflow id share.
type WorkflowId<'a> = (u16, Uuid, u8, &'a str);

fn workflow_id(key: &ExecutionKey) -> WorkflowId<'_> {
    (key.slot, key.namespace, key.kind, &key.id)
}

/// The mark of the current run of a workflow id.
#[derive(Debug)]
pub(crate) struct Mark<'a> {
    /// A run of this workflow id that may take the mark.
    pub(crate) key: &'a ExecutionKey,
    /// The run id and number of the run that has the mark.
    pub(crate) holder: Option<(Uuid, i64)>,
}

/// The change of an execution.
#[derive(Debug)]
pub(crate) struct Change<'a> {
    pub(crate) run_id: Uuid,
    /// The execution's key in the tables of SQLite.
    pub(crate) number: i64,
    pub(crate) kind: Kind,
    /// The last row of the group for this execution, with its key.
    pub(crate) row: Option<(&'a ExecutionKey, &'a Row)>,
    /// Whether it is the current run. The value in `row` may be out of date.
    pub(crate) current: bool,
    pub(crate) wake_at: Option<i64>,
    pub(crate) snapshot: Option<&'a Snapshot>,
    /// The search attributes before and after, if they change.
    pub(crate) attributes: Option<(Vec<Entry>, Vec<Entry>)>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Kind {
    /// Sets all columns.
    Insert,
    /// Sets these columns.
    Update(Columns),
    /// Deletes the execution and everything that belongs to it.
    Delete,
    /// The execution began and was deleted in the same group.
    Nothing,
}

/// Groups of columns, as a set of bits. An update that names a column also updates each index with that column.
pub(crate) type Columns = usize;

/// Columns without an index. They change while a workflow is in progress.
const FIGURES: Columns = 1;
/// Status and close time.
pub(crate) const STATUS: Columns = 1 << 1;
/// Columns that hardly ever change.
pub(crate) const ORIGIN: Columns = 1 << 2;
pub(crate) const CURRENT: Columns = 1 << 3;
pub(crate) const WAKE: Columns = 1 << 4;

/// The values by which rows are counted.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Counted {
    pub(crate) namespace: Uuid,
    pub(crate) division: Option<Arc<str>>,
    pub(crate) workflow_type: Arc<str>,
    pub(crate) task_queue: Arc<str>,
    pub(crate) open: bool,
    pub(crate) status: i32,
}

impl<'a> Group<'a> {
    /// A group without batches, which knows the marks that these batches may move.
    pub(crate) fn new(batches: impl Iterator<Item = &'a Batch>, runs: &Runs) -> Self {
        // Most batches have one write.
        let (_, count) = batches.size_hint();
        let count = count.unwrap_or_default();
        let mut group = Self {
            marks: Vec::new(),
            mark_of: HashMap::new(),
            changes: Vec::with_capacity(count),
            records: Vec::with_capacity(count),
            owned_rows: BTreeMap::new(),
            counts: HashMap::new(),
        };
        for Write { key, row, .. } in batches.flat_map(|batch| &batch.writes) {
            if row.as_ref().is_some_and(|row| row.current)
                && runs.get(key.run_id).is_none_or(|run| !run.row.current)
                && let Vacant(place) = group.mark_of.entry(workflow_id(key))
            {
                place.insert(group.marks.len());
                group.marks.push(Mark { key, holder: None });
            }
        }
        group
    }

    /// Adds the holders of marks that are among the runs of these batches.
    pub(crate) fn find_holders(&mut self, batches: impl Iterator<Item = &'a Batch>, runs: &Runs) {
        let written =
            batches.flat_map(|batch| &batch.writes).filter_map(|write| runs.get(write.key.run_id));
        for run in written.filter(|run| run.row.current) {
            if let Some(mark) = self.mark(&run.key) {
                mark.holder = Some((run.key.run_id, run.number));
            }
        }
    }

    fn mark(&mut self, key: &ExecutionKey) -> Option<&mut Mark<'a>> {
        let mark_of: &HashMap<WorkflowId<'_>, usize> = &self.mark_of;
        self.marks.get_mut(*mark_of.get(&workflow_id(key))?)
    }

    /// Adds a batch. A refused batch changes nothing.
    pub(crate) fn add(
        &mut self,
        batch: &'a Batch,
        shards: &mut Shards,
        runs: &mut Runs,
    ) -> Result<(), StoreError> {
        shards.admit(batch, |run_id| runs.get(run_id).map(|run| (&run.key, run.last)))?;
        batch.writes.iter().for_each(|write| self.write(write, runs));
        Ok(())
    }

    /// Adds a batch that was admitted earlier, whatever has happened to its shard since then.
    pub(crate) fn add_admitted(
        &mut self,
        batch: &'a Batch,
        runs: &mut Runs,
    ) -> Result<(), StoreError> {
        shards::check_writes(batch, |run_id| runs.get(run_id).map(|run| (&run.key, run.last)))?;
        batch.writes.iter().for_each(|write| self.write(write, runs));
        Ok(())
    }

    fn write(&mut self, write: &'a Write, runs: &mut Runs) {
        let key = &write.key;
        if write.delete {
            return self.delete(key, runs);
        }
        if let Some(row) = &write.row {
            self.move_mark(key, row.current, runs);
        }
        let run = match &write.row {
            Some(row) if write.begins() => self.begin(key, row, runs),
            row => {
                let Some(run) = runs.get_mut(key.run_id) else {
                    return assert!(!write.has_parts(), "a write to no run was admitted: {key:?}");
                };
                if let Some(row) = row {
                    self.update(run, key, row);
                }
                run
            }
        };
        let change = change_of(&mut self.changes, run);
        if let Some(wake_at) = write.wake_at.filter(|wake_at| *wake_at != run.wake_at) {
            (run.wake_at, change.wake_at) = (wake_at, wake_at);
            change.touch(WAKE);
        }
        if let Some(snapshot) = &write.snapshot {
            change.snapshot = Some(snapshot);
        }
        if let Some(record) = &write.record {
            assert_eq!(record.seq, run.last + 1, "a record out of order was admitted: {key:?}");
            run.last = record.seq;
            self.records.push((run.change, record));
        }
        let rows = write.owned_rows.iter();
        self.owned_rows.extend(rows.map(|(key, value)| ((run.change, &key[..]), value.as_ref())));
    }

    fn begin<'r>(
        &mut self,
        key: &'a ExecutionKey,
        row: &'a Row,
        runs: &'r mut Runs,
    ) -> &'r mut Run {
        assert!(runs.get(key.run_id).is_none(), "a run begins twice: {key:?}");
        self.count(key.namespace, row, 1);
        let run = Run {
            key: key.clone(),
            number: runs.next_number(),
            last: 0,
            row: compared(row),
            wake_at: None,
            entries: None,
            change: self.changes.len(),
        };
        let mut change = Change::new(key.run_id, run.number, Kind::Insert);
        (change.row, change.current) = (Some((key, row)), row.current);
        if !row.attributes.is_empty() {
            change.attributes = Some((Vec::new(), entries(key.namespace, &row.attributes)));
        }
        self.changes.push(change);
        runs.learn(run)
    }

    fn update(&mut self, run: &mut Run, key: &'a ExecutionKey, row: &'a Row) {
        let namespace = key.namespace;
        let columns = changed(&run.row, row);
        if columns & (STATUS | ORIGIN) != 0 {
            self.count(namespace, &run.row, -1);
            self.count(namespace, row, 1);
        }
        let change = change_of(&mut self.changes, run);
        (change.row, change.current) = (Some((key, row)), row.current);
        change.touch(columns);
        // Most rows have the same attributes as the run's last row.
        let has_other_attributes = run.entries.is_some() || run.row.attributes != row.attributes;
        if has_other_attributes {
            let after = entries(namespace, &row.attributes);
            let before = run.entries.take();
            let before = before.unwrap_or_else(|| entries(namespace, &run.row.attributes));
            let (before, _) = change.attributes.take().unwrap_or((before, Vec::new()));
            change.attributes = Some((before, after));
        }
        if columns != FIGURES {
            run.row = compared(row);
        } else if has_other_attributes {
            run.row.attributes.clone_from(&row.attributes);
        }
    }

    fn delete(&mut self, key: &ExecutionKey, runs: &mut Runs) {
        self.move_mark(key, false, runs);
        let Some(mut run) = runs.remove(key.run_id) else { return };
        self.count(key.namespace, &run.row, -1);
        let change = change_of(&mut self.changes, &mut run);
        let is_new = change.kind == Kind::Insert;
        let kind = if is_new { Kind::Nothing } else { Kind::Delete };
        *change = Change::new(key.run_id, run.number, kind);
    }

    /// Gives the mark of the current run to this run, or takes it away.
    fn move_mark(&mut self, key: &ExecutionKey, takes: bool, runs: &mut Runs) {
        let has_it = runs.get(key.run_id).is_some_and(|run| run.row.current);
        if takes == has_it {
            return;
        }
        let Some(mark) = self.mark(key) else { return };
        let before = std::mem::replace(&mut mark.holder, takes.then_some((key.run_id, 0)));
        let Some((run_id, number)) = before.filter(|_| takes) else { return };
        let change = match runs.get_mut(run_id) {
            Some(run) => {
                run.row.current = false;
                change_of(&mut self.changes, run)
            }
            // The group changes nothing else of that run.
            None => {
                self.changes.push(Change::new(run_id, number, Kind::Update(0)));
                let last = self.changes.len() - 1;
                &mut self.changes[last]
            }
        };
        change.current = false;
        change.touch(CURRENT);
    }

    fn count(&mut self, namespace: Uuid, row: &Row, by: i64) {
        let counted = Counted {
            namespace,
            division: row.division.clone(),
            workflow_type: row.workflow_type.clone(),
            task_queue: row.task_queue.clone(),
            open: row.close_time.is_none(),
            status: row.status,
        };
        *self.counts.entry(counted).or_default() += by;
    }

    /// The new records of executions that still exist after the group, in their order.
    pub(crate) fn records(&self) -> impl Iterator<Item = (&Change<'a>, &'a NewRecord)> {
        let records = self.records.iter().map(|(change, record)| (&self.changes[*change], *record));
        records.filter(|(change, _)| change.remains())
    }

    /// The changed rows of executions that still exist after the group, in the order of their keys. `None` removes a row.
    pub(crate) fn owned_rows(
        &self,
    ) -> impl Iterator<Item = (&Change<'a>, &'a [u8], Option<&'a Bytes>)> {
        let rows = self
            .owned_rows
            .iter()
            .map(|((change, key), value)| (&self.changes[*change], *key, *value));
        rows.filter(|(change, ..)| change.remains())
    }
}

impl<'a> Change<'a> {
    fn new(run_id: Uuid, number: i64, kind: Kind) -> Self {
        Self {
            run_id,
            number,
            kind,
            row: None,
            current: false,
            wake_at: None,
            snapshot: None,
            attributes: None,
        }
    }

    fn remains(&self) -> bool {
        !matches!(self.kind, Kind::Delete | Kind::Nothing)
    }

    fn touch(&mut self, columns: Columns) {
        if let Kind::Update(touched) = &mut self.kind {
            *touched |= columns;
        }
    }
}

/// The change of a run, which is created if necessary.
fn change_of<'c, 'a>(changes: &'c mut Vec<Change<'a>>, run: &mut Run) -> &'c mut Change<'a> {
    let run_id = run.key.run_id;
    if changes.get(run.change).is_none_or(|change| change.run_id != run_id) {
        run.change = changes.len();
        changes.push(Change::new(run_id, run.number, Kind::Update(0)));
    }
    assert!(changes[run.change].remains(), "the run {run_id} changes after its deletion");
    &mut changes[run.change]
}

/// The columns that a new row changes.
fn changed(old: &Row, new: &Row) -> Columns {
    let mut columns = FIGURES;
    if old.current != new.current {
        columns |= CURRENT;
    }
    if (old.status, old.close_time) != (new.status, new.close_time) {
        columns |= STATUS;
    }
    if old.workflow_type != new.workflow_type
        || old.task_queue != new.task_queue
        || old.start_time != new.start_time
        || old.division != new.division
        || old.parent != new.parent
        || old.root != new.root
    {
        columns |= ORIGIN;
    }
    columns
}

/// A row without the fields that are never compared.
pub(crate) fn compared(row: &Row) -> Row {
    Row {
        memo: Default::default(),
        search_attributes: Default::default(),
        attributes: row.attributes.clone(),
        workflow_type: row.workflow_type.clone(),
        task_queue: row.task_queue.clone(),
        parent: row.parent.clone(),
        root: row.root.clone(),
        division: row.division.clone(),
        ..*row
    }
}
