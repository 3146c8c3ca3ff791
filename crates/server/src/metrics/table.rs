//! Counts by names that callers choose, such as workflow types and task queues (docs/metrics.md#limits).

use std::time::Duration;

use tokio::time::Instant;

use super::exposition::{Labels, push_value};
use crate::hash::HashMap;

/// How many combinations of names have series of their own.
pub(crate) const ROWS_MAX: usize = 200;
/// The value of the labels for all other names.
pub(crate) const OTHER: &str = "_other_";
/// A full table drops rows that were idle for this long. The alert rules take a series for new after a shorter absence.
const IDLE_MAX_IF_FULL: Duration = Duration::from_secs(3600);
/// No value of a label has this character.
const SEPARATOR: char = ' ';

#[derive(Clone, Default)]
pub(super) struct Table<T> {
    /// By the values of the labels. Names with the same values share a row, so that a counter never falls when one of
    /// them is dropped.
    rows: HashMap<String, Row<T>>,
    /// The key of the last search. It is kept so that a search does not allocate.
    key: String,
}

#[derive(Clone, Default)]
struct Row<T> {
    counts: T,
    /// The first sweep after the last count. Counting does not read the clock.
    idle_since: Option<Instant>,
}

impl<T: Default> Table<T> {
    /// The counts of these names.
    pub(super) fn row(&mut self, names: &[&str]) -> &mut T {
        self.set_key(names.iter().copied());
        if self.rows.len() >= ROWS_MAX && !self.rows.contains_key(&self.key) {
            self.set_key(names.iter().map(|_| OTHER));
        }
        let row = self.rows.entry_ref(self.key.as_str()).or_default();
        row.idle_since = None;
        &mut row.counts
    }

    fn set_key<'n>(&mut self, names: impl Iterator<Item = &'n str>) {
        self.key.clear();
        for name in names {
            push_value(&mut self.key, name);
            self.key.push(SEPARATOR);
        }
    }

    /// Drops idle rows. Each scrape does this, so a scrape has shown the last value of a row before it is dropped.
    pub(super) fn sweep(&mut self, mut idle_max: Duration, now: Instant) {
        if self.rows.len() >= ROWS_MAX {
            idle_max = idle_max.min(IDLE_MAX_IF_FULL);
        }
        self.rows.retain(|_, row| now - *row.idle_since.get_or_insert(now) < idle_max);
    }

    /// All rows, each with `common` and a label for each of its names.
    pub(super) fn rows(
        &self,
        common: &Labels,
        labels: &[&'static str],
    ) -> impl Iterator<Item = (Labels, &T)> {
        self.rows.iter().map(move |(key, row)| {
            let values = labels.iter().zip(key.split(SEPARATOR));
            (values.fold(common.clone(), |all, (label, value)| all.with(label, value)), &row.counts)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 3600);

    fn count(table: &Table<u64>, value: &str) -> Option<u64> {
        let common = Labels::namespace("n");
        let wanted = common.with("name", value);
        let mut rows = table.rows(&common, &["name"]);
        rows.find(|(labels, _)| *labels == wanted).map(|(_, count)| *count)
    }

    #[test]
    fn a_row_is_dropped_when_it_is_idle() {
        let (mut table, now) = (Table::<u64>::default(), Instant::now());
        *table.row(&["idle"]) += 1;
        for sweep in 0..3 {
            *table.row(&["busy"]) += 1;
            table.sweep(DAY, now + DAY / 2 * sweep);
            assert_eq!(count(&table, "idle"), (sweep < 2).then_some(1));
        }
        assert_eq!(count(&table, "busy"), Some(3));
    }

    #[test]
    fn a_full_table_counts_new_names_together_until_old_ones_are_idle() {
        let (mut table, now) = (Table::<u64>::default(), Instant::now());
        for name in (0..ROWS_MAX + 5).chain([0]) {
            *table.row(&[&name.to_string()]) += 1;
        }
        assert_eq!((count(&table, "0"), count(&table, OTHER)), (Some(2), Some(5)));
        table.sweep(DAY, now);
        table.sweep(DAY, now + IDLE_MAX_IF_FULL);
        *table.row(&["new"]) += 1;
        assert_eq!((count(&table, "0"), count(&table, "new")), (None, Some(1)));
    }
}
