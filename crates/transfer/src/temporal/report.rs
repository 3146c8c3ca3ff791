//! What an import has done with one namespace.

use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub struct Report {
    pub namespace: String,
    /// The open runs that the next server will continue, from this import and from earlier ones.
    pub open: u64,
    /// The closed runs that this import has written.
    pub closed: u64,
    /// Runs that an earlier import has written, and that have closed or belong to a server.
    pub known: u64,
    /// Counted like `open`.
    pub schedules: u64,
    /// What the operator must know.
    pub warnings: Lines,
    /// What is missing here, or out of date.
    pub problems: Lines,
}

/// Sentences for the operator, each once. None is left out, because each may name work that needs a hand.
#[derive(Debug, Default)]
pub struct Lines(BTreeSet<String>);

impl Lines {
    pub(super) fn push(&mut self, line: String) {
        self.0.insert(line);
    }

    pub(super) fn extend(&mut self, lines: impl IntoIterator<Item = String>) {
        self.0.extend(lines);
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = String> {
        self.0.iter().cloned()
    }
}
