//! The warnings that the small SDK has recorded in a run. The state keeps the latest ones, so that
//! an explanation has them however long the history has grown since.

use std::sync::Arc;

use proto::temporal::api::history::v1::MarkerRecordedEventAttributes;
use sdk_failures::small::Note;

use super::State;
pub use crate::values::formats::workflow::{Warning, Warnings};
use crate::values::ids::EventId;

const KEPT_MAX: usize = 5;
const MESSAGE_CHARS_MAX: usize = 300;

impl State {
    pub(super) fn note_warning(
        &mut self,
        event_id: EventId,
        marker: &MarkerRecordedEventAttributes,
    ) {
        let Some(Note::Warning(message)) = Note::read(marker) else { return };
        let message = text::cut(&message, MESSAGE_CHARS_MAX);
        let warnings = Arc::make_mut(self.core.warnings.get_or_insert_default());
        warnings.count += 1;
        warnings.latest.insert(0, Warning { event_id, message });
        warnings.latest.truncate(KEPT_MAX);
    }
}
