//! All that a store has at one moment, as a stream of parts (docs/migrate/between-stores.md).
//!
//! A dump does not open the store: it writes nothing, takes no shard, and joins no cluster. It leaves out what a store derives
//! from its rows, the pack index, and the search attributes for filters, which the server derives from a journal.

use std::ops::ControlFlow;

use bytes::Bytes;

use crate::audit::AuditEntry;
use crate::model::{ExecutionKey, NewRecord, Row, Snapshot};

/// One part of a dump. The kinds come in this order, except that each execution is followed by its records and the rows that it owns.
#[derive(Debug, Clone, PartialEq)]
pub enum Part {
    Note(String, Bytes),
    /// A shard and its last epoch.
    Epoch(u32, u64),
    /// An entry of the registry.
    Entry(String, Bytes),
    /// The oldest comes first.
    Audit(AuditEntry),
    Execution(Box<Dumped>),
    /// The next record of the last execution. The first one of a cold run is its [pointer](crate::packs::Pointer).
    Record(NewRecord),
    /// The key and the value of a row that the last execution owns.
    OwnedRow(Bytes, Bytes),
}

/// An execution without its journal.
#[derive(Debug, Clone, PartialEq)]
pub struct Dumped {
    pub key: ExecutionKey,
    /// Without attributes.
    pub row: Row,
    /// In nanoseconds since the epoch.
    pub wake_at: Option<i64>,
    pub snapshot: Option<Snapshot>,
}

/// Takes the parts of a dump, until it breaks.
pub type Sink<'a> = &'a mut dyn FnMut(Part) -> ControlFlow<()>;

/// Why a dump ends early.
pub(crate) enum Stop<E> {
    Enough,
    Failed(E),
}

impl<E> Stop<E> {
    pub(crate) fn give(sink: Sink<'_>, part: Part) -> Result<(), Self> {
        sink(part).continue_value().ok_or(Self::Enough)
    }

    pub(crate) fn failure(dumped: Result<(), Self>) -> Result<(), E> {
        match dumped {
            Err(Self::Failed(error)) => Err(error),
            Ok(()) | Err(Self::Enough) => Ok(()),
        }
    }
}

/// The tables that have data, except that of the notes.
pub(crate) const TABLES: [&str; 8] = [
    "executions",
    "journal",
    "snapshots",
    "owned_rows",
    "attributes",
    "counts",
    "registry",
    "audit",
];
