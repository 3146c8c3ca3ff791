//! Changes the pack index and the journals of cold runs, inside the writer's transaction and after the redo log.
//!
//! The last record of a run and its row stay the same, so all that the writer remembers of it stays true.

use bytes::Bytes;
use rusqlite::{Connection, params};

use super::super::schema::{add_packs, has_packs};
use super::read::extent;
use crate::error::StoreError;
use crate::group::Shards;
use crate::packs::change::{Made, PackChange, no_pack_index};
use crate::packs::sql::PACK;
use crate::packs::{Pack, Pointer};

/// The inner error refuses the change.
pub(in crate::sqlite) fn carry_out(
    conn: &Connection,
    change: &PackChange,
    shards: &Shards,
) -> rusqlite::Result<Result<Made, StoreError>> {
    let is_accepted = match (change, has_packs(conn)?) {
        (PackChange::Prepare, false) => add_packs(conn).map(|()| true)?,
        (PackChange::Prepare | PackChange::Recall(_), _) => true,
        (_, false) => return Ok(Err(no_pack_index())),
        (PackChange::Put { pack, .. }, true) => put(conn, pack)?,
        (PackChange::Remove { id, revision }, true) => {
            let delete = "DELETE FROM packs WHERE id = ?1 AND revision = ?2";
            conn.execute(delete, params![id.as_bytes(), revision.cast_signed()])? > 0
        }
    };
    Ok(Ok(is_accepted.then(|| change_journals(conn, change, shards)).transpose()?))
}

fn put(conn: &Connection, pack: &Pack) -> rusqlite::Result<bool> {
    let statement = format!(
        "INSERT OR REPLACE INTO packs ({PACK}) SELECT ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10 \
         WHERE ifnull((SELECT revision FROM packs WHERE id = ?1), 0) + 1 = ?3"
    );
    let written = conn.prepare_cached(&statement)?.execute(params![
        pack.id.as_bytes(),
        pack.namespace.as_bytes(),
        pack.revision.cast_signed(),
        pack.state.number(),
        pack.since,
        pack.bytes.cast_signed(),
        pack.runs.cast_signed(),
        pack.closed.0,
        pack.closed.1,
        &pack.body[..],
    ])?;
    Ok(written > 0)
}

fn change_journals(
    conn: &Connection,
    change: &PackChange,
    shards: &Shards,
) -> rusqlite::Result<Vec<bool>> {
    let found = change.keys().into_iter().map(|key| extent(conn, key));
    let found = found.collect::<rusqlite::Result<Vec<_>>>()?;
    let extents = Vec::from_iter(found.iter().map(|found| found.map(|(_, extent)| extent)));
    let made = change.admit(&extents, shards);
    for (index, found) in found.into_iter().enumerate() {
        let Some((number, run)) = found.filter(|_| made[index]) else { continue };
        match change {
            PackChange::Put { pack, cuts } => {
                let pointer = Pointer { pack: pack.id, body: cuts[index].body.clone() };
                replace_records(conn, number, run.last, &[pointer.encode()])?;
            }
            PackChange::Recall(recalls) => {
                replace_records(conn, number, run.first, &recalls[index].records)?
            }
            PackChange::Prepare | PackChange::Remove { .. } => {}
        }
    }
    Ok(made)
}

/// Replaces the snapshot and all records up to `last` by `records`, which end there. They get new rows at the end of the table: a
/// pointer in the row of the last record would keep its page from becoming free.
fn replace_records(
    conn: &Connection,
    number: i64,
    last: u64,
    records: &[Bytes],
) -> rusqlite::Result<()> {
    let last = last.cast_signed();
    conn.prepare_cached("DELETE FROM snapshots WHERE execution = ?1")?.execute([number])?;
    conn.prepare_cached("DELETE FROM journal WHERE execution = ?1 AND seq <= ?2")?
        .execute([number, last])?;
    let mut insert =
        conn.prepare_cached("INSERT INTO journal (execution, seq, bytes) VALUES (?1, ?2, ?3)")?;
    for (seq, record) in (last + 1 - records.len() as i64..).zip(records) {
        insert.execute(params![number, seq, &record[..]])?;
    }
    Ok(())
}
