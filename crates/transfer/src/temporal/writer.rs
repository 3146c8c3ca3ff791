//! Writes the executions of one namespace, and remembers the open ones.
//!
//! An execution that was open when it was imported stays open on the Temporal server for ever, also after it has ended here and
//! was deleted. So each gets a note, which keeps later imports from running it a second time.

use std::sync::Arc;

use bytes::Bytes;
use clock::wall_time;
use engine::execution::{Execution, Kind};
use engine::routing::deployment::Routing;
use engine::search::search_attributes::{self, SearchAttributeType, Value};
use engine::values::ids::Now;
use engine::values::limits::Limits;
use engine::values::steady_time::SteadyTime;
use engine::values::time::Timestamp;
use engine::workflows::workflow::Record;
use engine::{Env, Namespace};
use node::shard::{self, Sequencer, slot_of};
use prost::Message;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use store::{ExecutionKey, Loaded, NewRecord, RecordRange, Snapshot, StoreError, Write};
use uuid::Uuid;

use super::report::Report;
pub(super) use crate::schemas::notes::Note;
use crate::target::Target;

/// An open execution with more records gets a snapshot.
const SNAPSHOT_RECORDS: usize = 64;

/// The beginning of the keys of a namespace's notes.
pub(super) fn notes_of(namespace: Uuid) -> String {
    format!("import/{namespace}/")
}

/// The records of a workflow, with its large payloads as chunks.
fn packed(records: Vec<Bytes>) -> Vec<Bytes> {
    let mut packer = chunks::Packer::default();
    let pack = |(seq, bytes): (u64, Bytes)| match Record::decode(bytes.clone()) {
        Ok(record) if bytes.len() >= chunks::LARGE => packer.pack(seq, &record).bytes,
        _ => bytes,
    };
    (1..).zip(records).map(pack).collect()
}

/// The schedule that has started a run, and the due time without jitter.
pub(super) fn action_of(info: &WorkflowExecutionInfo) -> Option<(String, Timestamp)> {
    let fields = &info.search_attributes.as_ref()?.indexed_fields;
    let value = |name: &str, kind| search_attributes::decode(fields.get(name)?, kind).ok()?;
    let Value::Keyword(id) = value("TemporalScheduledById", SearchAttributeType::Keyword)? else {
        return None;
    };
    match value("TemporalScheduledStartTime", SearchAttributeType::Datetime) {
        Some(Value::Datetime(due)) => Some((id, Timestamp(due))),
        _ => Some((id, Timestamp::from_proto(info.start_time.as_ref()?))),
    }
}

pub(super) struct Writer<'a> {
    target: &'a Target,
    pub(super) namespace: Arc<Namespace>,
    unserved: Bytes,
    limits: Limits,
    routing: Routing,
}

impl<'a> Writer<'a> {
    pub(super) fn new(target: &'a Target, namespace: Arc<Namespace>, unserved: Bytes) -> Self {
        // What Temporal has accepted must not be terminated for its size before the server's settings are known.
        let limits = Limits {
            history_count_error: i64::MAX,
            history_size_error: i64::MAX,
            ..Limits::default()
        };
        Self { target, namespace, unserved, limits, routing: Routing::default() }
    }

    pub(super) fn env(&self) -> Env<'_> {
        Env {
            namespace: &self.namespace,
            limits: &self.limits,
            routing: &self.routing,
            memory_is_full: false,
        }
    }

    /// For a step of the execution with this id.
    pub(super) fn now(&self, id: &str) -> Now {
        let epoch = self.target.epoch(slot_of(self.namespace.id, id));
        Sequencer::new(fastrand::u64(..), epoch).next(SteadyTime::of(wall_time()))
    }

    pub(super) fn key(&self, kind: Kind, id: &str, run_id: Uuid) -> ExecutionKey {
        let namespace = self.namespace.id;
        ExecutionKey {
            slot: slot_of(namespace, id),
            namespace,
            kind: kind.number(),
            id: id.into(),
            run_id,
        }
    }

    /// Reads only one record, because a closed run has no snapshot.
    pub(super) async fn has(&self, key: &ExecutionKey) -> Result<bool, StoreError> {
        // The journal of a cold run begins with a later number.
        let first = RecordRange {
            from: 1,
            to: u64::MAX,
            count_max: 1,
            bytes_max: usize::MAX,
            reverse: false,
        };
        Ok(!self.target.store.records(key, first).await?.is_empty())
    }

    /// The current run of an id.
    pub(super) async fn current(&self, kind: Kind, id: &str) -> Result<Option<Loaded>, StoreError> {
        let namespace = self.namespace.id;
        match self
            .target
            .store
            .current(slot_of(namespace, id), namespace, kind.number(), id)
            .await?
        {
            Some(key) => self.target.store.load(&key).await,
            None => Ok(None),
        }
    }

    /// Writes a new execution, in one transaction.
    pub(super) async fn write(
        &self,
        state: &Execution,
        records: Vec<Bytes>,
        is_current: bool,
    ) -> Result<(), StoreError> {
        let key = self.key(state.kind(), state.id(), state.run_id());
        let is_large =
            state.kind() == Kind::Workflow && records.iter().any(|it| it.len() >= chunks::LARGE);
        if is_large {
            self.target.raise_format().await?;
        }
        let records = if is_large { packed(records) } else { records };
        // This state does not know the sizes of the chunks, which only a fold of the envelopes gives.
        let has_snapshot = state.is_open() && records.len() > SNAPSHOT_RECORDS && !is_large;
        let snapshot = has_snapshot.then(|| state.snapshot());
        let snapshot = snapshot.flatten().map(|bytes| Snapshot { seq: state.seq(), bytes });
        let expires = state.close_time().map(|closed| closed.after(self.namespace.retention));
        let wake_at = state.wake_at().into_iter().chain(expires).min().map(|at| at.0);
        let mut row = Some(shard::row(state, &self.namespace, is_current));
        let writes = (1..).zip(records).map(|(seq, bytes)| Write {
            record: Some(NewRecord { seq, bytes }),
            row: row.take(),
            ..Write::new(key.clone())
        });
        let last = Write { snapshot, wake_at: Some(wake_at), ..Write::new(key.clone()) };
        self.target.commit(writes.chain([last]).collect()).await
    }

    pub(super) async fn delete(&self, key: ExecutionKey) -> Result<(), StoreError> {
        self.target.commit(vec![Write { delete: true, ..Write::new(key) }]).await
    }

    /// `name` is the run id of a workflow, or the id of a schedule.
    pub(super) async fn note(&self, kind: Kind, name: &str) -> Result<Option<Note>, StoreError> {
        let found = self.target.store.meta_get(&self.note_key(kind, name)).await?;
        // One that cannot be read still says that the execution was imported.
        Ok(found.map(|bytes| Note::decode(bytes).unwrap_or_default()))
    }

    /// The notes of all executions of a kind, with their names.
    pub(super) async fn notes(&self, kind: Kind) -> Result<Vec<(String, Note)>, StoreError> {
        let prefix = self.note_key(kind, "");
        let notes = self.target.store.meta_scan(&prefix).await?.into_iter();
        let notes = notes.filter_map(|(key, bytes)| {
            Some((key.strip_prefix(&prefix)?.to_owned(), Note::decode(bytes).ok()?))
        });
        Ok(notes.collect())
    }

    /// The notes of those that an import may replace.
    pub(super) async fn unserved_notes(
        &self,
        kind: Kind,
    ) -> Result<Vec<(String, Note)>, StoreError> {
        Ok(self.notes(kind).await?.into_iter().filter(|(_, note)| !self.is_served(note)).collect())
    }

    /// From now on, no import replaces the executions of this namespace, as if a server had started.
    pub(super) async fn mark_served(&self) -> Result<(), StoreError> {
        let chains = self.target.store.meta_scan(&self.chain_key("")).await?;
        let mut marked =
            Vec::from_iter(chains.into_iter().map(|(key, _)| (key, Some(Bytes::new()))));
        for kind in [Kind::Workflow, Kind::Schedule] {
            for (name, note) in self.unserved_notes(kind).await? {
                let note = Note { unserved: Bytes::new(), ..note };
                marked.push((self.note_key(kind, &name), Some(note.encode_to_vec().into())));
            }
        }
        self.target.store.meta_put(marked).await
    }

    /// Whether a server has started since the execution was imported. Then it belongs to that server.
    pub(super) fn is_served(&self, note: &Note) -> bool {
        note.unserved != self.unserved
    }

    /// Whether no server has started since this program wrote the execution. Then its note says all about it.
    pub(super) fn is_waiting(&self, note: &Note) -> bool {
        note.written_under == self.unserved
    }

    pub(super) async fn remember(
        &self,
        kind: Kind,
        name: &str,
        note: Note,
    ) -> Result<(), StoreError> {
        let unserved = self.unserved.clone();
        let note = Note { written_under: unserved.clone(), unserved, ..note };
        self.target.note(&self.note_key(kind, name), Some(note.encode_to_vec().into())).await
    }

    /// Adds the open executions of this and earlier imports to the report, with their warnings.
    pub(super) async fn summarize(&self, report: &mut Report) -> Result<(), StoreError> {
        for (kind, count) in
            [(Kind::Workflow, &mut report.open), (Kind::Schedule, &mut report.schedules)]
        {
            let mut notes = self.notes(kind).await?;
            notes.retain(|(_, note)| self.is_waiting(note));
            *count = notes.len() as u64;
            report.warnings.extend(notes.into_iter().flat_map(|(_, note)| note.warnings));
        }
        Ok(())
    }

    pub(super) async fn forget(&self, kind: Kind, name: &str) -> Result<(), StoreError> {
        self.target.note(&self.note_key(kind, name), None).await
    }

    /// The note of the schedule that has started a run there, if it takes the same due time here. Then that run is a double.
    pub(super) async fn schedule_repeating(
        &self,
        info: &WorkflowExecutionInfo,
    ) -> Result<Option<Note>, StoreError> {
        let Some((id, due)) = action_of(info) else { return Ok(None) };
        Ok(self.note(Kind::Schedule, &id).await?.filter(|note| due.0 > note.takes_times_after))
    }

    /// The Temporal server may add runs to a chain by itself: for a retry or a cron, after a timeout.
    pub(super) async fn remember_chain(&self, first_run_id: &str) -> Result<(), StoreError> {
        self.target.note(&self.chain_key(first_run_id), Some(self.unserved.clone())).await
    }

    /// Whether a server has started since an open run of this chain was imported.
    pub(super) async fn is_chain_served(&self, first_run_id: &str) -> Result<bool, StoreError> {
        let found = self.target.store.meta_get(&self.chain_key(first_run_id)).await?;
        Ok(found.is_some_and(|unserved| unserved != self.unserved))
    }

    fn chain_key(&self, first_run_id: &str) -> String {
        format!("{}chain/{first_run_id}", notes_of(self.namespace.id))
    }

    fn note_key(&self, kind: Kind, name: &str) -> String {
        format!("{}{}/{name}", notes_of(self.namespace.id), kind.number())
    }
}
