//! Reads or empties a whole file, without a store on it.

use std::path::Path;

use bytes::Bytes;
use rusqlite::Connection;

use super::open::{self, beside, known_version, open_error};
use super::row::{COLUMN_COUNT, COLUMNS, NUMBER, blob, read, unsigned, uuid};
use super::{SqliteStore, redo, schema};
use crate::audit::AuditEntry;
use crate::continuity::REDO_LOG_LOST;
use crate::dump::{Dumped, Part, Sink, Stop, TABLES};
use crate::error::StoreError;
use crate::model::{NewRecord, Snapshot};

impl SqliteStore {
    /// Gives all that the file has at one moment to `sink`. Returns false if there is no database. With `is_exclusive`, no
    /// server may have the file, and none can open it meanwhile.
    ///
    /// # Errors
    /// Those of [`open`](Self::open), and [`StoreError::Open`] for a file of an older version.
    pub fn dump(path: &Path, is_exclusive: bool, sink: Sink<'_>) -> Result<bool, StoreError> {
        if !open::has_database(path)? {
            return Ok(false);
        }
        let is_running = !is_exclusive && open::check_unused(path).is_err();
        // While this reads what a crash has left in the redo log, no server could write.
        let has_crashed = !is_running && beside(path, "-redo").exists();
        let _lock = (is_exclusive || has_crashed).then(|| open::lock(path)).transpose()?;
        let failed = |cause| open_error(path, &cause);
        let conn = open::visit(&beside(path, "")).map_err(failed)?;
        match known_version(&conn, path).map_err(failed)?? {
            0 => return Ok(false),
            schema::VERSION.. => {}
            _ => {
                let cause =
                    "it is of an older version; start this version of the server on it once";
                return Err(StoreError::Open { path: path.into(), cause: cause.into() });
            }
        }
        let lacks_log = !is_running && redo::absence(path, &conn).is_some();
        redo::begin_complete_read(path, &conn, is_running)?;
        Stop::failure(parts(&conn, lacks_log, sink)).map(|()| true).map_err(failed)
    }

    /// Deletes all data in the file, except the note `kept`. The epochs stay.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn clear(path: &Path, kept: &str) -> Result<(), StoreError> {
        let (mut conn, _lock) = open::open(path)?;
        let cleared = conn.transaction().and_then(|transaction| {
            let packs = schema::has_packs(&transaction)?.then_some("packs");
            for table in TABLES.into_iter().chain(["audit_series"]).chain(packs) {
                transaction.execute(&format!("DELETE FROM {table}"), ())?;
            }
            transaction.execute("DELETE FROM meta WHERE key <> ?1", [kept])?;
            redo::disown(&transaction)?;
            transaction.commit()
        });
        drop(conn);
        cleared.map_err(|cause| open_error(path, &cause))
    }
}

impl From<rusqlite::Error> for Stop<rusqlite::Error> {
    fn from(error: rusqlite::Error) -> Self {
        Self::Failed(error)
    }
}

fn parts(conn: &Connection, lacks_log: bool, sink: Sink<'_>) -> Result<(), Stop<rusqlite::Error>> {
    type Read = fn(&rusqlite::Row<'_>) -> rusqlite::Result<Part>;
    notes(conn, lacks_log, sink)?;
    let tables: [(&str, Read); 2] = [
        ("SELECT shard, epoch FROM shards", |row| Ok(Part::Epoch(row.get(0)?, unsigned(row, 1)?))),
        ("SELECT key, value FROM registry WHERE value IS NOT NULL", |row| {
            Ok(Part::Entry(row.get(0)?, blob(row, 1)?))
        }),
    ];
    for (query, read) in tables {
        for part in conn.prepare(query)?.query_map((), read)? {
            Stop::give(sink, part?)?;
        }
    }
    audit_entries(conn, sink)?;
    let mut journal =
        conn.prepare("SELECT seq, bytes FROM journal WHERE execution = ?1 ORDER BY seq")?;
    let mut owned_rows =
        conn.prepare("SELECT key, value FROM owned_rows WHERE execution = ?1 ORDER BY key")?;
    let mut executions = conn.prepare(&format!(
        "SELECT {COLUMNS}, s.seq, s.bytes FROM executions AS e \
         LEFT JOIN snapshots AS s ON s.execution = e.number ORDER BY e.number"
    ))?;
    let mut executions = executions.query(())?;
    while let Some(found) = executions.next()? {
        let (key, row, wake_at) = read(found, None)?;
        let snapshot = unsigned(found, COLUMN_COUNT).ok().zip(blob(found, COLUMN_COUNT + 1).ok());
        let snapshot = snapshot.map(|(seq, bytes)| Snapshot { seq, bytes });
        Stop::give(sink, Part::Execution(Box::new(Dumped { key, row, wake_at, snapshot })))?;
        let mut records = journal.query([found.get::<_, i64>(NUMBER)?])?;
        while let Some(record) = records.next()? {
            let record = NewRecord { seq: unsigned(record, 0)?, bytes: blob(record, 1)? };
            Stop::give(sink, Part::Record(record))?;
        }
        let mut rows = owned_rows.query([found.get::<_, i64>(NUMBER)?])?;
        while let Some(row) = rows.next()? {
            Stop::give(sink, Part::OwnedRow(blob(row, 0)?, blob(row, 1)?))?;
        }
    }
    Ok(())
}

/// The notes that a server would find at its start.
fn notes(conn: &Connection, lacks_log: bool, sink: Sink<'_>) -> Result<(), Stop<rusqlite::Error>> {
    let lost = lacks_log.then_some(REDO_LOG_LOST);
    let mut stored = conn.prepare("SELECT key, value FROM meta WHERE key IS NOT ?1")?;
    for note in stored.query_map([lost], |row| Ok(Part::Note(row.get(0)?, blob(row, 1)?)))? {
        Stop::give(sink, note?)?;
    }
    lost.map_or(Ok(()), |key| Stop::give(sink, Part::Note(key.to_owned(), Bytes::new())))
}

fn audit_entries(conn: &Connection, sink: Sink<'_>) -> Result<(), Stop<rusqlite::Error>> {
    let mut rows = conn.prepare(
        "SELECT time, namespace, refusal, principal, action, subject, rest, earlier \
         FROM audit LEFT JOIN audit_series USING (time) ORDER BY time",
    )?;
    let mut rows = rows.query(())?;
    while let Some(row) = rows.next()? {
        let last = AuditEntry {
            time: row.get(0)?,
            namespace: uuid(row, 1)?,
            is_refusal: row.get(2)?,
            principal: row.get::<_, String>(3)?.into(),
            action: row.get::<_, String>(4)?.into(),
            subject: row.get(5)?,
            rest: blob(row, 6)?,
        };
        for (time, subject) in super::audit::earlier(last.time, row.get_ref(7)?) {
            let subject = subject.to_owned();
            Stop::give(sink, Part::Audit(AuditEntry { time, subject, ..last.clone() }))?;
        }
        Stop::give(sink, Part::Audit(last))?;
    }
    Ok(())
}
