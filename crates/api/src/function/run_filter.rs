//! The parts of a filter of runs that the store does not apply: name, error, id and text.

use std::collections::BTreeMap;

use engine::events::function_run::listed::{Listed, form_of};
use engine::events::functions::event::data_of;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1 as own;
use serde_json::value::RawValue;
use store::{ExecutionKey, Row};
use text::search::Needle;

/// To load a run costs as much as to read this many bytes of events.
const LOAD_BYTES: u64 = 64 << 10;

/// A run, as far as it is known.
pub(super) struct Candidate {
    pub(super) run: own::FunctionRun,
    /// `None` for a row of an earlier version.
    pub(super) listed: Option<Listed>,
    /// Whether one of its events has the text, once they are read.
    pub(super) has_text: bool,
}

impl Candidate {
    pub(super) fn of(key: &ExecutionKey, row: &Row) -> Self {
        let listed = Listed::of_memo(&row.memo);
        let shown = listed.clone().unwrap_or_default();
        let run = own::FunctionRun {
            id: key.id.to_string(),
            function_id: row.workflow_type.to_string(),
            app: row.task_queue.to_string(),
            status: row.status,
            create_time: Some(Timestamp(row.start_time).to_proto()),
            close_time: row.close_time.map(|time| Timestamp(time).to_proto()),
            event_summary: listed.as_ref().map(Listed::summary).unwrap_or_default(),
            event_name: shown.event_name,
            event_id: shown.event_id,
            error: shown.error,
            is_stuck: shown.is_stuck,
            is_withdrawn: shown.is_withdrawn,
            has_timed_out: shown.has_timed_out,
            ..own::FunctionRun::default()
        };
        Self { run, listed, has_text: false }
    }

    /// Takes over what a list shows of the whole run.
    pub(super) fn complete(&mut self, whole: own::FunctionRun, text: &Needle) {
        let events: Vec<&RawValue> = serde_json::from_str(&whole.events_json).unwrap_or_default();
        self.has_text = events.iter().any(|event| is_in_event(text, event.get()));
        let own::FunctionRun { event_name, event_id, event_summary, error, is_stuck, .. } = whole;
        self.run = own::FunctionRun {
            event_name,
            event_id,
            event_summary,
            error,
            is_stuck,
            ..std::mem::take(&mut self.run)
        };
    }
}

/// Whether the text is in the event's data or its id. A row has the id of only the first event of a batch.
fn is_in_event(text: &Needle, event: &str) -> bool {
    let id = || -> Option<String> {
        let fields: BTreeMap<String, &RawValue> = serde_json::from_str(event).ok()?;
        serde_json::from_str(fields.get("id")?.get()).ok()
    };
    text.is_in_json(data_of(event.as_bytes())) || id().is_some_and(|id| text.is_in(&id))
}

/// Whether a whole run matches a filter, apart from its times.
pub(crate) fn matches(filter: &own::WorkFilter, run: &own::FunctionRun) -> bool {
    let wanted = Wanted::new(filter);
    let mut candidate = Candidate { run: run.clone(), listed: None, has_text: false };
    candidate.complete(run.clone(), &wanted.text);
    wanted.fits_without_text(run) && (wanted.text.is_empty() || wanted.finds_text(&candidate))
}

/// The parts of a filter that the store does not apply.
pub(super) struct Wanted {
    name: String,
    id: Needle,
    error: Needle,
    form: String,
    is_exact_error: bool,
    pub(super) text: Needle,
}

impl Wanted {
    pub(super) fn new(filter: &own::WorkFilter) -> Self {
        let own::WorkFilter { name, error, text, id, .. } = filter;
        Self {
            name: name.to_lowercase(),
            id: Needle::new(id),
            error: Needle::new(error),
            form: error.clone(),
            is_exact_error: filter.is_exact_error,
            text: Needle::new(text),
        }
    }

    /// Whether it leaves anything out.
    pub(super) fn is_search(&self) -> bool {
        self.needs_memo() || !self.id.is_empty()
    }

    fn needs_memo(&self) -> bool {
        self.is_exact_error
            || !(self.name.is_empty() && self.error.is_empty() && self.text.is_empty())
    }

    pub(super) fn fits_without_text(&self, run: &own::FunctionRun) -> bool {
        let has_form = || form_of(&run.error) == self.form;
        let has_part =
            || !run.error.is_empty() && (self.error.matches_error(&run.error) || has_form());
        self.id.is_in(&run.id)
            && (self.name.is_empty() || run.event_name.to_lowercase() == self.name)
            && if self.is_exact_error { has_form() } else { self.error.is_empty() || has_part() }
    }

    pub(super) fn finds_text(&self, Candidate { run, listed, has_text }: &Candidate) -> bool {
        let in_memo =
            |listed: &Listed| self.text.is_in(&listed.own_id) || self.text.is_in_json(&listed.data);
        *has_text
            || [&run.id, &run.event_name, &run.event_id, &run.error]
                .into_iter()
                .any(|part| self.text.is_in(part))
            || listed.as_ref().is_some_and(in_memo)
    }

    /// What it costs to find out more about a run. 0 if its row says enough.
    pub(super) fn cost(&self, candidate: &Candidate) -> u64 {
        match &candidate.listed {
            None if self.needs_memo() && self.id.is_in(&candidate.run.id) => LOAD_BYTES,
            None => 0,
            Some(listed) if listed.has_all_data && listed.event_count == 1 => 0,
            Some(_)
                if self.text.is_empty()
                    || !self.fits_without_text(&candidate.run)
                    || self.finds_text(candidate) =>
            {
                0
            }
            Some(listed) if listed.event_count == 1 => listed.events_size.max(1),
            Some(listed) => listed.events_size.max(LOAD_BYTES),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_found_by_the_id_of_a_later_event() {
        let events = r#"[{"id":"order-1","data":{}},{"id":"order-2","data":{}}]"#;
        for (text, is_found) in [("Order-2", true), ("order-3", false)] {
            let whole = own::FunctionRun { events_json: events.to_owned(), ..Default::default() };
            let mut batch = Candidate { run: Default::default(), listed: None, has_text: false };
            batch.complete(whole, &Needle::new(text));
            assert_eq!(batch.has_text, is_found, "{text}");
        }
    }
}
