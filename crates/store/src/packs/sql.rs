//! The queries of the pack index that both SQL stores use. Their texts contain only numbers and ids.

use std::ops::Range;

use uuid::Uuid;

use super::{PackQuery, PackState};

/// The columns of `packs`.
pub(crate) const PACK: &str =
    "id, namespace, revision, state, since, bytes, runs, first_closed, last_closed, body";

pub(crate) const TOTALS: &str = "SELECT namespace, state, count(*), CAST(sum(runs) AS bigint), CAST(sum(bytes) AS bigint) \
    FROM packs GROUP BY namespace, state ORDER BY namespace, state";

/// Each combination of a namespace and a state has an index in the order of ids. The last one also has all that [`TOTALS`] and a
/// search by close times need.
pub(crate) const INDEXES: &str = "
CREATE INDEX packs_namespace ON packs (namespace, id);
CREATE INDEX packs_state ON packs (state, id);
CREATE INDEX packs_totals ON packs (namespace, state, id, first_closed, last_closed, runs, bytes);
";

/// The stored numbers of the states that [take pointers](PackState::takes_pointers).
pub(crate) const TAKES_POINTERS: &str = "state IN (1, 2)";

impl PackState {
    /// As it is stored.
    pub(crate) fn number(self) -> i16 {
        match self {
            Self::Uploading => 0,
            Self::Used => 1,
            Self::Archive => 2,
            Self::Retired => 3,
        }
    }

    /// A damaged number gives the state in which nobody deletes the pack.
    pub(crate) fn of(number: i16) -> Self {
        match number {
            0 => Self::Uploading,
            1 => Self::Used,
            3 => Self::Retired,
            _ => Self::Archive,
        }
    }
}

/// `literal` writes an id as the database takes it.
pub(crate) fn list(query: &PackQuery, literal: fn(Uuid) -> String) -> String {
    let (behind, direction) = if query.newest_first { ('<', "DESC") } else { ('>', "ASC") };
    let conditions = [
        Some("true".to_owned()),
        query.namespace.map(|namespace| format!("namespace = {}", literal(namespace))),
        query.state.map(|state| format!("state = {}", state.number())),
        query.after.map(|after| format!("id {behind} {}", literal(after))),
        query.closed.as_ref().map(|closed| match closed.is_empty() {
            true => "false".to_owned(),
            false => format!("last_closed >= {} AND first_closed < {}", closed.start, closed.end),
        }),
    ];
    let conditions = Vec::from_iter(conditions.into_iter().flatten()).join(" AND ");
    let limit = i64::try_from(query.limit).unwrap_or(i64::MAX);
    format!("SELECT {PACK} FROM packs WHERE {conditions} ORDER BY id {direction} LIMIT {limit}")
}

/// The condition that `e.slot` is in one of these ranges.
pub(crate) fn of_slots(slots: &[Range<u16>]) -> String {
    // SQLite limits the depth of an expression.
    match slots {
        [] => "false".to_owned(),
        [Range { start, end }] => format!("(e.slot >= {start} AND e.slot < {end})"),
        _ => {
            let (left, right) = slots.split_at(slots.len() / 2);
            format!("({} OR {})", of_slots(left), of_slots(right))
        }
    }
}
