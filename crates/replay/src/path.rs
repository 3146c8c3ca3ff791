//! What runs have in common if their code has taken the same path, and if their data has the same shape.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;
use ring::digest::{Context, SHA256};
use sdk_failures::small;
use serde_json::Value;

use crate::history::{Run, concerns_code};
use crate::step::{Step, command_of};

/// A digest of a run's commands, and of the kinds of events between them. It is part of the names of saved files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct PathDigest(pub(crate) [u8; 12]);

impl PathDigest {
    pub(crate) fn of(run: &Run) -> Self {
        let (recorded, pending) = run.events.split_at(run.recorded());
        let mut digest = Digest::of(run, recorded);
        digest.add(if run.is_stuck() { "stuck" } else { "pending" });
        digest.add_events(run, pending);
        digest.add(&run.pinned_version().unwrap_or_default());
        digest.finish()
    }

    /// The path of the first `length` events.
    pub(crate) fn of_prefix(run: &Run, length: usize) -> Option<Self> {
        Some(Digest::of(run, run.events.get(..length)?).finish())
    }
}

struct Digest(Context);

impl Digest {
    fn of(run: &Run, events: &[HistoryEvent]) -> Self {
        let mut digest = Self(Context::new(&SHA256));
        digest.add(&run.task_queue);
        digest.add(&run.workflow_type);
        digest.add_events(run, events);
        digest
    }

    fn add(&mut self, text: &str) {
        self.0.update(text.as_bytes());
        // No text has this byte.
        self.0.update(&[0xff]);
    }

    /// Parallel work ends in any order. If that has made a difference, the next commands show it.
    fn add_events(&mut self, run: &Run, events: &[HistoryEvent]) {
        let are_inputs = |one: &HistoryEvent, next: &HistoryEvent| {
            command_of(one).or(command_of(next)).is_none()
        };
        for chunk in events.chunk_by(are_inputs) {
            let relevant = chunk.iter().filter(|event| concerns_code(event));
            let mut parts =
                Vec::from_iter(relevant.map(|it| (it.event_type, step_name(run, it), detail(it))));
            // Signals keep their order.
            let signal = i32::from(EventType::WorkflowExecutionSignaled);
            parts.sort_by_cached_key(|part| (part.0 != signal).then(|| part.clone()));
            for (kind, name, detail) in parts {
                self.0.update(&kind.to_le_bytes());
                self.add(&name.unwrap_or_default());
                self.add(detail.unwrap_or_default());
            }
        }
    }

    fn finish(self) -> PathDigest {
        PathDigest(self.0.finish().as_ref().first_chunk().copied().unwrap_or_default())
    }
}

/// The name of the step that an event records, or whose result it is.
fn step_name(run: &Run, event: &HistoryEvent) -> Option<String> {
    let attributes = event.attributes.as_ref()?;
    let origin = attributes.scheduled_event_id().or(attributes.initiated_event_id());
    let index = usize::try_from(origin.unwrap_or(event.event_id)).ok()?.checked_sub(1)?;
    Some(Step::of_event(run.events.get(index)?)?.name)
}

/// What tells branches of the code apart, besides the name of a step.
fn detail(event: &HistoryEvent) -> Option<&str> {
    match event.attributes.as_ref()? {
        Attributes::WorkflowExecutionSignaledEventAttributes(it) => Some(&it.signal_name),
        Attributes::ActivityTaskFailedEventAttributes(it) => {
            match it.failure.as_ref()?.failure_info.as_ref()? {
                FailureInfo::ApplicationFailureInfo(error) => Some(&error.r#type),
                _ => None,
            }
        }
        // Other SDKs have random ids.
        Attributes::TimerStartedEventAttributes(it) => {
            small::Timer::read(&it.timer_id).map(|_| it.timer_id.as_str())
        }
        // A codec hides the markers of patches, but not this list.
        Attributes::UpsertWorkflowSearchAttributesEventAttributes(it) => {
            let patches =
                it.search_attributes.as_ref()?.indexed_fields.get("TemporalChangeVersion")?;
            str::from_utf8(&patches.data).ok()
        }
        _ => None,
    }
}

/// A hash of the fields, types and truth values in the JSON that the code has received.
pub(crate) fn shape(run: &Run) -> u64 {
    const BYTES_MAX: usize = 16 << 10;
    let mut hasher = DefaultHasher::new();
    for payload in run.events.iter().filter_map(received).flat_map(|it| &it.payloads) {
        let data = Some(&payload.data).filter(|data| data.len() <= BYTES_MAX);
        let json = data.and_then(|data| serde_json::from_slice(data).ok());
        payload.metadata.get("encoding").hash(&mut hasher);
        add_shape(&json.unwrap_or(Value::Null), &mut hasher);
    }
    hasher.finish()
}

fn received(event: &HistoryEvent) -> Option<&Payloads> {
    match event.attributes.as_ref()? {
        Attributes::WorkflowExecutionStartedEventAttributes(it) => it.input.as_ref(),
        Attributes::WorkflowExecutionSignaledEventAttributes(it) => it.input.as_ref(),
        Attributes::ActivityTaskCompletedEventAttributes(it) => it.result.as_ref(),
        Attributes::ChildWorkflowExecutionCompletedEventAttributes(it) => it.result.as_ref(),
        Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(it) => {
            it.accepted_request.as_ref()?.input.as_ref()?.args.as_ref()
        }
        Attributes::MarkerRecordedEventAttributes(it) => it.details.get("result"),
        _ => None,
    }
}

fn add_shape(value: &Value, hasher: &mut DefaultHasher) {
    std::mem::discriminant(value).hash(hasher);
    match value {
        Value::Bool(truth) => truth.hash(hasher),
        Value::Array(items) => add_shape(items.first().unwrap_or(&Value::Null), hasher),
        Value::Object(fields) => {
            for (name, field) in fields {
                name.hash(hasher);
                add_shape(field, hasher);
            }
        }
        _ => {}
    }
}
