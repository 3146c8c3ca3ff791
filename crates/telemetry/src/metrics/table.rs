//! Counts by names that callers choose, such as workflow types and task queues (docs/reference/metrics.md#limits).

use std::time::Duration;

use smol_str::SmolStr;
use tokio::time::Instant;

use super::exposition::{Labels, push_value};

/// How many combinations of names have series of their own.
pub const ROWS_MAX: usize = 200;
/// The value of the labels for all other names.
pub const OTHER: &str = "_other_";
/// A full table drops rows that were idle for this long. The alert rules take a series for new after a shorter absence.
const IDLE_MAX_IF_FULL: Duration = Duration::from_secs(3600);
/// No value of a label has this character.
const SEPARATOR: char = ' ';
/// The most names of a row.
const NAMES_MAX: usize = 3;

#[derive(Clone, Default)]
pub(super) struct Table<T> {
    /// Sorted by their keys.
    rows: Vec<Row<T>>,
    /// The names of the last count, and the index of their row. Most counts have the names of the one before.
    last_names: [SmolStr; NAMES_MAX],
    last_row: Option<usize>,
    /// The key of the last search. It is kept so that a search does not allocate.
    key: String,
}

#[derive(Clone, Default)]
struct Row<T> {
    /// The values of the labels. Names with the same values share a row, so that a counter never falls when one of them is
    /// dropped.
    key: String,
    counts: T,
    /// The first sweep after the last count. Counting does not read the clock.
    idle_since: Option<Instant>,
}

impl<T: Default> Table<T> {
    /// The counts of these names. All rows of a table have the same number of names.
    pub(super) fn row<const N: usize>(&mut self, names: &[&str; N]) -> &mut T {
        const { assert!(N <= NAMES_MAX) };
        let index = self.last_row.filter(|_| self.last_names[..N] == *names);
        let index = index.unwrap_or_else(|| self.find_or_add(names));
        let row = &mut self.rows[index];
        row.idle_since = None;
        &mut row.counts
    }

    #[inline(never)]
    fn find_or_add(&mut self, names: &[&str]) -> usize {
        let mut found = self.search(names.iter().copied());
        if found.is_err() && self.rows.len() >= ROWS_MAX {
            found = self.search(names.iter().map(|_| OTHER));
        }
        let index = found.unwrap_or_else(|index| {
            self.rows.insert(index, Row { key: self.key.clone(), ..Row::default() });
            index
        });
        self.last_names.iter_mut().zip(names).for_each(|(last, name)| *last = (*name).into());
        *self.last_row.insert(index)
    }

    /// The index of the row of these names, or that of its place.
    fn search<'n>(&mut self, names: impl Iterator<Item = &'n str>) -> Result<usize, usize> {
        self.key.clear();
        for name in names {
            push_value(&mut self.key, name);
            self.key.push(SEPARATOR);
        }
        self.rows.binary_search_by(|row| row.key.cmp(&self.key))
    }

    /// Drops idle rows. Each scrape does this, so a scrape has shown the last value of a row before it is dropped.
    pub(super) fn sweep(&mut self, mut idle_max: Duration, now: Instant) {
        if self.rows.len() >= ROWS_MAX {
            idle_max = idle_max.min(IDLE_MAX_IF_FULL);
        }
        self.rows.retain_mut(|row| now - *row.idle_since.get_or_insert(now) < idle_max);
        self.last_row = None;
    }

    /// All rows, each with `common` and a label for each of its names.
    pub(super) fn rows(
        &self,
        common: &Labels,
        labels: &[&'static str],
    ) -> impl Iterator<Item = (Labels, &T)> {
        self.rows.iter().map(move |row| {
            let values = labels.iter().zip(row.key.split(SEPARATOR));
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
    fn a_count_finds_its_row_after_other_rows_have_come_and_gone() {
        let (mut table, now) = (Table::<u64>::default(), Instant::now());
        for name in ["m", "m", "a", "a", "m"] {
            *table.row(&[name]) += 1;
        }
        assert_eq!((count(&table, "a"), count(&table, "m")), (Some(2), Some(3)));
        table.sweep(DAY, now);
        for name in ["z", "m"] {
            *table.row(&[name]) += 1;
        }
        table.sweep(DAY, now + DAY);
        *table.row(&["m"]) += 1;
        assert_eq!(["a", "m", "z"].map(|name| count(&table, name)), [None, Some(5), Some(1)]);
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
