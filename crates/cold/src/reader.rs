//! Reads parts of packs: the records of a run, or a directory (docs/internals/packs.md#reading).
//!
//! May use `bucket` and `format`. It needs no database.

mod cache;
mod page;
mod source;
#[cfg(test)]
mod tests;

use std::ops::Range;
use std::sync::Arc;

use base::sync::{Mutex, lock};
use bytes::Bytes;
use futures_util::FutureExt as _;
use store::packs::Pointer;
use store::{ExecutionKey, RecordRange};
use uuid::Uuid;

use self::cache::{Cache, Item, Key};
pub(crate) use self::page::Page;
pub use self::source::ReadCounts;
use self::source::{Read, Source};
use crate::bucket::{Bucket, Buckets};
use crate::error::{ColdError, Fault};
use crate::format::{Block, Damage, Directory, Index, PackName, Place};
use crate::work::unpacking;

/// Enough for the head of a pack of the usual size.
const FIRST_READ_BYTES: u64 = 16 << 10;
/// One request takes no further block once its blocks have this size.
const READ_BYTES: usize = 2 << 20;
/// About what an entry of a directory and a block of an index need in memory, beyond their stored bytes.
const ENTRY_BYTES: usize = 400;
const PART_BYTES: usize = 32;

/// A server has one, so that its limits hold for all reads. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Reader {
    source: Arc<Source>,
    cache: Arc<Mutex<Cache>>,
}

/// Where the records of a run are.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Packed {
    pub(crate) pack: PackName,
    pub(crate) run_id: Uuid,
    pub(crate) place: Place,
    pub(crate) last: u64,
}

impl Reader {
    #[must_use]
    pub fn new(buckets: Buckets) -> Self {
        Self { source: Arc::new(Source::new(buckets)), cache: Arc::default() }
    }

    #[must_use]
    pub fn buckets(&self) -> &Buckets {
        &self.source.buckets
    }

    #[must_use]
    pub fn counts(&self) -> ReadCounts {
        lock(&self.source.counts).clone()
    }

    /// The records for which a pointer with the sequence number `last` stands.
    pub async fn journal(
        &self,
        key: &ExecutionKey,
        last: u64,
        pointer: &Pointer,
    ) -> Result<Vec<Bytes>, ColdError> {
        self.all_records(self.follow(key, last, pointer)?.0).await
    }

    /// The directory of this generation, or of the one that has replaced it.
    pub async fn directory(&self, mut name: PackName) -> Result<Arc<Directory>, ColdError> {
        loop {
            let index = self.index(name).await?;
            let key = Key::Directory(index.name);
            if let Some(Item::Directory(directory)) = self.cached(key) {
                return Ok(directory);
            }
            let (range, size) = index.directory_bytes();
            match self.part(&index, (range, size), Index::directory).await? {
                Read::Replaced(newer) => name = newer,
                Read::Done(directory) => {
                    let size = size + directory.entries.len() * ENTRY_BYTES;
                    let directory = Arc::new(directory);
                    lock(&self.cache).put(key, Item::Directory(directory.clone()), size);
                    return Ok(directory);
                }
            }
        }
    }

    /// Where a pointer leads, and its stub.
    pub(crate) fn follow(
        &self,
        key: &ExecutionKey,
        last: u64,
        pointer: &Pointer,
    ) -> Result<(Packed, Bytes), ColdError> {
        let pack = PackName { namespace: key.namespace, id: pointer.pack, generation: 1 };
        let cause = || format!("the database has a damaged pointer for run {}", key.run_id);
        let (place, stub) = Place::read(&pointer.body).ok_or_else(|| self.lost(pack, cause()))?;
        Ok((Packed { pack, run_id: key.run_id, place, last }, stub))
    }

    pub(crate) async fn all_records(&self, run: Packed) -> Result<Vec<Bytes>, ColdError> {
        let (count_max, bytes_max) = (usize::MAX, usize::MAX);
        let mut page =
            Page::new(RecordRange { from: 1, to: run.last, count_max, bytes_max, reverse: false });
        self.fill(&mut page, run).await?;
        Ok(page.records.into_iter().map(|(_, record)| record).collect())
    }

    /// Adds the records of a run to a page, until the page is full or they end. It asks no bucket if the page wants none.
    pub(crate) async fn fill(&self, page: &mut Page, mut run: Packed) -> Result<(), ColdError> {
        let reverse = page.range.reverse;
        while let Some(seqs) = page.wanted(run.last) {
            let index = self.index(run.pack).await?;
            run.pack = index.name;
            let bytes = page.bytes_left().min(READ_BYTES);
            let numbers = index.blocks_for(run.place, seqs.clone(), reverse, bytes);
            match self.blocks(&index, numbers.unwrap_or_default()).await? {
                Read::Replaced(newer) => run.pack = newer,
                Read::Done(blocks) => {
                    add_records(page, run, &blocks);
                    if page.wanted(run.last) == Some(seqs) {
                        let cause = format!(
                            "it lacks records of run {}, perhaps after a purge",
                            run.run_id
                        );
                        return Err(self.lost(run.pack, cause));
                    }
                }
            }
        }
        Ok(())
    }

    /// The index of this generation, or of the one that has replaced it.
    pub(crate) async fn index(&self, asked: PackName) -> Result<Arc<Index>, ColdError> {
        if let Some(Item::Index(index)) = self.cached(Key::Index(asked)) {
            return Ok(index);
        }
        let mut name = asked;
        loop {
            match self.source.read(name, &move |bucket| read_index(bucket, name).boxed()).await? {
                Read::Replaced(newer) => name = newer,
                Read::Done(index) => {
                    let (size, index) = (index.block_count() * PART_BYTES, Arc::new(index));
                    for name in [asked, name] {
                        lock(&self.cache).put(Key::Index(name), Item::Index(index.clone()), size);
                    }
                    return Ok(index);
                }
            }
        }
    }

    /// Blocks that follow each other, with one request.
    async fn blocks(
        &self,
        index: &Arc<Index>,
        numbers: Range<usize>,
    ) -> Result<Read<Vec<Arc<Block>>>, ColdError> {
        let cached = |number| match self.cached(Key::Block(index.name, number)) {
            Some(Item::Block(block)) => Some(block),
            _ => None,
        };
        if let Some(blocks) = numbers.clone().map(cached).collect() {
            return Ok(Read::Done(blocks));
        }
        let wanted = numbers.clone();
        let decode = move |index: &Index, bytes: &mut Bytes| -> Result<Vec<Arc<Block>>, Damage> {
            wanted.clone().map(|number| index.block(number, bytes).map(Arc::new)).collect()
        };
        let read = self.part(index, index.block_bytes(numbers.clone()), decode).await?;
        if let Read::Done(blocks) = &read {
            let mut cache = lock(&self.cache);
            for (number, block) in numbers.zip(blocks) {
                let (_, size) = index.block_bytes(number..number + 1);
                let size = size + block.overhead();
                cache.put(Key::Block(index.name, number), Item::Block(block.clone()), size);
            }
        }
        Ok(read)
    }

    /// Reads a range of the object, which inflates to `size`, and decodes it.
    async fn part<T: Send + 'static>(
        &self,
        index: &Arc<Index>,
        (range, size): (Range<u64>, usize),
        decode: impl Fn(&Index, &mut Bytes) -> Result<T, Damage> + Clone + Send + Sync + 'static,
    ) -> Result<Read<T>, ColdError> {
        let name = index.name;
        let attempt =
            |bucket| read_part(bucket, index.clone(), range.clone(), size, decode.clone());
        self.source.read(name, &|bucket| attempt(bucket).boxed()).await
    }

    fn cached(&self, key: Key) -> Option<Item> {
        lock(&self.cache).get(key)
    }

    /// For what is wrong with each copy of a pack.
    pub(crate) fn lost(&self, name: PackName, cause: String) -> ColdError {
        ColdError { fault: Fault::Damaged, url: self.buckets().each()[0].url_of(name), cause }
    }
}

/// Adds those records of a run that continue the page.
fn add_records(page: &mut Page, run: Packed, blocks: &[Arc<Block>]) {
    let reverse = page.range.reverse;
    let records = blocks.iter().flat_map(|block| block.records(run.run_id));
    let add = |(seq, record): (u64, &Bytes)| {
        let next =
            page.wanted(run.last).map(|seqs| if reverse { *seqs.end() } else { *seqs.start() });
        if next == Some(seq) {
            page.push(seq, record);
        }
    };
    if reverse { records.rev().for_each(add) } else { records.for_each(add) }
}

async fn read_index(bucket: &Bucket, name: PackName) -> Result<Index, ColdError> {
    let damaged = |damage| bucket.damaged(name, damage);
    let mut start = bucket.read(name, 0..FIRST_READ_BYTES).await?;
    let length = Index::length(&start).map_err(damaged)?;
    if length > start.len() {
        start = bucket.read(name, 0..length as u64).await?;
    }
    Index::decode(name, &start).map_err(damaged)
}

async fn read_part<T: Send + 'static>(
    bucket: &Bucket,
    index: Arc<Index>,
    range: Range<u64>,
    size: usize,
    decode: impl FnOnce(&Index, &mut Bytes) -> Result<T, Damage> + Send + 'static,
) -> Result<T, ColdError> {
    let name = index.name;
    let mut bytes = bucket.read(name, range).await?;
    let decoded = unpacking(size, move || decode(&index, &mut bytes)).await;
    decoded.map_err(|damage| bucket.damaged(name, damage))
}
