//! Nexus operations. Each must end once, with the result of its handler or of the workflow that the handler has
//! started.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::payload;
use proto::temporal::api::common::v1::callback::{Nexus, Variant as CallbackVariant};
use proto::temporal::api::common::v1::{Callback, Payloads};
use proto::temporal::api::enums::v1::{EventType, WorkflowIdReusePolicy};
use proto::temporal::api::history::v1::history_event::Attributes as A;
use proto::temporal::api::nexus::v1::start_operation_response::{Async, Sync, Variant as Started};
use proto::temporal::api::nexus::v1::{
    EndpointSpec, EndpointTarget, Response, StartOperationRequest, StartOperationResponse,
    endpoint_target, request, response,
};
use proto::temporal::api::operatorservice::v1::CreateNexusEndpointRequest;
use proto::temporal::api::workflowservice::v1::{
    PollNexusTaskQueueRequest, RespondNexusTaskCompletedRequest, StartWorkflowExecutionRequest,
};
use tonic::Code;

use super::decide::{CALLER, ECHO, ENDPOINT};
use super::{ended, runs_of, start_workflow};
use crate::api;
use crate::error::Error;
use crate::kill_loop::context::Context;

const PREFIX: &str = "caller-";
/// The ids of workflows that carry out an operation begin with this prefix.
const OPERATIONS: &str = "operation-";
const HANDLERS: &str = "handlers";

/// Runs one caller after the other.
pub(super) async fn run(context: Arc<Context>) {
    if !create_endpoint(&context).await {
        return;
    }
    let mut number = 0;
    while context.goes_on().await {
        let id = format!("{PREFIX}{number}");
        number += 1;
        if start_workflow(&context, CALLER, &id).await.is_none() {
            continue;
        }
        let Some(end) = ended(&context, &id).await else {
            continue;
        };
        context.ledger.count("Nexus operations ended");
        let result = match &end.attributes {
            Some(A::WorkflowExecutionCompletedEventAttributes(a)) => {
                payload::to_json::<String>(a.result.as_ref())
            }
            _ => None,
        };
        if result.as_ref() != Some(&id) {
            let kind = end.event_type();
            context.ledger.finding(format!("{id}: it ended with {kind:?} {result:?}"));
        }
    }
}

async fn create_endpoint(context: &Context) -> bool {
    let worker = endpoint_target::Worker {
        namespace: api::NAMESPACE.to_owned(),
        task_queue: HANDLERS.to_owned(),
    };
    let request = CreateNexusEndpointRequest {
        spec: Some(EndpointSpec {
            name: ENDPOINT.to_owned(),
            description: None,
            target: Some(EndpointTarget {
                variant: Some(endpoint_target::Variant::Worker(worker)),
            }),
        }),
    };
    let (answer, repeated) = context.call_until_answered(&request).await;
    match answer {
        Ok(_) => true,
        Err(status) if repeated && status.code() == Code::AlreadyExists => true,
        Err(status) => {
            context.ledger.finding(format!("Nexus endpoint: {status}"));
            false
        }
    }
}

/// Handles Nexus tasks without end. The handler returns the input at once, or starts a workflow that returns it.
pub(super) async fn run_handler(context: Arc<Context>) {
    loop {
        let request = PollNexusTaskQueueRequest {
            namespace: api::NAMESPACE.to_owned(),
            task_queue: api::queue(HANDLERS),
            identity: String::from("handler"),
            ..Default::default()
        };
        let polled = context.call_once(request).await;
        let Some(task) = polled.ok().filter(|task| !task.task_token.is_empty()) else {
            continue;
        };
        let Some(request::Variant::StartOperation(start)) =
            task.request.and_then(|request| request.variant)
        else {
            continue;
        };
        let Some(variant) = handle(&context, start).await else {
            continue;
        };
        let response = Response {
            variant: Some(response::Variant::StartOperation(StartOperationResponse {
                variant: Some(variant),
            })),
        };
        let request = RespondNexusTaskCompletedRequest {
            namespace: api::NAMESPACE.to_owned(),
            identity: String::from("handler"),
            task_token: task.task_token,
            response: Some(response),
            ..Default::default()
        };
        // If the server is killed before it answers, the task comes again.
        let answer = context.call_once(request).await;
        if answer.is_ok() {
            context.ledger.acknowledged("Nexus tasks completed");
        }
    }
}

async fn handle(context: &Context, start: StartOperationRequest) -> Option<Started> {
    if start.operation == "now" {
        return Some(Started::SyncSuccess(Sync { payload: start.payload, links: Vec::new() }));
    }
    let id = format!("{OPERATIONS}{}", start.request_id);
    let callback = Callback {
        variant: Some(CallbackVariant::Nexus(Nexus {
            url: start.callback,
            header: start.callback_header,
        })),
        links: Vec::new(),
    };
    let input = Payloads { payloads: start.payload.into_iter().collect() };
    let request = StartWorkflowExecutionRequest {
        request_id: start.request_id,
        completion_callbacks: vec![callback],
        workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
        ..super::request(ECHO, &id, Some(input))
    };
    let answer = context.call_once(request).await;
    if let Err(status) = answer
        && status.code() != Code::AlreadyExists
    {
        return None;
    }
    Some(Started::AsyncSuccess(Async { operation_token: id, ..Default::default() }))
}

/// Checks that each workflow of an operation was started once, and that a caller has asked for it.
pub(super) async fn verify(context: &Context) -> Result<(), Error> {
    let mut asked = BTreeSet::new();
    for (id, run_id) in runs_of(context, PREFIX).await? {
        let events = context.history(&id, &run_id).await?;
        for event in events {
            if let Some(A::NexusOperationScheduledEventAttributes(a)) = event.attributes {
                asked.insert(format!("{OPERATIONS}{}", a.request_id));
            }
        }
    }
    let mut started: BTreeMap<String, usize> = BTreeMap::new();
    for (id, run_id) in runs_of(context, OPERATIONS).await? {
        let events = context.history(&id, &run_id).await?;
        if events.last().map(|event| event.event_type())
            != Some(EventType::WorkflowExecutionCompleted)
        {
            context.ledger.finding(format!("{id}: it did not complete"));
        }
        *started.entry(id).or_default() += 1;
    }
    for (id, times) in started {
        if times != 1 || !asked.contains(&id) {
            let text = format!(
                "{id}: started {times} times, requested by a caller: {}",
                asked.contains(&id)
            );
            context.ledger.finding(text);
        }
    }
    Ok(())
}
