//! Histories as files, in the JSON of Temporal's command line, which the SDKs' own replayers read, too.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use prost::Name as _;
use prost_reflect::DynamicMessage;
use proto::temporal::api::history::v1::{History, HistoryEvent};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::Entry;
use crate::error::{Error, Result};
use crate::history::Run;
use crate::path::PathDigest;

type Cause = Box<dyn std::error::Error>;
/// Reads one event from JSON.
pub(crate) type ReadEvent = fn(&str) -> std::result::Result<HistoryEvent, Cause>;

pub struct Files {
    /// With their task queues.
    entries: Vec<(String, Entry)>,
    read_event: ReadEvent,
}

/// A history, or the answer of the HTTP API that has one.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Document<'t> {
    #[serde(borrow)]
    events: Vec<&'t RawValue>,
    history: Option<Box<Document<'t>>>,
    next_page_token: Option<String>,
}

impl Files {
    /// Each path is a file, or a folder with `.json` files at any depth.
    ///
    /// # Errors
    /// A folder has no such file, or a file is no history.
    pub fn open(paths: &[PathBuf], read_event: ReadEvent) -> Result<Self> {
        let mut found = BTreeSet::new();
        for path in paths {
            let below = if path.is_dir() { json_files(path)? } else { vec![path.clone()] };
            if below.is_empty() {
                return Err(Error::NoFiles(path.clone()));
            }
            found.extend(below);
        }
        let mut files = Self { entries: Vec::new(), read_event };
        for file in found {
            let run = files.read(&file)?;
            let pinned_version = run.pinned_version();
            files
                .entries
                .push((run.task_queue, Entry { execution: run.execution, file, pinned_version }));
        }
        Ok(files)
    }

    pub(super) fn list(&self, queue: Option<&str>) -> Vec<Entry> {
        let entries =
            self.entries.iter().filter(|(name, _)| queue.is_none_or(|queue| queue == name));
        entries.map(|(_, entry)| entry.clone()).collect()
    }

    pub(super) fn elsewhere(&self, queues: &[String]) -> (u64, Vec<String>) {
        let names = self.entries.iter().map(|(name, _)| name.clone());
        let names = Vec::from_iter(names.filter(|name| !queues.contains(name)));
        (names.len() as u64, names)
    }

    pub(super) fn read(&self, file: &Path) -> Result<Run> {
        let bytes = fs::read(file).map_err(Error::file(file))?;
        let no_history =
            |cause: Cause| Error::NoHistory { path: file.to_owned(), cause: cause.to_string() };
        let mut run = self.parse(&bytes).map_err(no_history)?;
        // The histories of old servers lack these ids.
        for id in [&mut run.execution.workflow_id, &mut run.execution.run_id] {
            if id.is_empty() {
                *id = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            }
        }
        Ok(run)
    }

    fn parse(&self, bytes: &[u8]) -> std::result::Result<Run, Cause> {
        let text = text::typed::utf8(bytes).map_err(|mistake| mistake.to_string())?;
        let document = match text.trim_ascii_start().first() {
            Some(b'[') => {
                Document { events: serde_json::from_slice(&text)?, ..Document::default() }
            }
            _ => serde_json::from_slice(&text)?,
        };
        if document.next_page_token.is_some_and(|token| !token.is_empty()) {
            return Err("it has only the first page".into());
        }
        let events = document.history.map_or(document.events, |inner| inner.events);
        let events = events.into_iter().map(|event| (self.read_event)(event.get()));
        Ok(Run::new(None, events.collect::<std::result::Result<_, _>>()?)?)
    }
}

fn json_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(Error::file(folder))? {
        let entry = entry.map_err(Error::file(folder))?;
        let path = entry.path();
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        if path.is_dir() {
            files.extend(json_files(&path)?);
        } else if path.extension().is_some_and(|it| it.eq_ignore_ascii_case("json")) {
            files.push(path);
        }
    }
    Ok(files)
}

/// Writes the file of a path, or replaces it. A full disk leaves no partial history.
pub(crate) fn save(folder: &Path, run: &Run, path: PathDigest) -> Result<()> {
    const NAME_CHARS_MAX: usize = 60;
    let letters = run.workflow_type.chars().take(NAME_CHARS_MAX);
    let name =
        String::from_iter(letters.map(|it| if it.is_ascii_alphanumeric() { it } else { '_' }));
    let file = folder.join(format!("{name}-{}.json", base::digest::hex(&path.0)));
    let json = to_json(run).map_err(|cause| Error::BadHistory {
        workflow_id: run.execution.workflow_id.clone(),
        cause: cause.to_string(),
    })?;
    let partial = file.with_extension(format!("{}.partial", std::process::id()));
    let written = fs::write(&partial, json).and_then(|()| fs::rename(&partial, &file));
    if written.is_err() {
        // The first error is the one to report.
        let _ = fs::remove_file(&partial);
    }
    written.map_err(Error::file(&file))
}

fn to_json(run: &Run) -> std::result::Result<String, Cause> {
    let kind = base::descriptors::pool()?.get_message_by_name(&History::full_name());
    let mut message = DynamicMessage::new(kind.ok_or("the API defines no history")?);
    message.transcode_from(&History { events: run.events.clone() })?;
    Ok(serde_json::to_string_pretty(&message)? + "\n")
}
