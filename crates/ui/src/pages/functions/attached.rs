//! What an app has attached to a run: deferred functions, scores and other metadata, and spans.

use std::collections::BTreeMap;

use crate::kit::component::{Style, name, st, style};
use crate::kit::view::View;
use crate::kit::words::{span_between, time};
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, DeferredFunction, FunctionRun, FunctionSpan};

/// Each table shows the first this many rows. The API has all.
const ROWS_MAX: usize = 50;
const VALUES_CHARACTERS: usize = 1000;
const ATTRIBUTES_CHARACTERS: usize = 300;
/// The span in which the SDK wraps a whole call. It says no more than the steps do.
const CALL_SPAN: &str = "inngest.execution";

/// The names of a run's steps, by their ids.
struct Steps<'r>(BTreeMap<&'r str, &'r str>);

impl Steps<'_> {
    fn name(&self, id: &str) -> Html {
        match self.0.get(id) {
            _ if id.is_empty() => html! { span.soft { "the run" } },
            Some(known) => name::shown(known, 100),
            None => html! { span.soft { "a step that the run has not reported" } },
        }
    }
}

pub(super) fn sections(view: &View, run: &FunctionRun) -> Html {
    let steps = Steps(run.steps.iter().map(|step| (&*step.id, &*step.name)).collect());
    let spans = Vec::from_iter(run.spans.iter().filter(|span| span.name != CALL_SPAN));
    html! {
        @for warning in &run.warnings { p.note { (warning) } }
        @if !run.deferred.is_empty() {
            (heading("Deferred functions", run.deferred.len()))
            table.cards {
                thead { tr { th { "Status" } th { "Name" } th { "Function" } } }
                tbody { @for deferred in run.deferred.iter().take(ROWS_MAX) { (deferred_row(view, deferred)) } }
            }
        }
        @if !run.metadata.is_empty() {
            (heading("Scores and metadata", run.metadata.len()))
            table.cards {
                thead { tr { th { "Of" } th { "Kind" } th { "Values" } } }
                tbody { @for entry in run.metadata.iter().take(ROWS_MAX) {
                    tr {
                        td.all { (steps.name(&entry.step_id)) @if !entry.span_id.is_empty() { " " span.soft { "span " (entry.span_id) } } }
                        td.all { (name::shown(&entry.kind, 100)) }
                        td.all { code { (text::cut(&entry.values_json, VALUES_CHARACTERS)) } }
                    }
                } }
            }
        }
        @if !spans.is_empty() {
            (heading("Spans", spans.len()))
            table.cards {
                thead { tr { th { "Status" } th { "Span" } th { "Of" } th { "Attributes" } th.r { "Duration" } } }
                tbody { @for span in spans.iter().take(ROWS_MAX) { (span_row(&steps, span)) } }
            }
        }
    }
}

fn heading(title: &str, count: usize) -> Html {
    html! { h2 { (title) @if count > ROWS_MAX { " " span.soft { "the first " (ROWS_MAX) " of " (count) } } } }
}

fn deferred_row(view: &View, deferred: &DeferredFunction) -> Html {
    let (condition, word) = match deferred {
        DeferredFunction { is_aborted: true, .. } => (Condition::Canceled, "Aborted"),
        _ if !deferred.refusal.is_empty() => (Condition::Failed, "Refused"),
        _ if deferred.event_id.is_empty() => (Condition::Waiting, "After this run"),
        _ => (Condition::Completed, "Sent"),
    };
    let function = name::shown(&deferred.function_id, 100);
    html! {
        tr {
            td { (st(&Style { word, ..style(condition) }, word)) }
            td.all { b { (name::shown(&deferred.name, 100)) } " " span.soft { (deferred.refusal) } }
            td.all { @if deferred.event_id.is_empty() { (function) } @else { a href=(view.link(["events", &deferred.event_id])) { (function) } } }
        }
    }
}

fn span_row(steps: &Steps<'_>, span: &FunctionSpan) -> Html {
    let style = style(if span.has_failed { Condition::Failed } else { Condition::Completed });
    let times = time(span.start_time.as_ref()).zip(time(span.end_time.as_ref()));
    html! {
        tr {
            td { (st(&style, style.word)) }
            td.all { b { (name::shown(&span.name, 100)) } " " span.soft { (text::cut(&span.status_message, 200)) } }
            td.all { (steps.name(&span.step_id)) @if span.attempt > 0 { " " span.soft { "attempt " (span.attempt.saturating_add(1)) } } }
            td.all { code { (text::cut(&span.attributes_json, ATTRIBUTES_CHARACTERS)) } }
            td.r.nw { @if let Some((began, ended)) = times { (span_between(began, ended)) } }
        }
    }
}
