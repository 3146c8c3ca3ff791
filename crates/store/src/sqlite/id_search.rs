//! A step of a search for a part of an id. Only the rows that match, and the last one, are read whole.

use rusqlite::{Connection, params_from_iter};

use super::compile::Sql;
use super::reader::Failure;
use super::row::{COLUMNS, read};
use super::unreadable::Unreadable;
use crate::error::StoreError;
use crate::id_search::{Examined, IdSearch, Searched};

pub(super) fn run(
    conn: &Connection,
    search: &IdSearch,
    unreadable: &Unreadable,
) -> Result<Searched, Failure> {
    let sql = matches(search)?;
    let mut statement = conn.prepare_cached(&sql.text)?;
    let mut rows = statement.query(params_from_iter(&sql.params))?;
    let (mut wanted, mut last, mut examined) = (Vec::new(), None, 0);
    while wanted.len() < search.found_max
        && let Some(row) = rows.next()?
    {
        let (number, is_match): (i64, bool) = (row.get(0)?, row.get(1)?);
        wanted.extend(is_match.then_some((number, true)));
        last = (!is_match).then_some((number, false));
        examined += 1;
    }
    let mut whole =
        conn.prepare_cached(&format!("SELECT {COLUMNS} FROM executions AS e WHERE e.number = ?1"))?;
    let mut all = Vec::new();
    for (number, is_match) in wanted.into_iter().chain(last) {
        let found = whole.query_row([number], |row| unreadable.skip(row, read(row, None)))?;
        all.extend(found.map(|(key, row, _)| Examined { key, row, is_match }));
    }
    Ok(search.result(examined, all)?)
}

/// The number of each row to look at, and whether it matches.
fn matches(search: &IdSearch) -> Result<Sql, StoreError> {
    let mut sql = Sql::new("SELECT e.number, ifnull(e.current AND ", search.namespace);
    sql.filter(&search.in_id());
    sql.push(" OR ");
    sql.filter(&search.in_run_id());
    sql.push(", 0) FROM executions AS e INDEXED BY executions_list WHERE e.namespace = ");
    sql.bind(search.namespace.as_bytes().to_vec());
    sql.push(" AND e.division IS ");
    sql.bind(search.division.clone());
    if let Some((close_time, start_time, run_id)) = search.cursor()? {
        sql.push(" AND (e.close_time, e.start_time, e.run_id) < ");
        sql.bind_list([close_time.into(), start_time.into(), run_id.as_bytes().to_vec().into()]);
    }
    sql.push(" ORDER BY e.close_time DESC, e.start_time DESC, e.run_id DESC LIMIT ");
    sql.bind(i64::try_from(search.examined_max).unwrap_or(i64::MAX));
    Ok(sql)
}
