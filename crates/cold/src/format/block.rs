//! A block before compression: the records of several small runs, or a part of the records of a large one.

use bytes::Bytes;
use prost::encoding::{encode_varint, encoded_len_varint};
use uuid::Uuid;

use super::{Damage, take, take_number};

/// A block takes no further record once it has this size. Larger blocks would save little, and each read inflates a whole one.
pub(super) const BLOCK_BYTES: usize = 64 << 10;

#[derive(Debug, Default)]
pub(crate) struct Block {
    pub(super) pieces: Vec<Piece>,
}

/// Records of one run that follow each other.
#[derive(Debug)]
pub(super) struct Piece {
    pub(super) run_id: Uuid,
    pub(super) first_seq: u64,
    pub(super) records: Vec<Bytes>,
}

/// The bytes that a record takes in a block.
pub(super) fn record_size(record: &Bytes) -> usize {
    encoded_len_varint(record.len() as u64) + record.len()
}

pub(super) fn append(block: &mut Vec<u8>, run_id: Uuid, first_seq: u64, records: &[Bytes]) {
    block.extend_from_slice(run_id.as_bytes());
    encode_varint(first_seq, block);
    encode_varint(records.len() as u64, block);
    for record in records {
        encode_varint(record.len() as u64, block);
        block.extend_from_slice(record);
    }
}

impl Block {
    pub(super) fn decode(mut bytes: Bytes) -> Result<Self, Damage> {
        let mut pieces = Vec::new();
        // Each record takes a byte at least. Without a limit, empty records would need 32 times their size in memory.
        let mut room = BLOCK_BYTES as u64;
        while !bytes.is_empty() {
            let piece = Piece::take(&mut bytes, room).ok_or("a block does not decode")?;
            room -= piece.records.len() as u64;
            pieces.push(piece);
        }
        Ok(Self { pieces })
    }

    /// What it needs in memory beyond its bytes.
    pub(crate) fn overhead(&self) -> usize {
        let size =
            |piece: &Piece| size_of::<Piece>() + piece.records.capacity() * size_of::<Bytes>();
        self.pieces.iter().map(size).sum()
    }

    /// The records of a run, with their sequence numbers.
    pub(crate) fn records(&self, run_id: Uuid) -> impl DoubleEndedIterator<Item = (u64, &Bytes)> {
        self.pieces.iter().filter(move |piece| piece.run_id == run_id).flat_map(Piece::numbered)
    }
}

impl Piece {
    fn take(bytes: &mut Bytes, count_max: u64) -> Option<Self> {
        let run_id = Uuid::from_slice(&take(bytes, 16)?).ok()?;
        let first_seq = take_number(bytes)?;
        let count = take_number(bytes).filter(|count| (1..=count_max).contains(count))?;
        first_seq.checked_add(count)?;
        let record = |_| take_number(bytes).and_then(|length| take(bytes, length));
        Some(Self { run_id, first_seq, records: (0..count).map(record).collect::<Option<_>>()? })
    }

    fn numbered(&self) -> impl DoubleEndedIterator<Item = (u64, &Bytes)> {
        self.records.iter().enumerate().map(|(at, record)| (self.first_seq + at as u64, record))
    }
}
