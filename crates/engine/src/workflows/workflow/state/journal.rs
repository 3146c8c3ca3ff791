//! Loads a journal: folds its records into a state.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use proto::temporal::api::history::v1::History;
use uuid::Uuid;

use super::State;
use crate::machine::{JournalError, understood};
use crate::values::level::Marks;
use crate::values::time::Timestamp;
use crate::workflows::workflow::record::{ChangeKind, Record};

impl State {
    /// Folds a whole record from the journal.
    ///
    /// # Errors
    /// Its events do not decode, or do not follow the last one.
    pub(crate) fn apply_record(
        &mut self,
        record: &Record,
        skip_first: bool,
    ) -> Result<(), JournalError> {
        let (run_id, seq) = (self.run_id, self.core.seq + 1);
        let history = History::decode(record.history.clone());
        let events = history.map_err(|source| JournalError::Decode { run_id, seq, source })?.events;
        let mut changes = record.changes.iter().peekable();
        for (index, event) in events.iter().enumerate() {
            while let Some(change) = changes.next_if(|c| c.position as usize <= index) {
                self.apply_change(change, Timestamp(record.time));
            }
            if skip_first && index == 0 {
                continue;
            }
            let (found, expected) = (event.event_id, self.core.next_event_id);
            if found != expected {
                return Err(JournalError::EventOutOfOrder { run_id, seq, found, expected });
            }
            self.apply_event(event);
        }
        for change in changes {
            self.apply_change(change, Timestamp(record.time));
        }
        if let Some(stored) = &record.stored {
            self.note_lean(stored);
        }
        self.core.seq += 1;
        self.keep();
        Ok(())
    }
}

/// Folds a journal into a state.
///
/// # Errors
/// When a record is damaged or the first one does not create a run.
pub fn fold(
    workflow_id: Arc<str>,
    run_id: Uuid,
    from: Option<State>,
    records: impl IntoIterator<Item = Bytes>,
) -> Result<State, JournalError> {
    let mut state = from;
    for bytes in records {
        let seq = state.as_ref().map_or(0, |s| s.core.seq) + 1;
        let decode = |source| JournalError::Decode { run_id, seq, source };
        let mut record = Record::decode(bytes).map_err(decode)?;
        let marks = Marks { level: record.level, has_ignorable: record.has_ignorable };
        record.changes = understood(record.changes, marks, (run_id, seq))?;
        match &mut state {
            Some(state) => state.apply_record(&record, false)?,
            None => {
                let created = record.changes.iter().find_map(|change| match &change.kind {
                    Some(ChangeKind::Created(created)) => Some(created),
                    _ => None,
                });
                let events = History::decode(record.history.clone()).map_err(decode)?.events;
                let (Some(created), Some(first)) = (created, events.first()) else {
                    return Err(JournalError::NoCreation { run_id });
                };
                let mut created = State::create(workflow_id.clone(), created, first);
                created.apply_record(&record, true)?;
                state = Some(created);
            }
        }
    }
    state.ok_or(JournalError::NoCreation { run_id })
}
