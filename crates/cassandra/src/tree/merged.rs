//! Reads several scans as one.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::entry::Entry;
use super::scan::Scan;
use super::snapshot::Snapshot;
use crate::concurrency::{STATEMENTS, concurrently};
use crate::error::Result;

pub(crate) struct Merged<'a> {
    scans: Vec<Scan<'a>>,
    prefix_len: usize,
    /// The next row of each scan.
    heads: BTreeMap<(Bytes, usize), Entry>,
}

impl<'a> Merged<'a> {
    /// All scans have the same direction. Keys are compared after their first `prefix_len` bytes.
    pub(crate) async fn new(mut scans: Vec<Scan<'a>>, prefix_len: usize) -> Result<Self> {
        let firsts = concurrently(STATEMENTS, scans.iter_mut().map(Scan::next)).await?;
        let mut merged = Self { scans, prefix_len, heads: BTreeMap::new() };
        firsts.into_iter().enumerate().for_each(|(index, row)| merged.set_head(index, row));
        Ok(merged)
    }

    fn set_head(&mut self, index: usize, row: Option<Entry>) {
        self.heads.extend(row.map(|row| ((row.key.slice(self.prefix_len..), index), row)));
    }

    /// The next row, with the index and the tree of its scan.
    pub(crate) async fn next(&mut self) -> Result<Option<(usize, &'a Snapshot, Entry)>> {
        let is_reverse = self.scans.first().is_some_and(|scan| scan.is_reverse);
        let head = if is_reverse { self.heads.pop_last() } else { self.heads.pop_first() };
        let Some(((_, index), row)) = head else { return Ok(None) };
        let next = self.scans[index].next().await?;
        self.set_head(index, next);
        Ok(Some((index, self.scans[index].snapshot, row)))
    }
}
