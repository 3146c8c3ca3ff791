//! A cheap way to learn that nothing has changed: an open page asks for this text, and reads itself again only if it
//! differs.

use crate::kit::api::Failure;
use crate::kit::component::run_log::RunLog;
use crate::kit::view::View;
use axum::response::IntoResponse;
use maud::{Html, html};
use proto::temporal::api::workflowservice::v1::DescribeWorkflowExecutionResponse;

use super::target::Target;
use super::{Workflow, load};
use crate::pages::streams::Streams;

/// All that changes when something happens to a run. It costs one read of its state.
fn version(description: &DescribeWorkflowExecutionResponse) -> String {
    let info = description.workflow_execution_info.as_ref();
    let (length, status) = info.map_or((0, 0), |info| (info.history_length, info.status));
    let task = description.pending_workflow_task.as_ref().map_or(0, |task| task.attempt + 1);
    let activities = description.pending_activities.iter().map(|activity| {
        let paused = if activity.paused { "p" } else { "" };
        format!(".{}-{}{paused}", activity.attempt, activity.state)
    });
    let operations = description
        .pending_nexus_operations
        .iter()
        .map(|operation| format!(".{}", operation.attempt));
    // Only the first ones: a change of the others shows at the next full reading.
    format!("{length}-{status}-{task}{}", activities.chain(operations).take(50).collect::<String>())
}

pub(super) async fn get(view: View, target: Target) -> Result<impl IntoResponse, Failure> {
    let description = load::describe(&view, &target).await?;
    // A stream appears without an event, but only while the run is open.
    let streams = match is_open(&description) {
        true => Streams::of(&view, target.owner()).await.version(),
        false => String::new(),
    };
    Ok(version(&description) + &streams + &RunLog::end_now(&view, target.owner()).await)
}

fn is_open(description: &DescribeWorkflowExecutionResponse) -> bool {
    description.workflow_execution_info.as_ref().is_some_and(|info| info.close_time.is_none())
}

pub(super) fn marker(view: &View, workflow: &Workflow) -> Html {
    let address = workflow.target.page(view, ["version"]);
    let streams = match &workflow.streams {
        // No answer has this text, so the page is read again.
        streams if streams.are_late() => "-late".to_owned(),
        streams if is_open(&workflow.description) => streams.version(),
        _ => String::new(),
    };
    html! {
        span id="version" data-live hidden data-version={ (version(&workflow.description)) (streams) (workflow.log.end) } data-version-at=(address) {}
    }
}
