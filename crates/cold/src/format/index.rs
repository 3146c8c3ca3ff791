//! The start of a pack, which says what the pack is and where its directory and its blocks are.

use std::io::{Read as _, Write as _};
use std::ops::{Range, RangeInclusive};

use bytes::{Buf as _, BufMut as _, Bytes};
use flate2::Compression;
use flate2::bufread::DeflateDecoder;
use flate2::write::DeflateEncoder;
use prost::Message;

use super::{Block, CUT_SHORT, Damage, Directory, PackName, Place, directory, take};
use crate::schemas::pack::{Head, Part};

const MAGIC: &[u8] = b"SFPACK";
const VERSION: u16 = 1;
/// The magic, the version, and the length and the checksum of the head.
const PREFIX_BYTES: usize = 16;
/// Enough for the blocks of a run of 10 GB.
const HEAD_BYTES_MAX: usize = 4 << 20;
/// The limit for a block or a directory before compression.
pub(super) const PART_BYTES_MAX: usize = 257 << 20;

impl Part {
    /// Appends the compressed bytes to `out`.
    fn deflate(bytes: &[u8], first_seq: u64, out: &mut Vec<u8>) -> Self {
        let start = out.len();
        let mut encoder = DeflateEncoder::new(&mut *out, Compression::default());
        let written = encoder.write_all(bytes).and_then(|()| encoder.finish().map(drop));
        assert!(written.is_ok(), "writing to memory does not fail");
        let compressed = &out[start..];
        // The builder keeps a part far below 4 GB.
        let (length, inflated_length) = (compressed.len() as u32, bytes.len() as u32);
        Self { length, inflated_length, checksum: crc32fast::hash(compressed), first_seq }
    }

    /// Takes this part from the start of `bytes`.
    fn inflate(&self, bytes: &mut Bytes) -> Result<Bytes, Damage> {
        let compressed = take(bytes, self.length.into()).ok_or(CUT_SHORT)?;
        if crc32fast::hash(&compressed) != self.checksum {
            return Err("a checksum is wrong");
        }
        let length = self.inflated_length as usize;
        // The length is only a claim until the bytes are there.
        let mut inflated = Vec::with_capacity(length.min(1 << 20));
        let mut decoder = DeflateDecoder::new(&compressed[..]).take(length as u64 + 1);
        match decoder.read_to_end(&mut inflated) {
            Ok(read) if read == length => Ok(inflated.into()),
            _ => Err("a part of it does not inflate"),
        }
    }
}

/// Compresses the blocks of a pack one by one, and then puts the head and the directory before them.
#[derive(Default)]
pub(super) struct Writer {
    parts: Vec<Part>,
    blocks: Vec<u8>,
}

impl Writer {
    pub(super) fn add(&mut self, block: &[u8], first_seq: u64) {
        self.parts.push(Part::deflate(block, first_seq, &mut self.blocks));
    }

    pub(super) fn finish(self, directory: &Directory, closed: (i64, i64)) -> Bytes {
        let mut entries = Vec::new();
        let head = Head {
            name: directory.name.to_string(),
            namespace_name: directory.namespace_name.clone(),
            first_close_time: closed.0,
            last_close_time: closed.1,
            directory: Part::deflate(&directory::encode(&directory.entries), 0, &mut entries),
            blocks: self.parts,
        };
        let head = head.encode_to_vec();
        let mut prefix = MAGIC.to_vec();
        prefix.put_u16(VERSION);
        prefix.put_u32(head.len() as u32);
        prefix.put_u32(crc32fast::hash(&head));
        [prefix, head, entries, self.blocks].concat().into()
    }
}

/// The head of a pack, as a reader uses it.
#[derive(Debug)]
pub(crate) struct Index {
    pub(crate) name: PackName,
    head: Head,
    /// Where the directory and then each block begin, and at last where the object ends.
    offsets: Vec<u64>,
}

impl Index {
    /// How many bytes [`Self::decode`] needs of an object that begins with these.
    pub(crate) fn length(start: &[u8]) -> Result<usize, Damage> {
        let prefix = start.get(..PREFIX_BYTES).ok_or(CUT_SHORT)?;
        let mut numbers = prefix.strip_prefix(MAGIC).ok_or("it does not begin as a pack does")?;
        if numbers.get_u16() != VERSION {
            return Err("it has an unknown version of the format, perhaps of a newer program");
        }
        let length = numbers.get_u32() as usize;
        (length <= HEAD_BYTES_MAX).then_some(PREFIX_BYTES + length).ok_or("its head is too long")
    }

    pub(crate) fn decode(name: PackName, start: &[u8]) -> Result<Self, Damage> {
        let length = Self::length(start)?;
        let head = start.get(PREFIX_BYTES..length).ok_or(CUT_SHORT)?;
        if crc32fast::hash(head).to_be_bytes() != start[PREFIX_BYTES - 4..PREFIX_BYTES] {
            return Err("the checksum of its head is wrong");
        }
        let head = Head::decode(head).map_err(|_| "its head does not decode")?;
        if head.name != name.to_string() {
            return Err("it has the content of another pack");
        }
        let mut offsets = vec![length as u64];
        let mut end = length as u64;
        for part in [&head.directory].into_iter().chain(&head.blocks) {
            // Deflate adds a few bytes to what it cannot compress.
            let length_max = u64::from(part.inflated_length) * 2 + 1024;
            if part.inflated_length as usize > PART_BYTES_MAX || u64::from(part.length) > length_max
            {
                return Err("a part of it is too long");
            }
            end += u64::from(part.length);
            offsets.push(end);
        }
        Ok(Self { name, head, offsets })
    }

    pub(crate) fn namespace_name(&self) -> &str {
        &self.head.namespace_name
    }

    /// The earliest and the latest close time of the pack's runs.
    pub(crate) fn closed(&self) -> (i64, i64) {
        (self.head.first_close_time, self.head.last_close_time)
    }

    pub(crate) fn block_count(&self) -> usize {
        self.head.blocks.len()
    }

    pub(super) fn first_seq(&self, block: usize) -> u64 {
        self.head.blocks[block].first_seq
    }

    /// Where the directory is in the object, and its size after inflating.
    pub(crate) fn directory_bytes(&self) -> (Range<u64>, usize) {
        (self.offsets[0]..self.offsets[1], self.head.directory.inflated_length as usize)
    }

    /// Where these blocks are in the object, and their size after inflating.
    pub(crate) fn block_bytes(&self, blocks: Range<usize>) -> (Range<u64>, usize) {
        let range = self.offsets[blocks.start + 1]..self.offsets[blocks.end + 1];
        (range, self.head.blocks[blocks].iter().map(|part| part.inflated_length as usize).sum())
    }

    /// Takes the directory from the start of `bytes`.
    pub(crate) fn directory(&self, bytes: &mut Bytes) -> Result<Directory, Damage> {
        let entries = directory::decode(self.name.namespace, self.head.directory.inflate(bytes)?)?;
        Ok(Directory { name: self.name, namespace_name: self.head.namespace_name.clone(), entries })
    }

    /// Takes the block with this number from the start of `bytes`.
    pub(crate) fn block(&self, number: usize, bytes: &mut Bytes) -> Result<Block, Damage> {
        Block::decode(self.head.blocks[number].inflate(bytes)?)
    }

    /// The blocks to read first for these records of a run: one, and more until they have `bytes`. `None` if the pack has no
    /// such place.
    pub(crate) fn blocks_for(
        &self,
        place: Place,
        seqs: RangeInclusive<u64>,
        reverse: bool,
        bytes: usize,
    ) -> Option<Range<usize>> {
        let parts = self.head.blocks.get(place.blocks()).filter(|parts| !parts.is_empty())?;
        let having = |seq| parts.partition_point(|part| part.first_seq <= seq).saturating_sub(1);
        let mut wanted = having(*seqs.start())..having(*seqs.end()) + 1;
        let first = if reverse { wanted.next_back() } else { wanted.next() }?;
        let (mut last, mut sum) = (first, parts[first].inflated_length as usize);
        while sum < bytes
            && let Some(next) = if reverse { wanted.next_back() } else { wanted.next() }
        {
            (last, sum) = (next, sum + parts[next].inflated_length as usize);
        }
        let start = place.blocks().start;
        Some(start + first.min(last)..start + first.max(last) + 1)
    }
}
