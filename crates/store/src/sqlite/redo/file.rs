//! The file of the redo log, and its format.
//!
//! The file gets its whole length when it is created, so a sync never has to write the file system's own records. Even
//! generations use its first segment, and odd ones the second.
//! An entry begins at a multiple of [`BLOCK`]. If a power failure tears its write, the entry before it stays whole.
//!
//! | bytes | content, little-endian |
//! |--:|---|
//! | 4 | CRC-32 of the rest of the entry |
//! | 4 | length of the body |
//! | 8 | generation |
//! | any | the body: [`FORMAT`], and the batches one after the other, encoded with `postcard` |
//!
//! A generation ends before the first entry that has another generation or a wrong checksum.

use std::convert::Infallible;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use platform::FileId;
use platform::file_system::id;
use platform::files::{sync_data, sync_file, write_at};
use platform::permissions::create_like;
use postcard::{DeserializerError, UnexpectedEnd};

use super::super::open::beside;
use crate::model::Batch;

/// Disks and the cache of the operating system write this much at once.
const BLOCK: usize = 4096;
/// The room of one generation. It bounds the work of a start after a crash.
const SEGMENT: usize = 1 << 20;
/// Room after the segments, which the tables get when the disk is full.
const RESERVE: usize = 1 << 20;
const HEADER: usize = 16;
/// The version of the encoding. A server must read the formats of all earlier ones: an upgrade may follow a crash.
const FORMAT: u8 = 1;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum DecodeError {
    #[error("an entry has an unknown format")]
    Format,
    #[error(transparent)]
    Batch(#[from] DeserializerError<UnexpectedEnd, Infallible>),
}

pub(super) fn path_of(database: &Path) -> PathBuf {
    beside(database, "-redo")
}

/// A redo log that takes entries.
pub(super) struct RedoFile {
    file: File,
    path: PathBuf,
    id: FileId,
    generation: i64,
    /// Where the next entry begins in the segment.
    end: usize,
    /// The next entry, from [`prepare`](Self::prepare).
    entry: Vec<u8>,
}

impl RedoFile {
    /// Creates an empty log in the place of the present one, whose entries must all be applied.
    pub(super) fn create(database: &Path, generation: i64) -> io::Result<Self> {
        let path = path_of(database);
        remove(database)?;
        // SQLite does the same for its log.
        let file = create_like(&path, &database.metadata()?)?;
        // One block at a time. After a larger write, Linux would keep larger pages, and write them whole.
        let filled =
            (0..(2 * SEGMENT + RESERVE) / BLOCK).try_for_each(|_| (&file).write_all(&[0; BLOCK]));
        if let Err(cause) = filled.and_then(|()| sync_file(&file)).and_then(|()| sync_folder(&path))
        {
            // On a full disk, the database needs the room.
            remove(database)?;
            return Err(cause);
        }
        Ok(Self { file, id: id(&path)?, path, generation, end: 0, entry: Vec::new() })
    }

    /// Encodes the next entry. Returns whether the segment has room for it.
    pub(super) fn prepare<'a>(&mut self, batches: impl Iterator<Item = &'a Batch>) -> bool {
        let fits = encode(batches, self.generation, &mut self.entry).is_some()
            && self.end + self.entry.len() <= SEGMENT;
        if !fits {
            // With large memos, it can be far larger than a segment.
            self.entry = Vec::new();
        }
        fits
    }

    /// Makes the prepared entry durable.
    ///
    /// # Errors
    /// Also if the file is no longer in its place, where the next start looks for it.
    pub(super) fn append(&mut self) -> io::Result<()> {
        write_at(&self.file, &self.entry, (start_of(self.generation) + self.end) as u64)?;
        sync_data(&self.file)?;
        self.end += self.entry.len();
        if id(&self.path)? != self.id {
            return Err(io::Error::other("the file was replaced"));
        }
        Ok(())
    }

    /// The free bytes of the segment.
    pub(super) fn room(&self) -> usize {
        SEGMENT - self.end
    }

    /// Goes on in the other segment, whose entries must be applied before the next [`append`](Self::append). Returns the new generation.
    pub(super) fn next_generation(&mut self) -> i64 {
        (self.generation, self.end) = (self.generation.wrapping_add(1), 0);
        self.generation
    }
}

fn start_of(generation: i64) -> usize {
    usize::from(generation % 2 != 0) * SEGMENT
}

/// The content of a database's redo log, if it has one.
pub(super) fn read(database: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(path_of(database)) {
        Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

pub(super) fn is_whole(database: &Path) -> bool {
    fs::metadata(path_of(database)).is_ok_and(|file| file.len() >= 2 * SEGMENT as u64)
}

pub(super) fn release_reserve(database: &Path) -> io::Result<()> {
    OpenOptions::new().write(true).open(path_of(database))?.set_len(2 * SEGMENT as u64)
}

pub(super) fn remove(database: &Path) -> io::Result<()> {
    match fs::remove_file(path_of(database)) {
        Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Returns `None` if the batches cannot be one entry.
fn encode<'a>(
    batches: impl Iterator<Item = &'a Batch>,
    generation: i64,
    entry: &mut Vec<u8>,
) -> Option<()> {
    entry.clear();
    entry.resize(HEADER, 0);
    entry.push(FORMAT);
    for batch in batches {
        postcard::to_extend(batch, entry).ok()?;
    }
    let length = u32::try_from(entry.len() - HEADER).ok()?;
    entry[4..8].copy_from_slice(&length.to_le_bytes());
    entry[8..HEADER].copy_from_slice(&generation.to_le_bytes());
    let checksum = crc32fast::hash(&entry[4..]);
    entry[..4].copy_from_slice(&checksum.to_le_bytes());
    entry.resize(entry.len().next_multiple_of(BLOCK), 0);
    Some(())
}

/// The bodies of a generation's entries, each with the place where the next entry would begin.
fn entries(content: &[u8], generation: i64) -> impl Iterator<Item = (&[u8], usize)> {
    let mut end = start_of(generation);
    std::iter::from_fn(move || {
        let body = first_body(content.get(end..)?, generation)?;
        end += (HEADER + body.len()).next_multiple_of(BLOCK);
        Some((body, end))
    })
}

/// The batches of this generation, in their order.
///
/// # Errors
/// For an entry that is complete, but in a format that this program does not know.
pub(super) fn decode(content: &[u8], generation: i64) -> Result<Vec<Batch>, DecodeError> {
    let mut batches = Vec::new();
    for (body, _) in entries(content, generation) {
        let mut rest = body.strip_prefix(&[FORMAT]).ok_or(DecodeError::Format)?;
        while !rest.is_empty() {
            let batch;
            (batch, rest) = postcard::take_from_bytes(rest)?;
            batches.push(batch);
        }
    }
    Ok(batches)
}

/// Whether the disk has lost an acknowledged entry of this generation: a crash can only tear the last entry of the log.
///
/// A server may be writing. So an entry only counts as lost if the `later` read lacks it, and the `earlier` read has one after it.
pub(super) fn has_gap([earlier, later]: &[Vec<u8>; 2], generation: i64) -> bool {
    let start = start_of(generation);
    let end = entries(later, generation).last().map_or(start, |(_, end)| end);
    let mut rest = (end..start + SEGMENT).step_by(BLOCK).filter_map(|place| earlier.get(place..));
    let ends_with_remains = end < start + SEGMENT
        && later.get(end + 8..end + HEADER) == Some(&generation.to_le_bytes());
    rest.any(|content| first_body(content, generation).is_some())
        || (ends_with_remains && entries(earlier, generation.wrapping_add(1)).next().is_some())
}

/// Finds a generation in the log that is at least two ahead of `needed`. If there is one, the database has lost commits.
pub(super) fn generation_ahead(content: &[u8], needed: i64) -> Option<i64> {
    /// The generations of another database are much further away, because they begin at a random number.
    const AHEAD: Range<i64> = 2..1 << 32;
    let of_segment = |start: usize| {
        let generation = i64::from_le_bytes(*content.get(start + 8..)?.first_chunk()?);
        entries(content, generation).next().map(|_| generation)
    };
    let mut found = [0, SEGMENT].into_iter().filter_map(of_segment);
    found.find(|generation| AHEAD.contains(&generation.wrapping_sub(needed)))
}

/// The body of the first entry, if that is complete and of this generation.
fn first_body(content: &[u8], generation: i64) -> Option<&[u8]> {
    let (checksum, covered) = content.split_first_chunk()?;
    let (length, rest) = covered.split_first_chunk()?;
    let (found, rest) = rest.split_first_chunk()?;
    let body = rest.get(..usize::try_from(u32::from_le_bytes(*length)).ok()?)?;
    let covered = &covered[..HEADER - checksum.len() + body.len()];
    (i64::from_le_bytes(*found) == generation
        && crc32fast::hash(covered) == u32::from_le_bytes(*checksum))
    .then_some(body)
}

/// Makes the name of a new file durable.
pub(super) fn sync_folder(file: &Path) -> io::Result<()> {
    platform::files::sync_folder(&file.with_file_name("."))
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::{AttributeValue, AuditEntry, ExecutionKey, NewRecord, Row, Snapshot, Write};

    /// A batch with every field and every type of attribute.
    fn batch(seq: u64) -> Batch {
        let id = Uuid::from_u128;
        let attributes = [
            AttributeValue::Keyword("k".into()),
            AttributeValue::Text("t".into()),
            AttributeValue::Int(-1),
            AttributeValue::Double(0.5),
            AttributeValue::Bool(true),
            AttributeValue::Datetime(2),
            AttributeValue::KeywordList(vec!["l".into()]),
        ];
        let row = Row {
            current: true,
            status: 3,
            workflow_type: "type".into(),
            task_queue: "queue".into(),
            start_time: 4,
            execution_time: 5,
            close_time: Some(6),
            history_length: 7,
            history_size: 8,
            state_transition_count: 9,
            parent: Some(("parent".into(), id(10))),
            root: ("root".into(), id(11)),
            memo: "memo".into(),
            search_attributes: "attributes".into(),
            attributes: attributes.map(|value| ("a".into(), value)).into(),
            division: Some("division".into()),
        };
        let key =
            ExecutionKey { slot: 12, namespace: id(13), kind: 14, id: "id".into(), run_id: id(15) };
        let write = Write {
            key,
            record: Some(NewRecord { seq, bytes: vec![7; BLOCK].into() }),
            snapshot: Some(Snapshot { seq: 16, bytes: "snapshot".into() }),
            row: Some(row),
            wake_at: Some(Some(17)),
            owned_rows: vec![("key".into(), Some("value".into())), ("gone".into(), None)],
            delete: false,
        };
        let audit = AuditEntry {
            time: 18,
            namespace: id(19),
            is_refusal: true,
            principal: "principal".into(),
            action: "action".into(),
            subject: "subject".into(),
            rest: "rest".into(),
        };
        Batch { shard: 20, epoch: 21, writes: vec![write], audit: vec![audit] }
    }

    fn entry(batches: &[Batch], generation: i64) -> Vec<u8> {
        let mut entry = Vec::new();
        encode(batches.iter(), generation, &mut entry).unwrap();
        entry
    }

    /// If this fails, a field of a batch has changed. That needs a new [`FORMAT`], and a reader for the old one.
    #[test]
    fn the_format_stays_the_same() {
        assert_eq!(crc32fast::hash(&entry(&[batch(1)], 22)), 1_908_552_827);
    }

    #[test]
    fn the_log_ends_before_an_entry_of_another_generation() {
        let entries = [entry(&[batch(1), batch(2)], 8), entry(&[batch(3)], 8)];
        let content = [entries.concat(), entry(&[batch(4)], 6), entry(&[batch(5)], 8)].concat();
        assert_eq!(decode(&content, 8), Ok(vec![batch(1), batch(2), batch(3)]));
        assert_eq!(decode(&content, 6), Ok(Vec::new()));
        assert_eq!(decode(&[0; BLOCK], 0), Ok(Vec::new()));
    }

    #[test]
    fn the_log_ends_before_an_entry_that_is_torn_or_cut() {
        let first = entry(&[batch(1)], 8);
        let content = [first.clone(), entry(&[batch(2)], 8)].concat();
        let end = first.len() + HEADER + first_body(&first, 8).unwrap().len();
        for place in first.len()..end {
            let mut torn = content.clone();
            torn[place] ^= 0x80;
            assert_eq!(decode(&torn, 8), Ok(vec![batch(1)]));
            assert_eq!(decode(&content[..place], 8), Ok(vec![batch(1)]));
        }
    }

    #[test]
    fn only_an_entry_before_another_one_counts_as_lost() {
        let whole = entry(&[batch(1)], 8);
        let mut torn = whole.clone();
        torn[HEADER] ^= 1;
        let file = |older: &[&[u8]], newer: &[u8]| {
            let mut content = older.concat();
            content.resize(SEGMENT, 0);
            [&content, newer].concat()
        };
        let at_rest = |content: Vec<u8>| has_gap(&[content.clone(), content], 8);
        let newer = entry(&[batch(2)], 9);
        assert!(!at_rest(file(&[&whole, &torn], &[])));
        assert!(!at_rest(file(&[&whole, &whole], &newer)));
        assert!(at_rest(file(&[&torn, &whole], &[])));
        assert!(at_rest(file(&[&whole, &torn], &newer)));
        // The server has written both entries during the first read.
        assert!(!has_gap(&[file(&[&torn, &whole], &[]), file(&[&whole, &whole], &[])], 8));
    }
}
