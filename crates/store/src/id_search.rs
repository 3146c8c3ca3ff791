//! A search for a part of an id, in steps of a limited cost.

use uuid::Uuid;

use crate::cursor::Cursor;
use crate::error::StoreError;
use crate::model::{ExecutionKey, Row};
use crate::sql::OPEN;
use filter::{Column, Comparison, Filter, Needle, Order, Value};

/// One step of a search. Of the runs of an id, only the current one matches by that id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdSearch {
    pub namespace: Uuid,
    /// It looks at the rows of this division, or at those without one.
    pub division: Option<String>,
    /// The part, in any letter case.
    pub text: String,
    /// How many characters at the beginning of each id are not searched.
    pub skipped: u8,
    /// Whether a run also matches by its run id.
    pub in_run_ids: bool,
    /// The [`Searched::next`] of the step before.
    pub after: Option<Vec<u8>>,
    /// The step ends when it has looked at this many rows, or has found this many. Each is at least 1.
    pub examined_max: usize,
    pub found_max: usize,
}

/// The result of a step.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Searched {
    pub rows: Vec<(ExecutionKey, Row)>,
    /// How many rows it has looked at.
    pub examined: usize,
    /// When the last of them closed, or else started.
    pub reached: Option<i64>,
    /// `None` if no rows are left.
    pub next: Option<Vec<u8>>,
}

/// A row that a step has looked at. Stores read those that match, and the last one.
pub(crate) struct Examined {
    pub(crate) key: ExecutionKey,
    pub(crate) row: Row,
    pub(crate) is_match: bool,
}

impl IdSearch {
    /// Checks the search, and returns the close time, the start time and the run id after which it goes on.
    pub(crate) fn cursor(&self) -> Result<Option<(i64, i64, Uuid)>, StoreError> {
        self.in_id().check()?;
        let Some(after) = &self.after else { return Ok(None) };
        let Cursor { values, run_id } = Cursor::decode(after, &Order::new(&[])?)?;
        match values[..] {
            [Value::Int(close_time), Value::Int(start_time)] => {
                Ok(Some((close_time, start_time, run_id)))
            }
            [_, Value::Int(start_time)] => Ok(Some((OPEN, start_time, run_id))),
            _ => Err(StoreError::InvalidCursor),
        }
    }

    pub(crate) fn division_filter(&self) -> Filter {
        self.division.clone().map_or(Filter::True, |name| Filter::Compare {
            column: Column::Division,
            op: Comparison::Eq,
            value: Value::Text(name),
        })
    }

    pub(crate) fn in_id(&self) -> Filter {
        let column =
            if self.skipped == 0 { Column::WorkflowId } else { Column::IdAfter(self.skipped) };
        Filter::HasPart { column, text: self.text.clone() }
    }

    pub(crate) fn in_run_id(&self) -> Filter {
        let has_part = Filter::HasPart { column: Column::RunId, text: self.text.clone() };
        Filter::Or(Vec::from_iter(self.in_run_ids.then_some(has_part)))
    }

    /// The result of a step over these rows.
    pub(crate) fn among(&self, rows: Vec<(ExecutionKey, Row)>) -> Result<Searched, StoreError> {
        let needle = Needle::new(&self.text);
        let (mut examined, mut found) = (Vec::new(), 0);
        for (key, row) in rows {
            let id = String::from_iter(key.id.chars().skip(self.skipped.into()));
            let is_match = (row.current && needle.is_in(&id))
                || (self.in_run_ids && needle.is_in(&key.run_id.to_string()));
            examined.push(Examined { key, row, is_match });
            found += usize::from(is_match);
            if found >= self.found_max {
                break;
            }
        }
        self.result(examined.len(), examined)
    }

    /// The result of a step that has looked at this many rows.
    pub(crate) fn result(
        &self,
        examined: usize,
        read: Vec<Examined>,
    ) -> Result<Searched, StoreError> {
        let order = Order::new(&[])?;
        let found = read.iter().filter(|it| it.is_match).count();
        let is_cut = examined >= self.examined_max || found >= self.found_max;
        let reached = read.last().map(|last| last.row.close_time.unwrap_or(last.row.start_time));
        let next = read.last().filter(|_| is_cut).map(|Examined { key, row, .. }| {
            let close_time = row.close_time.map_or(Value::Null, Value::Int);
            let values = vec![close_time, Value::Int(row.start_time)];
            Cursor { values, run_id: key.run_id }.encode(&order)
        });
        let rows = read.into_iter().filter(|it| it.is_match).map(|it| (it.key, it.row)).collect();
        Ok(Searched { rows, examined, reached, next })
    }
}
