//! Applies a planned group with statements inside the writer's transaction. First it reads what the plan must know,
//! then it writes one table after the other.

use std::sync::LazyLock;

use rusqlite::{CachedStatement, Connection, OptionalExtension, ToSql, params};

use super::row::{COLUMNS, NUMBER, from_sql, read, to_sql, unsigned, uuid};
use crate::group::{
    CURRENT, Change, Columns, Group, Kind, ORIGIN, Run, Runs, STATUS, WAKE, compared,
};
use crate::model::{Batch, ExecutionKey};
use crate::sql::{OPEN, relatives};

/// Reads what must be known before these batches can be added to a group.
pub(super) fn begin<'a>(
    conn: &Connection,
    batches: impl Iterator<Item = &'a Batch> + Clone,
    runs: &mut Runs,
) -> rusqlite::Result<Group<'a>> {
    for key in runs.missing(batches.clone()) {
        if let Some(run) = read_run(conn, key)? {
            runs.learn(run);
        }
    }
    let mut group = Group::new(batches, runs);
    let mut holder = Statement::new(
        conn,
        "SELECT run_id, number FROM executions \
         WHERE namespace = ?1 AND workflow_id = ?2 AND kind = ?3 AND current = 1 AND slot = ?4",
    );
    for mark in &mut group.marks {
        let ExecutionKey { slot, namespace, kind, id: workflow_id, .. } = mark.key;
        mark.holder = holder
            .prepared()?
            .query_row(params![namespace.as_bytes().as_slice(), workflow_id, kind, slot], |row| {
                Ok((uuid(row, 0).unwrap_or_default(), row.get(1)?))
            })
            .optional()?;
    }
    Ok(group)
}

/// No run in the tables has a greater number.
pub(super) fn last_number(conn: &Connection) -> rusqlite::Result<i64> {
    conn.query_row("SELECT ifnull(max(number), 0) FROM executions", (), |row| row.get(0))
}

fn read_run(conn: &Connection, wanted: &ExecutionKey) -> rusqlite::Result<Option<Run>> {
    let execution = conn
        .prepare_cached(&format!("SELECT {COLUMNS} FROM executions AS e WHERE e.run_id = ?1"))?
        .query_row([wanted.run_id.as_bytes().as_slice()], |row| {
            Ok((row.get(NUMBER)?, read(row, Some(wanted))?))
        })
        .optional()?;
    let Some((number, (key, row, wake_at))) = execution else {
        return Ok(None);
    };
    let last = conn
        .prepare_cached("SELECT ifnull(max(seq), 0) FROM journal WHERE execution = ?1")?
        .query_row([number], |row| unsigned(row, 0))?;
    let entries = conn
        .prepare_cached("SELECT attribute, value FROM attributes WHERE execution = ?1")?
        .query_map([number], |row| Ok((row.get(0)?, from_sql(row.get_ref(1)?))))?
        .collect::<rusqlite::Result<_>>()?;
    let row = compared(&row);
    Ok(Some(Run { key, number, last, row, wake_at, entries: Some(entries), change: 0 }))
}

pub(super) fn write(conn: &Connection, group: &Group<'_>) -> rusqlite::Result<()> {
    // Deletions come first, because the deleted run ids may be used again.
    delete(conn, group)?;
    write_executions(conn, group)?;
    write_journals(conn, group)?;
    write_owned_rows(conn, group)?;
    write_attributes(conn, group)?;
    write_counts(conn, group)
}

fn delete(conn: &Connection, group: &Group<'_>) -> rusqlite::Result<()> {
    let is_deleted = |change: &&Change<'_>| change.kind == Kind::Delete;
    let mut deleted = group.changes.iter().filter(is_deleted).peekable();
    if deleted.peek().is_none() {
        return Ok(());
    }
    let mut statements = [
        "DELETE FROM journal WHERE execution = ?1",
        "DELETE FROM snapshots WHERE execution = ?1",
        "DELETE FROM owned_rows WHERE execution = ?1",
        "DELETE FROM attributes WHERE execution = ?1",
        "DELETE FROM executions WHERE number = ?1",
    ]
    .map(|sql| Statement::new(conn, sql));
    for change in deleted {
        for statement in &mut statements {
            statement.execute(params![change.number])?;
        }
    }
    Ok(())
}

/// The columns for each bit of [`Columns`], in the order in which their values are bound.
const COLUMNS_OF: [&str; 5] = [
    "execution_time, history_length, history_size, state_transition_count, memo, search_attributes",
    "status, close_time",
    "workflow_type, task_queue, start_time, parent_workflow_id, parent_run_id, root_workflow_id, \
     root_run_id, division",
    "current",
    "wake_at",
];

/// An update for each set of columns, which does not touch the indexes of other columns. The one for the empty set
/// inserts.
static STATEMENTS: LazyLock<[String; 1 << COLUMNS_OF.len()]> = LazyLock::new(|| {
    std::array::from_fn(|columns: Columns| {
        let set = COLUMNS_OF.iter().enumerate().filter(|(bit, _)| columns & 1 << bit != 0);
        let set: Vec<_> = set.map(|(_, names)| names.replace(',', " = ?,")).collect();
        if columns != 0 {
            return format!("UPDATE executions SET {} = ? WHERE number = ?", set.join(" = ?, "));
        }
        let names = COLUMNS_OF.join(", ") + ", run_id, namespace, workflow_id, slot, kind, number";
        let values = vec!["?"; names.split(',').count()].join(", ");
        format!("INSERT INTO executions ({names}) VALUES ({values})")
    })
});

fn write_executions(conn: &Connection, group: &Group<'_>) -> rusqlite::Result<()> {
    let inserted = group.changes.iter().filter(|change| change.kind == Kind::Insert);
    let updated = group.changes.iter().filter(|change| matches!(change.kind, Kind::Update(1..)));
    // The last statement. Most changes in a group need the same one.
    let mut last: Option<(Columns, CachedStatement<'_>)> = None;
    for change in updated.chain(inserted) {
        let updates = if let Kind::Update(columns) = change.kind { columns } else { 0 };
        let (_, statement) = match &mut last {
            Some(last) if last.0 == updates => last,
            last => last.insert((updates, conn.prepare_cached(&STATEMENTS[updates])?)),
        };
        let names = |columns| updates == 0 || updates & columns != 0;
        let mut index = 0;
        let mut bind = |params: &[&dyn ToSql]| {
            params.iter().try_for_each(|param| {
                index += 1;
                statement.raw_bind_parameter(index, param)
            })
        };
        if let Some((key, row)) = change.row {
            bind(params![
                row.execution_time,
                row.history_length,
                row.history_size,
                row.state_transition_count,
                &row.memo[..],
                &row.search_attributes[..],
            ])?;
            if names(STATUS) {
                bind(params![row.status, row.close_time.unwrap_or(OPEN)])?;
            }
            if names(ORIGIN) {
                let [parent, root] = relatives(key, row);
                bind(params![
                    row.workflow_type,
                    row.task_queue,
                    row.start_time,
                    parent.map(|(id, _)| id),
                    parent.map(|(_, run_id)| run_id.as_bytes()),
                    root.map(|(id, _)| id),
                    root.map(|(_, run_id)| run_id.as_bytes()),
                    row.division,
                ])?;
            }
        }
        if names(CURRENT) {
            bind(params![change.current])?;
        }
        if names(WAKE) {
            bind(params![change.wake_at])?;
        }
        if let Some((key, _)) = change.row.filter(|_| updates == 0) {
            let (run_id, namespace) = (key.run_id.as_bytes(), key.namespace.as_bytes());
            bind(params![run_id, namespace, key.id, key.slot, key.kind])?;
        }
        bind(params![change.number])?;
        statement.raw_execute()?;
    }
    Ok(())
}

fn write_journals(conn: &Connection, group: &Group<'_>) -> rusqlite::Result<()> {
    let mut append =
        Statement::new(conn, "INSERT INTO journal (execution, seq, bytes) VALUES (?1, ?2, ?3)");
    for (change, record) in group.records() {
        append.execute(params![change.number, record.seq.cast_signed(), &record.bytes[..]])?;
    }
    let mut replace = Statement::new(
        conn,
        "INSERT OR REPLACE INTO snapshots (execution, seq, bytes) VALUES (?1, ?2, ?3)",
    );
    for change in &group.changes {
        if let Some(snapshot) = change.snapshot {
            let seq = snapshot.seq.cast_signed();
            replace.execute(params![change.number, seq, &snapshot.bytes[..]])?;
        }
    }
    Ok(())
}

fn write_owned_rows(conn: &Connection, group: &Group<'_>) -> rusqlite::Result<()> {
    let mut put = Statement::new(
        conn,
        "INSERT INTO owned_rows (execution, key, value) VALUES (?1, ?2, ?3) \
         ON CONFLICT (execution, key) DO UPDATE SET value = ?3",
    );
    let mut remove =
        Statement::new(conn, "DELETE FROM owned_rows WHERE execution = ?1 AND key = ?2");
    group.owned_rows().try_for_each(|(change, key, value)| match value {
        Some(value) => put.execute(params![change.number, key, &value[..]]),
        None => remove.execute(params![change.number, key]),
    })
}

/// Writes only the attributes that differ, because each is on two pages.
fn write_attributes(conn: &Connection, group: &Group<'_>) -> rusqlite::Result<()> {
    let mut delete = Statement::new(
        conn,
        "DELETE FROM attributes WHERE execution = ?1 AND attribute = ?2 AND value = ?3",
    );
    let mut insert = Statement::new(
        conn,
        "INSERT OR IGNORE INTO attributes (execution, attribute, value, run_id) \
         VALUES (?1, ?2, ?3, ?4)",
    );
    for change in &group.changes {
        let Some((before, after)) = &change.attributes else { continue };
        for (attribute, value) in before.iter().filter(|entry| !after.contains(entry)) {
            delete.execute(params![change.number, attribute, to_sql(value)])?;
        }
        for (attribute, value) in after.iter().filter(|entry| !before.contains(entry)) {
            let run_id = change.run_id.as_bytes().as_slice();
            insert.execute(params![change.number, attribute, to_sql(value), run_id])?;
        }
    }
    Ok(())
}

/// Adjusts the counts. A combination without rows is deleted.
fn write_counts(conn: &Connection, group: &Group<'_>) -> rusqlite::Result<()> {
    let mut add = Statement::new(
        conn,
        "INSERT INTO counts \
         (namespace, division, workflow_type, task_queue, open, status, count) \
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7) \
         ON CONFLICT DO UPDATE SET count = count + ?7",
    );
    let mut delete = Statement::new(
        conn,
        "DELETE FROM counts WHERE namespace = ?1 AND division = ?2 AND workflow_type = ?3 \
         AND task_queue = ?4 AND open = ?5 AND status = ?6 AND count = 0",
    );
    for (counted, by) in group.counts.iter().filter(|(_, by)| **by != 0) {
        // Without a division, the key has the number 0, because a key cannot contain NULL.
        let division: &dyn ToSql = match &counted.division {
            Some(division) => division,
            None => &0,
        };
        let params = params![
            counted.namespace.as_bytes().as_slice(),
            division,
            counted.workflow_type,
            counted.task_queue,
            counted.open,
            counted.status,
            by,
        ];
        add.execute(params)?;
        if *by < 0 {
            delete.execute(&params[..6])?;
        }
    }
    Ok(())
}

/// A statement that is prepared on first use, and then used for the whole group.
struct Statement<'c> {
    conn: &'c Connection,
    sql: &'c str,
    prepared: Option<CachedStatement<'c>>,
}

impl<'c> Statement<'c> {
    fn new(conn: &'c Connection, sql: &'c str) -> Self {
        Self { conn, sql, prepared: None }
    }

    fn prepared(&mut self) -> rusqlite::Result<&mut CachedStatement<'c>> {
        Ok(match &mut self.prepared {
            Some(prepared) => prepared,
            none => none.insert(self.conn.prepare_cached(self.sql)?),
        })
    }

    fn execute(&mut self, params: &[&dyn ToSql]) -> rusqlite::Result<()> {
        self.prepared()?.execute(params).map(drop)
    }
}
