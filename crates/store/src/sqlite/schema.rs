//! The tables, and the migrations of older files.
//!
//! The layout keeps the number of written bytes small, because a commit writes whole pages:
//!
//! - `executions` has the index row and the wake time in one table. A run gets a number when it begins, and all tables
//!   refer to it by that number. Numbers grow with time, so runs that are open together are on the same pages. They are
//!   short, so there are few such pages.
//! - `journal` is append-only and shared by all runs, so one page takes the records of many.
//! - `attributes` only has rows for the attributes that a run has. It refers to them by a number that follows from the
//!   name.
//! - New entries of an index are next to the last ones: after a column with few different values, the index is sorted
//!   by time. Values that few runs have (a parent) are in a separate index for these runs.
//! - Ids are blobs and times are integers. A value that usually equals another (the root of a run without a parent) is
//!   not stored.

use rusqlite::Connection;
use rusqlite::functions::FunctionFlags;
use uuid::Uuid;

use crate::group::attribute_number;
use crate::packs::sql::INDEXES;

/// Marks a file as a database of this program (`PRAGMA application_id`): "STDF".
pub(super) const APPLICATION_ID: i32 = 0x5354_4446;

/// Each entry upgrades a file from the version of its index to the next (`PRAGMA user_version`). They run one after the
/// other, so an upgrade may skip any number of releases. Never change an entry that was released.
const MIGRATIONS: &[&str] = &[V1, V2, V3, V4, V5, V6, V7, V8, V9];

/// The version to which a start brings a file.
pub(super) const VERSION: u32 = MIGRATIONS.len() as u32;

/// The version with the table `packs`. Only the first pack makes it, because it shuts older programs out.
pub(super) const PACKS_VERSION: u32 = 10;

/// The version that may have streams and chunks, with or without `packs`. For the same reason, only the first of them makes it. The next
/// migration must lead to 12, from all three.
pub(super) const STREAMS_VERSION: u32 = 11;

// `executions_list` has the default order. `executions_type`, `_queue` and `_status` have the same order among the rows
// with one value. Because of the columns after the run id, common filters need only the index, and not the row. A query
// names its index, because without statistics SQLite's planner cannot know which is the best.
//
// `counts` has the number of rows for each combination of the values by which lists are usually counted.
const V1: &str = "
CREATE TABLE executions (
    number INTEGER PRIMARY KEY,
    run_id BLOB NOT NULL,
    namespace BLOB NOT NULL,
    workflow_id TEXT NOT NULL,
    kind INTEGER NOT NULL,
    slot INTEGER NOT NULL,
    current INTEGER NOT NULL,
    status INTEGER NOT NULL,
    workflow_type TEXT NOT NULL,
    task_queue TEXT NOT NULL,
    start_time INTEGER NOT NULL,
    execution_time INTEGER NOT NULL,
    close_time INTEGER NOT NULL,
    history_length INTEGER NOT NULL,
    history_size INTEGER NOT NULL,
    state_transition_count INTEGER NOT NULL,
    parent_workflow_id TEXT,
    parent_run_id BLOB,
    root_workflow_id TEXT,
    root_run_id BLOB,
    division TEXT,
    wake_at INTEGER,
    memo BLOB NOT NULL,
    search_attributes BLOB NOT NULL
) STRICT;
CREATE UNIQUE INDEX executions_run ON executions (run_id);
CREATE INDEX executions_workflow ON executions (namespace, workflow_id, kind, current);
CREATE INDEX executions_list ON executions
    (namespace, division, close_time, start_time, run_id, status, workflow_type);
CREATE INDEX executions_type ON executions
    (namespace, workflow_type, close_time, start_time, run_id, status) WHERE division IS NULL;
CREATE INDEX executions_queue ON executions
    (namespace, task_queue, close_time, start_time, run_id, status) WHERE division IS NULL;
CREATE INDEX executions_status ON executions
    (namespace, status, close_time, start_time, run_id, workflow_type)
    WHERE division IS NULL AND close_time < 9223372036854775807;
CREATE INDEX executions_start ON executions (namespace, start_time, run_id) WHERE division IS NULL;
CREATE INDEX executions_parent ON executions (namespace, parent_workflow_id)
    WHERE parent_workflow_id IS NOT NULL;
CREATE INDEX executions_parent_run ON executions (parent_run_id) WHERE parent_run_id IS NOT NULL;
CREATE INDEX executions_root ON executions (namespace, root_workflow_id)
    WHERE root_workflow_id IS NOT NULL;
CREATE INDEX executions_root_run ON executions (root_run_id) WHERE root_run_id IS NOT NULL;
CREATE INDEX executions_wake ON executions (wake_at, run_id, slot) WHERE wake_at IS NOT NULL;

CREATE TABLE journal (
    id INTEGER PRIMARY KEY,
    execution INTEGER NOT NULL,
    seq INTEGER NOT NULL,
    bytes BLOB NOT NULL
) STRICT;
CREATE UNIQUE INDEX journal_execution ON journal (execution, seq);

CREATE TABLE snapshots (
    execution INTEGER PRIMARY KEY,
    seq INTEGER NOT NULL,
    bytes BLOB NOT NULL
) STRICT;

CREATE TABLE attribute_names (
    id INTEGER PRIMARY KEY,
    namespace BLOB NOT NULL,
    name TEXT NOT NULL,
    type INTEGER NOT NULL
) STRICT;
CREATE UNIQUE INDEX attribute_names_name ON attribute_names (namespace, name, type);

CREATE TABLE attributes (
    execution INTEGER NOT NULL,
    attribute INTEGER NOT NULL,
    value ANY NOT NULL,
    run_id BLOB NOT NULL,
    PRIMARY KEY (execution, attribute, value)
) STRICT, WITHOUT ROWID;
CREATE INDEX attributes_value ON attributes (attribute, value, run_id);

CREATE TABLE counts (
    namespace BLOB NOT NULL,
    division ANY NOT NULL,
    workflow_type TEXT NOT NULL,
    task_queue TEXT NOT NULL,
    open INTEGER NOT NULL,
    status INTEGER NOT NULL,
    count INTEGER NOT NULL,
    PRIMARY KEY (namespace, division, workflow_type, task_queue, open, status)
) STRICT, WITHOUT ROWID;

CREATE TABLE shards (
    shard INTEGER PRIMARY KEY,
    epoch INTEGER NOT NULL
) STRICT;

CREATE TABLE meta (
    key TEXT NOT NULL PRIMARY KEY,
    value BLOB NOT NULL
) STRICT, WITHOUT ROWID;
";

// Earlier, there were as many shards as cores. Now there are always 64. Their epochs continue above all that were used,
// because the epochs of a run must only grow.
const V2: &str = "
CREATE TEMP TABLE last AS SELECT max(epoch) AS epoch FROM shards;
DELETE FROM shards;
WITH RECURSIVE fixed (shard) AS (SELECT 0 UNION ALL SELECT shard + 1 FROM fixed WHERE shard < 63)
INSERT INTO shards SELECT shard, epoch FROM fixed, last WHERE epoch IS NOT NULL;
DROP TABLE last;
";

// Entries that several servers may change now have a revision. Notes with one writer stay in `meta`.
const V3: &str = "
CREATE TABLE registry (
    key TEXT NOT NULL PRIMARY KEY,
    value BLOB,
    revision INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE INDEX registry_revision ON registry (revision);
INSERT INTO registry SELECT key, value, 1 FROM meta WHERE key = 'cluster/id' OR key GLOB 'namespace/*'
    OR key GLOB 'task-queue/*' OR key GLOB 'deployment/*' OR key GLOB 'nexus-endpoint/*';
DELETE FROM meta WHERE key IN (SELECT key FROM registry);
";

// The number of a search attribute now follows from its name. All rows are written again, in the order of their
// numbers. Updating each row would touch pages everywhere.
const V4: &str = "
CREATE TABLE numbered (
    execution INTEGER NOT NULL,
    attribute INTEGER NOT NULL,
    value ANY NOT NULL,
    run_id BLOB NOT NULL,
    PRIMARY KEY (execution, attribute, value)
) STRICT, WITHOUT ROWID;
INSERT INTO numbered SELECT a.execution, attribute_number(n.namespace, n.type, n.name), a.value, a.run_id
    FROM attributes AS a CROSS JOIN attribute_names AS n ON n.id = a.attribute;
DROP TABLE attributes;
DROP TABLE attribute_names;
ALTER TABLE numbered RENAME TO attributes;
CREATE INDEX attributes_value ON attributes (attribute, value, run_id);
";

// The audit log. Its key is the time, so new rows are appended, and old ones are deleted from the other end. An index
// ends with the key, so that of namespaces has the entries of each one by time.
const V5: &str = "
CREATE TABLE audit (
    time INTEGER PRIMARY KEY,
    namespace BLOB NOT NULL,
    refusal INTEGER NOT NULL,
    principal TEXT NOT NULL,
    action TEXT NOT NULL,
    subject TEXT NOT NULL,
    rest BLOB NOT NULL
) STRICT;
CREATE INDEX audit_namespace ON audit (namespace);
CREATE INDEX audit_refusals ON audit (time) WHERE refusal;
";

// Rows that executions own. Without a rowid, a value of more than 230 bytes would take a page of its own: adding a job then
// needs half as much CPU again, and its row more than twice the space.
const V6: &str = "
CREATE TABLE owned_rows (
    id INTEGER PRIMARY KEY,
    execution INTEGER NOT NULL,
    key BLOB NOT NULL,
    value BLOB NOT NULL
) STRICT;
CREATE UNIQUE INDEX owned_rows_key ON owned_rows (execution, key);
";

// Entries of the redo log count only if they have this generation.
const V7: &str = "
CREATE TABLE redo (generation INTEGER NOT NULL) STRICT;
INSERT INTO redo VALUES (random());
";

// Whether there must be a redo log. With it, a start can report that the file is missing.
const V8: &str = "ALTER TABLE redo ADD COLUMN is_in_use INTEGER NOT NULL DEFAULT 0;";

// The entries of the audit log that have no row of their own. Not a column of `audit`: to add one, SQLite reads the whole
// table, and fails if a page is damaged.
const V9: &str =
    "CREATE TABLE audit_series (time INTEGER PRIMARY KEY, earlier BLOB NOT NULL) STRICT;";

const PACKS: &str = "
CREATE TABLE packs (
    id BLOB NOT NULL,
    namespace BLOB NOT NULL,
    revision INTEGER NOT NULL,
    state INTEGER NOT NULL,
    since INTEGER NOT NULL,
    bytes INTEGER NOT NULL,
    runs INTEGER NOT NULL,
    first_closed INTEGER NOT NULL,
    last_closed INTEGER NOT NULL,
    body BLOB NOT NULL
) STRICT;
CREATE UNIQUE INDEX packs_id ON packs (id);
";

pub(super) fn has_packs(conn: &Connection) -> rusqlite::Result<bool> {
    conn.prepare_cached("SELECT 1 FROM sqlite_schema WHERE name = 'packs'")?.exists(())
}

/// Inside the caller's transaction.
pub(super) fn add_packs(conn: &Connection) -> rusqlite::Result<()> {
    conn.execute_batch(&format!("{PACKS}{INDEXES}"))?;
    raise(conn, PACKS_VERSION)
}

/// Inside the caller's transaction. It never lowers the version.
pub(super) fn raise(conn: &Connection, to: u32) -> rusqlite::Result<()> {
    let found: u32 = conn.pragma_query_value(None, "user_version", |row| row.get(0))?;
    conn.pragma_update(None, "user_version", found.max(to))
}

/// Upgrades the tables from version `found` to the newest. Each step has its own transaction.
pub(super) fn migrate(conn: &mut Connection, found: u32) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    conn.create_scalar_function("attribute_number", 3, flags, |context| {
        let (namespace, name) = (context.get(0)?, context.get::<String>(2)?);
        Ok(attribute_number(Uuid::from_bytes(namespace), context.get(1)?, &name))
    })?;
    for (version, migration) in (1_u32..).zip(MIGRATIONS).skip(found as usize) {
        let transaction = conn.transaction()?;
        transaction.execute_batch(migration)?;
        transaction.pragma_update(None, "application_id", APPLICATION_ID)?;
        transaction.pragma_update(None, "user_version", version)?;
        transaction.commit()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::SqliteStore;
    use super::*;

    #[test]
    fn attributes_get_their_new_numbers_even_if_the_first_try_is_killed() {
        const ROWS: i64 = 5000;
        let folder = std::env::temp_dir().join(format!("steadfast-schema-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        let [path, killed] = ["old.db", "killed.db"].map(|name| folder.join(name));
        let log = |path: &std::path::Path| path.with_extension("db-wal");
        // A file of version 3, as a server leaves it.
        let mut conn = Connection::open(&path).unwrap();
        conn.execute_batch(&MIGRATIONS[..3].concat()).unwrap();
        conn.execute_batch(&format!(
            "PRAGMA journal_mode = WAL; PRAGMA application_id = {APPLICATION_ID};
             PRAGMA user_version = 3; PRAGMA cache_size = 10;
             INSERT INTO attribute_names VALUES (1, zeroblob(16), 'a', 1), (2, zeroblob(16), 'b', 3);
             WITH RECURSIVE runs (number) AS (SELECT 1 UNION ALL SELECT number + 1 FROM runs LIMIT {ROWS})
             INSERT INTO attributes SELECT number, 1 + number % 2, number, zeroblob(16) FROM runs;"
        ))
        .unwrap();
        // A copy of the files just before the commit.
        let copied = (path.clone(), killed.clone());
        conn.commit_hook(Some(move || {
            fs::copy(&copied.0, &copied.1).unwrap();
            fs::copy(log(&copied.0), log(&copied.1)).unwrap() > 0
        }))
        .unwrap();
        migrate(&mut conn, 3).unwrap_err();
        drop(SqliteStore::open(&killed).unwrap());
        let conn = Connection::open(&killed).unwrap();
        let mut numbers = conn
            .prepare("SELECT attribute, count(*), min(value) FROM attributes GROUP BY 1 ORDER BY 3")
            .unwrap();
        let numbers = numbers.query_map((), |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)));
        let number = |type_number, name| attribute_number(Uuid::nil(), type_number, name);
        assert_eq!(
            numbers.unwrap().collect::<Result<Vec<(i64, i64, i64)>, _>>().unwrap(),
            [(number(3, "b"), ROWS / 2, 1), (number(1, "a"), ROWS / 2, 2)]
        );
        fs::remove_dir_all(folder).unwrap();
    }
}
