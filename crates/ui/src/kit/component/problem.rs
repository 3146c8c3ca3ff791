//! A problem that several executions share, and the buttons for actions on jobs and functions.

use maud::{Html, html};
use proto::steadfast::api::v1::{
    Action, ActionKind, ClusterProblem, Explanation, Level, Problem, Reason,
};

use super::bulk_link;
use super::{level_icon, recurring, text, work_filter, work_type, workflow_address};
use crate::kit::values::Values;
use crate::kit::view::View;
use runbooks::Runbook;

/// An entry of a `ul.prob`.
pub(crate) fn shown(view: &View, problem: &Problem) -> Html {
    let runbook = Runbook::for_listed(problem).filter(|_| needs_attention(problem));
    let class = match problem.level() {
        Level::Error => "is-bad",
        Level::Warning => "is-warn",
        _ => "is-off",
    };
    html! {
        li class=(class) {
            (level_icon(problem.level()))
            div {
                p { (text(view, problem.sentence.as_ref())) }
                p {
                    (text(view, problem.detail.as_ref()))
                    @if let Some(runbook) = runbook { " " a href=(runbook.path()) title=(runbook.title()) { "Runbook" } }
                }
            }
            div.row { (buttons(view, problem)) }
        }
    }
}

/// What to do about a problem of the server. The API puts commands between backticks.
pub(crate) fn advice(problem: &ClusterProblem) -> Html {
    html! {
        @for (index, part) in problem.advice.split('`').enumerate() {
            @if index % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

/// Whether somebody should look. Limits and pauses that work as designed need no attention.
pub(crate) fn needs_attention(problem: &Problem) -> bool {
    problem.level() != Level::Info
}

/// The page that explains a problem.
pub(crate) fn explaining_page(view: &View, problem: &Problem) -> Option<String> {
    if let Some(key) = &problem.recurring {
        return Some(recurring::address(view, key));
    }
    if !problem.crontab.is_empty() {
        return Some(view.link(["crontabs", &problem.crontab]));
    }
    let Problem { job_queue, job_id, function_id, function_run_id, .. } = problem;
    let example = problem.example.as_ref().filter(|run| !run.workflow_id.is_empty());
    let is_of_one_job =
        matches!(problem.reason(), Reason::DeadFlow | Reason::JobFails) && !job_id.is_empty();
    Some(match (&problem.schedule_id[..], example, &problem.task_queue[..]) {
        _ if is_of_one_job => view.link(["job-queues", job_queue, "jobs", job_id]),
        _ if !job_queue.is_empty() => view.link(["job-queues", job_queue]),
        _ if !problem.event_name.is_empty() => {
            Values::of([("name", &*problem.event_name)]).after(&view.link(["events"]))
        }
        _ if !function_run_id.is_empty() => view.link(["function-runs", function_run_id]),
        _ if !function_id.is_empty() => view.link(["functions", function_id]),
        ("", Some(run), _) => workflow_address(view, &run.workflow_id, &run.run_id),
        ("", None, "") => return None,
        ("", None, queue) => view.link(["task-queues", queue]),
        (schedule, ..) => view.link(["schedules", schedule]),
    })
}

/// The page that confirms an action on all that have a problem, and the words of its button.
pub(crate) fn action_on_all(view: &View, problem: &Problem) -> Option<(String, &'static str)> {
    let Problem { query, job_queue, function_id, error, .. } = problem;
    let with_error = work_filter::of_group(error, true);
    Some(match problem.reason() {
        // Without the type of an activity, a step of the small SDK fails. Only its worker retries that.
        Reason::ActivityFails if !query.is_empty() && !problem.activity_type.is_empty() => {
            let all = [("about", "workflows"), ("all", "1"), ("action", "retry"), ("query", query)];
            (Values::of(all).after(&view.link(["start-batch-operation"])), "Retry these…")
        }
        // Without an example, the queue has not kept the jobs.
        Reason::JobsFailed if !problem.job_id.is_empty() => {
            (bulk_link::for_jobs(view, job_queue, "retry-all", &with_error), "Retry these…")
        }
        Reason::FunctionFails if problem.level() == Level::Error && !error.is_empty() => (
            bulk_link::to_continue_runs(view, function_id, &with_error.with("status", "Failed")),
            "Continue these…",
        ),
        Reason::TimedOut if !function_id.is_empty() && !error.is_empty() => (
            bulk_link::to_continue_runs(view, function_id, &with_error.with("status", "Canceled")),
            "Continue these…",
        ),
        Reason::Failed | Reason::TimedOut if !query.is_empty() => {
            (bulk_link::for_workflows(view, query), "Continue these…")
        }
        Reason::Paused if !function_id.is_empty() => {
            (view.link(["functions", function_id, "resume"]), "Resume…")
        }
        _ => return None,
    })
}

/// Only the remedy is a button. The page behind "Why?" has all other actions.
fn buttons(view: &View, problem: &Problem) -> Html {
    html! {
        (mark_link(view, problem))
        @if let Some((address, words)) = action_on_all(view, problem) { a.btn href=(address) { (words) } }
        @if let Some(why) = explaining_page(view, problem) { a href=(why) { "Why?" } }
    }
}

/// The link that marks its error as expected, if that is possible.
pub(crate) fn mark_link(view: &View, problem: &Problem) -> Html {
    let markable =
        problem.error_key.as_ref().and_then(|key| Some((work_type::of_key(key)?, &key.error)));
    html! { @if let Some((work, error)) = markable { (work_type::mark_link(view, work, error)) } }
}

/// Whether an action is for the subject of this page, whose title has the same button.
fn is_beside_title(view: &View, action: &Action) -> bool {
    let job = action.job.clone().unwrap_or_default();
    let page = match action.kind() {
        ActionKind::RetryJob | ActionKind::PromoteJob => {
            view.link(["job-queues", &job.queue, "jobs", &job.id])
        }
        ActionKind::ResumeJobQueue => view.link(["job-queues", &job.queue]),
        ActionKind::ResumeFunction => view.link(["functions", &action.name]),
        ActionKind::RerunFunction | ActionKind::CancelFunctionRun => {
            view.link(["function-runs", &action.name])
        }
        _ => return false,
    };
    view.address.split('?').next() == Some(&page)
}

/// The [`action_button`] of each next step.
pub(crate) fn action_buttons(view: &View, explained: &Explanation) -> Vec<Html> {
    let actions = explained.next_steps.iter().map(|step| step.action.as_ref());
    actions.map(|action| action.map(|it| action_button(view, it)).unwrap_or_default()).collect()
}

/// The button for an action on a job, a job queue, a function or a run of one. Nothing for other actions.
pub(crate) fn action_button(view: &View, action: &Action) -> Html {
    let (job, name) = (action.job.clone().unwrap_or_default(), action.name.as_str());
    let change = |act: &str, id: &str| {
        Values::of([("act", act), ("id", id)]).after(&view.link([
            "job-queues",
            &job.queue,
            "change",
        ]))
    };
    let (address, words) = match action.kind() {
        _ if is_beside_title(view, action) => return html! {},
        ActionKind::RetryJob => (change("retry", &job.id), "Retry job…"),
        ActionKind::PromoteJob => (change("promote", &job.id), "Promote…"),
        ActionKind::ResumeJobQueue => (change("resume", ""), "Resume queue…"),
        ActionKind::RetryFailedJobs => (
            bulk_link::for_jobs(
                view,
                &job.queue,
                "retry-all",
                &work_filter::of_group(name, !action.value.is_empty()),
            ),
            "Retry these…",
        ),
        ActionKind::ResumeFunction => {
            (view.link(["functions", name, "resume"]), "Resume function…")
        }
        ActionKind::RerunFunction => (view.link(["function-runs", name, "rerun"]), "Rerun…"),
        ActionKind::ContinueFunctionRun => {
            let run = Values::of([("act", "replay"), ("id", name), ("from", "failed")]);
            (run.after(&view.link(["start-bulk-action"])), "Continue…")
        }
        ActionKind::CancelFunctionRun => {
            (view.link(["function-runs", name, "cancel"]), "Cancel run…")
        }
        _ => return html! {},
    };
    html! { a.btn href=(address) { (words) } }
}
