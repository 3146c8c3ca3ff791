//! What an execution knows of its rows: those that it has read, and its changes. It can undo the changes of one transaction.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use bytes::Bytes;

use super::key;

/// Above this size, all rows leave that the store has. To free them takes about a millisecond.
const CACHE_BYTES: usize = if cfg!(test) { 16 << 10 } else { 1 << 20 };
/// The memory of a row besides its key and its value.
const ROW_BYTES: usize = 160;
/// A scan ends with the row that reaches this size.
const SCAN_BYTES: usize = 1 << 20;
/// This many rows are read for scans at a time, although they may need fewer.
const READ_AHEAD: usize = if cfg!(test) { 4 } else { 128 };
/// How many empty ranges stay known when the rows leave.
const GAPS_MAX: usize = 1024;
const UNWRITTEN: u64 = u64::MAX;

/// Rows to read from the store. The limits hold for each range, and the reading stops after the row that reaches one.
#[derive(Clone, Debug, PartialEq)]
pub struct RowQuery {
    pub ranges: Vec<Range<Bytes>>,
    pub reverse: bool,
    pub skip: u64,
    pub count_max: usize,
    pub bytes_max: usize,
}

/// The keys and values in each range of a [`RowQuery`].
pub type FoundRows = Vec<Vec<(Bytes, Bytes)>>;

impl RowQuery {
    pub(crate) fn of(ranges: Vec<Range<Bytes>>, count_max: usize) -> Self {
        Self { ranges, reverse: false, skip: 0, count_max, bytes_max: SCAN_BYTES }
    }

    /// Whether a range may have more rows than these.
    pub(crate) fn is_cut(&self, rows: &[(Bytes, Bytes)]) -> bool {
        rows.len() >= self.count_max
            || rows.iter().map(|(_, value)| value.len()).sum::<usize>() >= self.bytes_max
    }
}

/// The cache lacks a row, and has noted that.
#[derive(Debug)]
pub(crate) struct Missing;

#[derive(Clone, Debug)]
struct Slot {
    /// `None` if there is no such row.
    value: Option<Bytes>,
    /// The commit that writes it. 0 if the store has it.
    commit: u64,
    /// The last transaction that has set it.
    set_by: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Rows {
    slots: BTreeMap<Bytes, Slot>,
    /// Ranges in which there is no row besides those in `slots`: the end of each, by its start. They do not touch.
    complete: BTreeMap<Bytes, Bytes>,
    bytes: usize,
    /// The number of the present transaction, and each row as it was before that.
    transaction: u64,
    undo: Vec<(Bytes, Option<Slot>)>,
    unwritten: Vec<Bytes>,
    /// The keys of each commit that is not known to be durable.
    written: VecDeque<(u64, Vec<Bytes>)>,
    durable: u64,
    wanted_keys: BTreeSet<Bytes>,
    /// The end and the number of rows, by the start.
    wanted_ranges: BTreeMap<Bytes, (Bytes, usize)>,
    reading: Option<Vec<RowQuery>>,
    /// How often rows were used. The caller limits its work by this.
    pub(crate) uses: usize,
}

impl Rows {
    pub(crate) fn get(&mut self, key: &Bytes) -> Result<Option<Bytes>, Missing> {
        self.uses += 1;
        match self.slots.get(key) {
            Some(slot) => Ok(slot.value.clone()),
            None if self.complete_until(key).is_some() => Ok(None),
            None => {
                self.wanted_keys.insert(key.clone());
                Err(Missing)
            }
        }
    }

    /// The first `count` rows of a range. They are fewer if the range ends, or if they are large.
    pub(crate) fn scan(
        &mut self,
        range: Range<Bytes>,
        count: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, Missing> {
        let (mut rows, mut size) = (Vec::new(), 0);
        if range.is_empty() {
            return Ok(rows);
        }
        let known_end =
            self.complete_until(&range.start).unwrap_or(&range.start).min(&range.end).clone();
        for (key, slot) in self.slots.range::<Bytes, _>(&range.start..&known_end) {
            let Some(value) = &slot.value else { continue };
            self.uses += 1;
            size += value.len();
            rows.push((key.clone(), value.clone()));
            if rows.len() >= count || size >= SCAN_BYTES {
                return Ok(rows);
            }
        }
        if known_end == range.end {
            return Ok(rows);
        }
        // A range from a prefix up to the present time is longer at each try. To read only that far would never be enough.
        let has_prefix = !range.start.is_empty() && range.end.starts_with(&range.start);
        let end = if has_prefix { key::with_prefix(range.start).end } else { range.end };
        self.wanted_ranges.insert(known_end, (end, count - rows.len()));
        Err(Missing)
    }

    /// The end of the complete range that has this key.
    fn complete_until(&self, key: &Bytes) -> Option<&Bytes> {
        let (_, end) = self.complete.range::<Bytes, _>(..=key).next_back()?;
        (key < end).then_some(end)
    }

    /// `None` removes the row.
    pub(crate) fn set(&mut self, key: Bytes, value: Option<Bytes>) {
        self.uses += 1;
        self.transaction += u64::from(self.undo.is_empty());
        let before = self.replace(
            key.clone(),
            Some(Slot { value, commit: UNWRITTEN, set_by: self.transaction }),
        );
        if before.as_ref().is_none_or(|slot| slot.set_by != self.transaction) {
            self.undo.push((key, before));
        }
    }

    /// Notes a row that follows from another one, so that nobody has to read it.
    pub(crate) fn know(&mut self, key: Bytes, value: Option<Bytes>) {
        if !self.slots.contains_key(&key) {
            self.replace(key, Some(Slot { value, commit: 0, set_by: 0 }));
        }
    }

    fn replace(&mut self, key: Bytes, slot: Option<Slot>) -> Option<Slot> {
        let fixed = ROW_BYTES + key.len();
        let size = |slot: Option<&Slot>| {
            slot.map_or(0, |slot| fixed + slot.value.as_ref().map_or(0, Bytes::len))
        };
        self.bytes += size(slot.as_ref());
        let before = match slot {
            Some(slot) => self.slots.insert(key, slot),
            None => self.slots.remove(&key),
        };
        self.bytes -= size(before.as_ref());
        before
    }

    /// Whether the present transaction has changed a row.
    pub(crate) fn is_changed(&self) -> bool {
        !self.undo.is_empty()
    }

    /// Ends a transaction, and keeps its changes.
    pub(crate) fn keep(&mut self) {
        let is_first =
            |before: &Option<Slot>| before.as_ref().is_none_or(|slot| slot.commit != UNWRITTEN);
        self.unwritten
            .extend(self.undo.drain(..).filter(|(_, before)| is_first(before)).map(|(key, _)| key));
    }

    /// Ends a transaction, and takes its changes back.
    pub(crate) fn undo(&mut self) {
        while let Some((key, before)) = self.undo.pop() {
            self.replace(key, before);
        }
    }

    /// The changes since the last call. The caller writes them with this commit.
    pub(crate) fn write(&mut self, commit: u64) -> Vec<(Bytes, Option<Bytes>)> {
        assert!(!self.is_changed(), "a transaction is neither kept nor undone");
        assert!(commit > self.durable, "commit {commit} is durable before it has its rows");
        let keys = std::mem::take(&mut self.unwritten);
        let write = |key: &Bytes| {
            let slot = self.slots.get_mut(key).filter(|slot| slot.commit == UNWRITTEN);
            let Some(slot) = slot else { unreachable!("a changed row has left the cache") };
            slot.commit = commit;
            (key.clone(), slot.value.clone())
        };
        let changes = keys.iter().map(write).collect();
        if !keys.is_empty() {
            self.written.push_back((commit, keys));
        }
        changes
    }

    /// How many changes are not durable yet.
    pub(crate) fn pending(&self, durable: u64) -> usize {
        self.written
            .iter()
            .filter(|(commit, _)| *commit > durable)
            .map(|(_, keys)| keys.len())
            .sum()
    }

    /// Whether the store is known to have all changes, and no read is under way.
    pub(crate) fn is_settled(&self) -> bool {
        self.unwritten.is_empty() && self.written.is_empty() && self.reading.is_none()
    }

    /// Notes that the store has all commits up to this one.
    pub(crate) fn set_durable(&mut self, durable: u64) {
        assert!(durable >= self.durable, "commit {} is no longer durable", self.durable);
        self.durable = durable;
        // A read that has begun earlier may find the rows as they were. Only the slots say that this is out of date.
        while self.reading.is_none()
            && self.written.front().is_some_and(|(commit, _)| *commit <= durable)
        {
            let (commit, keys) = self.written.pop_front().unwrap_or_default();
            for key in keys {
                match self.slots.get_mut(&key).filter(|slot| slot.commit == commit) {
                    Some(Slot { value: None, .. }) => drop(self.replace(key, None)),
                    Some(slot) => slot.commit = 0,
                    None => {}
                }
            }
        }
    }

    /// Begins to read the rows that were missing, unless a read is under way.
    pub(crate) fn begin_read(&mut self) -> Option<Vec<RowQuery>> {
        if self.reading.is_some() || (self.wanted_keys.is_empty() && self.wanted_ranges.is_empty())
        {
            return None;
        }
        let keys = Vec::from_iter(std::mem::take(&mut self.wanted_keys).iter().map(key::just));
        let ranges = std::mem::take(&mut self.wanted_ranges);
        let count = ranges.values().map(|(_, count)| (*count).max(READ_AHEAD / ranges.len())).max();
        let ranges = Vec::from_iter(ranges.into_iter().map(|(start, (end, _))| start..end));
        let mut queries =
            vec![RowQuery::of(keys, 1), RowQuery::of(ranges, count.unwrap_or_default().max(2))];
        queries.retain(|query| !query.ranges.is_empty());
        Some(self.reading.insert(queries).clone())
    }

    /// Takes the results of [`Self::begin_read`].
    pub(crate) fn end_read(&mut self, results: Vec<FoundRows>) {
        let Some(queries) = self.reading.take() else { unreachable!("no read is under way") };
        assert_eq!(queries.len(), results.len(), "the store has answered other queries");
        for (query, found) in queries.into_iter().zip(results) {
            // A range without an answer would count as unread for ever.
            assert_eq!(query.ranges.len(), found.len(), "the store has read other ranges");
            for (range, rows) in query.ranges.iter().zip(found) {
                debug_assert!(rows.is_sorted_by(|a, b| a.0 < b.0), "the rows are out of order");
                debug_assert!(rows.iter().all(|(key, _)| range.contains(key)), "a foreign row");
                match rows.last() {
                    // Only a query for keys has this limit.
                    None if query.count_max == 1 => self.know(range.start.clone(), None),
                    Some(_) if query.count_max == 1 => {}
                    Some((last, _)) if query.is_cut(&rows) => {
                        self.add_complete(range.start.clone()..key::after(last))
                    }
                    _ => self.add_complete(range.clone()),
                }
                rows.into_iter().for_each(|(key, value)| self.know(key, Some(value)));
            }
        }
        self.set_durable(self.durable);
    }

    fn add_complete(&mut self, Range { mut start, mut end }: Range<Bytes>) {
        while let Some((first, last)) = self.complete.range::<Bytes, _>(..=&end).next_back()
            && *last >= start
        {
            let (first, last) = (first.clone(), last.clone());
            self.complete.remove(&first);
            (start, end) = (start.min(first), end.max(last));
        }
        assert!(start <= end, "a range of rows ends before it starts");
        self.complete.insert(start, end);
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes + self.complete.len() * ROW_BYTES
    }

    /// Forgets the rows that the store has, if they are too many.
    pub(crate) fn evict_if_full(&mut self) {
        if self.bytes() <= CACHE_BYTES {
            return;
        }
        assert!(!self.is_changed(), "rows leave the cache during a transaction");
        // The start of a line stays known as empty. On PostgreSQL, a read there would pass all rows that were ever deleted.
        let gap = |(start, end): (&Bytes, &Bytes)| {
            let mut rows = self.slots.range::<Bytes, _>(start..end);
            let first = rows.find(|(_, slot)| slot.commit == 0 && slot.value.is_some());
            let end = first.map_or(end, |(key, _)| key);
            (start < end).then(|| (start.clone(), end.clone()))
        };
        self.complete = self
            .complete
            .iter()
            .filter_map(gap)
            .take(GAPS_MAX.min(CACHE_BYTES / ROW_BYTES / 4))
            .collect();
        let slots = std::mem::take(&mut self.slots);
        self.bytes = 0;
        for (key, slot) in slots.into_iter().filter(|(_, slot)| slot.commit != 0) {
            self.replace(key, Some(slot));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scan_up_to_the_present_succeeds_although_each_read_takes_time() {
        let at = |time: u8| Bytes::from(vec![b'd', time]);
        let stored = [(at(1), Bytes::new()), (at(99), Bytes::new())];
        let until = |now| Bytes::from_static(b"d")..at(now);
        let mut rows = Rows::default();
        assert!(rows.scan(until(5), 10).is_err());
        let found = |range: &Range<Bytes>| {
            Vec::from_iter(stored.iter().filter(|(key, _)| range.contains(key)).cloned())
        };
        let queries = rows.begin_read().unwrap();
        rows.end_read(queries.iter().map(|it| it.ranges.iter().map(found).collect()).collect());
        assert_eq!(rows.scan(until(6), 10).unwrap(), stored[..1]);
    }
}
