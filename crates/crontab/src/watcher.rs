//! Notices the edits of the file.

use std::fs;
use std::path::Path;
use std::time::Duration;

use tokio::time::Instant;

use crate::error::Error;
use crate::source::{Loaded, Source, read};
use crate::{sync, syntax};

/// An edit counts when the file has not changed for this long.
const SETTLE: Duration = Duration::from_millis(400);
/// The same for a file that is missing, empty or without a last line break: its writer may not have finished.
const SETTLE_IF_CUT: Duration = Duration::from_secs(5);

/// `None` if the path leads to no file.
type Stamp = Option<[u64; 4]>;

fn stamp(path: &Path) -> Stamp {
    let found = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
    Some(platform::files::version(&found))
}

/// Polls the path, which also works for renames, for the links of a ConfigMap and on network drives.
pub(crate) struct Watcher {
    source: Source,
    seen: Stamp,
    /// When to load what it has seen, unless it has done so.
    load_at: Option<Instant>,
    /// The text that runs.
    accepted: Vec<u8>,
}

impl Watcher {
    /// Call this before the first load.
    pub(crate) fn new(source: &Source) -> Self {
        let seen = stamp(&source.path);
        let accepted = seen.and_then(|_| read(&source.path).ok()).unwrap_or_default();
        Self { source: source.clone(), seen, load_at: None, accepted }
    }

    /// Loads the file if an edit has settled, or if a person asks for it.
    pub(crate) fn poll(&mut self, is_asked: bool) -> Option<Result<Loaded, Error>> {
        let path = &self.source.path;
        let current = stamp(path);
        if current != self.seen {
            let is_whole = current.is_some() && read(path).is_ok_and(|all| all.ends_with(b"\n"));
            let wait = if is_whole { SETTLE } else { SETTLE_IF_CUT };
            (self.seen, self.load_at) = (current, Some(Instant::now() + wait));
        }
        if !is_asked && self.load_at.is_none_or(|time| Instant::now() < time) {
            return None;
        }
        let text = current.and_then(|_| read(path).ok()).unwrap_or_default();
        let loaded = self.source.load().and_then(|loaded| self.check_end(&text).map(|()| loaded));
        if stamp(path) != current {
            return None;
        }
        self.load_at = None;
        if loaded.is_ok() {
            self.accepted = text;
        }
        Some(loaded)
    }

    /// A writer that has died may leave `rm -r /var` of `rm -r /var/cache/app`.
    fn check_end(&self, text: &[u8]) -> Result<(), Error> {
        let lines = Vec::from_iter(text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii));
        let Some(&last) = lines.last().filter(|last| !last.is_empty()) else { return Ok(()) };
        let was_longer = |old: &[u8]| {
            let trimmed = old.trim_ascii();
            old.ends_with(b"\n") && trimmed.starts_with(last) && !lines.contains(&trimmed)
        };
        let former = || self.accepted.split_inclusive(|byte| *byte == b'\n');
        let parse = |text: &[u8]| syntax::parse(text, self.source.mode);
        let is_new = !former().any(|old| old.trim_ascii() == last);
        if former().any(was_longer)
            || (is_new && sync::is_cut_edit(parse(&self.accepted), parse(text)))
        {
            return Err(Error::CutOff { path: self.source.path.clone(), line: lines.len() });
        }
        Ok(())
    }

    pub(crate) fn is_settling(&self) -> bool {
        self.load_at.is_some()
    }
}
