//! Features around workflows. Each has its own client, records what the server has acknowledged, and checks this at the end.
//!
//! - [`updates`], [`resets`], [`batches`], [`nexus`], [`standalone`], [`entities`]: the features.
//! - [`mod@decide`], [`entity_types`]: what their workflow types do.

mod batches;
mod decide;
mod entities;
mod entity_types;
mod nexus;
mod resets;
mod standalone;
mod updates;

use client::payload;
use proto::temporal::api::common::v1::{Payloads, WorkflowType};
use proto::temporal::api::enums::v1::WorkflowIdReusePolicy;
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::workflowservice::v1::StartWorkflowExecutionRequest;

pub use self::decide::ECHO;
pub(super) use self::decide::decide;
use super::Histories;
use super::context::Context;
use super::decide::{QUEUE, TASK_TIME};
use crate::api;

/// The signal that ends a workflow.
const END: &str = "end";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    Updates { count: u64 },
    Resets,
    Batches { targets: usize },
    Nexus,
    StandaloneActivities,
    Entities,
}

impl Feature {
    pub(super) async fn play(self, context: &Context, mark: &str) -> Option<()> {
        match self {
            Self::Updates { count } => updates::play(context, mark, count).await,
            Self::Resets => resets::play(context, mark).await,
            Self::Batches { targets } => batches::play(context, mark, targets).await,
            Self::Nexus => nexus::play(context, mark).await,
            Self::StandaloneActivities => standalone::play(context, mark).await,
            Self::Entities => entities::play(context, mark).await,
        }
    }

    pub(super) async fn work(self, context: &Context) {
        match self {
            Self::Nexus => nexus::run_handler(context).await,
            Self::StandaloneActivities => standalone::run_worker(context).await,
            Self::Updates { .. } | Self::Resets | Self::Batches { .. } | Self::Entities => {}
        }
    }
}

/// Checks that the data agrees with what the server has acknowledged.
pub(super) async fn verify(context: &Context, histories: &Histories) -> Option<()> {
    updates::verify(context, histories);
    resets::verify(context, histories);
    batches::verify(context, histories);
    nexus::verify(context, histories);
    entities::verify(context, histories);
    standalone::verify(context).await
}

/// The workflow id and the history of each run whose workflow id begins with `prefix`.
fn runs_of<'h>(
    histories: &'h Histories,
    prefix: &str,
) -> impl Iterator<Item = (&'h String, &'h Vec<HistoryEvent>)> {
    let workflows = histories.iter().filter(move |(id, _)| id.starts_with(prefix));
    workflows.flat_map(|(id, runs)| runs.values().map(move |events| (id, events)))
}

fn request(
    context: &Context,
    kind: &str,
    id: &str,
    input: Option<Payloads>,
) -> StartWorkflowExecutionRequest {
    StartWorkflowExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_type: Some(WorkflowType { name: kind.to_owned() }),
        workflow_task_timeout: api::millis_of(TASK_TIME),
        // A try without an answer may arrive after the end of the workflow.
        workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
        ..api::start(QUEUE, id, input)
    }
}

/// Returns the run id.
async fn start_workflow(context: &Context, kind: &str, id: &str) -> Option<String> {
    let request = request(context, kind, id, Some(payload::of_json(&id)));
    Some(context.must(id, &request).await?.run_id)
}

/// A run recognises a repeated signal also after its end.
async fn send(context: &Context, id: &str, name: &str) {
    context.must(id, &context.signal(id, name, None)).await;
}

/// Waits until the current run of a workflow has closed, and returns its close event.
async fn ended(context: &Context, id: &str) -> Option<HistoryEvent> {
    match context.close_event(id, "").await {
        Ok(event) => Some(event),
        Err(status) => context.fail(id, format_args!("the wait for its end failed: {status}")),
    }
}
