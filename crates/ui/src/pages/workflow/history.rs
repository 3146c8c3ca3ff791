//! The history: one line for each event, opened in place.

use std::collections::{HashMap, HashSet};

use crate::kit::component::form::hidden;
use crate::kit::component::payload::{Room, figures};
use crate::kit::component::{execution_failure, icon};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{counted, number, size, span_text, time};
use jiff::Timestamp;
use maud::{Html, html};
use prost::Message;
use proto::steadfast::api::v1::{Explanation, link::Target as LinkTarget};
use proto::temporal::api::enums::v1::{EventType, WorkflowTaskFailedCause};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;
use sdk_failures::small::{self, Note};
use sdk_failures::step::{Marker, State};

use super::fields::{Value, fields};
use super::steps::{Kind, Step};
use super::target::Target;
use super::timeline::{NAME_MAX, span_of};

/// Events on one page.
const PAGE: usize = 40;
const ROOM: usize = 16_000;
const TEXT_MAX: usize = 300;

/// What the section shows, chosen from the events that were read.
pub(crate) struct History<'a> {
    lines: Vec<Line<'a>>,
    /// Of all events that were read.
    key_events: usize,
    /// There are earlier events like these.
    earlier: bool,
    /// Numbers of the first and the last event that were searched.
    searched: (i64, i64),
}

struct Line<'a> {
    event: &'a HistoryEvent,
    note: String,
    class: &'static str,
}

/// Events that say what happened, without those that only say that a worker took something.
fn is_key(event: &HistoryEvent) -> bool {
    !small::is_internal(event)
        && !matches!(
            event.event_type(),
            EventType::WorkflowTaskScheduled
                | EventType::WorkflowTaskStarted
                | EventType::WorkflowTaskCompleted
                | EventType::ActivityTaskStarted
                | EventType::ChildWorkflowExecutionStarted
                | EventType::NexusOperationStarted
        )
}

/// The type's name as in the API: `ActivityTaskScheduled`.
fn name(event: &HistoryEvent) -> String {
    let words = event.event_type().as_str_name().trim_start_matches("EVENT_TYPE_").split('_');
    words
        .map(|word| {
            word.chars().take(1).chain(word.to_lowercase().chars().skip(1)).collect::<String>()
        })
        .collect()
}

/// Events of today with milliseconds, because many are close to each other.
fn exact(view: &View, at: Timestamp) -> String {
    let shown = view.when(at);
    if shown.contains(' ') { shown } else { format!("{shown}.{:03}", at.subsec_millisecond()) }
}

/// Whether the event has the text anywhere: in a name, an id, or its data.
fn has(event: &HistoryEvent, text: &[u8]) -> bool {
    let mut bytes = event.encode_to_vec();
    bytes.extend_from_slice(name(event).as_bytes());
    bytes.make_ascii_lowercase();
    bytes.windows(text.len()).any(|window| window == text)
}

/// Events to which the answer refers. They are shown in any case.
fn referred(explanation: Option<&Explanation>) -> HashSet<i64> {
    let Some(explanation) = explanation else { return HashSet::new() };
    let steps = explanation.next_steps.iter().filter_map(|step| step.text.as_ref());
    let evidence = explanation.evidence.iter().filter_map(|evidence| evidence.text.as_ref());
    let texts = explanation.sentence.iter().chain(evidence).chain(steps);
    let links =
        texts.flat_map(|text| &text.spans).filter_map(|span| span.link.as_ref()?.target.as_ref());
    links
        .filter_map(|target| match target {
            LinkTarget::EventId(id) => Some(*id),
            _ => None,
        })
        .collect()
}

impl<'a> History<'a> {
    pub(crate) fn choose(
        events: &'a [HistoryEvent],
        steps: &[Step<'_>],
        options: &Values,
        explanation: Option<&Explanation>,
    ) -> Self {
        let find = options.raw("find").trim().to_ascii_lowercase();
        let all = options.raw("events") == "all" || !find.is_empty();
        let before = options.parsed("before").unwrap_or(i64::MAX);
        let at = options.parsed("event");
        let referred = referred(explanation);
        let matches = |event: &&HistoryEvent| {
            (all || is_key(event))
                && (find.is_empty() || has(event, find.as_bytes()))
                && event.event_id < before
        };
        let mut chosen: Vec<_> = events.iter().rev().filter(matches).take(PAGE + 1).collect();
        let earlier = chosen.len() > PAGE;
        chosen.truncate(PAGE);
        let extra = |event: &&HistoryEvent| {
            referred.contains(&event.event_id) || at == Some(event.event_id)
        };
        chosen.extend(events.iter().filter(extra));
        chosen.sort_by_key(|event| event.event_id);
        chosen.dedup_by_key(|event| event.event_id);

        let mut by_event = HashMap::new();
        for step in steps {
            by_event.insert(step.event_id, step);
            by_event.insert(step.result_event_id, step);
        }
        let line = |event: &'a HistoryEvent| {
            let (note, class) = note(event, by_event.get(&event.event_id).copied());
            Line { event, note, class }
        };
        let first = events.first().map_or(0, |event| event.event_id);
        Self {
            lines: chosen.into_iter().map(line).collect(),
            key_events: events.iter().filter(|event| is_key(event)).count(),
            earlier: earlier || first > 1,
            searched: (first, events.last().map_or(0, |event| event.event_id)),
        }
    }

    pub(super) fn event_ids(&self) -> impl Iterator<Item = i64> {
        self.lines.iter().map(|line| line.event.event_id)
    }

    pub(crate) fn show(
        &self,
        view: &View,
        target: &Target,
        options: &Values,
        length: i64,
        bytes: i64,
    ) -> Html {
        let find = options.raw("find");
        let all = options.raw("events") == "all";
        let show = |events: &str| options.changed(&[("events", events), ("before", "")], "history");
        let is = |current: bool| current.then_some("true");
        let room = Room::new(ROOM);
        let complete = self.searched.0 <= 1 && self.searched.1 >= length;
        let first = self.lines.first().map_or(0, |line| line.event.event_id).to_string();
        html! {
            section id="history" data-live {
                div.head {
                    h2 { "History" } " "
                    span.soft { (counted(length, "event")) ", " (size(u64::try_from(bytes).unwrap_or(0))) }
                    div.row.end {
                        span.seg {
                            a href=(show("")) aria-current=[is(!all)] {
                                "Key events" @if complete { " " (number(self.key_events as i64)) }
                            }
                            a href=(show("all")) aria-current=[is(all)] {
                                "All " (number(length))
                            }
                        }
                        @let file = target.page(view, ["history.json"]);
                        a.btn.bare href=(file) download title="Download the history" { (icon("i-get")) " JSON" }
                        @if view.has_codec() {
                            a.btn.bare href={ (file) "?decoded=true" } download title="Download the history with readable data" {
                                (icon("i-get")) " Decoded"
                            }
                        }
                    }
                }
                form.head action={ (target.address(view)) "#history" } {
                    (hidden(options.without(&["find", "before"]).pairs()))
                    label.sr for="h" { "Find in history" }
                    input id="h" name="find" value=(find) size="48"
                        placeholder="Find in history: a name, an id, any text in the data";
                }
                @if self.earlier {
                    p.head {
                        a href=(options.changed(&[("before", &first)], "history")) { "Earlier events" }
                        @if options.has("before") {
                            a href=(options.changed(&[("before", "")], "history")) { "Latest events" }
                        }
                        @if !find.is_empty() && !complete {
                            span.soft {
                                "Searched events " (number(self.searched.0)) " to " (number(self.searched.1)) "."
                            }
                        }
                    }
                }
                @if self.lines.is_empty() {
                    div.none {
                        b { "No event has this text" } a href=(options.changed(&[("find", "")], "history")) { "Show all" }
                    }
                }
                div { @for line in &self.lines { (self.event(view, target, options, line, &room)) } }
            }
        }
    }

    fn event(
        &self,
        view: &View,
        target: &Target,
        options: &Values,
        line: &Line<'_>,
        room: &Room,
    ) -> Html {
        let event = line.event;
        let at = time(event.event_time.as_ref());
        let open = options.parsed("event") == Some(event.event_id);
        html! {
            details.ev id={ "e" (event.event_id) } open[open] {
                summary {
                    // The column has room for four digits.
                    span { @if event.event_id < 10_000 { (event.event_id) } @else { small { (event.event_id) } } }
                    time.t { @if let Some(at) = at { (exact(view, at)) } }
                    span { b class=(line.class) { (name(event)) } " " span.soft { (line.note) } }
                }
                div.flow { (self.detail(view, target, options, event, room)) }
            }
        }
    }

    /// Data has figures, everything else is in a list.
    fn detail(
        &self,
        view: &View,
        target: &Target,
        options: &Values,
        event: &HistoryEvent,
        room: &Room,
    ) -> Html {
        let fields = fields(event);
        let simple = |value: &Value| !matches!(value, Value::Data(_) | Value::Failure(_));
        let here = |id: i64| self.lines.iter().any(|line| line.event.event_id == id);
        html! {
            @if fields.iter().any(|field| simple(&field.value)) {
                dl.list {
                    @for field in fields.iter().filter(|field| simple(&field.value)) {
                        dt { (text::cut(&field.name, NAME_MAX)) }
                        dd {
                            @match &field.value {
                                Value::Text(text) => {
                                    (text::cut(text, TEXT_MAX))
                                },
                                Value::Event(id) if here(*id) => a href={ "#e" (id) } { (id) },
                                Value::Event(id) => {
                                    a href=(options.changed(&[("event", &id.to_string())], &format!("e{id}"))) { (id) }
                                },
                                Value::Time(time) => (view.when(*time)),
                                Value::Span(span) => (span_text(*span)),
                                Value::Data(_) | Value::Failure(_) => {},
                            }
                        }
                    }
                }
            }
            @for field in &fields {
                @match &field.value {
                    Value::Data(payloads) => {
                        @let address = target.data(view, event.event_id, &field.name);
                        (figures(&text::cut(&field.name, NAME_MAX), payloads, &address, room))
                    },
                    Value::Failure(failure) => ul.tree { (execution_failure::causes(failure, 0)) },
                    _ => {},
                }
            }
            @if event.event_type() == EventType::ActivityTaskScheduled {
                p.note {
                    "The history records how an activity ends, not each attempt. Attempts are shown with the step."
                }
            }
        }
    }
}

/// What matters most about an event, and how its name looks.
fn note(event: &HistoryEvent, step: Option<&Step<'_>>) -> (String, &'static str) {
    let short = |text: &str| text::cut(text, NAME_MAX);
    if let Some(marker) = Marker::read(event) {
        return note_of_attempt(&marker);
    }
    if let Some(step) = step {
        let begins = step.event_id == event.event_id;
        let name = short(&step.name);
        let by = if step.identity.is_empty() {
            String::new()
        } else {
            format!(", by {}", short(step.identity))
        };
        return match (begins, step.kind) {
            (true, Kind::Signal | Kind::Update) => (name + &by, ""),
            (true, Kind::Child) => (format!("{name}, {}", short(step.id)), ""),
            (true, _) if step.is_pending() => {
                (format!("{name}, pending"), if step.failure.is_some() { "c is-warn" } else { "" })
            }
            (true, _) => (name, ""),
            (false, _) if step.has_failed() => {
                let cause = step
                    .failure
                    .map(|failure| execution_failure::kind(execution_failure::root(failure)))
                    .unwrap_or_default();
                let attempts = if step.attempt > 1 {
                    format!(", {} attempts", step.attempt)
                } else {
                    String::new()
                };
                (format!("{name}, {}{attempts}", short(&cause)), "c is-bad")
            }
            (false, _) => {
                (format!("{name}, {}", span_of(step).map(span_text).unwrap_or_default()), "")
            }
        };
    }
    match &event.attributes {
        Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) => {
            (format!("by {}", short(&started.identity)), "")
        }
        Some(Attributes::WorkflowExecutionFailedEventAttributes(failed)) => {
            let cause = failed
                .failure
                .as_ref()
                .map(|failure| execution_failure::kind(execution_failure::root(failure)));
            (short(&cause.unwrap_or_default()), "c is-bad")
        }
        Some(Attributes::WorkflowTaskFailedEventAttributes(failed)) => {
            let message = short(failed.failure.as_ref().map_or("", |failure| &failure.message));
            match failed.cause() {
                WorkflowTaskFailedCause::ResetWorkflow => {
                    (format!("This is a reset, not a failure. {message}"), "")
                }
                _ => (message, "c is-bad"),
            }
        }
        Some(
            Attributes::WorkflowExecutionTimedOutEventAttributes(_)
            | Attributes::WorkflowTaskTimedOutEventAttributes(_),
        ) => (String::new(), "c is-bad"),
        Some(Attributes::WorkflowExecutionTerminatedEventAttributes(ended)) => {
            (short(&ended.reason), "")
        }
        Some(Attributes::MarkerRecordedEventAttributes(marker)) => match Note::read(marker) {
            Some(Note::Warning(message)) => (short(&message), "c is-warn"),
            Some(Note::Patch(name)) => (format!("patch {}", short(&name)), ""),
            Some(Note::Internal) | None => (short(&marker.marker_name), ""),
        },
        Some(Attributes::TimerStartedEventAttributes(timer)) => (short(&timer.timer_id), ""),
        Some(Attributes::TimerFiredEventAttributes(timer)) => (short(&timer.timer_id), ""),
        _ => (String::new(), ""),
    }
}

/// "charge, attempt 2, TypeError"
fn note_of_attempt(Marker { name, attempt, .. }: &Marker<'_>) -> (String, &'static str) {
    let error = || attempt.failure.map_or("failed".to_owned(), execution_failure::kind);
    let took = std::time::Duration::from_millis(attempt.ended.abs_diff(attempt.started));
    let (outcome, class) = match attempt.state {
        State::Running => ("running".to_owned(), ""),
        State::Retrying => (error(), "c is-warn"),
        State::Completed => (span_text(took), ""),
        State::Failed => (error(), "c is-bad"),
        State::Canceled => ("canceled".to_owned(), ""),
    };
    let is_only = attempt.number == 1 && attempt.state != State::Retrying;
    let number = if is_only { String::new() } else { format!(", attempt {}", attempt.number) };
    (format!("{}{number}, {}", text::cut(name, NAME_MAX), text::cut(&outcome, NAME_MAX)), class)
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::history::v1::{
        ActivityTaskStartedEventAttributes, WorkflowExecutionSignaledEventAttributes,
    };

    use super::*;

    fn signal(event_id: i64, name: &str) -> HistoryEvent {
        let attributes = WorkflowExecutionSignaledEventAttributes {
            signal_name: name.to_owned(),
            ..Default::default()
        };
        let event_type = EventType::WorkflowExecutionSignaled as i32;
        HistoryEvent {
            event_id,
            event_type,
            attributes: Some(attributes.into()),
            ..Default::default()
        }
    }

    fn options(pairs: &[(&str, &str)]) -> Values {
        Values::of(pairs.iter().copied())
    }

    fn ids(history: &History<'_>) -> Vec<i64> {
        history.lines.iter().map(|line| line.event.event_id).collect()
    }

    #[test]
    fn key_events_come_first_and_all_on_request() {
        let started = HistoryEvent {
            event_id: 2,
            event_type: EventType::ActivityTaskStarted as i32,
            attributes: Some(ActivityTaskStartedEventAttributes::default().into()),
            ..Default::default()
        };
        let events = [signal(1, "a"), started, signal(3, "b")];
        assert_eq!(ids(&History::choose(&events, &[], &options(&[]), None)), [1, 3]);
        assert_eq!(
            ids(&History::choose(&events, &[], &options(&[("events", "all")]), None)),
            [1, 2, 3]
        );
        assert_eq!(
            ids(&History::choose(&events, &[], &options(&[("event", "2")]), None)),
            [1, 2, 3]
        );
        assert_eq!(name(&events[0]), "WorkflowExecutionSignaled");
    }

    #[test]
    fn pages_and_searches_go_backwards() {
        let events: Vec<_> =
            (1..=200).map(|id| signal(id, if id == 7 { "Ünusual" } else { "usual" })).collect();
        let latest = History::choose(&events, &[], &options(&[]), None);
        assert_eq!((ids(&latest)[0], ids(&latest).len(), latest.earlier), (161, PAGE, true));
        let before = History::choose(&events, &[], &options(&[("before", "41")]), None);
        assert_eq!((ids(&before)[0], ids(&before).len(), before.earlier), (1, PAGE, false));
        assert_eq!(ids(&History::choose(&events, &[], &options(&[("find", "Ünu")]), None)), [7]);
    }
}
