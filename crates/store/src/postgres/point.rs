//! Reads of one execution or one key, and the self-check. Each is one statement, so it sees one state.

use bytes::Bytes;
use uuid::Uuid;

use super::encoding::escape_owned;
use super::packs::lacks_beginning;
use super::pool::Read;
use super::row::{self, COLUMN_COUNT, COLUMNS, KEY, bytes, read_key, unsigned};
use super::statement::{Parameters, bigint};
use crate::model::{
    Changes, Check, ExecutionKey, FoundRows, Loaded, RecordRange, RowQuery, Snapshot,
};
use crate::sql::{OPEN, behind_prefix};

/// The condition for all runs of an id.
fn of_id(
    parameters: &mut Parameters<'_>,
    slot: u16,
    namespace: Uuid,
    kind: u8,
    id: &str,
) -> String {
    format!(
        "e.slot = {} AND e.namespace = {} AND e.kind = {} AND e.workflow_id = {}",
        parameters.bind(i32::from(slot)),
        parameters.bind(namespace),
        parameters.bind(i16::from(kind)),
        parameters.bind(escape_owned(id)),
    )
}

/// The condition for one run. `IS TRUE` keeps the planner from the index of ids, in which an id may have many runs.
fn of_run(parameters: &mut Parameters<'_>, key: &ExecutionKey) -> String {
    let of_id = of_id(parameters, key.slot, key.namespace, key.kind, &key.id);
    format!("e.run_id = {} AND ({of_id}) IS TRUE", parameters.bind(key.run_id))
}

pub(super) fn current(
    slot: u16,
    namespace: Uuid,
    kind: u8,
    id: &str,
) -> Read<Option<ExecutionKey>> {
    let mut parameters = Parameters::default();
    let of_id = of_id(&mut parameters, slot, namespace, kind, id);
    let text = format!("SELECT {KEY} FROM executions AS e WHERE {of_id} AND e.current");
    Read::new(text, parameters, |rows| Ok(rows.first().map(read_key).transpose()?))
}

pub(super) fn load(key: &ExecutionKey) -> Read<Option<Loaded>> {
    let mut parameters = Parameters::default();
    let text = format!(
        "SELECT {COLUMNS}, s.seq, s.bytes, j.* FROM executions AS e LEFT JOIN snapshots AS s USING (run_id), \
         LATERAL (SELECT array_agg(seq), array_agg(bytes) FROM journal \
         WHERE run_id = e.run_id AND seq > coalesce(s.seq, 0)) AS j WHERE {}",
        of_run(&mut parameters, key)
    );
    Read::new(text, parameters, |rows| {
        let Some(found) = rows.first() else { return Ok(None) };
        let (key, row, wake_at) = row::read(found)?;
        let snapshot = match found.try_get::<_, Option<i64>>(COLUMN_COUNT)? {
            Some(seq) => {
                Some(Snapshot { seq: seq.cast_unsigned(), bytes: bytes(found, COLUMN_COUNT + 1)? })
            }
            None => None,
        };
        let seqs: Option<Vec<i64>> = found.try_get(COLUMN_COUNT + 2)?;
        let contents: Option<Vec<&[u8]>> = found.try_get(COLUMN_COUNT + 3)?;
        let seqs = seqs.into_iter().flatten().map(i64::cast_unsigned);
        let mut records: Vec<_> =
            seqs.zip(contents.into_iter().flatten().map(Bytes::copy_from_slice)).collect();
        records.sort_by_key(|(seq, _)| *seq);
        Ok(Some(Loaded { key, snapshot, records, row, wake_at }))
    })
}

pub(super) fn records(key: &ExecutionKey, range: RecordRange) -> Read<Vec<(u64, Bytes)>> {
    let mut parameters = Parameters::default();
    let order = if range.reverse { "ORDER BY seq DESC" } else { "ORDER BY seq" };
    // The database knows the size of a large record without reading it.
    let text = format!(
        "SELECT seq, bytes FROM (SELECT seq, bytes, row_number() OVER so_far AS place, \
         sum(octet_length(bytes)) OVER so_far AS size FROM journal \
         WHERE run_id = (SELECT e.run_id FROM executions AS e WHERE {}) AND seq BETWEEN {} AND {} \
         WINDOW so_far AS ({order} ROWS UNBOUNDED PRECEDING) {order} LIMIT {}) AS j \
         WHERE place = 1 OR size <= {} {order}",
        of_run(&mut parameters, key),
        parameters.bind(bigint(range.from)),
        parameters.bind(bigint(range.to)),
        parameters.bind(bigint(range.count_max)),
        parameters.bind(bigint(range.bytes_max)),
    );
    Read::new(text, parameters, |rows| {
        rows.iter().map(|row| Ok((unsigned(row, 0)?, bytes(row, 1)?))).collect()
    })
}

pub(super) fn owned_rows(owner: &ExecutionKey, query: RowQuery) -> Read<FoundRows> {
    let mut parameters = Parameters::default();
    let order = if query.reverse { "ORDER BY key DESC" } else { "ORDER BY key" };
    let text = format!(
        "SELECT t.place, r.key, r.value FROM unnest({}, {}) WITH ORDINALITY AS t(first, behind, place), \
         LATERAL (SELECT key, value, sum(octet_length(value)) OVER ({order} ROWS UNBOUNDED PRECEDING) AS size \
         FROM (SELECT key, value FROM owned_rows WHERE run_id = (SELECT e.run_id FROM executions AS e WHERE {}) \
         AND key >= t.first AND key < t.behind {order} OFFSET {} LIMIT {}) AS page) AS r \
         WHERE r.size - octet_length(r.value) < {} {order}",
        parameters.array(query.ranges.iter().map(|range| range.start.to_vec())),
        parameters.array(query.ranges.iter().map(|range| range.end.to_vec())),
        of_run(&mut parameters, owner),
        parameters.bind(bigint(query.skip)),
        parameters.bind(bigint(query.count_max)),
        parameters.bind(bigint(query.bytes_max)),
    );
    let count = query.ranges.len();
    Read::new(text, parameters, move |rows| {
        let mut found = vec![Vec::new(); count];
        for row in rows {
            let index = usize::try_from(unsigned(&row, 0)? - 1).unwrap_or(usize::MAX);
            if let Some(of_range) = found.get_mut(index) {
                of_range.push((bytes(&row, 1)?, bytes(&row, 2)?));
            }
        }
        Ok(found)
    })
}

pub(super) fn meta_get(key: &str) -> Read<Option<Bytes>> {
    let mut parameters = Parameters::default();
    let text = format!("SELECT value FROM meta WHERE key = {}", parameters.bind(escape_owned(key)));
    Read::new(text, parameters, |rows| Ok(rows.first().map(|row| bytes(row, 0)).transpose()?))
}

pub(super) fn meta_scan(prefix: &str) -> Read<Vec<(String, Bytes)>> {
    let mut parameters = Parameters::default();
    let text = format!(
        "{} AND {} ORDER BY key",
        super::own_notes::OTHERS,
        has_prefix(&mut parameters, prefix)
    );
    Read::new(text, parameters, |rows| {
        rows.iter().map(|row| Ok((row::text(row, 0)?, bytes(row, 1)?))).collect()
    })
}

pub(super) fn registry_read(prefix: &str, after: u64) -> Read<Changes> {
    let mut parameters = Parameters::default();
    // There is always one row, for the revision.
    let text = format!(
        "SELECT last, key, value FROM (SELECT revision AS last FROM steadfast) AS l \
         LEFT JOIN registry ON revision > {} AND {} ORDER BY key",
        parameters.bind(bigint(after)),
        has_prefix(&mut parameters, prefix),
    );
    Read::new(text, parameters, |rows| {
        let mut changes = Changes::default();
        for row in rows {
            changes.revision = unsigned(&row, 0)?;
            if row.try_get::<_, Option<&str>>(1)?.is_some() {
                let value = row.try_get::<_, Option<&[u8]>>(2)?.map(Bytes::copy_from_slice);
                changes.entries.push((row::text(&row, 1)?, value));
            }
        }
        Ok(changes)
    })
}

/// A condition for `key` that can use an index in any plan.
fn has_prefix(parameters: &mut Parameters<'_>, prefix: &str) -> String {
    let mut condition = format!("key >= {}", parameters.bind(escape_owned(prefix)));
    if let Some(end) = behind_prefix(prefix) {
        condition += &format!(" AND key < {}", parameters.bind(escape_owned(&end)));
    }
    condition
}

pub(super) fn check(has_pack_index: bool) -> Read<Check> {
    let orphans = ["journal", "snapshots", "owned_rows", "attributes"].map(|table| {
        format!("(SELECT count(*) FROM {table} AS t WHERE NOT EXISTS (SELECT FROM executions WHERE run_id = t.run_id))")
    });
    let counted = "namespace, division, workflow_type, task_queue, status";
    let miscounted = format!(
        "(SELECT count(*) FROM (SELECT FROM (SELECT {counted}, close_time = {OPEN} AS open, -1 AS count FROM executions \
         UNION ALL SELECT {counted}, open, count FROM counts) AS both_sides \
         GROUP BY {counted}, open HAVING sum(count) <> 0) AS wrong)"
    );
    let text = format!(
        "SELECT (SELECT count(*) FROM executions), (SELECT count(*) FROM journal), {} + {miscounted}, \
         (SELECT count(*) FROM executions AS e LEFT JOIN snapshots AS s USING (run_id) WHERE (SELECT count(*) = 0 \
         OR max(seq) - min(seq) + 1 <> count(*) OR max(seq) < coalesce(s.seq, 0) FROM journal WHERE run_id = e.run_id) OR {}), \
         (SELECT count(*) FROM (SELECT FROM executions WHERE current \
         GROUP BY slot, namespace, workflow_id, kind HAVING count(*) > 1) AS doubles)",
        orphans.join(" + "),
        lacks_beginning(has_pack_index)
    );
    Read::new(text, Parameters::default(), |rows| {
        let count = |column| rows.first().map_or(Ok(0), |row| unsigned(row, column));
        Ok(Check {
            executions: count(0)?,
            records: count(1)?,
            orphans: count(2)?,
            gaps: count(3)?,
            doubles: count(4)?,
        })
    })
}
