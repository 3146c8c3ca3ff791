//! Workflows that return the signals which their worker has seen. A failover may lose any of them, and any request may find its run
//! gone. But each result must follow from the history that stays (docs/internals/simulation.md#failovers).

use std::sync::Arc;

use client::{parts, payload};
use futures_util::future::join_all;
use proto::temporal::api::enums::v1::{EventType, WorkflowTaskFailedCause};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::ResetWorkflowExecutionRequest;
use workloads::api::NAMESPACE;
use workloads::workflows::{Plan, start};

use super::caching_worker::{self, Account, LAST};
use super::sdk::Sdk;
use super::{await_end, create};
use crate::cluster::Cluster;
use crate::scheduler::{self, Millis, sleep};
use crate::{chance, trace};

const IDS: [&str; 4] = ["account-0", "account-1", "account-2", "account-3"];

pub(crate) struct Accounts(Sdk);

impl Accounts {
    /// Also starts their workers.
    pub(crate) fn new(cluster: &Arc<Cluster>) -> Self {
        let sdk = Sdk::new(cluster, NAMESPACE);
        (0..chance::within(1..4))
            .for_each(|number| caching_worker::start(sdk.clone(), format!("worker-{number}")));
        Self(sdk)
    }

    /// Sends signals until a time.
    pub(crate) async fn pay(&self, until: Millis) {
        let pay = |id: &'static str| async move {
            while scheduler::now() < until {
                let signal = workloads::api::signal(id, &format!("at-{}", scheduler::now()), None);
                if self.0.call(id, &signal).await.is_err() {
                    drop(self.0.call(id, &start(NAMESPACE, &Plan::new(id, Vec::new()))).await);
                }
                sleep(chance::within(1..1_000)).await;
            }
        };
        join_all(IDS.map(pay)).await;
    }

    /// Resets a workflow to any of its tasks, if the server agrees.
    pub(crate) async fn reset_any(&self) {
        let id = chance::one_of(&IDS);
        let mut tasks = self.0.try_history(&self.0.namespace, id, "").await.unwrap_or_default();
        tasks.retain(|event| event.event_type() == EventType::WorkflowTaskCompleted);
        if tasks.is_empty() {
            return;
        }
        let request = ResetWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            workflow_execution: parts::execution(id, ""),
            reason: String::from("the operator wants it"),
            workflow_task_finish_event_id: tasks[chance::index(tasks.len())].event_id,
            request_id: parts::request_id(),
            ..Default::default()
        };
        if self.0.call(id, &request).await.is_ok() {
            trace::count("resets by the operator");
        }
    }

    /// Ends the workflows after the last fault, and checks them.
    pub(crate) async fn close(&self) {
        let close = |id: &'static str| async move {
            create(&self.0, id, &start(NAMESPACE, &Plan::new(id, Vec::new()))).await;
            self.0.must(id, &workloads::api::signal(id, LAST, None)).await;
            await_end(&self.0, id).await;
            check(id, &self.0.history(&self.0.namespace, id, "").await.unwrap_or_default());
        };
        join_all(IDS.map(close)).await;
    }
}

fn check(id: &str, events: &[HistoryEvent]) {
    let (mut replayed, mut result) = (Account::default(), None);
    replayed.apply(events, i64::MAX);
    for attributes in events.iter().filter_map(|event| event.attributes.as_ref()) {
        match attributes {
            Attributes::WorkflowExecutionCompletedEventAttributes(close) => {
                result = payload::to_json::<Vec<String>>(close.result.as_ref());
            }
            Attributes::WorkflowTaskFailedEventAttributes(task)
                if task.cause() == WorkflowTaskFailedCause::FailoverCloseCommand =>
            {
                trace::count("completions refused after a loss");
            }
            _ => {}
        }
    }
    trace::count("results compared with their histories");
    let mut problems = workloads::check::history::check(events);
    if result.as_ref() != Some(&replayed.signals) {
        problems.push(format!(
            "its result is {result:?}, but its history gives {:?}",
            replayed.signals
        ));
    }
    problems.iter().for_each(|problem| trace::problem(format_args!("{id}: {problem}")));
}
