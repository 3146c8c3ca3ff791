//! The directory of a pack: the key and the index row of each run, so that a pack can be read without the database.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use store::packs::ClosedCursor;
use store::{ExecutionKey, Row};
use uuid::Uuid;

use super::{Damage, PackName, Place};
use crate::schemas::pack::{StoredEntry, StoredRun};

/// A list of archived runs reads whole directories, and the pack index has four bytes for each run.
pub const PACK_RUNS_MAX: usize = 4096;

#[derive(Debug, Clone, PartialEq)]
pub struct Directory {
    pub name: PackName,
    pub namespace_name: String,
    pub entries: Vec<Entry>,
}

/// A run in a pack.
#[derive(Debug, Clone, PartialEq)]
pub struct Entry {
    pub key: ExecutionKey,
    /// Without attributes, and never current.
    pub row: Row,
    pub place: Place,
    /// The sequence number of its last record.
    pub last: u64,
}

impl Entry {
    /// Its position among closed runs, which is the same in each pack that has it.
    #[must_use]
    pub fn cursor(&self) -> ClosedCursor {
        ClosedCursor {
            close_time: self.row.close_time.unwrap_or(self.row.start_time),
            start_time: self.row.start_time,
            run_id: self.key.run_id,
        }
    }

    /// A copy that does not keep the bytes of the whole directory in memory.
    pub(crate) fn detached(&self) -> Self {
        let mut copy = self.clone();
        copy.row.memo = Bytes::copy_from_slice(&self.row.memo);
        copy.row.search_attributes = Bytes::copy_from_slice(&self.row.search_attributes);
        copy
    }
}

impl StoredRun {
    fn new(id: &str, run_id: Uuid) -> Self {
        Self { id: id.to_owned(), run_id: run_id.into() }
    }

    fn read(self) -> Option<(Arc<str>, Uuid)> {
        Some((self.id.into(), Uuid::from_slice(&self.run_id).ok()?))
    }
}

pub(super) fn encode(entries: &[Entry]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for entry in entries {
        bytes.extend(stored(entry).encode_length_delimited_to_vec());
    }
    bytes
}

pub(super) fn decode(namespace: Uuid, mut bytes: Bytes) -> Result<Vec<Entry>, Damage> {
    let mut entries = Vec::new();
    while !bytes.is_empty() {
        let stored = StoredEntry::decode_length_delimited(&mut bytes).ok();
        let entry = stored.and_then(|stored| entry(namespace, stored));
        let entry = entry.filter(|_| entries.len() < PACK_RUNS_MAX);
        entries.push(entry.ok_or("its directory does not decode")?);
    }
    Ok(entries)
}

fn stored(Entry { key, row, place, last }: &Entry) -> StoredEntry {
    StoredEntry {
        run: StoredRun::new(&key.id, key.run_id),
        slot: key.slot.into(),
        kind: key.kind.into(),
        first_block: place.first,
        blocks: place.count,
        last_seq: *last,
        status: row.status,
        workflow_type: row.workflow_type.to_string(),
        task_queue: row.task_queue.to_string(),
        start_time: row.start_time,
        execution_time: row.execution_time,
        close_time: row.close_time,
        history_length: row.history_length,
        history_size: row.history_size,
        state_transition_count: row.state_transition_count,
        parent: row.parent.as_ref().map(|(id, run_id)| StoredRun::new(id, *run_id)),
        root: StoredRun::new(&row.root.0, row.root.1),
        memo: row.memo.clone(),
        search_attributes: row.search_attributes.clone(),
        division: row.division.as_deref().map(str::to_owned),
    }
}

fn entry(namespace: Uuid, stored: StoredEntry) -> Option<Entry> {
    let (id, run_id) = stored.run.read()?;
    let (slot, kind) = (stored.slot.try_into().ok()?, stored.kind.try_into().ok()?);
    let parent = match stored.parent {
        Some(parent) => Some(parent.read()?),
        None => None,
    };
    let row = Row {
        current: false,
        status: stored.status,
        workflow_type: stored.workflow_type.into(),
        task_queue: stored.task_queue.into(),
        start_time: stored.start_time,
        execution_time: stored.execution_time,
        close_time: stored.close_time,
        history_length: stored.history_length,
        history_size: stored.history_size,
        state_transition_count: stored.state_transition_count,
        parent,
        root: stored.root.read()?,
        memo: stored.memo,
        search_attributes: stored.search_attributes,
        attributes: Vec::new(),
        division: stored.division.map(Arc::from),
    };
    let key = ExecutionKey { slot, namespace, kind, id, run_id };
    let place = Place { first: stored.first_block, count: stored.blocks };
    // Readers count one beyond the last record.
    let last = Some(stored.last_seq).filter(|last| (1..u64::MAX).contains(last))?;
    Some(Entry { key, row, place, last })
}
