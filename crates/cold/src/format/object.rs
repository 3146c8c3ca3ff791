//! A whole pack in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use store::packs::{Pack, PackState};
use uuid::Uuid;

use super::index::Writer;
use super::{Damage, Directory, Entry, Index, PackName, Summary, block};
use crate::error::{ColdError, Fault};
use crate::work::packing;

/// Records usually become this many times smaller.
const COMPRESSION: usize = 4;

/// It was either built here or verified. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Object {
    bytes: Bytes,
    directory: Arc<Directory>,
}

impl Object {
    pub(super) fn new(blocks: Writer, directory: Directory) -> Self {
        let bytes = blocks.finish(&directory, closed(&directory.entries));
        Self { bytes, directory: Arc::new(directory) }
    }

    /// Checks every byte, and that each run has all its records at its place.
    pub(crate) async fn verify(name: PackName, bytes: Bytes) -> Result<Self, Damage> {
        packing(bytes.len() * COMPRESSION, move || Self::decode(name, bytes)).await
    }

    pub(super) fn decode(name: PackName, bytes: Bytes) -> Result<Self, Damage> {
        const MISMATCH: Damage = "its blocks do not match its directory";
        let (index, directory, mut rest) = open(name, &bytes)?;
        let runs = directory.entries.iter().map(|entry| (entry.key.run_id, (entry, 1)));
        let mut runs: BTreeMap<Uuid, (&Entry, u64)> = runs.collect();
        for number in 0..index.block_count() {
            for piece in index.block(number, &mut rest)?.pieces {
                let (entry, next_seq) = runs.get_mut(&piece.run_id).ok_or(MISMATCH)?;
                let follows = [piece.first_seq, index.first_seq(number)] == [*next_seq; 2];
                if !follows || !entry.place.blocks().contains(&number) {
                    return Err(MISMATCH);
                }
                *next_seq += piece.records.len() as u64;
            }
        }
        if !runs.values().all(|(entry, next_seq)| *next_seq == entry.last + 1) {
            return Err(MISMATCH);
        }
        if !rest.is_empty() {
            return Err("it has bytes after its end");
        }
        Ok(Self { bytes, directory: Arc::new(directory) })
    }

    #[must_use]
    pub fn name(&self) -> PackName {
        self.directory.name
    }

    #[must_use]
    pub fn bytes(&self) -> Bytes {
        self.bytes.clone()
    }

    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.directory.entries
    }

    /// The first revision of its row in the pack index.
    #[must_use]
    pub fn row(&self, state: PackState, since: i64) -> Pack {
        let PackName { namespace, id, generation } = self.name();
        Pack {
            id,
            namespace,
            revision: 1,
            state,
            since,
            bytes: self.bytes.len() as u64,
            runs: self.entries().len() as u64,
            closed: closed(self.entries()),
            body: Summary::new(generation, self.entries()).encode(),
        }
    }

    /// Another generation, with nothing of the runs with these ids. All other runs keep their places.
    ///
    /// # Errors
    /// Only if the memory was damaged.
    pub async fn without(&self, runs: BTreeSet<Uuid>, generation: u32) -> Result<Self, ColdError> {
        let (name, bytes) = (self.name(), self.bytes());
        let size = bytes.len() * COMPRESSION;
        let next = packing(size, move || rewrite(name, &bytes, &runs, generation)).await;
        let url = name.to_string();
        next.map_err(|cause| ColdError { fault: Fault::Damaged, url, cause: cause.to_owned() })
    }
}

/// The index, the directory, and the bytes of the blocks.
fn open(name: PackName, bytes: &Bytes) -> Result<(Index, Directory, Bytes), Damage> {
    let index = Index::decode(name, bytes)?;
    let mut rest = bytes.slice(Index::length(bytes)?..);
    let directory = index.directory(&mut rest)?;
    Ok((index, directory, rest))
}

fn rewrite(
    name: PackName,
    bytes: &Bytes,
    dropped: &BTreeSet<Uuid>,
    generation: u32,
) -> Result<Object, Damage> {
    let (index, mut directory, mut rest) = open(name, bytes)?;
    let mut writer = Writer::default();
    for number in 0..index.block_count() {
        let mut kept = Vec::new();
        for piece in index.block(number, &mut rest)?.pieces {
            if !dropped.contains(&piece.run_id) {
                block::append(&mut kept, piece.run_id, piece.first_seq, &piece.records);
            }
        }
        writer.add(&kept, index.first_seq(number));
    }
    directory.entries.retain(|entry| !dropped.contains(&entry.key.run_id));
    directory.name.generation = generation;
    Ok(Object::new(writer, directory))
}

/// The earliest and the latest close time.
fn closed(entries: &[Entry]) -> (i64, i64) {
    let times = entries.iter().map(|entry| entry.cursor().close_time);
    times.clone().min().zip(times.max()).unwrap_or_default()
}
