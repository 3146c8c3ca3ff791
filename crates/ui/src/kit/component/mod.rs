//! The parts of pages. One function for each class of the style sheet, with the same name.

mod arguments;
pub(crate) mod bulk_link;
pub(crate) mod chart;
pub(crate) mod condition;
pub(crate) mod count;
pub(crate) mod execution_failure;
pub(crate) mod failed_call;
pub(crate) mod first_steps;
pub(crate) mod form;
pub(crate) mod found;
pub(crate) mod job;
pub(crate) mod markdown;
pub(crate) mod name;
pub(crate) mod payload;
pub(crate) mod problem;
pub(crate) mod recurring;
pub(crate) mod recurring_selection;
pub(crate) mod role;
pub(crate) mod run_log;
pub(crate) mod trend;
pub(crate) mod work_filter;
pub(crate) mod work_type;

use maud::{Html, ToHtml, html};
use proto::steadfast::api::v1::link::Target;
use proto::steadfast::api::v1::span::Value;
use proto::steadfast::api::v1::{Condition, Explanation, Level, Link, Reason, Span, Text};

pub(crate) use self::condition::{Style, st, style};
use crate::kit::values::Values;
use crate::kit::view::{View, encoded};
use crate::kit::words;
use proto::job_queue;
use runbooks::Runbook;

/// An icon of `ui/assets/icons.svg`.
pub(crate) fn icon(name: &str) -> Html {
    html! { svg.i aria-hidden="true" { use href={ "#" (name) } {} } }
}

/// An icon in the colour of a state.
pub(crate) fn coloured_icon(name: &str, class: &str) -> Html {
    html! { svg class={ "i c " (class) } aria-hidden="true" { use href={ "#" (name) } {} } }
}

/// A button that copies what `label` names.
pub(crate) fn copy(text: &str, label: &str) -> Html {
    html! {
        button.copy type="button" title="Copy" aria-label={ "Copy " (label) } data-copy=(text) { (icon("i-copy")) }
    }
}

/// Lines of code, with a button that copies them.
pub(crate) fn code_block(text: &str) -> Html {
    html! {
        figure {
            pre { (text) }
            button.copy type="button" title="Copy" aria-label="Copy these lines" data-copy-figure { (icon("i-copy")) }
        }
    }
}

/// The link from a problem to its runbook.
pub(crate) fn runbook(runbook: Runbook) -> Html {
    html! { p.runbook { a href=(runbook.path()) { "Runbook: " (runbook.title()) } } }
}

/// The answer: a sentence, how the server knows, and what to do. `help` is the runbook for it.
pub(crate) fn why(
    view: &View,
    explanation: &Explanation,
    actions: &[Html],
    help: Option<Runbook>,
) -> Html {
    let style = style(explanation.condition());
    let question = match explanation.condition() {
        Condition::Completed | Condition::ContinuedAsNew => "How did it end?",
        Condition::Failed | Condition::TimedOut => "Why did it fail?",
        Condition::Canceled | Condition::Terminated => "Why did it end?",
        Condition::Unspecified | Condition::Running => "What is it doing?",
        Condition::Waiting => "What is it waiting for?",
        Condition::Retrying | Condition::Stuck | Condition::Paused => "Why is it not progressing?",
    };
    // The section stays, so that the script can hide the answer before it.
    if says_only_completed(explanation) {
        return html! { section id="answer" data-live hidden {} };
    }
    if is_healthy(explanation) {
        return html! {
            section.row id="answer" aria-label=(question) data-live {
                p { (text(view, explanation.sentence.as_ref())) }
                @for buttons in actions { (buttons) }
            }
        };
    }
    html! {
        section class={ "why " (style.class) } aria-labelledby="why" id="answer" data-live {
            h2 id="why" { (question) }
            (why_say(view, explanation))
            (why_cols(view, explanation, actions, help))
        }
    }
}

/// Whether the work runs or waits as its code says, and the server knows of nothing to warn about.
fn is_healthy(explanation: &Explanation) -> bool {
    const ROUTINE: [Reason; 8] = [
        Reason::ActivityRuns,
        Reason::WorkflowCodeRuns,
        Reason::WaitsForSignal,
        Reason::Sleeps,
        Reason::JobRuns,
        Reason::NoJobWaits,
        Reason::FunctionRuns,
        Reason::WaitsForEvent,
    ];
    matches!(explanation.condition(), Condition::Running | Condition::Waiting)
        && ROUTINE.contains(&explanation.reason())
        && explanation.evidence.iter().all(|it| matches!(it.level(), Level::Info | Level::Ok))
}

/// Whether it adds nothing to the state beside the title: no evidence, no error and no link.
fn says_only_completed(explanation: &Explanation) -> bool {
    let mut spans = explanation.sentence.iter().flat_map(|text| &text.spans);
    explanation.condition() == Condition::Completed
        && explanation.evidence.is_empty()
        && spans.all(|span| span.link.is_none() && !matches!(span.value, Some(Value::Code(_))))
}

/// As [`why`], above a list. Failures stop nothing, and the list shows them, so only their sentence is unfolded.
pub(crate) fn why_above_list(
    view: &View,
    explanation: &Explanation,
    actions: &[Html],
    help: Option<Runbook>,
) -> Html {
    if explanation.condition() != Condition::Failed {
        return why(view, explanation, actions, help);
    }
    html! {
        section.why.folded.is-bad id="answer" data-live {
            (why_say(view, explanation))
            details { summary { "Details and next steps" } h2.sr { "Details" } (why_cols(view, explanation, actions, help)) }
        }
    }
}

fn why_say(view: &View, explanation: &Explanation) -> Html {
    let shape = icon(style(explanation.condition()).icon);
    html! { p.why-say { (shape) span { (text(view, explanation.sentence.as_ref())) } } }
}

fn why_cols(
    view: &View,
    explanation: &Explanation,
    actions: &[Html],
    help: Option<Runbook>,
) -> Html {
    html! {
        @if !explanation.evidence.is_empty() || !explanation.next_steps.is_empty() {
            div.why-cols {
                @if !explanation.evidence.is_empty() { div { h3 { "How we know" } (know(view, explanation)) } }
                @if !explanation.next_steps.is_empty() { div { h3 { "What to do" } (todo(view, explanation, actions)) } }
            }
        }
        @if let Some(help) = help { (runbook(help)) }
    }
}

fn know(view: &View, explanation: &Explanation) -> Html {
    html! {
        ul.know {
            @for evidence in &explanation.evidence {
                li { (level_icon(evidence.level())) span { (text(view, evidence.text.as_ref())) } }
            }
        }
    }
}

fn is_empty(html: &Html) -> bool {
    html.clone().into_string().is_empty()
}

/// The next steps. `actions` has the buttons for each of them, or nothing.
fn todo(view: &View, explanation: &Explanation, actions: &[Html]) -> Html {
    let buttons = |index: usize| actions.get(index).filter(|buttons| !is_empty(buttons));
    html! {
        ol.todo {
            @for (index, step) in explanation.next_steps.iter().enumerate() {
                li {
                    span { (text(view, step.text.as_ref())) }
                    @if let Some(buttons) = buttons(index) { span.row { (buttons) } }
                }
            }
        }
    }
}

pub(crate) fn level_icon(level: Level) -> Html {
    match level {
        Level::Unspecified | Level::Info => coloured_icon("i-info", "is-off"),
        Level::Ok => coloured_icon("s-ok", "is-ok"),
        Level::Warning => coloured_icon("s-stuck", "is-warn"),
        Level::Error => coloured_icon("s-bad", "is-bad"),
    }
}

/// A sentence of the server, with links.
pub(crate) fn text(view: &View, text: Option<&Text>) -> Html {
    let mut spans = text.map(|text| text.spans.clone()).unwrap_or_default();
    for index in 1..spans.len() {
        if let [before, Span { value: Some(Value::Time(time)), .. }] = &mut spans[index - 1..=index]
            && let Some(Value::Text(before)) = &mut before.value
            && let Some(time) = words::time(Some(time))
        {
            *before = before_time(before, &view.when(time));
        }
    }
    html! { @for span in &spans { (linked(view, span)) } }
}

/// As [`text()`], for a place that is a control itself, and so can have no links.
pub(crate) fn unlinked(view: &View, sentence: Option<&Text>) -> Html {
    let mut sentence = sentence.cloned().unwrap_or_default();
    sentence.spans.iter_mut().for_each(|span| span.link = None);
    text(view, Some(&sentence))
}

/// The server writes "at" before each time. That does not fit before "tomorrow 06:00" or "3 Mar 06:00".
fn before_time(text: &str, time: &str) -> String {
    match text.strip_suffix("at ").filter(|rest| rest.ends_with(' ') && time.contains(' ')) {
        Some(rest) if time.starts_with(char::is_alphabetic) => rest.to_owned(),
        Some(rest) => format!("{rest}on "),
        None => text.to_owned(),
    }
}

fn linked(view: &View, span: &Span) -> Html {
    let shown = html! {
        @match &span.value {
            Some(Value::Text(text)) => (text),
            Some(Value::Code(code)) => code { (code) },
            Some(Value::Time(time)) => @if let Some(time) = words::time(Some(time)) { (view.when(time)) },
            Some(Value::Duration(span)) => (words::span_text(words::span(Some(span)))),
            None => {},
        }
    };
    let shown = if span.strong {
        html! { b { (shown) } }
    } else {
        shown
    };
    match span.link.as_ref().and_then(|link| address(view, link)) {
        Some(address) => html! { a href=(address) { (shown) } },
        None => shown,
    }
}

/// The page about something that a text refers to.
pub(crate) fn address(view: &View, link: &Link) -> Option<String> {
    Some(match link.target.as_ref()? {
        Target::Workflow(workflow) => {
            workflow_address(view, &workflow.workflow_id, &workflow.run_id)
        }
        // The text has counted child workflows, too.
        Target::Workflows(query) => {
            Values::of([("query", &query[..]), ("children", "1")]).after(&view.link(["workflows"]))
        }
        Target::TaskQueue(name) => task_queue_address(view, name),
        Target::ActivityId(id) => format!("#activity-{}", encoded(id)),
        Target::EventId(id) => format!("#e{id}"),
        Target::ScheduleId(id) => view.link(["schedules", id]),
        Target::Recurring(key) => recurring::address(view, key),
        Target::Job(job) if job.id.is_empty() => view.link(["job-queues", &job.queue]),
        Target::Job(job) => view.link(["job-queues", &job.queue, "jobs", &job.id]),
        Target::JobGroup(group) => Values::of([("id", &group.id[..])]).after(&view.link([
            "job-queues",
            &group.queue,
            "groups",
        ])),
        Target::FailedJobs(jobs) => Values::of([("state", "failed"), ("error", &jobs.id[..])])
            .after(&view.link(["job-queues", &jobs.queue])),
        Target::FunctionId(id) => view.link(["functions", id]),
        Target::FunctionRunId(id) => view.link(["function-runs", id]),
        Target::Event(id) => view.link(["events", id]),
        Target::NexusEndpoint(_) => "/nexus-endpoints".to_owned(),
        Target::WorkerDeployment(name) => view.link(["worker-deployments", name]),
    })
}

/// The page of a workflow: of one run, or of the latest if `run_id` is empty. For the job of a schedule, `run_id` is its task queue.
pub(crate) fn workflow_address(view: &View, workflow_id: &str, run_id: &str) -> String {
    match (run_id, job_queue(run_id)) {
        (_, Some(queue)) => view.link(["job-queues", queue, "jobs", workflow_id]),
        ("", _) => view.link(["workflows", workflow_id]),
        _ => view.link(["workflows", workflow_id, run_id]),
    }
}

/// The page of a task queue, or of the job queue that it stands for.
pub(crate) fn task_queue_address(view: &View, name: &str) -> String {
    job_queue(name)
        .map_or_else(|| view.link(["task-queues", name]), |queue| view.link(["job-queues", queue]))
}

/// The list of workflows that match a filter.
pub(crate) fn workflows_address(view: &View, query: &str) -> String {
    Values::of([("query", query)]).after(&view.link(["workflows"]))
}

/// Tabs that lead to the parts of a run's page: the id and the title of each, and whether the page has it.
pub(crate) fn parts(all: &[(&str, &str, bool)]) -> Html {
    html! {
        nav.tabs.parts id="parts" aria-label="Parts of this run" data-live {
            @for (id, title, _) in all.iter().filter(|(.., is_there)| *is_there) { a href={ "#" (id) } { (title) } }
        }
    }
}

/// Nothing here: what that means, and what to do.
pub(crate) fn none(title: &str, explanation: impl ToHtml) -> Html {
    html! { div.none { b { (title) } (explanation) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_word_before_a_time_fits_its_day() {
        let said = ["06:00:00", "tomorrow 06:00", "3 Mar 06:00"]
            .map(|time| before_time("It is due at ", time) + time);
        assert_eq!(
            said,
            ["It is due at 06:00:00", "It is due tomorrow 06:00", "It is due on 3 Mar 06:00"]
        );
        assert_eq!(before_time("its last heartbeat ", "3 Mar 06:00"), "its last heartbeat ");
    }
}
