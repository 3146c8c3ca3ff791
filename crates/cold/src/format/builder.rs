//! Gathers runs, and makes a pack of them.

use std::collections::BTreeSet;

use bytes::Bytes;
use store::{ExecutionKey, Row};
use uuid::Uuid;

use super::block::{self, BLOCK_BYTES, record_size};
use super::index::Writer;
use super::{Directory, Entry, Object, PACK_RUNS_MAX, PackName, Place};
use crate::work::packing;

/// The limit for records and rows before compression. Only a pack of a single run may be larger.
pub const PACK_BYTES_MAX: usize = 16 << 20;
/// With the records before it, such a record still fits into a block.
const RECORD_BYTES_MAX: usize = 256 << 20;

#[derive(Debug)]
pub struct Builder {
    namespace: Uuid,
    namespace_name: String,
    entries: Vec<Entry>,
    run_ids: BTreeSet<Uuid>,
    /// Before compression, each with the sequence number with which it begins.
    blocks: Vec<(Vec<u8>, u64)>,
    /// What a further run may add to the last block.
    room_in_block: usize,
    bytes: usize,
}

impl Builder {
    #[must_use]
    pub fn new(namespace: Uuid, namespace_name: &str) -> Self {
        Self {
            namespace,
            namespace_name: namespace_name.to_owned(),
            entries: Vec::new(),
            run_ids: BTreeSet::new(),
            blocks: Vec::new(),
            room_in_block: 0,
            bytes: 0,
        }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether the pack stays within its limits with this run. An empty one takes any run.
    #[must_use]
    pub fn has_room(&self, row: &Row, records: &[Bytes]) -> bool {
        self.is_empty()
            || self.len() < PACK_RUNS_MAX && self.bytes + run_size(row, records) <= PACK_BYTES_MAX
    }

    /// Adds a run with its records from the first on. `None` if the run must stay in the database: it has no record or one that
    /// is too large, or the pack has it already or has no room.
    pub fn add(&mut self, key: ExecutionKey, row: Row, records: &[Bytes]) -> Option<Place> {
        let largest = records.iter().map(Bytes::len).max()?;
        let fits = largest <= RECORD_BYTES_MAX && self.len() < PACK_RUNS_MAX;
        if !fits || key.namespace != self.namespace || !self.run_ids.insert(key.run_id) {
            return None;
        }
        self.bytes += run_size(&row, records);
        let size: usize = records.iter().map(record_size).sum();
        let place = match size <= BLOCK_BYTES {
            true => self.add_small(key.run_id, records, size),
            false => self.add_large(key.run_id, records),
        };
        let row = Row { current: false, attributes: Vec::new(), ..row };
        self.entries.push(Entry { key, row, place, last: records.len() as u64 });
        Some(place)
    }

    /// Small runs share a block, because they have much in common.
    fn add_small(&mut self, run_id: Uuid, records: &[Bytes], size: usize) -> Place {
        if size > self.room_in_block {
            self.blocks.push((Vec::new(), 1));
        }
        let number = self.blocks.len() - 1;
        let (block, _) = &mut self.blocks[number];
        block::append(block, run_id, 1, records);
        self.room_in_block = BLOCK_BYTES.saturating_sub(block.len());
        Place { first: number as u32, count: 1 }
    }

    /// A large run has blocks of its own, so that a page of its history needs only some of them.
    fn add_large(&mut self, run_id: Uuid, records: &[Bytes]) -> Place {
        let first = self.blocks.len();
        let (mut start, mut size) = (0, 0);
        for (at, record) in records.iter().enumerate() {
            size += record_size(record);
            if size >= BLOCK_BYTES || at + 1 == records.len() {
                let (mut block, first_seq) = (Vec::with_capacity(size + 32), start as u64 + 1);
                block::append(&mut block, run_id, first_seq, &records[start..=at]);
                self.blocks.push((block, first_seq));
                (start, size) = (at + 1, 0);
            }
        }
        self.room_in_block = 0;
        Place { first: first as u32, count: (self.blocks.len() - first) as u32 }
    }

    /// The first generation of the pack with this id.
    pub async fn finish(self, id: Uuid) -> Object {
        let Self { namespace, namespace_name, entries, blocks, bytes, .. } = self;
        let name = PackName { namespace, id, generation: 1 };
        let compress = move || {
            let mut writer = Writer::default();
            for (block, first_seq) in blocks {
                writer.add(&block, first_seq);
            }
            Object::new(writer, Directory { name, namespace_name, entries })
        };
        packing(bytes, compress).await
    }
}

/// About what a run adds to a pack.
fn run_size(row: &Row, records: &[Bytes]) -> usize {
    let texts = [&row.workflow_type, &row.task_queue, &row.root.0].map(|text| text.len());
    let row_size = 128 + texts.iter().sum::<usize>() + row.memo.len() + row.search_attributes.len();
    row_size + records.iter().map(record_size).sum::<usize>()
}
