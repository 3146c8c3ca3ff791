//! The rows of a row owner, as a store has them.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::owned_rows::{FoundRows, RowQuery};

pub(crate) type Rows = BTreeMap<Bytes, Bytes>;

pub(crate) fn find(stored: &Rows, query: &RowQuery) -> FoundRows {
    let rows = |range: &std::ops::Range<Bytes>| {
        let mut all =
            if range.is_empty() { Vec::new() } else { Vec::from_iter(stored.range(range.clone())) };
        if query.reverse {
            all.reverse();
        }
        let wanted = all.into_iter().skip(query.skip as usize).take(query.count_max);
        wanted.map(|(key, value)| (key.clone(), value.clone())).collect()
    };
    query.ranges.iter().map(rows).collect()
}
