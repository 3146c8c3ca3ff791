//! The row of a run, and what is derived from it.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use store::expiry::is_expiry;
use store::{ExecutionKey, Row, Wake};
use uuid::Uuid;

use super::keys::{Body, Tag, ordered, suffix};
use crate::codec::digest_of;

/// About what the row of a run and its index entries take.
const OVERHEAD: usize = 700;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Run {
    pub key: ExecutionKey,
    /// With its attributes.
    pub row: Row,
    pub wake_at: Option<i64>,
    pub body: Body,
    /// The sequence number of its last record.
    pub last: u64,
    pub journal_bytes: u64,
    /// The last record that its snapshot includes, or 0.
    pub snapshot_seq: u64,
    pub snapshot_bytes: u64,
    pub has_owned_rows: bool,
}

impl Run {
    pub(crate) fn new(key: ExecutionKey, row: Row, body: Body) -> Self {
        Self {
            key,
            row,
            wake_at: None,
            body,
            last: 0,
            journal_bytes: 0,
            snapshot_seq: 0,
            snapshot_bytes: 0,
            has_owned_rows: false,
        }
    }

    /// As callers get it.
    pub(crate) fn row_without_attributes(&self) -> Row {
        Row { attributes: Vec::new(), ..self.row.clone() }
    }

    /// Without its owned rows.
    pub(crate) fn bytes(&self) -> u64 {
        let row = OVERHEAD + self.row.memo.len() + 2 * self.row.search_attributes.len();
        row as u64 + self.journal_bytes + self.snapshot_bytes
    }

    pub(crate) fn group(&self) -> Group {
        let Self { key, row, .. } = self;
        Group {
            namespace: key.namespace,
            division: row.division.clone(),
            workflow_type: row.workflow_type.clone(),
            task_queue: row.task_queue.clone(),
            status: row.status,
            is_open: row.close_time.is_none(),
            has_parent: row.parent.is_some(),
        }
    }

    pub(crate) fn position(&self) -> Position {
        let close_time = self.row.close_time.unwrap_or(Position::OPEN);
        Position { close_time, start_time: self.row.start_time, run_id: self.key.run_id }
    }

    pub(crate) fn wake(&self) -> Option<StoredWake> {
        let (wake_at, close_time) = (self.wake_at?, self.row.close_time);
        Some(StoredWake {
            wake: Wake { key: self.key.clone(), wake_at, is_closed: close_time.is_some() },
            is_expiry: close_time.is_some_and(|at| is_expiry(at, wake_at)),
        })
    }
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredWake {
    pub wake: Wake,
    pub is_expiry: bool,
}

/// The values by which runs are counted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Group {
    pub namespace: Uuid,
    pub division: Option<Arc<str>>,
    pub workflow_type: Arc<str>,
    pub task_queue: Arc<str>,
    pub status: i32,
    pub is_open: bool,
    pub has_parent: bool,
}

impl Group {
    /// It ends with the digest that index entries have.
    pub(crate) fn counter_key(&self) -> Bytes {
        Tag::Counter.key(&[self.namespace.as_bytes(), &digest_of(self)])
    }
}

/// A group without runs has none.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Counter {
    pub group: Group,
    pub runs: u64,
    pub bytes: u64,
}

/// The end of each index key. Lists have the greatest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    pub close_time: i64,
    pub start_time: i64,
    pub run_id: Uuid,
}

impl Position {
    /// The close time of an open run.
    pub(crate) const OPEN: i64 = i64::MAX;

    pub(crate) fn key(self, prefix: &[u8]) -> Bytes {
        [prefix, &ordered(self.close_time), &ordered(self.start_time), self.run_id.as_bytes()]
            .concat()
            .into()
    }

    pub(crate) fn in_key(key: &[u8]) -> Self {
        let bytes: [u8; 32] = suffix(key);
        let time = |end: usize| i64::from_be_bytes(suffix(&bytes[..end])) ^ i64::MIN;
        Self { close_time: time(8), start_time: time(16), run_id: Uuid::from_bytes(suffix(&bytes)) }
    }
}
