//! One activity: what does it do now, and why does it not continue?

use crate::kit::account::WRITE;
use crate::kit::api::Failure;
use crate::kit::component::execution_failure::{causes, message};
use crate::kit::component::form::Typed;
use crate::kit::component::markdown;
use crate::kit::component::payload::{self, Room, empty_figure, figures};
use crate::kit::component::{copy, name, st, why};
use crate::kit::payloads::AnyMessage;
use crate::kit::view::View;
use crate::kit::words::{span, span_text, time};
use axum::response::Response;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, ExplainExecutionRequest, StreamAddress};
use proto::temporal::api::activity::v1::ActivityExecutionInfo;
use proto::temporal::api::activity::v1::activity_execution_outcome::Value;
use proto::temporal::api::common::v1::{Payloads, WorkflowExecution};
use proto::temporal::api::enums::v1::ActivityExecutionStatus;
use proto::temporal::api::failure::v1::Failure as ActivityFailure;
use proto::temporal::api::workflowservice::v1::{
    DescribeActivityExecutionRequest, DescribeActivityExecutionResponse,
};
use runbooks::Runbook;

use super::act::{confirmation, is_possible};
use super::state::{State, attempt};
use crate::frame::{MenuItem, Page};
use crate::pages::action::Action;
use crate::pages::streams::Streams;
use crate::pages::workflow::attempts;
use crate::pages::workflow::detail::retries;

/// Bytes that the page shows of each kind of data.
const ROOM: usize = 20_000;
/// The parts of the address `/namespaces/…/activities/ID/RUN_ID`.
pub(super) const ID: usize = 3;
pub(super) const RUN_ID: usize = 4;

pub(super) async fn latest(view: View, typed: Typed) -> Result<Response, Failure> {
    show(&view, &view.part(ID), "", &typed).await
}

pub(super) async fn run(view: View, typed: Typed) -> Result<Response, Failure> {
    let (id, run_id) = (view.part(ID), view.part(RUN_ID));
    if typed.has("data") {
        let mut found = describe(&view, &id, &run_id).await?;
        // If the codec server does not answer, the file has the data as it is stored.
        let _ = view.decode_all([&mut found as &mut dyn AnyMessage]).await;
        return download(&found, &typed);
    }
    show(&view, &id, &run_id, &typed).await
}

pub(super) async fn describe(
    view: &View,
    id: &str,
    run_id: &str,
) -> Result<DescribeActivityExecutionResponse, Failure> {
    let request = DescribeActivityExecutionRequest {
        namespace: view.namespace.clone(),
        activity_id: id.to_owned(),
        run_id: run_id.to_owned(),
        include_input: true,
        include_outcome: true,
        include_heartbeat_details: true,
        include_last_failure: true,
        ..Default::default()
    };
    view.call(request).await
}

/// `typed` may ask for an action, or say why it was refused.
pub(super) async fn show(
    view: &View,
    id: &str,
    run_id: &str,
    typed: &Typed,
) -> Result<Response, Failure> {
    let mut found = describe(view, id, run_id).await?;
    view.decode([&mut found as &mut dyn AnyMessage]).await;
    let info = found.info.clone().unwrap_or_default();
    let (activity_id, run_id) = (info.activity_id.clone(), info.run_id.clone());
    let owner = StreamAddress {
        activity_id: activity_id.clone(),
        run_id: run_id.clone(),
        ..Default::default()
    };
    let about = ExplainExecutionRequest { activity_id, run_id, ..Default::default() };
    let execution = WorkflowExecution { run_id: info.run_id.clone(), ..Default::default() };
    let (explanation, mut attempts, streams) = tokio::join!(
        view.explain(about),
        attempts::of_activity(view, execution, &info.activity_id),
        Streams::of(view, owner)
    );
    attempts::decode(view, std::iter::once(&mut attempts)).await;
    let next = time(info.next_attempt_schedule_time.as_ref()).filter(|next| *next > view.now);
    // Only the explanation knows whether a worker is there for it.
    let is_stuck = explanation.as_ref().is_some_and(|why| why.condition() == Condition::Stuck);
    let style = if is_stuck { State::Stuck } else { State::of(&info, view.now) }.style();
    let kind = info.activity_type.as_ref().map_or("", |kind| &kind.name);
    let address = view.link(["activities", &info.activity_id, &info.run_id]);
    let main = html! {
        p.crumb { a href=(view.link(["activities"])) { "Activities" } }
        div.row id="head" data-live {
            h1 { (name::shown(kind, 200)) " " span.id.soft { (name::shown(id, 1000)) } " " (copy(id, "activity id")) }
            (st(&style, style.word))
            @if view.may(WRITE) { span.row.end { (actions(&address, &info)) } }
        }
        (markdown::summary(info.user_metadata.as_ref()))
        (typed.problem())
        @if let Ok(action) = Action::read(typed.get("act")) { (confirmation(&address, action, &info, typed)) }
        @if let Some(explanation) = &explanation { (why(view, explanation, &[], Runbook::for_activity(explanation))) }
        (streams.section(view))
        div.cols.main {
            section.flow {
                (payloads("Data", &address, "input", found.input.as_ref()))
                (outcome(&found, &address))
                @if info.heartbeat_details.is_some() { (payloads("Last heartbeat", &address, "heartbeat", info.heartbeat_details.as_ref())) }
                @if !attempts.is_empty() {
                    section { h2 { "Attempts" } (attempts::table(view, &attempts, next.map(|next| (info.attempt, next)))) }
                }
            }
            section.box { (facts(view, &info)) }
        }
    };
    let title = format!("{} {}", style.word, text::cut(id, 100));
    let mut page = Page::new(MenuItem::Activities, title, main);
    page.execution = Some((info.activity_id, info.run_id));
    Ok(page.show(view).await)
}

/// The buttons for what the API can do in this state.
fn actions(address: &str, info: &ActivityExecutionInfo) -> Html {
    let possible = Action::ALL.into_iter().filter(|action| is_possible(*action, info.status()));
    html! {
        @for action in possible {
            a.btn.kill[action.is_final()] href={ (address) "?act=" (action.name()) } { (action.verb()) "…" }
        }
    }
}

fn outcome(found: &DescribeActivityExecutionResponse, address: &str) -> Html {
    let last = found.info.as_ref().and_then(|info| info.last_failure.as_ref());
    match found.outcome.as_ref().and_then(|outcome| outcome.value.as_ref()) {
        Some(Value::Result(result)) => payloads("Result", address, "result", Some(result)),
        Some(Value::Failure(failure)) => failed("Failure", failure),
        None => last.map_or_else(|| html! {}, |failure| failed("Last failure", failure)),
    }
}

/// A failure with its causes, as the worker has sent it.
fn failed(title: &str, failure: &ActivityFailure) -> Html {
    // A termination without a reason says nothing.
    let is_empty = message(failure).is_empty() && failure.stack_trace.is_empty();
    html! { @if !is_empty { section { h2 { (title) } ul.tree { (causes(failure, 0)) } } } }
}

fn payloads(title: &str, address: &str, part: &str, payloads: Option<&Payloads>) -> Html {
    let download = format!("{address}?data={part}");
    match payloads.filter(|payloads| !payloads.payloads.is_empty()) {
        Some(payloads) => figures(title, &payloads.payloads, &download, &Room::new(ROOM)),
        None => empty_figure(title, "none", ""),
    }
}

/// A payload as a file.
fn download(found: &DescribeActivityExecutionResponse, typed: &Typed) -> Result<Response, Failure> {
    let (part, index) = (typed.get("data"), typed.parsed::<usize>("index").unwrap_or(0));
    let payloads = match (part, found.outcome.as_ref().and_then(|outcome| outcome.value.as_ref())) {
        ("input", _) => found.input.as_ref(),
        ("heartbeat", _) => found.info.as_ref().and_then(|info| info.heartbeat_details.as_ref()),
        (_, Some(Value::Result(result))) => Some(result),
        _ => None,
    };
    let payload = payloads.and_then(|found| match typed.get("index") {
        "all" if found.payloads.len() > 1 => Some(payload::joined(&found.payloads)),
        _ => found.payloads.get(index).cloned(),
    });
    let missing = || Failure::new(Failure::NOT_FOUND, "this activity has no such data");
    Ok(payload::download(payload.ok_or_else(missing)?, part))
}

fn facts(view: &View, info: &ActivityExecutionInfo) -> Html {
    let policy = info.retry_policy.clone().unwrap_or_default();
    let spans = [
        ("Total timeout", &info.schedule_to_close_timeout),
        ("Attempt timeout", &info.start_to_close_timeout),
        ("Schedule-to-start timeout", &info.schedule_to_start_timeout),
        ("Heartbeat timeout", &info.heartbeat_timeout),
    ];
    let added = time(info.schedule_time.as_ref());
    let is_open = info.status() == ActivityExecutionStatus::Running;
    html! {
        dl.list {
            @if let Some(added) = added { dt { "Added" } dd { (view.when(added)) } }
            @if let Some(end) = time(info.close_time.as_ref()) { dt { "Ended" } dd { (view.when(end)) } }
            @if let (true, Some(end)) = (is_open, time(info.expiration_time.as_ref())) {
                dt { "Gives up" } dd { (view.when(end)) }
            }
            dt { "Queue" } dd { a href=(view.link(["task-queues", &info.task_queue])) { (info.task_queue) } }
            dt { "Attempts" } dd { (attempt(info)) }
            @if policy.initial_interval.is_some() {
                dt { "Retries" }
                dd { (retries(&policy)) }
            }
            @for (name, timeout) in spans {
                @let timeout = span(timeout.as_ref());
                @if !timeout.is_zero() { dt { (name) } dd { (span_text(timeout)) } }
            }
            @if !info.last_worker_identity.is_empty() { dt { "Worker" } dd { (info.last_worker_identity) } }
            @if let Some(beat) = time(info.last_heartbeat_time.as_ref()) { dt { "Heartbeat" } dd { (view.when(beat)) } }
            @if !info.canceled_reason.is_empty() { dt { "Canceled" } dd { (info.canceled_reason) } }
            dt { "Run" } dd { code { (info.run_id) } }
            @for (name, payload) in info.search_attributes.iter().flat_map(|found| &found.indexed_fields) {
                dt { (name) } dd { (text::cut(&payload::attribute(view, payload), 300)) }
            }
        }
    }
}
