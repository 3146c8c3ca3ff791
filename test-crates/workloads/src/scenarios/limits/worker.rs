//! A worker for the workflows and activities that limit rules cover. It records when each certainly had a permit.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use client::{parts, payload};
use proto::temporal::api::command::v1::{
    Command, ContinueAsNewWorkflowExecutionCommandAttributes, ScheduleActivityTaskCommandAttributes,
};
use proto::temporal::api::common::v1::{ActivityType, RetryPolicy};
use proto::temporal::api::history::v1::HistoryEvent;
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::workflowservice::v1::*;
use serde::{Deserialize, Serialize};
use tonic::Code;

use crate::api;
use crate::scenarios::NAMESPACE;
use crate::scenarios::permits::Held;
use crate::world::{Caller, Millis, lock};

pub(super) const QUEUE: &str = "limited";
/// The type of the workflows and the activities with a concurrency limit.
pub(super) const LIMITED: &str = "Limited";
/// The type of the activities with a rate.
pub(super) const PACED: &str = "Paced";
/// The timeout of a workflow task, and of an activity's attempt.
pub(super) const TASK_TIME: Millis = 2_000;

/// The input of a workflow, and of its activities.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Plan {
    /// The rules read it.
    pub(super) key: String,
    /// The types of the activities, which all begin at once.
    pub(super) activities: Vec<String>,
    /// Whether the first attempt of each fails.
    pub(super) fails_once: bool,
    pub(super) end: End,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum End {
    #[default]
    Complete,
    /// The next run completes at once.
    ContinueAsNew,
    /// It waits until a client terminates it.
    Never,
}

#[derive(Default)]
pub(super) struct Ledger {
    /// When a worker first got a task of each workflow.
    pub(super) begun: BTreeMap<String, Millis>,
    /// When somebody first asked the server to end it.
    ending: BTreeMap<String, Millis>,
    /// The attempts whose reports the server has acknowledged, by the type of their activity.
    pub(super) attempts: BTreeMap<String, Vec<Held>>,
    /// When each attempt of [`PACED`] began, by key.
    pub(super) paced: BTreeMap<String, Vec<Millis>>,
}

impl Ledger {
    pub(super) fn note_ending(&mut self, id: &str, now: Millis) {
        self.ending.entry(id.to_owned()).or_insert(now);
    }

    pub(super) fn permit_of(&self, id: &str, key: &str) -> Option<Held> {
        let time = *self.begun.get(id)?..*self.ending.get(id)?;
        Some(Held { key: key.to_owned(), holder: id.to_owned(), time })
    }
}

/// Cheap to clone.
#[derive(Clone)]
pub(super) struct Worker {
    pub(super) caller: Caller,
    pub(super) ledger: Arc<Mutex<Ledger>>,
}

impl Worker {
    pub(super) async fn poll_workflow_tasks(&self) {
        let request = PollWorkflowTaskQueueRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::poll_workflow(parts::queue(QUEUE), "worker")
        };
        while let Some(task) = self.caller.must(QUEUE, &request).await {
            if !task.task_token.is_empty() {
                tokio::spawn(self.clone().run_workflow_task(task));
            }
        }
    }

    pub(super) async fn poll_activities(&self) {
        let request = PollActivityTaskQueueRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::poll_activity(QUEUE, "worker")
        };
        while let Some(task) = self.caller.must(QUEUE, &request).await {
            if !task.task_token.is_empty() {
                tokio::spawn(self.clone().run_activity(task));
            }
        }
    }

    async fn run_workflow_task(self, task: PollWorkflowTaskQueueResponse) {
        let id = task.workflow_execution.unwrap_or_default().workflow_id;
        lock(&self.ledger).begun.entry(id.clone()).or_insert(self.caller.now());
        self.caller.sleep(self.caller.one_of(&[1, 50])).await;
        let (commands, completes) = decide(&task.history.unwrap_or_default().events);
        if completes {
            lock(&self.ledger).note_ending(&id, self.caller.now());
        }
        let request = RespondWorkflowTaskCompletedRequest {
            namespace: NAMESPACE.to_owned(),
            ..api::completion(task.task_token, commands)
        };
        self.caller.may(&id, &request, Code::NotFound).await;
    }

    async fn run_activity(self, task: PollActivityTaskQueueResponse) {
        let (caller, began) = (&self.caller, self.caller.now());
        let plan: Plan = payload::to_json(task.input.as_ref()).unwrap_or_default();
        let kind = task.activity_type.unwrap_or_default().name;
        let holder = format!("attempt {} of {}", task.attempt, task.activity_id);
        if kind == PACED {
            lock(&self.ledger).paced.entry(plan.key.clone()).or_default().push(began);
        }
        caller.sleep(caller.one_of(&[1, 50, 150])).await;
        let (namespace, task_token, time) =
            (NAMESPACE.to_owned(), task.task_token, began..caller.now());
        let is_acknowledged = if plan.fails_once && task.attempt == 1 {
            let failure = Some(api::application_failure("as planned"));
            let request = RespondActivityTaskFailedRequest {
                namespace,
                task_token,
                failure,
                ..Default::default()
            };
            caller.may(&holder, &request, Code::NotFound).await
        } else {
            let request =
                RespondActivityTaskCompletedRequest { namespace, task_token, ..Default::default() };
            caller.may(&holder, &request, Code::NotFound).await
        };
        if is_acknowledged == Some(true) {
            lock(&self.ledger).attempts.entry(kind).or_default().push(Held {
                key: plan.key,
                holder,
                time,
            });
        }
    }
}

/// The commands of a workflow task, and whether they complete the workflow.
fn decide(events: &[HistoryEvent]) -> (Vec<Command>, bool) {
    let (mut plan, mut id, mut scheduled, mut completed) = (Plan::default(), "", 0, 0);
    for event in events {
        match &event.attributes {
            Some(A::WorkflowExecutionStartedEventAttributes(started)) => {
                plan = payload::to_json(started.input.as_ref()).unwrap_or_default();
                id = &started.workflow_id;
            }
            Some(A::ActivityTaskScheduledEventAttributes(_)) => scheduled += 1,
            Some(A::ActivityTaskCompletedEventAttributes(_)) => completed += 1,
            _ => {}
        }
    }
    if scheduled < plan.activities.len() {
        let all = plan.activities.iter().enumerate();
        return (
            all.map(|(number, kind)| schedule(&format!("{id}/{number}"), kind, &plan)).collect(),
            false,
        );
    }
    match plan.end {
        _ if completed < scheduled => (Vec::new(), false),
        End::Never => (Vec::new(), false),
        End::Complete => (vec![parts::complete(None)], true),
        End::ContinueAsNew => {
            let next = ContinueAsNewWorkflowExecutionCommandAttributes {
                input: Some(payload::of_json(&Plan { key: plan.key, ..Plan::default() })),
                workflow_task_timeout: parts::millis_of(TASK_TIME),
                ..Default::default()
            };
            (vec![parts::command(next)], false)
        }
    }
}

fn schedule(id: &str, kind: &str, plan: &Plan) -> Command {
    parts::command(ScheduleActivityTaskCommandAttributes {
        activity_type: Some(ActivityType { name: kind.to_owned() }),
        retry_policy: retry_policy(),
        ..parts::activity(id, QUEUE, Some(payload::of_json(plan)), TASK_TIME)
    })
}

pub(super) fn retry_policy() -> Option<RetryPolicy> {
    Some(RetryPolicy {
        initial_interval: parts::millis_of(100),
        backoff_coefficient: 1.0,
        ..Default::default()
    })
}
