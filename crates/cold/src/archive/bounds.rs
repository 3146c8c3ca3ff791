//! What a filter or a run id says about the packs that must be read.

use std::ops::RangeInclusive;

use store::{Column, Comparison, Filter, Value};
use uuid::Uuid;

use crate::format::Summary;

const ALL_TIMES: RangeInclusive<i64> = i64::MIN..=i64::MAX;
/// A run may get its id on one node and close on another, whose clock is behind. In nanoseconds.
const CLOCKS_APART_MAX: i64 = 600 * 1_000_000_000;

/// An id of version 7 has the time of the run's start.
pub(super) fn earliest_close(run_id: Uuid) -> i64 {
    if run_id.get_version_num() != 7 {
        return i64::MIN;
    }
    let milliseconds = (run_id.as_u128() >> 80) as i64;
    milliseconds.saturating_mul(1_000_000) - CLOCKS_APART_MAX
}

/// No run that matches has closed at another time.
pub(super) fn close_times(filter: &Filter) -> RangeInclusive<i64> {
    use Comparison::{Eq, Ge, Gt, Le, Lt};
    match filter {
        Filter::And(parts) => parts.iter().map(close_times).fold(ALL_TIMES, |all, part| {
            *all.start().max(part.start())..=*all.end().min(part.end())
        }),
        Filter::Compare { column: Column::CloseTime, op, value: Value::Int(time) } => match op {
            Eq => *time..=*time,
            Ge | Gt => *time..=i64::MAX,
            Le | Lt => i64::MIN..=*time,
            Comparison::Ne => ALL_TIMES,
        },
        Filter::Between {
            column: Column::CloseTime,
            low: Value::Int(low),
            high: Value::Int(high),
        } => *low..=*high,
        Filter::Compare {
            column: Column::StartTime,
            op: Eq | Ge | Gt,
            value: Value::Int(time),
        }
        | Filter::Between { column: Column::StartTime, low: Value::Int(time), .. } => {
            time.saturating_sub(CLOCKS_APART_MAX)..=i64::MAX
        }
        // Only open runs, and no archive has any.
        Filter::IsNull(Column::CloseTime) => RangeInclusive::new(i64::MAX, i64::MIN),
        _ => ALL_TIMES,
    }
}

/// Whether a pack may have a run that a list with this filter shows.
pub(super) fn may_match(filter: &Filter, pack: &Summary) -> bool {
    (!pack.is_hidden || filter.names_division()) && may_have_ids(filter, pack)
}

fn may_have_ids(filter: &Filter, pack: &Summary) -> bool {
    let may_have = |column: &Column, value: &Value| match (column, value) {
        (Column::WorkflowId, Value::Text(id)) => pack.may_have_id(id),
        (Column::RunId, Value::Uuid(run_id)) => pack.may_have_run(*run_id),
        (Column::RunId, Value::Text(text)) => text.parse().is_ok_and(|id| pack.may_have_run(id)),
        _ => true,
    };
    match filter {
        Filter::And(parts) => parts.iter().all(|part| may_have_ids(part, pack)),
        Filter::Or(parts) => parts.iter().any(|part| may_have_ids(part, pack)),
        Filter::Compare { column, op: Comparison::Eq, value } => may_have(column, value),
        Filter::In { column, values } => values.iter().any(|value| may_have(column, value)),
        _ => true,
    }
}
