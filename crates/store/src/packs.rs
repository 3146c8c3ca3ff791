//! The store's side of cold histories (docs/internals/cold-store.md): the pack index, and the cut.
//!
//! A cut replaces the records of a closed run by one *pointer*, which takes the place of the last of them. So the journal still has
//! its last sequence number, one read finds the pointer and all later records, and a deletion needs to know nothing of packs.

pub(crate) mod change;
pub(crate) mod sql;

use std::ops::Range;

use bytes::{BufMut as _, Bytes, BytesMut};
use uuid::Uuid;

use crate::StoreFuture;
use crate::model::{ExecutionKey, Row};

/// How a pointer begins. No message of protobuf begins with 0.
pub(crate) const POINTER_MARK: &[u8] = b"\0cold";

/// Up to this many pointers are read as quickly as a single run.
pub(crate) const FEW_POINTERS: usize = 16;

/// Long reads take turns with the lists of namespaces, as if they were those of this one.
pub(crate) const TURN: Uuid = Uuid::max();

/// A backup of a SQLite file with packs has this note, and so has the file that is restored from one.
pub const COPY_NOTE: &str = "cold/buckets/copied";

/// What tells a database from its copies, which have the same content. A store that knows none of this gives the default.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Identity {
    /// The path of the file, or the sorted hosts of the URL.
    pub address: String,
    /// The inode of the file, or the ids of the database and of one table.
    pub object: u64,
    /// When the file was created, or PostgreSQL's system identifier.
    pub origin: Option<u64>,
    /// When the database server started, in microseconds since the epoch.
    pub started: Option<u64>,
    /// How often the active site has changed.
    pub switches: u64,
}

/// What stands in a journal for the records that are in a pack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pointer {
    pub pack: Uuid,
    /// The place in the pack, and the run's stub. The store does not read it.
    pub body: Bytes,
}

impl Pointer {
    /// `None` for an ordinary record.
    #[must_use]
    pub fn decode(record: &Bytes) -> Option<Self> {
        let (pack, body) = record.strip_prefix(POINTER_MARK)?.split_first_chunk()?;
        Some(Self { pack: Uuid::from_bytes(*pack), body: record.slice_ref(body) })
    }

    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut record = BytesMut::from(POINTER_MARK);
        record.put_slice(self.pack.as_bytes());
        record.put_slice(&self.body);
        record.freeze()
    }
}

/// The row of a pack in the pack index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pack {
    /// Of version 7, so the pack index is in the order of the uploads.
    pub id: Uuid,
    pub namespace: Uuid,
    /// 1 for a new row. Each change adds 1, and is refused if somebody else has changed the row since it was read.
    pub revision: u64,
    pub state: PackState,
    /// When the row got this state, in nanoseconds since the epoch.
    pub since: i64,
    /// The size of the object.
    pub bytes: u64,
    /// The runs in the object, also those that the store no longer has.
    pub runs: u64,
    /// The earliest and the latest close time of these runs.
    pub closed: (i64, i64),
    /// What the store does not read.
    pub body: Bytes,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum PackState {
    /// No pointer names it yet, and the object may be missing.
    Uploading,
    /// Pointers may name it.
    Used,
    /// As `Used`, and it keeps its runs beyond their retention.
    Archive,
    /// No pointer names it, and none ever will. Only a backup may need it.
    Retired,
}

impl PackState {
    /// Whether pointers may name a pack in this state.
    #[must_use]
    pub fn takes_pointers(self) -> bool {
        matches!(self, Self::Used | Self::Archive)
    }
}

/// Which packs to read, in the order of their ids.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PackQuery {
    pub namespace: Option<Uuid>,
    pub state: Option<PackState>,
    /// Only packs whose close times overlap these.
    pub closed: Option<Range<i64>>,
    pub newest_first: bool,
    /// The last pack of the page before.
    pub after: Option<Uuid>,
    pub limit: usize,
}

/// The sums of the packs of one namespace that have one state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PackTotal {
    pub namespace: Uuid,
    pub state: PackState,
    pub packs: u64,
    pub runs: u64,
    pub bytes: u64,
}

/// Which closed runs to read, in the order of [`ClosedCursor`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClosedQuery {
    pub namespace: Uuid,
    /// Each division has an order of its own.
    pub division: Option<String>,
    pub slots: Vec<Range<u16>>,
    pub closed_before: i64,
    pub after: Option<ClosedCursor>,
    pub limit: usize,
}

/// A position among closed runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClosedCursor {
    pub close_time: i64,
    pub start_time: i64,
    pub run_id: Uuid,
}

impl ClosedCursor {
    /// No run has the nil id.
    pub(crate) const BEFORE_ALL: Self =
        Self { close_time: i64::MIN, start_time: i64::MIN, run_id: Uuid::nil() };
}

/// A closed run, without its journal.
#[derive(Debug, Clone, PartialEq)]
pub struct ClosedRun {
    pub key: ExecutionKey,
    /// Without attributes.
    pub row: Row,
    pub wake_at: Option<i64>,
    /// Whether its journal begins with a pointer.
    pub is_cold: bool,
}

impl ClosedRun {
    /// The cursor after this run.
    #[must_use]
    pub fn cursor(&self) -> ClosedCursor {
        let close_time = self.row.close_time.unwrap_or(i64::MAX);
        ClosedCursor { close_time, start_time: self.row.start_time, run_id: self.key.run_id }
    }
}

/// Replaces the records up to `last`, and the snapshot, by a pointer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cut {
    /// The shard of the run.
    pub shard: u32,
    pub key: ExecutionKey,
    pub last: u64,
    /// The [body](Pointer::body) of the pointer.
    pub body: Bytes,
}

/// Replaces a pointer by the records for which it stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recall {
    /// The shard of the run.
    pub shard: u32,
    pub key: ExecutionKey,
    pub pack: Uuid,
    /// From record 1 to the one whose place the pointer has.
    pub records: Vec<Bytes>,
}

/// The pack index, and the changes of journals that refer to it.
///
/// Writes are queued, durable and fenced as those of [`Store`](crate::Store). A refused or failed one stops no shard. Before
/// [`prepare`](Packs::prepare), the pack index is empty, and its writes fail.
pub trait Packs: Send + Sync {
    /// Creates the pack index if it is missing. That raises the format, so programs that know no pointers refuse the store.
    fn prepare(&self) -> StoreFuture<()>;

    /// It needs no pack index.
    fn identity(&self) -> StoreFuture<Identity> {
        crate::ready(Ok(Identity::default()))
    }

    fn get(&self, id: Uuid) -> StoreFuture<Option<Pack>>;

    fn list(&self, query: PackQuery) -> StoreFuture<Vec<Pack>>;

    /// By namespace and state. It reads an entry of an index for each pack.
    fn totals(&self) -> StoreFuture<Vec<PackTotal>>;

    /// Writes a row, if the stored one has the revision before, or if there is none and this is revision 1.
    fn put(&self, pack: Pack) -> StoreFuture<bool>;

    /// Removes a row, if it has this revision.
    fn remove(&self, id: Uuid, revision: u64) -> StoreFuture<bool>;

    /// A page of closed runs, without those that own rows. Only an empty page means that there are no more.
    fn closed(&self, query: ClosedQuery) -> StoreFuture<Vec<ClosedRun>>;

    /// The journal of each run as it is stored. It is empty for a run that is gone.
    fn journals(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Vec<(u64, Bytes)>>>;

    /// The pointer of each run, with its sequence number. `None` for a run that is gone, or that is not cold.
    fn pointers(&self, keys: Vec<ExecutionKey>) -> StoreFuture<Vec<Option<(u64, Pointer)>>>;

    /// [Puts](Packs::put) the pack's row and carries out the cuts. `None` if the row is refused: then nothing changes. Otherwise it
    /// says which cuts were made. One is refused if its run is gone, open or cold, if it owns rows, if its last record is not `last`,
    /// if the pack [takes no pointers](PackState::takes_pointers), or if this store does not write the run's shard.
    ///
    /// Many cuts take several transactions, so that commits do not wait long. Each puts the row, with the next revision. If somebody
    /// else changes it in between, the remaining cuts are refused. After an error, some of the cuts may be made.
    fn cut(&self, pack: Pack, cuts: Vec<Cut>) -> StoreFuture<Option<Vec<bool>>>;

    /// Says which recalls were made. One is refused if the run has no pointer to that pack at that place, or if this store does not
    /// write the run's shard. A recall removes the run's snapshot. Many take several transactions, as cuts do.
    fn recall(&self, recalls: Vec<Recall>) -> StoreFuture<Vec<bool>>;
}
