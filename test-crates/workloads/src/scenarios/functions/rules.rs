//! Events that start and signal workflows. No worker runs these, so they only collect what they get.

use std::collections::BTreeMap;
use std::sync::Mutex;

use client::{parts, payload};
use proto::steadfast::api::v1::{EventRule, SetEventRuleRequest};
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::workflowservice::v1::{
    GetWorkflowExecutionHistoryRequest, ListWorkflowExecutionsRequest,
    TerminateWorkflowExecutionRequest,
};
use tonic::Code;

use super::events;
use super::plan::Plan;
use crate::scenarios::NAMESPACE;
use crate::world::{Caller, lock};

/// The names of the rules and their events. The id of the workflow is the event's key.
const STARTS: &str = "starts";
const SIGNALS: &str = "signals";

pub(super) struct Rules {
    caller: Caller,
    /// The marks of the events that each workflow must have got, in their order.
    sent: Mutex<BTreeMap<String, Vec<String>>>,
}

impl Rules {
    pub(super) fn new(caller: Caller) -> Self {
        Self { caller, sent: Mutex::default() }
    }

    pub(super) async fn prepare(&self) -> Option<()> {
        for (name, signal) in [(STARTS, ""), (SIGNALS, "news")] {
            let rule = EventRule {
                name: name.to_owned(),
                event: name.to_owned(),
                workflow_id: String::from("event.data.key"),
                workflow_type: String::from("OfRule"),
                task_queue: String::from("nobody"),
                signal: signal.to_owned(),
                ..EventRule::default()
            };
            self.caller
                .must(
                    name,
                    &SetEventRuleRequest { namespace: NAMESPACE.to_owned(), rule: Some(rule) },
                )
                .await?;
        }
        Some(())
    }

    /// Ends the workflow as soon as it has all events. A message that the server repeats must not start it again.
    pub(super) async fn play(&self, id: &str) -> Option<()> {
        let (name, count) = self.caller.one_of(&[(STARTS, 1), (SIGNALS, 3)]);
        let marks = Vec::from_iter((0..count).map(|number| format!("{id}.{number}")));
        for mark in &marks {
            events::send(&self.caller, name, &[Plan::new(mark, id, Vec::new())]).await?;
        }
        let mut backoff = self.caller.backoff();
        while self.received(id).await?.len() < count {
            backoff.wait().await;
        }
        lock(&self.sent).insert(id.to_owned(), marks);
        let request = TerminateWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            workflow_execution: parts::execution(id, ""),
            ..Default::default()
        };
        self.caller.count("workflows that rules have started");
        self.caller.once(id, &request, Code::NotFound).await
    }

    pub(super) async fn verify(&self) -> Option<()> {
        let sent = lock(&self.sent).clone();
        for (id, marks) in sent {
            let query = format!("WorkflowId = '{id}'");
            let list = ListWorkflowExecutionsRequest {
                namespace: NAMESPACE.to_owned(),
                query,
                ..Default::default()
            };
            let runs = self.caller.must(&id, &list).await?.executions.len();
            let received = self.received(&id).await?;
            let is_once = runs == 1 && received == marks;
            self.caller.check(
                is_once,
                &id,
                format_args!("it has {runs} runs, and the last has got {received:?}"),
            );
        }
        Some(())
    }

    /// The marks in the history of a workflow. Empty if it does not exist.
    async fn received(&self, id: &str) -> Option<Vec<String>> {
        let request = GetWorkflowExecutionHistoryRequest {
            namespace: NAMESPACE.to_owned(),
            execution: parts::execution(id, ""),
            ..Default::default()
        };
        let events = match self.caller.call(id, &request).await {
            Ok(page) => page.history.unwrap_or_default().events,
            Err(status) if status.code() == Code::NotFound => Vec::new(),
            Err(status) => return self.caller.fail(id, status),
        };
        let inputs = events.into_iter().filter_map(|event| match event.attributes? {
            A::WorkflowExecutionStartedEventAttributes(started) => started.input,
            A::WorkflowExecutionSignaledEventAttributes(signaled) => signaled.input,
            _ => None,
        });
        Some(
            inputs
                .filter_map(|input| payload::to_json::<Plan>(Some(&input)))
                .map(|plan| plan.mark)
                .collect(),
        )
    }
}
