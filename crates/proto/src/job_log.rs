//! How readers page through a job's log, which may grow and lose its first lines meanwhile.

use crate::steadfast::jobs::v1::{ListLogs, Logs};

const PAGE: u32 = 1000;

impl ListLogs {
    /// A page from the line with this number on.
    pub fn starting_at(id: &str, from: u64) -> Self {
        // A node of an earlier version knows only `skip`.
        Self { id: id.to_owned(), reverse: false, skip: from, limit: PAGE, from: Some(from) }
    }

    /// A page of the lines before this number, the last one first.
    pub fn before(id: &str, end: u64) -> Self {
        Self { id: id.to_owned(), reverse: true, skip: 0, limit: PAGE, from: Some(end) }
    }
}

impl Logs {
    /// The number that the next line will get.
    pub fn end(&self) -> u64 {
        self.removed() + self.count
    }

    /// Where the next page starts, if this is the answer to [`ListLogs::starting_at`].
    pub fn next_after(&self, from: u64) -> u64 {
        if self.lines.is_empty() {
            return self.end();
        }
        from.max(self.removed()) + self.lines.len() as u64
    }
}
