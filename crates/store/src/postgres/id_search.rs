//! A step of a search for a part of an id. Only the rows that match, and the last one, leave the database.

use super::compile::Compiler;
use super::pool::Read;
use super::row::{self, COLUMN_COUNT, COLUMNS, unsigned};
use super::statement::bigint;
use crate::error::StoreError;
use crate::id_search::{Examined, IdSearch, Searched};

const NEWEST_FIRST: &str = "ORDER BY e.close_time DESC, e.start_time DESC, e.run_id DESC";

pub(super) fn read(search: IdSearch) -> Result<Read<Searched>, StoreError> {
    let mut compiler = Compiler::new(search.namespace);
    let mut rows = compiler.rows(&search.division_filter());
    if let Some((close_time, start_time, run_id)) = search.cursor()? {
        let [close_time, start_time] =
            [close_time, start_time].map(|time| compiler.parameters.bind(time));
        let run_id = compiler.parameters.bind(run_id);
        rows += &format!(
            " AND (e.close_time, e.start_time, e.run_id) < ({close_time}, {start_time}, {run_id})"
        );
    }
    let [in_id, in_run_id] =
        [search.in_id(), search.in_run_id()].map(|filter| compiler.filter(&filter, false));
    let (examined_max, found_max) = (bigint(search.examined_max), bigint(search.found_max));
    let text = format!(
        "WITH examined AS (SELECT e.close_time, e.start_time, e.run_id, \
             e.current AND {in_id} OR {in_run_id} AS is_match \
             FROM executions AS e WHERE {rows} {NEWEST_FIRST} LIMIT {examined_max}), \
         numbered AS (SELECT e.run_id, is_match, row_number() OVER w AS place, lead(1) OVER w IS NULL AS is_last \
             FROM examined AS e WINDOW w AS ({NEWEST_FIRST} ROWS UNBOUNDED PRECEDING)), \
         wanted AS (SELECT * FROM numbered WHERE is_match OR is_last LIMIT {found_max}) \
         SELECT {COLUMNS}, is_match, place FROM wanted JOIN executions AS e ON e.run_id = wanted.run_id ORDER BY place"
    );
    Ok(Read::new(text, compiler.parameters, move |rows| {
        let (mut all, mut examined) = (Vec::new(), 0);
        for found in &rows {
            let (key, row, _) = row::read(found)?;
            all.push(Examined { key, row, is_match: found.try_get(COLUMN_COUNT)? });
            examined = unsigned(found, COLUMN_COUNT + 1)?;
        }
        search.result(usize::try_from(examined).unwrap_or(usize::MAX), all)
    }))
}
