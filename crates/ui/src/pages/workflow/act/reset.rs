//! Reset: a new run begins with what happened before a step, and goes on from there.

use crate::kit::api::Failure;
use crate::kit::component::bulk_link::for_workflows;
use crate::kit::component::form::{Typed, once, request_id};
use crate::kit::component::payload::{first_value, inline, text};
use crate::kit::component::{execution_failure, icon, st, style};
use crate::kit::listing::filter::quoted;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::counted;
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, PreviewContinuationRequest};
use proto::temporal::api::enums::v1::{EventType, ResetReapplyExcludeType as Exclude};
use proto::temporal::api::workflowservice::v1::ResetWorkflowExecutionRequest;

use super::{done, page};
use crate::pages::workflow::steps::{Kind, Step, steps};
use crate::pages::workflow::target::Target;
use crate::pages::workflow::timeline::hint;
use crate::pages::workflow::{Workflow, decoding};

/// The latest steps; before them is the beginning.
const ROWS_MAX: usize = 60;
const TEXT_MAX: usize = 80;

/// A point to which the run can go back: where a workflow task ended.
#[derive(Debug)]
struct Point<'a> {
    event_id: i64,
    /// What the code started there.
    steps: Vec<&'a Step<'a>>,
}

/// What happens to a step if the run goes back to `event_id`.
#[derive(Debug, PartialEq, Eq)]
enum Fate {
    Kept,
    RunsAgain,
    WaitedFor,
}

fn fate(step: &Step<'_>, event_id: i64) -> Fate {
    let open = step.is_pending() || step.result_event_id > event_id;
    match step.kind {
        _ if step.decided >= event_id => Fate::RunsAgain,
        Kind::Activity | Kind::SdkStep if open => Fate::RunsAgain,
        _ if open => Fate::WaitedFor,
        _ => Fate::Kept,
    }
}

fn points<'a>(steps: &'a [Step<'a>]) -> Vec<Point<'a>> {
    let mut points: Vec<Point<'_>> = Vec::new();
    let mut started: Vec<_> = steps.iter().filter(|step| step.decided > 0).collect();
    started.sort_by_key(|step| step.event_id);
    for step in started {
        match points.last_mut() {
            Some(point) if point.event_id == step.decided => point.steps.push(step),
            _ => points.push(Point { event_id: step.decided, steps: vec![step] }),
        }
    }
    points
}

/// The point that a link names, or the one before the last step that has not succeeded. A link may name the step itself,
/// which comes just after its point.
fn chosen(points: &[Point<'_>], wanted: Option<i64>) -> i64 {
    let troubled =
        |point: &&Point<'_>| point.steps.iter().any(|step| step.condition != Condition::Completed);
    let found = match wanted {
        Some(wanted) => points.iter().rev().find(|point| point.event_id <= wanted),
        None => points.iter().rev().find(troubled),
    };
    found.or(points.last()).map_or(0, |point| point.event_id)
}

pub(super) async fn show(view: View, target: Target, typed: Typed) -> Result<Response, Failure> {
    let (view, target) = (&view, &target);
    let mut workflow = Workflow::read(view, target).await?;
    decoding::shown(view, &mut workflow, &mut None, &Values::default()).await;
    let found = steps(&workflow.events, Some(&workflow.description));
    let mut points = points(&found.all);
    let tasks = workflow
        .events
        .iter()
        .filter(|event| event.event_type() == EventType::WorkflowTaskCompleted);
    let ends: Vec<_> = tasks.map(|event| event.event_id).collect();
    // After the last step, only the code runs again.
    if let Some(last) =
        ends.last().filter(|last| points.last().is_none_or(|point| point.event_id < **last))
    {
        points.push(Point { event_id: *last, steps: Vec::new() });
    }
    let event_id = chosen(&points, typed.parsed("event"));
    // The latest points, or those from the chosen one on.
    let place = points.iter().position(|point| point.event_id == event_id).unwrap_or(0);
    let hidden = points.len().saturating_sub(ROWS_MAX).min(place);
    let beginning = ends.first().filter(|_| hidden > 0 && workflow.first.is_none());
    let after = |kind: Kind| {
        found.all.iter().filter(|step| step.kind == kind && step.event_id > event_id).count()
    };
    let first = typed.get("request").is_empty();
    let apply = |name: &str, label: &str, count: usize| {
        let note = if count == 0 {
            "There were none.".to_owned()
        } else {
            format!("{} came in after this point.", count)
        };
        html! {
            label.opt {
                input type="checkbox" name=(name) value="true" checked[if first { typed.get("without") != name } else { typed.has(name) }];
                " " span { (label) } small { (note) }
            }
        }
    };
    let effect = html! {
        (safer_way(view, target).await)
        p.note {
            "A new run starts with everything that happened before the point you choose, and continues from there. "
            @if workflow.close.is_some() { "The old run is left as it is." } @else {
                b { "The run that is open now is terminated." }
            }
        }
    };
    let form = html! {
        form.cols.main method="post" {
            section.flow {
                div.head { h2 { "Before which step?" } " " span.soft { "nothing has been changed yet" } }
                @if points.is_empty() {
                    div.none {
                        b { "There is no earlier point" } "The workflow's code has not completed a run yet."
                    }
                } @else {
                    table.cards {
                        thead { tr { th { span.sr { "Choice" } } th { "Step" } th { "Outcome" } th { "When" } th { "In the new run" } } }
                        tbody {
                            @if let Some(beginning) = beginning {
                                tr {
                                    td { (radio(*beginning, event_id, "the first step")) }
                                    td { b { "The first step" } } td {} td {} td {}
                                }
                            }
                            @for point in points.iter().skip(hidden).take(ROWS_MAX) { (rows(view, point, event_id)) }
                        }
                    }
                    p { button.btn name="preview" value="true" data-on-change { "Show the effect" } }
                }
                (summary(&found.all, event_id))
            }
            div.box.flow {
                fieldset.field {
                    legend { "Received after this point" }
                    (apply("signals", "Apply signals again", after(Kind::Signal)))
                    (apply("updates", "Apply updates again", after(Kind::Update)))
                }
                (typed.text("reason", "Reason", "Recorded in the new run's history."))
                p.row {
                    button.btn.go disabled[points.is_empty()] { "Reset to that step" }
                    a.btn href=(target.address(view)) { "Back" }
                }
                (once(&typed))
            }
        }
    };
    Ok(page(view, Some(target), "Continue from where?", &effect, &typed, &form).await)
}

/// What is safer than a reset. Nothing for a run that has not failed.
async fn safer_way(view: &View, target: &Target) -> Html {
    let request = PreviewContinuationRequest {
        namespace: view.namespace.clone(),
        workflow_id: target.id.clone(),
        run_id: target.run_id.clone(),
        ..Default::default()
    };
    let continuation = for_workflows(view, &format!("WorkflowId = {}", quoted(&target.id)));
    html! {
        @match view.call(request).await.map(|it| it.continuation.unwrap_or_default().risk) {
            Ok(risk) if risk.is_empty() => p.note.is-run id="continue" {
                a href=(continuation) { "Continue from the failed step" } " keeps all steps that have succeeded."
            },
            Ok(risk) => p.note.is-bad id="risk" {
                b { "A reset may do harm. " } (risk) " " a href=(target.address(view)) { "See what to do" }
            },
            Err(failure) if failure.is_already_there() => p.note.is-bad id="risk" {
                b { "This workflow has a later run, " } "which may have done the work."
            },
            Err(_) => {}
        }
    }
}

fn radio(event_id: i64, chosen: i64, name: &str) -> Html {
    html! {
        input type="radio" name="event" value=(event_id) aria-label={ "Before " (name) } checked[event_id == chosen];
    }
}

/// Steps that began together have one point, so only the first of them can be chosen.
fn rows(view: &View, point: &Point<'_>, chosen: i64) -> Html {
    html! {
        @if point.steps.is_empty() {
            tr aria-selected=[(point.event_id == chosen).then_some("true")] {
                td { (radio(point.event_id, chosen, "the end")) }
                td.all { b { "After the last step" } " " span.soft { "only the workflow's code runs again" } }
                td {} td {} td {}
            }
        }
        @for (index, step) in point.steps.iter().enumerate() {
            tr aria-selected=[(point.event_id == chosen).then_some("true")] {
                td { @if index == 0 { (radio(point.event_id, chosen, &text::cut(&step.name, TEXT_MAX))) } }
                td { b { (text::cut(&step.name, TEXT_MAX)) } " " span.soft { (hint(step)) } }
                td { (outcome(step)) }
                td.nw { (view.when(step.start)) }
                td {
                    @match fate(step, chosen) {
                        Fate::Kept => span.st.is-ok { (icon("s-ok")) "kept" },
                        Fate::RunsAgain => span.st.is-run { b.c { (icon("s-retry")) " runs again" } },
                        Fate::WaitedFor => span.st.is-off { (icon("s-wait")) "waited for" },
                    }
                }
            }
        }
    }
}

fn outcome(step: &Step<'_>) -> Html {
    let style = style(step.condition);
    let failure = step.failure.filter(|_| step.condition != Condition::Completed);
    let cause = failure.map(|failure| execution_failure::kind(execution_failure::root(failure)));
    let value = step.result.first().and_then(text).and_then(first_value).map(ToOwned::to_owned);
    let word = cause.or(value).unwrap_or_else(|| style.word.to_owned());
    st(&style, text::cut(&word, TEXT_MAX))
}

/// What runs again, in a sentence.
fn summary(steps: &[Step<'_>], event_id: i64) -> Html {
    let again: Vec<_> = steps
        .iter()
        .filter(|step| step.decided > 0 && fate(step, event_id) == Fate::RunsAgain)
        .collect();
    html! {
        p.note.is-run {
            @match again.as_slice() {
                [] => "No step runs again, only the workflow's code.",
                [step] => {
                    b { (text::cut(&step.name, TEXT_MAX)) } " runs again"
                    @if let Some(input) = step.input.first() { " with " (inline(input, 2 * TEXT_MAX)) }
                    ". Then the workflow's code continues."
                },
                [first, ..] => {
                    b { (text::cut(&first.name, TEXT_MAX)) } " and " (counted((again.len() - 1) as i64, "more step"))
                    " can run again, if the code starts them again."
                },
            }
        }
    }
}

pub(super) async fn act(view: View, target: Target, mut typed: Typed) -> Result<Response, Failure> {
    if typed.has("preview") {
        return show(view, target, typed).await;
    }
    let excluded = [("signals", Exclude::Signal), ("updates", Exclude::Update)];
    let excluded =
        excluded.into_iter().filter(|(name, _)| !typed.has(name)).map(|(_, kind)| kind as i32);
    let request = ResetWorkflowExecutionRequest {
        namespace: view.namespace.clone(),
        workflow_execution: Some(target.execution()),
        reason: typed.get("reason").to_owned(),
        workflow_task_finish_event_id: typed.parsed("event").unwrap_or(0),
        request_id: request_id(&typed),
        reset_reapply_exclude_types: excluded.collect(),
        identity: view.identity(),
        ..ResetWorkflowExecutionRequest::default()
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(reset) => Ok(done(&view, &Target { run_id: reset.run_id, ..target }, "")),
        None => show(view, target, typed).await,
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    fn step(event_id: i64, decided: i64, result_event_id: i64) -> Step<'static> {
        let mut step = Step::new(Kind::Activity, "x", Timestamp::UNIX_EPOCH);
        (step.event_id, step.decided, step.result_event_id) = (event_id, decided, result_event_id);
        step.end = (result_event_id > 0).then_some(Timestamp::UNIX_EPOCH);
        step.condition = if result_event_id > 0 { Condition::Completed } else { Condition::Stuck };
        step
    }

    #[test]
    fn steps_before_the_point_are_kept_if_they_had_ended() {
        let steps = [step(5, 4, 7), step(6, 4, 30), step(11, 10, 13), step(17, 16, 0)];
        let points = points(&steps);
        let ids: Vec<_> = points.iter().map(|point| (point.event_id, point.steps.len())).collect();
        assert_eq!(ids, [(4, 2), (10, 1), (16, 1)]);
        let found = [None, Some(4), Some(11)].map(|wanted| chosen(&points, wanted));
        assert_eq!(found, [16, 4, 10]);
        let fates: Vec<_> = steps.iter().map(|step| fate(step, 16)).collect();
        assert_eq!(fates, [Fate::Kept, Fate::RunsAgain, Fate::Kept, Fate::RunsAgain]);
    }
}
