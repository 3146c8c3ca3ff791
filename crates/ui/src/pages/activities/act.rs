//! What one can do with an activity: the effect first, then the call.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::view::View;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::temporal::api::activity::v1::ActivityExecutionInfo;
use proto::temporal::api::common::v1::{Payloads, WorkflowExecution};
use proto::temporal::api::enums::v1::ActivityExecutionStatus;
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::StartActivityExecutionRequest;
use uuid::Uuid;

use super::activity;
use crate::pages::action::Action;

pub(super) fn is_possible(action: Action, status: ActivityExecutionStatus) -> bool {
    let is_paused = status == ActivityExecutionStatus::Paused;
    let is_open = status == ActivityExecutionStatus::Running || is_paused;
    match action {
        Action::Retry | Action::Pause => is_open && !is_paused,
        Action::Unpause => is_paused,
        Action::StartAgain => !is_open,
        Action::Cancel | Action::Terminate => is_open,
        Action::Delete => true,
        Action::Signal | Action::Reset => false,
    }
}

fn effect(action: Action) -> &'static str {
    match action {
        Action::Retry => {
            "If it waits for its next attempt, that begins immediately. Its attempts count from 1 again. An attempt that \
             runs now is not stopped."
        }
        Action::StartAgain => {
            "A new run with the same id, data and options begins. The result of this run stays."
        }
        Action::Pause => {
            "No new attempt begins until it is resumed. An attempt that runs now is not stopped."
        }
        Action::Unpause => "It continues with its next attempt.",
        Action::Cancel => {
            "If it waits, it ends at once. A worker that is busy with it learns of it with its next heartbeat."
        }
        Action::Terminate => {
            "It ends immediately. A worker that is busy with it is not told. This cannot be undone."
        }
        Action::Delete => {
            "Its data and its result are deleted. If it still runs, it is terminated first. This cannot be undone."
        }
        Action::Signal | Action::Reset => "",
    }
}

/// Says what the action does, and carries it out when the visitor confirms.
pub(super) fn confirmation(
    address: &str,
    action: Action,
    info: &ActivityExecutionInfo,
    typed: &Typed,
) -> Html {
    if !is_possible(action, info.status()) {
        return html! { p.note { "It is too late for this: the activity has changed in the meantime." } };
    }
    let has_reason =
        matches!(action, Action::Pause | Action::Unpause | Action::Cancel | Action::Terminate);
    // "Cancel" alone would read as the way back.
    let button = if action == Action::Cancel { "Cancel activity" } else { action.verb() };
    html! {
        form.box.flow method="post" action=(address) {
            input type="hidden" name="act" value=(action.name());
            p { b { (action.verb()) "? " } (effect(action)) }
            @if has_reason { (typed.text("reason", "Reason", "")) }
            (buttons(action.class(), button, address))
        }
    }
}

pub(super) async fn act(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let (id, run_id) = (view.part(activity::ID), view.part(activity::RUN_ID));
    let action = Action::read(typed.get("act"))?;
    let execution = WorkflowExecution { run_id: run_id.clone(), ..Default::default() };
    let request_id = Uuid::new_v4().to_string();
    let done = match action {
        Action::StartAgain => start_again(&view, &id, &run_id).await,
        _ => action.on_activity(&view, execution, &id, typed.get("reason"), request_id).await,
    };
    if let Err(failure) = done {
        typed.refused(&failure);
        return activity::show(&view, &id, &run_id, &typed).await;
    }
    let address = match action {
        Action::Delete => view.link(["activities"]),
        Action::StartAgain => view.link(["activities", &id]),
        _ => view.link(["activities", &id, &run_id]),
    };
    Ok(Redirect::to(&address).into_response())
}

async fn start_again(view: &View, id: &str, run_id: &str) -> Result<(), Failure> {
    let found = activity::describe(view, id, run_id).await?;
    view.call(again(view, found.info.unwrap_or_default(), found.input)).await.map(drop)
}

/// The same activity once more, with all of its options except the delay.
fn again(
    view: &View,
    info: ActivityExecutionInfo,
    input: Option<Payloads>,
) -> StartActivityExecutionRequest {
    StartActivityExecutionRequest {
        namespace: view.namespace.clone(),
        identity: view.identity(),
        request_id: Uuid::new_v4().to_string(),
        activity_id: info.activity_id,
        activity_type: info.activity_type,
        task_queue: Some(TaskQueue { name: info.task_queue, ..Default::default() }),
        schedule_to_close_timeout: info.schedule_to_close_timeout,
        schedule_to_start_timeout: info.schedule_to_start_timeout,
        start_to_close_timeout: info.start_to_close_timeout,
        heartbeat_timeout: info.heartbeat_timeout,
        retry_policy: info.retry_policy,
        input,
        search_attributes: info.search_attributes,
        header: info.header,
        user_metadata: info.user_metadata,
        priority: info.priority,
        ..Default::default()
    }
}
