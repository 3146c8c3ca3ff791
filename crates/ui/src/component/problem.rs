//! A problem that several executions share.

use maud::{Markup, html};
use proto::steadfast::api::v1::link::Target;
use proto::steadfast::api::v1::{Level, Problem, Reason};

use super::{level_icon, text, workflow_address};
use crate::runbook::Runbook;
use crate::values::Values;
use crate::view::View;

/// An entry of a `ul.prob`.
pub(crate) fn shown(view: &View, problem: &Problem) -> Markup {
    let class = match problem.level() {
        Level::Error => "is-bad",
        Level::Warning => "is-warn",
        _ => "is-off",
    };
    html! {
        li class=(class) {
            (level_icon(problem.level()))
            div { p { (text(view, problem.sentence.as_ref())) } p { (text(view, problem.detail.as_ref())) } }
            div.row { (buttons(view, problem)) }
        }
    }
}

fn buttons(view: &View, problem: &Problem) -> Markup {
    let example = problem.example.as_ref().filter(|run| !run.workflow_id.is_empty());
    let why = match (&problem.schedule_id[..], example, &problem.task_queue[..]) {
        _ if !problem.job_queue.is_empty() => Some(view.link(["job-queues", &problem.job_queue])),
        _ if !problem.function_id.is_empty() => {
            Some(view.link(["functions", &problem.function_id]))
        }
        ("", Some(run), _) => Some(workflow_address(view, &run.workflow_id, &run.run_id)),
        ("", None, "") => None,
        ("", None, queue) => Some(view.link(["task-queues", queue])),
        (schedule, ..) => Some(view.link(["schedules", schedule])),
    };
    let fails = problem.reason() == Reason::ActivityFails;
    let texts = [&problem.sentence, &problem.detail].into_iter().flatten();
    let links =
        texts.flat_map(|text| &text.spans).filter_map(|span| span.link.as_ref()?.target.as_ref());
    let deployment = links.into_iter().find_map(|target| match target {
        Target::WorkerDeployment(name) => Some(view.link(["worker-deployments", name])),
        _ => None,
    });
    let runbook = Runbook::for_problem(problem.reason());
    html! {
        @if let Some(why) = why { a.btn href=(why) { "Why?" } }
        @if let Some(deployment) = deployment { a.btn href=(deployment) { "Its builds" } }
        @if fails && !problem.query.is_empty() {
            @let all = [("about", "workflows"), ("all", "1"), ("action", "retry"), ("query", &problem.query[..])];
            a.btn href=(Values::of(all).after(&view.link(["start-batch-operation"]))) { "Retry all…" }
        }
        a.btn href=(runbook.path()) title=(runbook.title()) { "Runbook" }
    }
}
