//! Finds the rows that only the database of a lost site has (docs/internals/sites.md#what-is-lost). It changes neither database.
//!
//! A row that the new database lacks may also be one that the new site has removed since. So the content does not tell what is
//! lost, but the id of the transaction that wrote the row does: a standby has the same ids as its primary, up to the [`fork`].

mod fork;
mod moves;
mod side;

use std::collections::BTreeMap;

use bytes::Bytes;
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use uuid::Uuid;

use self::fork::Fork;
pub(super) use self::fork::MARK;
use self::side::Side;
use crate::audit::AuditEntry;
use crate::model::{self, ExecutionKey};
use crate::postgres::address::PostgresAddress;
use crate::postgres::open::PostgresError;
use crate::postgres::row::{self, COLUMNS, KEY, bytes, text, unsigned};

/// This many blocks of a table are 32 MiB.
const BLOCKS_AT_ONCE: i64 = 4096;
/// A value can have megabytes.
const VALUES_AT_ONCE: usize = 64;
const IDS_AT_ONCE: usize = 10_000;

/// Why two databases cannot be compared.
#[derive(Debug, thiserror::Error)]
pub enum CompareError {
    #[error("{flag} {address}: {cause}")]
    Database { flag: &'static str, address: String, cause: PostgresError },
    #[error("{flag} {address} has no tables of Steadfast; correct the database or ?schema=NAME")]
    NoTables { flag: &'static str, address: String },
    #[error(
        "--store and --old name the same database; --old needs that of the site which was active before"
    )]
    Same,
    #[error("--store and --old belong to different clusters, so neither is a copy of the other")]
    Unrelated,
    #[error(
        "--store and --old are swapped: --old is the later one; --store needs the database that was promoted"
    )]
    Swapped,
    #[error(
        "--old is a standby that already has all that --store knows of the switch; after a rewind, only a backup of the old database has what was lost"
    )]
    Rewound,
}

/// What a comparison finds. The kinds come in this order, except that an execution is followed by its records and rows.
#[derive(Debug)]
pub enum Found {
    /// A lost entry of the audit log, and its transaction.
    Audit(i64, AuditEntry),
    /// An entry of the old registry, lost or not. `None` is a removed one.
    Entry {
        key: String,
        value: Option<Bytes>,
        /// For a lost change: its transaction, and the value in the new database.
        lost: Option<(i64, Option<Bytes>)>,
    },
    /// An execution of which something is lost.
    Execution(ExecutionKey),
    /// Its next record, from the first on. That of a cold run is a pointer.
    Record { bytes: Bytes, is_lost: bool },
    /// A lost row that it owns, and the value in the new database.
    OwnedRow { key: Bytes, value: Bytes, new: Option<Bytes> },
    /// An execution that only the old site has deleted.
    Deleted(ExecutionKey, Box<model::Row>),
}

/// Gives all that is lost to `sink`. The memory grows with what is lost, and not with the databases.
///
/// Returns whether a take-over has marked the fork. If not, rows that the new site has removed may count as lost.
///
/// # Errors
/// Why the databases cannot be compared.
pub async fn compare(
    new: &PostgresAddress,
    old: &PostgresAddress,
    sink: &mut dyn FnMut(Found),
) -> Result<bool, CompareError> {
    let (mut new, mut old) = (Side::open("--store", new).await?, Side::open("--old", old).await?);
    side::check_pair(&new, &old)?;
    // The old site may still run. The new one gets no long transaction, which would slow its commits.
    old.begin_snapshot().await?;
    let fork = Fork::find(&mut new, &mut old).await?;
    let mut both = Comparison { new, old, fork, sink };
    both.audit().await?;
    both.registry().await?;
    both.executions().await?;
    both.deletions().await?;
    Ok(both.fork.is_marked)
}

struct Comparison<'a> {
    new: Side,
    old: Side,
    fork: Fork,
    sink: &'a mut dyn FnMut(Found),
}

/// A table whose key is a run id and one more column.
struct Table {
    name: &'static str,
    key: &'static str,
    key_type: &'static str,
    value: &'static str,
}

const JOURNAL: Table = Table { name: "journal", key: "seq", key_type: "bigint", value: "bytes" };
const OWNED: Table = Table { name: "owned_rows", key: "key", key_type: "bytea", value: "value" };

/// The keys of lost rows as texts, by run.
type Keys = BTreeMap<Uuid, Vec<String>>;

impl Comparison<'_> {
    /// These columns of the rows in the old database that were written after the fork. No index has them, so this reads the
    /// whole table, a part with each statement.
    async fn late_rows(&mut self, table: &str, columns: &str) -> Result<Vec<Row>, CompareError> {
        // A statement on `journal` also reads `pointers`.
        let size = format!(
            "SELECT greatest(pg_relation_size('{table}'), (SELECT max(pg_relation_size(inhrelid)) FROM pg_inherits \
             WHERE inhparent = '{table}'::regclass)) / current_setting('block_size')::bigint"
        );
        let blocks: i64 = self.old.one(&size).await?;
        let mut rows = Vec::new();
        for first in (0..blocks).step_by(BLOCKS_AT_ONCE as usize) {
            let (end, is_late) = (first + BLOCKS_AT_ONCE, self.fork.is_late(&self.old));
            let query = format!(
                "SELECT {columns} FROM {table} WHERE ctid >= '({first},0)' AND ctid < '({end},0)' AND {is_late}"
            );
            rows.extend(self.old.rows(&query, &[]).await?);
        }
        Ok(rows)
    }

    async fn audit(&mut self) -> Result<(), CompareError> {
        let columns = format!(
            "time, namespace, refusal, principal, action, subject, rest, {}",
            self.old.writer()
        );
        let late = self.late_rows("audit", &columns).await?;
        for rows in late.chunks(IDS_AT_ONCE) {
            let times: Vec<i64> = self.old.read(rows, |row| row.try_get(0))?;
            const KEPT: &str = "SELECT DISTINCT time FROM audit WHERE time = ANY($1) ORDER BY 1";
            let kept: Vec<i64> =
                self.new.query(KEPT, &[(&times, Type::INT8_ARRAY)], |row| row.try_get(0)).await?;
            for (transaction, entry) in self.old.read(rows, audit_entry)? {
                if kept.binary_search(&entry.time).is_err() {
                    (self.sink)(Found::Audit(transaction, entry));
                }
            }
        }
        Ok(())
    }

    /// Each node has the whole registry in memory, too.
    async fn registry(&mut self) -> Result<(), CompareError> {
        let entry = |row: &Row| -> Result<_, tokio_postgres::Error> {
            Ok((text(row, 0)?, row.try_get::<_, Option<&[u8]>>(1)?.map(Bytes::copy_from_slice)))
        };
        let new = self.new.query("SELECT key, value FROM registry", &[], entry).await?;
        let new = BTreeMap::from_iter(new);
        let (writer, is_late) = (self.old.writer(), self.fork.is_late(&self.old));
        let query =
            format!("SELECT key, value, CASE WHEN {is_late} THEN {writer} END FROM registry");
        let read = |row: &Row| Ok((entry(row)?, row.try_get::<_, Option<i64>>(2)?));
        for ((key, value), transaction) in self.old.query(&query, &[], read).await? {
            let new = new.get(&key).cloned().flatten();
            let lost = transaction.filter(|_| new != value).map(|transaction| (transaction, new));
            (self.sink)(Found::Entry { key, value, lost });
        }
        Ok(())
    }

    /// The late rows that the new database does not have with the same value.
    async fn lost_keys(&mut self, table: &Table) -> Result<Keys, CompareError> {
        let Table { name, key, key_type, value } = table;
        let late = self.late_rows(name, &format!("run_id, {key}::text, sha256({value})")).await?;
        let lacking = format!(
            "SELECT run, place FROM unnest($1, $2, $3) AS late (run, place, digest) WHERE NOT EXISTS \
             (SELECT FROM {name} WHERE run_id = run AND {key} = place::{key_type} AND sha256({value}) = digest OFFSET 0)"
        );
        let mut keys = Keys::new();
        for rows in late.chunks(IDS_AT_ONCE) {
            let runs: Vec<Uuid> = self.old.read(rows, |row| row.try_get(0))?;
            let places: Vec<String> = self.old.read(rows, |row| row.try_get(1))?;
            let digests: Vec<Vec<u8>> = self.old.read(rows, |row| row.try_get(2))?;
            let bound = [
                (&runs as _, Type::UUID_ARRAY),
                (&places as _, Type::TEXT_ARRAY),
                (&digests as _, Type::BYTEA_ARRAY),
            ];
            let read = |row: &Row| Ok((row.try_get::<_, Uuid>(0)?, row.try_get::<_, String>(1)?));
            for (run, place) in self.new.query(&lacking, &bound, read).await? {
                keys.entry(run).or_default().push(place);
            }
        }
        Ok(keys)
    }

    async fn executions(&mut self) -> Result<(), CompareError> {
        let (records, owned) = (self.lost_keys(&JOURNAL).await?, self.lost_keys(&OWNED).await?);
        let records = self.without_moves(records).await?;
        let only_rows = owned.keys().filter(|run| !records.contains_key(run));
        let runs = Vec::from_iter(records.keys().chain(only_rows).copied());
        let query = format!("SELECT {KEY} FROM executions AS e WHERE run_id = ANY($1)");
        for runs in runs.chunks(VALUES_AT_ONCE) {
            let found = self.old.query(&query, &[(&runs, Type::UUID_ARRAY)], row::read_key).await?;
            for key in found {
                let run = key.run_id;
                (self.sink)(Found::Execution(key));
                let lost = records.get(&run).into_iter().flatten();
                if let Some(first) = lost.filter_map(|seq| seq.parse().ok()).min() {
                    self.journal(run, first).await?;
                }
                for keys in owned.get(&run).into_iter().flat_map(|keys| keys.chunks(VALUES_AT_ONCE))
                {
                    self.owned_rows(run, keys).await?;
                }
            }
        }
        Ok(())
    }

    async fn journal(&mut self, run: Uuid, first_lost: u64) -> Result<(), CompareError> {
        let query = format!(
            "SELECT seq, bytes FROM journal WHERE run_id = $1 AND seq > $2 ORDER BY seq LIMIT {VALUES_AT_ONCE}"
        );
        let mut last = 0_i64;
        loop {
            let read = |row: &Row| Ok((unsigned(row, 0)?, bytes(row, 1)?));
            let page =
                self.old.query(&query, &[(&run, Type::UUID), (&last, Type::INT8)], read).await?;
            let is_last = page.len() < VALUES_AT_ONCE;
            for (seq, bytes) in page {
                last = seq.cast_signed();
                (self.sink)(Found::Record { bytes, is_lost: seq >= first_lost });
            }
            if is_last {
                return Ok(());
            }
        }
    }

    async fn owned_rows(&mut self, run: Uuid, keys: &[String]) -> Result<(), CompareError> {
        const ROWS: &str =
            "SELECT key, value FROM owned_rows WHERE run_id = $1 AND key = ANY($2::bytea[])";
        let bound = [(&run as _, Type::UUID), (&keys as _, Type::TEXT_ARRAY)];
        let read = |row: &Row| Ok((bytes(row, 0)?, bytes(row, 1)?));
        let mut new = BTreeMap::from_iter(self.new.query(ROWS, &bound, read).await?);
        for (key, value) in self.old.query(ROWS, &bound, read).await? {
            let new = new.remove(&key);
            (self.sink)(Found::OwnedRow { key, value, new });
        }
        Ok(())
    }

    /// The runs that began before the fork, and that only the new database has. Those that are about to expire there do not count.
    async fn deletions(&mut self) -> Result<(), CompareError> {
        const LACKING: &str = "SELECT run FROM unnest($1) AS run \
            WHERE NOT EXISTS (SELECT FROM executions WHERE run_id = run OFFSET 0)";
        let ids = format!(
            "SELECT run_id FROM executions WHERE run_id > $1 ORDER BY 1 LIMIT {IDS_AT_ONCE}"
        );
        // A cut or a recall writes the first record anew, but leaves the row alone.
        let writer = self.new.writer();
        let early = format!(
            "SELECT {COLUMNS} FROM executions AS e WHERE run_id = ANY($1) \
             AND (close_time = {} OR coalesce(wake_at > extract(epoch FROM now()) * 1e9, true)) \
             AND least({writer}, (SELECT {writer} FROM journal WHERE run_id = e.run_id ORDER BY seq LIMIT 1)) <= {}",
            crate::sql::OPEN,
            self.fork.last_of_old_nodes
        );
        let (id, mut last) = (|row: &Row| row.try_get::<_, Uuid>(0), Uuid::nil());
        loop {
            let page = self.new.query(&ids, &[(&last, Type::UUID)], id).await?;
            let Some(end) = page.last() else { return Ok(()) };
            last = *end;
            let lacking = self.old.query(LACKING, &[(&page, Type::UUID_ARRAY)], id).await?;
            for (key, row, _) in
                self.new.query(&early, &[(&lacking, Type::UUID_ARRAY)], row::read).await?
            {
                (self.sink)(Found::Deleted(key, Box::new(row)));
            }
        }
    }
}

fn audit_entry(row: &Row) -> Result<(i64, AuditEntry), tokio_postgres::Error> {
    let entry = AuditEntry {
        time: row.try_get(0)?,
        namespace: row.try_get(1)?,
        is_refusal: row.try_get(2)?,
        principal: text(row, 3)?.into(),
        action: text(row, 4)?.into(),
        subject: text(row, 5)?,
        rest: bytes(row, 6)?,
    };
    Ok((row.try_get(7)?, entry))
}
