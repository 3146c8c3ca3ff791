//! Turns a planned group into the parts of one statement. It has only the parts that the group needs, because the database
//! pays for each of them, even without rows. The parts do not see each other's changes, and no two change the same row.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use bytes::Bytes;
use ring::digest::{SHA256, digest};
use uuid::Uuid;

use super::encoding::{encode, escape};
use super::node::CommitStatement;
use super::statement::{Table, bigint};
use crate::audit::AuditEntry;
use crate::group::{CURRENT, Change, Counted, Entry, Group, Kind, ORIGIN, WAKE};
use crate::model::{ExecutionKey, Row};
use crate::sql::{OPEN, relatives};

/// Stands for the run that has the mark of the current run, if any run has it. To ask for it would cost each start one more
/// round trip, so the statement finds it. The number of its change is the index of the mark.
pub(super) const UNKNOWN_HOLDER: Uuid = Uuid::nil();

/// What a transaction writes besides executions. Of several writes to one key, the last one counts.
#[derive(Default)]
pub(super) struct Others<'a> {
    pub(super) epochs: BTreeMap<u32, u64>,
    pub(super) notes: BTreeMap<&'a str, Option<&'a Bytes>>,
    pub(super) registry: BTreeMap<&'a str, Option<&'a Bytes>>,
    /// The next revision of the registry, if the transaction has one.
    pub(super) revision: Option<u64>,
    /// With the time that each gets.
    pub(super) audit: Vec<(i64, &'a AuditEntry)>,
    /// Deletes at most this many entries of the audit log before this time.
    pub(super) audit_trim: Option<(u32, i64)>,
}

/// An execution with a new row.
type WithRow<'g, 'a> = (&'g Change<'a>, &'a ExecutionKey, &'a Row);

/// The statement for a group. If it has a result, that is an array: the runs that have lost the mark of the current run,
/// although the group does not know them.
pub(super) fn statement<'a>(
    group: &Group<'a>,
    others: &Others<'a>,
    seat: i16,
) -> CommitStatement<'a> {
    let mut parts = Parts { commit: CommitStatement::default(), seat, after_deletions: "" };
    parts.delete(group);
    parts.write_rows(group);
    parts.write_flags(group);
    parts.take_marks(group);
    parts.write_journals(group);
    parts.write_owned_rows(group);
    parts.write_attributes(group);
    parts.write_counts(group);
    parts.write_maps(others);
    parts.write_registry(others);
    parts.write_audit(others);
    parts.commit
}

/// Deletes the counts that add up to 0. One seat may have counted a run, and another one its end.
///
/// It only trusts the rows that it has locked, so no sum changes. It is a commit of its own, which waits for no lock: two nodes
/// that held rows of each other while they counted would be in a deadlock.
pub(super) fn tidy_counts() -> CommitStatement<'static> {
    let totals = "SELECT seat, key, sum(count) OVER (PARTITION BY key) AS total";
    let same = "c.seat = t.seat AND c.key = t.key AND t.total = 0";
    let parts = format!(
        ", locked AS (SELECT l.* FROM ({totals} FROM counts) AS t, \
         LATERAL (SELECT seat, key, count FROM counts AS c WHERE {same} FOR UPDATE SKIP LOCKED) AS l), \
         tidied AS (DELETE FROM counts AS c USING ({totals} FROM locked) AS t WHERE {same})"
    );
    CommitStatement { parts, ..CommitStatement::default() }
}

struct Parts<'a> {
    commit: CommitStatement<'a>,
    seat: i16,
    /// A condition for inserts. A deleted run id may be used again, and only this makes the deletions run first.
    after_deletions: &'static str,
}

impl<'a> Parts<'a> {
    fn add(&mut self, name: &str, statement: &str) {
        let _ = write!(self.commit.parts, ", {name} AS ({statement})");
    }

    /// Adds a part over a table of parameters, unless that has no rows.
    fn add_for<T>(
        &mut self,
        name: &str,
        items: impl IntoIterator<Item = T>,
        statement: impl FnOnce(Table<'_, 'a, T>) -> String,
    ) {
        let items = Vec::from_iter(items);
        if !items.is_empty() {
            let statement = statement(self.commit.parameters.table(&items));
            self.add(name, &statement);
        }
    }

    fn delete(&mut self, group: &Group<'a>) {
        let deleted = group.changes.iter().filter(|change| change.kind == Kind::Delete);
        let run_ids: Vec<_> = deleted.map(|change| change.run_id).collect();
        if run_ids.is_empty() {
            return;
        }
        let run_ids = self.commit.parameters.array(run_ids);
        for table in ["executions", "journal", "snapshots", "owned_rows", "attributes"] {
            let statement =
                format!("DELETE FROM {table} WHERE run_id = ANY({run_ids}) RETURNING 1");
            self.add(&format!("deleted_{table}"), &statement);
        }
        self.after_deletions = " WHERE (SELECT count(*) FROM deleted_executions) \
            + (SELECT count(*) FROM deleted_journal) + (SELECT count(*) FROM deleted_snapshots) \
            + (SELECT count(*) FROM deleted_owned_rows) >= 0";
    }

    fn write_rows(&mut self, group: &Group<'a>) {
        let with_row = |is_wanted: fn(Kind) -> bool| {
            let changes = group.changes.iter().filter(move |change| is_wanted(change.kind));
            changes.filter_map(|change| change.row.map(|(key, row)| (change, key, row)))
        };
        let after = self.after_deletions;
        self.add_for("begun", with_row(|kind| kind == Kind::Insert), |table| {
            let table = key_columns(origin(figures(table)), |(_, key, _)| key);
            let table = table.column("run_id", |(_, key, _)| key.run_id);
            table.column("wake_at", |(change, ..)| change.wake_at).insert_into("executions") + after
        });
        let stays = with_row(|kind| matches!(kind, Kind::Update(columns) if columns & ORIGIN == 0));
        self.add_for("figures", stays, |table| update(figures(table), |(change, ..)| change));
        let moves = with_row(|kind| matches!(kind, Kind::Update(columns) if columns & ORIGIN != 0));
        self.add_for("origins", moves, |table| {
            update(origin(figures(table)), |(change, ..)| change)
        });
    }

    /// For executions without a new row.
    fn write_flags(&mut self, group: &Group<'a>) {
        let changes = group.changes.iter().filter(|change| {
            change.row.is_none()
                && change.run_id != UNKNOWN_HOLDER
                && touches(change, CURRENT | WAKE)
        });
        // Without a row, an execution can only lose the mark.
        self.add_for("flags", changes, |table| {
            let source = wake_columns(table, |change| change)
                .column("loses_mark", |change| touches(change, CURRENT))
                .source();
            format!(
                "UPDATE executions AS e SET current = e.current AND NOT t.loses_mark, {SET_WAKE} \
                 FROM {source} WHERE e.run_id = t.run_id"
            )
        });
    }

    fn take_marks(&mut self, group: &Group<'a>) {
        let unknown = group.changes.iter().filter(|change| change.run_id == UNKNOWN_HOLDER);
        let marks =
            unknown.filter_map(|change| group.marks.get(usize::try_from(change.number).ok()?));
        let keys: Vec<_> = marks.map(|mark| mark.key).collect();
        if !keys.is_empty() {
            self.commit.results.push_str(", ARRAY(SELECT run_id FROM unmarked)");
        }
        self.add_for("unmarked", keys, |table| {
            format!(
                "UPDATE executions AS e SET current = false FROM {} WHERE e.namespace = t.namespace \
                 AND e.workflow_id = t.workflow_id AND e.kind = t.kind AND e.current AND e.slot = t.slot \
                 RETURNING e.run_id",
                key_columns(table, |key| key).source()
            )
        });
    }

    fn write_journals(&mut self, group: &Group<'a>) {
        let after = self.after_deletions;
        self.add_for("records", group.records(), |table| {
            let table = table
                .column("run_id", |(change, _)| change.run_id)
                .column("seq", |(_, record)| bigint(record.seq))
                .column("bytes", |(_, record)| &record.bytes[..]);
            table.insert_into("journal") + after
        });
        let snapshots =
            group.changes.iter().filter_map(|change| Some((change.run_id, change.snapshot?)));
        self.add_for("new_snapshots", snapshots, |table| {
            let table = table
                .column("run_id", |(run_id, _)| *run_id)
                .column("seq", |(_, snapshot)| bigint(snapshot.seq))
                .column("bytes", |(_, snapshot)| &snapshot.bytes[..]);
            table.insert_into("snapshots")
                + after
                + " ON CONFLICT (run_id) DO UPDATE SET seq = excluded.seq, bytes = excluded.bytes"
        });
    }

    fn write_owned_rows(&mut self, group: &Group<'a>) {
        let after = self.after_deletions;
        let put = group
            .owned_rows()
            .filter_map(|(change, key, value)| Some((change.run_id, key, value?)));
        self.add_for("put_rows", put, |table| {
            let table = table
                .column("run_id", |(run_id, ..)| *run_id)
                .column("key", |(_, key, _)| *key)
                .column("value", |(.., value)| &value[..]);
            table.insert_into("owned_rows")
                + after
                + " ON CONFLICT (run_id, key) DO UPDATE SET value = excluded.value"
        });
        let removed = group.owned_rows().filter(|(.., value)| value.is_none());
        self.add_for("removed_rows", removed, |table| {
            let source = table.column("run_id", |(change, ..)| change.run_id).column("key", |(_, key, _)| *key).source();
            format!("DELETE FROM owned_rows AS r USING {source} WHERE r.run_id = t.run_id AND r.key = t.key")
        });
    }

    /// Writes only the attributes that differ.
    fn write_attributes(&mut self, group: &Group<'a>) {
        let (mut removed, mut added) = (Vec::new(), Vec::new());
        for change in &group.changes {
            let Some((before, after)) = &change.attributes else { continue };
            let of_run = |entry| (change.run_id, entry);
            removed.extend(before.iter().filter(|entry| !after.contains(entry)).map(of_run));
            added.extend(after.iter().filter(|entry| !before.contains(entry)).map(of_run));
        }
        // `IS TRUE` keeps the planner from the index of values, in which a value may have many runs.
        self.add_for("removed_attributes", removed, |table| {
            format!(
                "DELETE FROM attributes AS a USING {} \
                 WHERE a.run_id = t.run_id AND (a.attribute = t.attribute AND a.value = t.value) IS TRUE",
                attribute_columns(table).source()
            )
        });
        self.add_for("added_attributes", added, |table| {
            attribute_columns(table).insert_into("attributes")
        });
    }

    /// A count of 0 stays for a while, because that of open runs is often 0 only for a moment.
    fn write_counts(&mut self, group: &Group<'a>) {
        let counts = group.counts.iter().filter(|(_, by)| **by != 0);
        let counts: Vec<_> =
            counts.map(|(counted, by)| (count_key(counted), counted, *by)).collect();
        let seat = self.seat;
        let text = super::encoding::escape_owned;
        self.add_for("new_counts", counts, |table| {
            let table = table
                .column("key", |(key, ..)| *key)
                .column("seat", |_| seat)
                .column("count", |(.., by)| *by)
                .column("namespace", |(_, counted, _)| counted.namespace)
                .column("division", |(_, counted, _)| counted.division.as_deref().map(text))
                .column("workflow_type", |(_, counted, _)| text(&counted.workflow_type))
                .column("task_queue", |(_, counted, _)| text(&counted.task_queue))
                .column("open", |(_, counted, _)| counted.open)
                .column("status", |(_, counted, _)| counted.status);
            table.insert_into("counts")
                + " ON CONFLICT (seat, key) DO UPDATE SET count = counts.count + excluded.count"
        });
    }

    fn write_maps(&mut self, others: &Others<'a>) {
        self.add_for("epochs", &others.epochs, |table| {
            let table = table
                .column("shard", |(shard, _)| i64::from(**shard))
                .column("epoch", |(_, epoch)| bigint(**epoch));
            format!(
                "UPDATE shards SET epoch = t.epoch FROM {} WHERE shards.shard = t.shard",
                table.source()
            )
        });
        let written = others.notes.iter().filter_map(|(key, value)| Some((*key, (*value)?)));
        self.add_for("notes", written, |table| {
            let table = table
                .column("key", |(key, _)| escape(key))
                .column("value", |(_, value)| &value[..]);
            table.insert_into("meta") + " ON CONFLICT (key) DO UPDATE SET value = excluded.value"
        });
        let removed = others.notes.iter().filter(|(_, value)| value.is_none()).map(|(key, _)| *key);
        self.add_for("removed_notes", removed, |table| {
            let source = table.column("key", |key| escape(key)).source();
            format!("DELETE FROM meta USING {source} WHERE meta.key = t.key")
        });
    }

    fn write_registry(&mut self, others: &Others<'a>) {
        let Some(revision) = others.revision.map(bigint) else { return };
        // If another node was faster, the null fails the statement. The row's lock keeps commits in the order of revisions.
        let next = self.commit.parameters.bind(revision);
        let statement = format!(
            "UPDATE steadfast SET revision = CASE WHEN revision + 1 = {next} THEN {next} END"
        );
        self.add("revised", &statement);
        self.add_for("entries", others.registry.iter().map(|(key, value)| (*key, *value)), |table| {
            let table = table
                .column("key", |(key, _)| escape(key))
                .column("value", |(_, value)| value.map(|value| &value[..]))
                .column("revision", |_| revision);
            table.insert_into("registry")
                + " ON CONFLICT (key) DO UPDATE SET value = excluded.value, revision = excluded.revision"
        });
    }

    fn write_audit(&mut self, others: &Others<'a>) {
        let seat = self.seat;
        self.add_for("audited", others.audit.iter().copied(), |table| {
            table
                .column("time", |(time, _)| *time)
                .column("seat", |_| seat)
                .column("namespace", |(_, entry)| entry.namespace)
                .column("refusal", |(_, entry)| entry.is_refusal)
                .column("principal", |(_, entry)| escape(&entry.principal))
                .column("action", |(_, entry)| escape(&entry.action))
                .column("subject", |(_, entry)| escape(&entry.subject))
                .column("rest", |(_, entry)| &entry.rest[..])
                .insert_into("audit")
        });
        if let Some((count_max, before)) = others.audit_trim {
            let parameters = &mut self.commit.parameters;
            let (before, count_max) =
                (parameters.bind(before), parameters.bind(i64::from(count_max)));
            let oldest = format!(
                "SELECT time FROM audit WHERE time < {before} ORDER BY time LIMIT {count_max}"
            );
            self.add("trimmed", &format!("DELETE FROM audit WHERE time = ANY(ARRAY({oldest}))"));
        }
    }
}

fn touches(change: &Change<'_>, wanted: crate::group::Columns) -> bool {
    matches!(change.kind, Kind::Update(columns) if columns & wanted != 0)
}

/// The columns of every new row. The database itself notices which values stay the same, and then spares the indexes.
fn figures<'p, 'g, 'a>(table: Table<'p, 'a, WithRow<'g, 'a>>) -> Table<'p, 'a, WithRow<'g, 'a>> {
    table
        .column("current", |(change, ..)| change.current)
        .column("status", |(.., row)| row.status)
        .column("close_time", |(.., row)| row.close_time.unwrap_or(OPEN))
        .column("execution_time", |(.., row)| row.execution_time)
        .column("history_length", |(.., row)| row.history_length)
        .column("history_size", |(.., row)| row.history_size)
        .column("state_transition_count", |(.., row)| row.state_transition_count)
        .column("memo", |(.., row)| &row.memo[..])
        .column("search_attributes", |(.., row)| &row.search_attributes[..])
}

/// The columns that hardly ever change.
fn origin<'p, 'g, 'a>(table: Table<'p, 'a, WithRow<'g, 'a>>) -> Table<'p, 'a, WithRow<'g, 'a>> {
    table
        .column("workflow_type", |(.., row)| escape(&row.workflow_type))
        .column("task_queue", |(.., row)| escape(&row.task_queue))
        .column("start_time", |(.., row)| row.start_time)
        .column("division", |(.., row)| row.division.as_deref().map(escape))
        .column("parent_workflow_id", |(_, key, row)| {
            relatives(key, row)[0].map(|(id, _)| escape(id))
        })
        .column("parent_run_id", |(_, key, row)| relatives(key, row)[0].map(|(_, run_id)| *run_id))
        .column("root_workflow_id", |(_, key, row)| {
            relatives(key, row)[1].map(|(id, _)| escape(id))
        })
        .column("root_run_id", |(_, key, row)| relatives(key, row)[1].map(|(_, run_id)| *run_id))
}

/// What all runs of a workflow id have in common.
fn key_columns<'p, 'a, T>(
    table: Table<'p, 'a, T>,
    key: impl Fn(&T) -> &'a ExecutionKey,
) -> Table<'p, 'a, T> {
    table
        .column("namespace", |item| key(item).namespace)
        .column("workflow_id", |item| escape(&key(item).id))
        .column("kind", |item| i16::from(key(item).kind))
        .column("slot", |item| i32::from(key(item).slot))
}

/// The assignment for [`wake_columns`].
const SET_WAKE: &str = "wake_at = CASE WHEN t.sets_wake THEN t.wake_at ELSE e.wake_at END";

fn wake_columns<'p, 'g, 'a: 'g, T>(
    table: Table<'p, 'a, T>,
    change: impl Fn(&T) -> &'g Change<'a>,
) -> Table<'p, 'a, T> {
    table
        .column("run_id", |item| change(item).run_id)
        .column("sets_wake", |item| touches(change(item), WAKE))
        .column("wake_at", |item| change(item).wake_at)
}

/// Sets the columns of the table, and the wake time if it changes.
fn update<'g, 'a: 'g, T>(table: Table<'_, 'a, T>, change: impl Fn(&T) -> &'g Change<'a>) -> String {
    let set = table.assignments().join(", ");
    let source = wake_columns(table, change).source();
    format!("UPDATE executions AS e SET {set}, {SET_WAKE} FROM {source} WHERE e.run_id = t.run_id")
}

fn attribute_columns<'p, 'g, 'a>(
    table: Table<'p, 'a, (Uuid, &'g Entry)>,
) -> Table<'p, 'a, (Uuid, &'g Entry)> {
    table
        .column("run_id", |(run_id, _)| *run_id)
        .column("attribute", |(_, (attribute, _))| *attribute)
        .column("value", |(_, (_, value))| encode(value))
}

/// It must never change. Users choose the names, so it must be impossible to find two with the same key.
fn count_key(counted: &Counted) -> Uuid {
    let Counted { namespace, division, workflow_type, task_queue, open, status } = counted;
    let mut bytes = namespace.as_bytes().to_vec();
    bytes.extend(status.to_be_bytes());
    bytes.extend([u8::from(*open), u8::from(division.is_some())]);
    for text in [division.as_deref().unwrap_or_default(), workflow_type, task_queue] {
        // No text has this byte.
        bytes.extend(text.bytes().chain([0xFF]));
    }
    Uuid::from_slice(&digest(&SHA256, &bytes).as_ref()[..16]).unwrap_or_default()
}
