//! Checks a concurrency limit from what workers and apps have seen.
//!
//! After a fault, more work than the limit may run: the server cannot stop a worker whose attempt it has given up. But an attempt whose
//! result the server has accepted had its permit from the moment the worker got it until the worker sent that result.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::world::Millis;

/// A time during which something certainly had a permit.
#[derive(Debug)]
pub(super) struct Held {
    /// Each key has its own permits.
    pub(super) key: String,
    pub(super) holder: String,
    pub(super) time: Range<Millis>,
}

/// Describes the first excess of each key.
pub(super) fn excesses(all: impl IntoIterator<Item = Held>, limit: usize) -> Vec<String> {
    let mut all = Vec::from_iter(all.into_iter().filter(|held| !held.time.is_empty()));
    all.sort_by_key(|held| held.time.start);
    let mut holders = BTreeMap::<&str, Vec<&Held>>::new();
    let mut found = BTreeMap::new();
    for held in &all {
        let open = holders.entry(&held.key).or_default();
        open.retain(|other| other.time.end > held.time.start);
        open.push(held);
        if open.len() > limit {
            let names = Vec::from_iter(open.iter().map(|held| (&held.holder, &held.time)));
            let text = format!("{}: the limit is {limit}, but these overlap: {names:?}", held.key);
            found.entry(&held.key).or_insert(text);
        }
    }
    found.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(key: &str, holder: &str, time: Range<Millis>) -> Held {
        Held { key: key.to_owned(), holder: holder.to_owned(), time }
    }

    #[test]
    fn a_permit_may_pass_on_in_the_same_millisecond() {
        let all = [held("k", "b", 5..9), held("k", "a", 0..5), held("other", "c", 0..9)];
        assert_eq!(excesses(all, 1), Vec::<String>::new());
    }

    #[test]
    fn an_excess_names_its_holders() {
        let all = [
            held("k", "a", 0..9),
            held("k", "b", 1..3),
            held("k", "c", 4..6),
            held("k", "d", 5..7),
        ];
        assert_eq!(
            excesses(all, 2),
            [r#"k: the limit is 2, but these overlap: [("a", 0..9), ("c", 4..6), ("d", 5..7)]"#]
        );
    }
}
