//! Turns the stored records of one run into whole or lean ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use base::memory_limit::scaled;
use bytes::Bytes;
use engine::values::ids::EventId;
use engine::workflows::workflow::Record;
use futures_util::future::BoxFuture;
use prost::Message as _;
use proto::temporal::api::common::v1::Payloads;
use store::{ExecutionKey, RecordRange, Store, StoreFuture};
use zstd::bulk::Decompressor;

use crate::envelope::{Block, Envelope, OWN, Part, Segment, is_envelope};
use crate::events::with_inputs;
use crate::{Error, Records, View};

/// The chunks that a reader keeps for its next records.
const CACHE_BYTES: usize = if cfg!(test) { 1 << 20 } else { 32 << 20 };
/// One read passes over this many records that it does not need. That is cheaper than another read.
const GAP_MAX: u64 = 16;
/// The limits of one read.
const READ_MAX: (usize, usize) = (1024, 4 << 20);

/// Reads the records of one run, in any order. One stored record may expand to many megabytes, so a caller takes one at a time.
pub struct Reader<'a> {
    records: Box<dyn Fn(RecordRange) -> StoreFuture<Records> + Send + Sync + 'a>,
    cache: Cache,
    zstd: Option<Decompressor<'static>>,
}

/// The chunks of some records. The oldest entry leaves first.
#[derive(Default)]
struct Cache {
    chunks: BTreeMap<u64, Bytes>,
    order: VecDeque<u64>,
    bytes: usize,
}

/// Segments of one record, each with its place in a part.
type Wanted = Vec<(usize, Segment)>;

impl<'a> Reader<'a> {
    /// `records` reads the run's stored records, as [`Store::records`] does.
    pub fn new(records: impl Fn(RecordRange) -> StoreFuture<Records> + Send + Sync + 'a) -> Self {
        Self { records: Box::new(records), cache: Cache::default(), zstd: None }
    }

    pub fn of(store: &'a dyn Store, key: &'a ExecutionKey) -> Self {
        Self::new(move |range| store.records(key, range))
    }

    /// For a journal that is in memory. Such a reader never waits.
    pub fn in_memory(journal: &'a [(u64, Bytes)]) -> Self {
        Self::new(move |range| {
            let later = &journal[journal.partition_point(|(seq, _)| *seq < range.from)..];
            let found = later.iter().take_while(|(seq, _)| *seq <= range.to).take(range.count_max);
            let found: Records = found.cloned().collect();
            Box::pin(std::future::ready(Ok(found)))
        })
    }

    /// A view of a stored record, encoded.
    ///
    /// # Errors
    /// The record is damaged, or a record that has some of its chunks cannot be read.
    pub async fn record(&mut self, seq: u64, stored: Bytes, view: View) -> Result<Bytes, Error> {
        if !is_envelope(&stored) {
            return Ok(stored);
        }
        self.record_of(seq, &Envelope::open(seq, &stored)?, view).await
    }

    /// The encoded `History` of a view of a workflow's record.
    ///
    /// # Errors
    /// As [`Self::record`].
    pub async fn history(&mut self, seq: u64, stored: Bytes, view: View) -> Result<Bytes, Error> {
        if !is_envelope(&stored) {
            let record = Record::decode(stored).map_err(|error| Error::damaged(seq, error))?;
            return Ok(record.history);
        }
        self.history_of(seq, &Envelope::open(seq, &stored)?, view).await
    }

    pub(crate) fn record_of<'b>(
        &'b mut self,
        seq: u64,
        envelope: &'b Envelope,
        view: View,
    ) -> BoxFuture<'b, Result<Bytes, Error>> {
        Box::pin(async move {
            let history = self.history_of(seq, envelope, view).await?;
            let first = Record { history, ..Record::default() };
            let rest = self.part(seq, envelope, &envelope.rest).await?;
            let stored = (view == View::Lean).then(|| Box::new(envelope.stored()));
            let last = Record { stored, ..Record::default() };
            let mut record =
                Vec::with_capacity(first.encoded_len() + rest.len() + last.encoded_len());
            first.encode_raw(&mut record);
            record.extend_from_slice(&rest);
            last.encode_raw(&mut record);
            Ok(record.into())
        })
    }

    fn history_of<'b>(
        &'b mut self,
        seq: u64,
        envelope: &'b Envelope,
        view: View,
    ) -> BoxFuture<'b, Result<Bytes, Error>> {
        Box::pin(async move {
            let lean = self.part(seq, envelope, &envelope.events).await?;
            let mut inputs = BTreeMap::new();
            if view == View::Whole {
                for input in &envelope.inputs {
                    inputs.insert(
                        input.scheduled_event_id,
                        self.part(seq, envelope, &input.part).await?,
                    );
                }
            }
            Ok(with_inputs(&lean, &inputs))
        })
    }

    /// An input that the lean view of a record leaves out.
    pub(crate) async fn input(
        &mut self,
        seq: u64,
        envelope: &Envelope,
        scheduled_event_id: EventId,
    ) -> Result<Payloads, Error> {
        let input = envelope.inputs.iter().find(|it| it.scheduled_event_id == scheduled_event_id);
        let input =
            input.ok_or_else(|| Error::damaged(seq, "it lacks the input of an activity"))?;
        let bytes = self.part(seq, envelope, &input.part).await?;
        Payloads::decode(bytes).map_err(|error| Error::damaged(seq, error))
    }

    /// The lean snapshot in an envelope.
    pub(crate) async fn snapshot(&mut self, envelope: &Envelope) -> Result<Bytes, Error> {
        // No record has this number, so the cache cannot take the snapshot's chunks for a record's.
        self.part(OWN, envelope, &envelope.rest).await
    }

    /// Reads the envelopes of some of the wanted records, at least the first one, and takes them out of the set.
    pub(crate) async fn next_envelopes(
        &mut self,
        wanted: &mut BTreeSet<u64>,
    ) -> Result<Vec<(u64, Envelope)>, Error> {
        let Some(&from) = wanted.first() else { return Ok(Vec::new()) };
        let mut to = from;
        for seq in wanted.iter() {
            if seq - to > GAP_MAX {
                break;
            }
            to = *seq;
        }
        let (count_max, bytes_max) = READ_MAX;
        let range = RecordRange { from, to, count_max, bytes_max, reverse: false };
        let records = (self.records)(range).await?;
        if records.first().is_none_or(|(seq, _)| *seq != from) {
            let any = RecordRange { from: 1, to: u64::MAX >> 1, count_max: 1, ..range };
            let is_deleted = (self.records)(any).await?.is_empty();
            return Err(if is_deleted {
                Error::Deleted
            } else {
                Error::damaged(from, "it is missing")
            });
        }
        let found = records.into_iter().filter(|(seq, _)| wanted.remove(seq));
        found.map(|(seq, stored)| Ok((seq, Envelope::open(seq, &stored)?))).collect()
    }

    /// The bytes of a part of the envelope of record `seq`. They share no buffer with it.
    async fn part(&mut self, seq: u64, envelope: &Envelope, part: &Part) -> Result<Bytes, Error> {
        if let Some(literal) = part.as_literal() {
            return Ok(Bytes::copy_from_slice(literal));
        }
        let (mut wanted, mut bytes) = plan(part).ok_or_else(|| wrong_chunks(seq))?;
        let mut unread = BTreeSet::new();
        if let Some(segments) = wanted.remove(&OWN) {
            let chunks = self.chunks(seq, envelope)?;
            copy(&chunks, &segments, &mut bytes).ok_or_else(|| wrong_chunks(seq))?;
        }
        for (source, segments) in &wanted {
            match self.cache.chunks.get(source) {
                Some(chunks) => {
                    copy(chunks, segments, &mut bytes).ok_or_else(|| wrong_chunks(seq))?
                }
                None => drop(unread.insert(*source)),
            }
        }
        while !unread.is_empty() {
            for (source, envelope) in self.next_envelopes(&mut unread).await? {
                let chunks = self.chunks(source, &envelope)?;
                let segments = wanted.remove(&source).unwrap_or_default();
                copy(&chunks, &segments, &mut bytes).ok_or_else(|| wrong_chunks(seq))?;
            }
        }
        if part.is(&bytes) { Ok(bytes.into()) } else { Err(wrong_chunks(seq)) }
    }

    /// All chunks of an envelope, one after the other.
    fn chunks(&mut self, seq: u64, envelope: &Envelope) -> Result<Bytes, Error> {
        if let Some(chunks) = self.cache.chunks.get(&seq) {
            return Ok(chunks.clone());
        }
        let mut chunks = zeros(envelope.chunks_size()).ok_or_else(|| wrong_chunks(seq))?;
        let mut rest = chunks.as_mut_slice();
        for block in &envelope.blocks {
            // The sum of the sizes is the length of a vector.
            let (room, after) = rest.split_at_mut(block.size() as usize);
            self.decompress(block, room).map_err(|error| Error::damaged(seq, error))?;
            rest = after;
        }
        let chunks = Bytes::from(chunks);
        if seq != OWN {
            self.cache.insert(seq, chunks.clone());
        }
        Ok(chunks)
    }

    fn decompress(&mut self, block: &Block, room: &mut [u8]) -> std::io::Result<()> {
        if block.bytes.len() == room.len() {
            room.copy_from_slice(&block.bytes);
            return Ok(());
        }
        let zstd = match &mut self.zstd {
            Some(zstd) => zstd,
            none => none.insert(Decompressor::new()?),
        };
        zstd.decompress_to_buffer(&block.bytes, room).map(drop)
    }
}

impl Cache {
    fn insert(&mut self, seq: u64, chunks: Bytes) {
        if chunks.len() > scaled(CACHE_BYTES) {
            return;
        }
        self.bytes += chunks.len();
        self.chunks.insert(seq, chunks);
        self.order.push_back(seq);
        while self.bytes > scaled(CACHE_BYTES)
            && let Some(oldest) = self.order.pop_front()
        {
            self.bytes -= self.chunks.remove(&oldest).map_or(0, |chunks| chunks.len());
        }
    }
}

/// What a part wants of each record, and room for it. `None` if its segments do not have its size.
fn plan(part: &Part) -> Option<(BTreeMap<u64, Wanted>, Vec<u8>)> {
    let mut wanted = BTreeMap::<u64, Wanted>::new();
    let mut at = 0_usize;
    for segment in part.segments() {
        wanted.entry(segment.seq).or_default().push((at, segment));
        at = at.checked_add(usize::try_from(segment.length).ok()?)?;
    }
    if at as u64 != part.size() {
        return None;
    }
    Some((wanted, zeros(part.size())?))
}

fn copy(chunks: &[u8], segments: &Wanted, part: &mut [u8]) -> Option<()> {
    for (at, segment) in segments {
        let (offset, length) =
            (usize::try_from(segment.offset).ok()?, usize::try_from(segment.length).ok()?);
        part.get_mut(*at..)?
            .get_mut(..length)?
            .copy_from_slice(chunks.get(offset..)?.get(..length)?);
    }
    Some(())
}

/// `None` if there is not this much memory. The size comes from the store, and must not end the process.
fn zeros(size: u64) -> Option<Vec<u8>> {
    let size = usize::try_from(size).ok()?;
    Vec::<u8>::new().try_reserve_exact(size).ok()?;
    Some(vec![0; size])
}

fn wrong_chunks(seq: u64) -> Error {
    Error::damaged(seq, "its chunks do not give the bytes that were stored")
}
