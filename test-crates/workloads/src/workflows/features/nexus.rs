//! Nexus operations. Each must end once, with the result of its handler or of the workflow that the handler has
//! started.

use std::collections::{BTreeMap, BTreeSet};

use client::payload;
use proto::temporal::api::common::v1::callback::{Nexus, Variant as CallbackVariant};
use proto::temporal::api::common::v1::{Callback, Payloads};
use proto::temporal::api::enums::v1::EventType;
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
use crate::workflows::Histories;
use crate::workflows::context::Context;

const PREFIX: &str = "caller-";
/// The ids of workflows that carry out an operation begin with this prefix.
const OPERATIONS: &str = "operation-";
const HANDLERS: &str = "handlers";

/// Runs a workflow that calls an operation.
pub(super) async fn play(context: &Context, mark: &str) -> Option<()> {
    if !context.ledger().has_endpoint {
        create_endpoint(context).await?;
    }
    let id = format!("{PREFIX}{mark}");
    start_workflow(context, CALLER, &id).await?;
    let end = ended(context, &id).await?;
    context.count("Nexus operations ended");
    let result = match &end.attributes {
        Some(A::WorkflowExecutionCompletedEventAttributes(a)) => {
            payload::to_json::<String>(a.result.as_ref())
        }
        _ => None,
    };
    let kind = end.event_type();
    context.check(
        result.as_ref() == Some(&id),
        &id,
        format_args!("it ended with {kind:?} {result:?}"),
    );
    Some(())
}

async fn create_endpoint(context: &Context) -> Option<()> {
    let worker = endpoint_target::Worker {
        namespace: context.namespace.clone(),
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
    context.may(ENDPOINT, &request, Code::AlreadyExists).await?;
    context.ledger().has_endpoint = true;
    Some(())
}

/// Handles Nexus tasks without end. The handler returns the input at once, or starts a workflow that returns it.
pub(super) async fn run_handler(context: &Context) {
    let poll = PollNexusTaskQueueRequest {
        namespace: context.namespace.clone(),
        task_queue: api::queue(HANDLERS),
        identity: String::from("handler"),
        ..Default::default()
    };
    while let Some(task) = context.must(HANDLERS, &poll).await {
        let Some(request::Variant::StartOperation(start)) =
            task.request.and_then(|request| request.variant)
        else {
            continue;
        };
        let Some(variant) = handle(context, start).await else {
            continue;
        };
        let response = Response {
            variant: Some(response::Variant::StartOperation(StartOperationResponse {
                variant: Some(variant),
            })),
        };
        let request = RespondNexusTaskCompletedRequest {
            namespace: context.namespace.clone(),
            identity: String::from("handler"),
            task_token: task.task_token,
            response: Some(response),
            ..Default::default()
        };
        // If the server is killed before it answers, the task comes again.
        let answer = context.attempt(HANDLERS, &request).await;
        if answer.is_ok() {
            context.count("Nexus tasks completed");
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
        ..super::request(context, ECHO, &id, Some(input))
    };
    let answer = context.call(&id, &request).await;
    if let Err(status) = answer
        && status.code() != Code::AlreadyExists
    {
        return None;
    }
    Some(Started::AsyncSuccess(Async { operation_token: id, ..Default::default() }))
}

/// Checks that each workflow of an operation was started once, and that a caller has asked for it.
pub(super) fn verify(context: &Context, histories: &Histories) {
    let mut asked = BTreeSet::new();
    for (_, events) in runs_of(histories, PREFIX) {
        for event in events {
            if let Some(A::NexusOperationScheduledEventAttributes(a)) = &event.attributes {
                asked.insert(format!("{OPERATIONS}{}", a.request_id));
            }
        }
    }
    let mut started: BTreeMap<String, usize> = BTreeMap::new();
    for (id, events) in runs_of(histories, OPERATIONS) {
        if events.last().map(|event| event.event_type())
            != Some(EventType::WorkflowExecutionCompleted)
        {
            context.problem(format!("{id}: it did not complete"));
        }
        *started.entry(id.clone()).or_default() += 1;
    }
    for (id, times) in started {
        if times != 1 || !asked.contains(&id) {
            let text = format!(
                "{id}: started {times} times, requested by a caller: {}",
                asked.contains(&id)
            );
            context.problem(text);
        }
    }
}
