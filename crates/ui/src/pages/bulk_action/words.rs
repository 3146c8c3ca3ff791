//! A bulk action in words, for its confirmation and for its progress.

use crate::kit::component::{name, work_filter, workflow_address, workflows_address};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{counted, number, time};
use maud::{Html, html};
use proto::steadfast::api::v1::bulk_action::Verb;
use proto::steadfast::api::v1::{BulkAction, BulkTarget, FunctionRunStatus, RepeatedStep};
use proto::steadfast::jobs::v1::JobState;

fn is_about_jobs(action: &BulkAction) -> bool {
    !action.job_queue.is_empty()
}

pub(crate) fn noun(action: &BulkAction) -> &'static str {
    match action.verb() {
        Verb::Continue => "workflow",
        _ if is_about_jobs(action) => "job",
        _ => "run",
    }
}

/// "Retry 3 jobs", or "Retry jobs" while they are counted.
pub(crate) fn title(action: &BulkAction, count: Option<i64>) -> String {
    let verb = match action.verb() {
        Verb::Unspecified => "Change",
        Verb::Retry => "Retry",
        Verb::Promote => "Promote",
        Verb::Remove => "Remove",
        Verb::Cancel => "Cancel",
        Verb::Replay => "Rerun",
        Verb::Continue => "Continue",
    };
    let noun = noun(action);
    format!("{verb} {}", count.map_or_else(|| format!("{noun}s"), |count| counted(count, noun)))
}

/// Whether it cannot be undone.
pub(super) fn is_final(action: &BulkAction) -> bool {
    matches!(action.verb(), Verb::Remove | Verb::Cancel)
}

pub(super) fn effect(action: &BulkAction) -> &'static str {
    match action.verb() {
        Verb::Unspecified => "",
        Verb::Retry => "Each of them waits for a worker again, and gets one more attempt.",
        Verb::Promote => {
            "Each of them waits for a worker at once, including the next job of a scheduler."
        }
        Verb::Remove => {
            "Each of them is removed with its data and its log. Its children stay, and so does the next job of a scheduler."
        }
        Verb::Cancel => {
            "Each of them ends at once and begins no further step. A step that runs now is not interrupted."
        }
        Verb::Continue if action.from_step.is_empty() => {
            "For each of them, a new run goes on from the step that has failed. The old run stays as it is."
        }
        Verb::Continue => {
            "For each of them, a new run goes on from this step. The old run stays as it is."
        }
        Verb::Replay if action.from_failed_step => {
            "For each of them, a new run gets the same events, and keeps the steps that have succeeded."
        }
        Verb::Replay if !action.force => {
            "For each of them, a new run gets the same events. The old run stays as it is."
        }
        Verb::Replay => {
            "For each of them, a new run gets the same events, even if it was rerun before. The old run stays as it is."
        }
    }
}

/// As the tabs of the lists have them.
fn states(action: &BulkAction) -> Vec<String> {
    let status = match action.run_status() {
        FunctionRunStatus::Unspecified => return action.job_states().map(JobState::word).collect(),
        FunctionRunStatus::Running if action.only_stuck => "stuck",
        FunctionRunStatus::Running => "running",
        FunctionRunStatus::Completed => "completed",
        FunctionRunStatus::Failed => "failed",
        FunctionRunStatus::Canceled => "canceled",
    };
    vec![status.to_owned()]
}

/// The page of the queue or the function.
pub(super) fn source_address(view: &View, action: &BulkAction) -> String {
    match &*action.function_id {
        _ if action.verb() == Verb::Continue => workflows_address(view, &action.workflow_query),
        _ if is_about_jobs(action) => view.link(["job-queues", &action.job_queue]),
        "" => view.link(["functions"]),
        id => view.link(["functions", id]),
    }
}

/// The list of what matches now.
pub(crate) fn list_address(view: &View, action: &BulkAction) -> String {
    if action.verb() == Verb::Continue {
        return source_address(view, action);
    }
    let mut states = states(action);
    let state = states.pop().filter(|_| states.is_empty()).unwrap_or_default();
    let filter: Values = work_filter::values_of(&action.filter.clone().unwrap_or_default());
    let tab = if is_about_jobs(action) { "state" } else { "status" };
    filter.with(tab, state).after(&source_address(view, action))
}

/// "The failed jobs of the queue mail, with the error timeout, ended since 14:00."
pub(crate) fn selection(view: &View, action: &BulkAction) -> Html {
    let states = states(action);
    let has_ended = |state: &String| ["completed", "failed", "canceled"].contains(&&**state);
    let is_of_workflows = action.verb() == Verb::Continue;
    let event = match (states.iter().all(has_ended), states.iter().any(has_ended)) {
        (true, _) => "ended",
        (false, true) => "ended or added",
        (false, false) if is_about_jobs(action) => "added",
        (false, false) => "created",
    };
    let source =
        |name: &str| html! { a href=(source_address(view, action)) { (name::shown(name, 200)) } };
    html! {
        @if is_of_workflows {
            "The workflows whose latest run has " b { "failed, timed out or was terminated" }
            @if !action.workflow_query.is_empty() { ", with " code { (name::shown(&action.workflow_query, 500)) } }
        } @else {
            "The " b { (states.join(" or ")) } " " (noun(action)) "s of "
            @if is_about_jobs(action) { "the queue " (source(&action.job_queue)) }
            @else if action.function_id.is_empty() { "all functions" }
            @else { "the function " (source(&action.function_id)) }
        }
        (work_filter::in_words(view, &action.filter.clone().unwrap_or_default(), event))
        @if !action.ids.is_empty() { ", with the ids " code { (name::shown(&action.ids.join(", "), 500)) } }
        @if !action.from_step.is_empty() { ", from the step " code { (name::shown(&action.from_step, 200)) } }
        "."
    }
}

/// Some targets, with links.
pub(crate) fn table(view: &View, action: &BulkAction, targets: &[BulkTarget]) -> Html {
    let address = |BulkTarget { id, run_id, .. }: &BulkTarget| match action.verb() {
        Verb::Continue => workflow_address(view, id, run_id),
        _ if is_about_jobs(action) => view.link(["job-queues", &action.job_queue, "jobs", id]),
        _ => view.link(["function-runs", id]),
    };
    let has_errors = targets.iter().any(|target| !target.error.is_empty());
    let has_times = targets.iter().any(|target| target.time.is_some());
    html! {
        table.cards {
            thead { tr {
                th { @if is_about_jobs(action) { "Job" } @else { "Run" } }
                @if has_errors { th { "Error" } }
                @if has_times { th.r { "When" } }
            } }
            tbody {
                @for target in targets {
                    tr {
                        td.all {
                            a href=(address(target)) {
                                b { (name::shown(&target.name, 100)) } " " span.id { (name::id(&target.id, 200)) }
                            }
                        }
                        @if has_errors { td.all { (name::shown(&target.error, 300)) } }
                        @if let Some(at) = time(target.time.as_ref()) { td.r.nw { (view.when(at)) } }
                    }
                }
            }
        }
    }
}

/// The steps that a continuation runs again.
pub(super) fn repeated(steps: &[RepeatedStep]) -> Html {
    html! {
        section id="repeated" {
            div.head { h2 { "What runs again" } }
            @if steps.is_empty() { p { "No step runs again, only the code of the workflows." } } @else {
                table.cards {
                    thead { tr { th { "Step" } th.r { "Times" } th.r { "Had succeeded" } } }
                    tbody {
                        @for step in steps {
                            tr {
                                td.all { b { (name::shown(&step.name, 100)) } }
                                td.r data-l="times" { (number(step.count)) }
                                td.r data-l="had succeeded" { (number(step.succeeded_count)) }
                            }
                        }
                    }
                }
            }
        }
    }
}
