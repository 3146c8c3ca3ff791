//! The journal of a kind without a history. Each record has the changes of one step. The state is the fold of all
//! changes.

use std::fmt::Debug;
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use prost::{EncodeError, Message};
use uuid::Uuid;

use super::ExecutionState;
use crate::values::level::{self, Marked, Marks};
use crate::values::time::Timestamp;

/// Why a journal cannot be read: it is damaged, or a newer version of the server has written it.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    #[error("journal record {seq} of run {run_id} does not decode: {source}")]
    Decode {
        run_id: Uuid,
        /// The number of the record, from 1.
        seq: u64,
        source: prost::DecodeError,
    },
    /// The snapshot has another format version.
    #[error("snapshot of run {run_id} does not decode")]
    Snapshot { run_id: Uuid },
    #[error(
        "journal record {seq} of run {run_id} has level {level}, but this is Steadfast {}, which knows only up to level {}; run the newer version that wrote it",
        level::VERSION,
        level::OWN
    )]
    Level { run_id: Uuid, seq: u64, level: u32 },
    #[error(
        "journal record {seq} of run {run_id} has a change that Steadfast {} does not know; run the newer version that wrote it",
        level::VERSION
    )]
    UnknownChange { run_id: Uuid, seq: u64 },
    #[error(
        "run {run_id} is of kind {kind}, which Steadfast {} does not know; run the newer version that wrote it",
        level::VERSION
    )]
    Kind {
        run_id: Uuid,
        /// The number of the kind.
        kind: u8,
    },
    #[error("journal record {seq} of run {run_id} has event {found} in the place of {expected}")]
    EventOutOfOrder { run_id: Uuid, seq: u64, found: i64, expected: i64 },
    #[error("journal of run {run_id} does not begin with its creation")]
    NoCreation { run_id: Uuid },
}

impl JournalError {
    /// Whether a newer version can read the journal. Then it is not damaged, and must stay as it is.
    pub fn is_of_newer_version(&self) -> bool {
        match self {
            Self::Level { .. } | Self::UnknownChange { .. } | Self::Kind { .. } => true,
            Self::Decode { .. }
            | Self::Snapshot { .. }
            | Self::EventOutOfOrder { .. }
            | Self::NoCreation { .. } => false,
        }
    }
}

/// The changes of a record that the fold must apply: all but the ignorable ones of a newer version. Each fold gets its changes here.
///
/// # Errors
/// This version does not fully understand the record, whose writer has given it these `marks`.
pub(crate) fn understood<C: Marked>(
    mut changes: Vec<C>,
    marks: Marks,
    (run_id, seq): (Uuid, u64),
) -> Result<Vec<C>, JournalError> {
    if marks.level > level::OWN {
        return Err(JournalError::Level { run_id, seq, level: marks.level });
    }
    if !marks.has_ignorable && !changes.iter().all(C::is_known) {
        return Err(JournalError::UnknownChange { run_id, seq });
    }
    changes.retain(C::is_known);
    Ok(changes)
}

/// The kind of a change that a step has made, or that [`understood`] has let through.
#[track_caller]
pub(crate) fn known<K>(kind: Option<K>) -> K {
    kind.unwrap_or_else(|| unreachable!("a change without a kind has reached a fold"))
}

/// The record of one step. Its schema is the `Record` of each kind, such as `steadfast.schedule.Record`.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Record<C: Message + Default + Debug> {
    #[prost(message, repeated, tag = "1")]
    pub(crate) changes: Vec<C>,
    /// In nanoseconds since the epoch.
    #[prost(sfixed64, tag = "2")]
    pub(crate) time: i64,
    #[prost(uint32, tag = "3")]
    level: u32,
    #[prost(bool, tag = "4")]
    has_ignorable: bool,
}

impl<C: Message + Default + Debug + Marked> Record<C> {
    pub(crate) fn new(changes: Vec<C>, time: i64) -> Self {
        let Marks { level, has_ignorable } = Marks::of(&changes);
        Self { changes, time, level, has_ignorable }
    }
}

/// The level of an encoded [`Record`] of any kind. It decodes no change.
pub(crate) fn level_of(record: &Bytes) -> u32 {
    #[derive(Message)]
    struct Level {
        #[prost(uint32, tag = "3")]
        level: u32,
    }
    match Level::decode(record.clone()) {
        Ok(record) => record.level,
        Err(error) => unreachable!("a step has made a record that does not decode: {error}"),
    }
}

/// A state that is a fold of changes.
pub(crate) trait Journaled: ExecutionState + Sized {
    /// Fields and variants are only ever added.
    type Change: Message + Default + Debug + Marked;

    /// Must increase if the snapshot's format changes by more than an added field.
    const SNAPSHOT_VERSION: u8;

    /// Creates the state from the first change of a journal. [`Self::apply`] gets that change, too.
    fn create(id: Arc<str>, run_id: Uuid, first: &Self::Change, time: Timestamp) -> Option<Self>;

    /// Whether the change makes sense in this state. A step asserts that before it records the change. A load does not, because
    /// the journals of all released versions must keep opening.
    fn admits(&self, change: &Self::Change) -> bool;

    /// Folds a change: when a step records it, and when the server reads the journal back.
    fn apply(&mut self, change: &Self::Change, time: Timestamp);

    /// Counts a record of this size.
    fn count(&mut self, bytes: usize);

    /// Compares the durable part. The fold of a journal must reproduce it.
    fn same_durable(&self, other: &Self) -> bool;

    /// Writes the durable part.
    fn write_snapshot(&self, bytes: &mut Vec<u8>) -> Result<(), EncodeError>;

    /// Reads what [`Self::write_snapshot`] has written.
    fn read_snapshot(id: Arc<str>, run_id: Uuid, bytes: Bytes) -> Option<Self>;

    /// Derives the in-memory part after a load.
    fn loaded(&mut self) {}
}

/// The durable part of a state, with the format version in front.
pub(crate) fn snapshot<S: Journaled>(state: &S) -> Option<Bytes> {
    let mut bytes = Vec::new();
    bytes.put_u8(S::SNAPSHOT_VERSION);
    state.write_snapshot(&mut bytes).ok()?;
    Some(bytes.into())
}

/// Loads a state from its journal, starting from a snapshot if there is one.
///
/// # Errors
/// The journal is damaged, or the snapshot has another version. Then the caller loads without the snapshot.
pub(crate) fn load<S: Journaled>(
    id: Arc<str>,
    run_id: Uuid,
    snapshot: Option<Bytes>,
    records: impl IntoIterator<Item = Bytes>,
) -> Result<S, JournalError> {
    let mut state = match snapshot {
        Some(bytes) => {
            let known = bytes.first() == Some(&S::SNAPSHOT_VERSION);
            let state = known.then(|| S::read_snapshot(id.clone(), run_id, bytes.slice(1..)));
            Some(state.flatten().ok_or(JournalError::Snapshot { run_id })?)
        }
        None => None,
    };
    for bytes in records {
        let seq = state.as_ref().map_or(0, S::seq) + 1;
        let size = bytes.len();
        let record = Record::<S::Change>::decode(bytes).map_err(|source| JournalError::Decode {
            run_id,
            seq,
            source,
        })?;
        let time = Timestamp(record.time);
        let marks = Marks { level: record.level, has_ignorable: record.has_ignorable };
        let changes = understood(record.changes, marks, (run_id, seq))?;
        let state = match &mut state {
            Some(state) => state,
            none => {
                let first = changes.first();
                let created = first.and_then(|first| S::create(id.clone(), run_id, first, time));
                none.insert(created.ok_or(JournalError::NoCreation { run_id })?)
            }
        };
        for change in &changes {
            state.apply(change, time);
        }
        state.count(size);
    }
    let mut state = state.ok_or(JournalError::NoCreation { run_id })?;
    state.loaded();
    Ok(state)
}
