//! What an import has done with one namespace.

/// The most lines that a list keeps.
const LINES_MAX: usize = 50;

#[derive(Debug, Default)]
pub struct Report {
    pub namespace: String,
    /// Runs that this import has written.
    pub open: u64,
    pub closed: u64,
    /// Runs that an earlier import has written.
    pub known: u64,
    pub schedules: u64,
    /// What the operator must know.
    pub warnings: Lines,
    /// What is missing here, or out of date.
    pub problems: Lines,
}

/// Sentences for the operator.
#[derive(Debug, Default)]
pub struct Lines {
    first: Vec<String>,
    more: u64,
}

impl Lines {
    pub(super) fn push(&mut self, line: String) {
        if self.first.contains(&line) {
            return;
        }
        if self.first.len() < LINES_MAX { self.first.push(line) } else { self.more += 1 }
    }

    pub(super) fn extend(&mut self, lines: impl IntoIterator<Item = String>) {
        lines.into_iter().for_each(|line| self.push(line));
    }

    pub fn is_empty(&self) -> bool {
        self.first.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = String> {
        self.first.iter().cloned().chain((self.more > 0).then(|| format!("and {} more", self.more)))
    }
}
