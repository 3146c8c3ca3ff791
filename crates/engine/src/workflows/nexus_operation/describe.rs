//! DescribeNexusOperationExecution and PollNexusOperationExecution.

use proto::temporal::api::common::v1::{Payload, SearchAttributes};
use proto::temporal::api::enums::v1::{NexusOperationWaitStage, PendingNexusOperationState};
use proto::temporal::api::failure::v1::Failure;
use proto::temporal::api::nexus::v1::{
    NexusOperationExecutionCancellationInfo, NexusOperationExecutionInfo,
};
use proto::temporal::api::workflowservice::v1::{
    DescribeNexusOperationExecutionResponse, PollNexusOperationExecutionResponse,
    describe_nexus_operation_execution_response as described,
    poll_nexus_operation_execution_response as polled,
};

use super::state::State;
use crate::machine::{ExecutionState, long_poll_token};
use crate::values::time::{Timestamp, duration, wire};

/// The optional parts of the response that the client wants.
#[derive(Clone, Copy, Debug, Default)]
pub struct Include {
    pub input: bool,
    pub outcome: bool,
}

/// `None` while the operation is open.
pub fn outcome(state: &State) -> Option<Result<Payload, Failure>> {
    if state.is_open() {
        return None;
    }
    let core = &state.core;
    if let Some(result) = &core.result {
        return Some(Ok(result.clone()));
    }
    let of_attempt = state.operation.start.last_failure.as_deref();
    let failure = core.failure.as_ref().or(of_attempt);
    Some(Err(failure.cloned().unwrap_or_default()))
}

pub fn describe(
    state: &State,
    include: Include,
    now: Timestamp,
) -> DescribeNexusOperationExecutionResponse {
    let outcome = outcome(state).filter(|_| include.outcome);
    let input = &state.operation.scheduled.input;
    DescribeNexusOperationExecutionResponse {
        run_id: state.run_id.to_string(),
        info: Some(info(state, now)),
        input: input.clone().filter(|_| include.input),
        long_poll_token: long_poll_token(state),
        completion_callbacks: Vec::new(),
        outcome: outcome.map(|outcome| match outcome {
            Ok(result) => described::Outcome::Result(result),
            Err(failure) => described::Outcome::Failure(failure),
        }),
    }
}

/// The answer to a poll, which waits for a stage of the operation.
pub fn poll(state: &State) -> PollNexusOperationExecutionResponse {
    let stage = if state.is_open() {
        NexusOperationWaitStage::Started
    } else {
        NexusOperationWaitStage::Closed
    };
    PollNexusOperationExecutionResponse {
        run_id: state.run_id.to_string(),
        wait_stage: stage.into(),
        operation_token: state.operation.operation_token.to_string(),
        outcome: outcome(state).map(|outcome| match outcome {
            Ok(result) => polled::Outcome::Result(result),
            Err(failure) => polled::Outcome::Failure(failure),
        }),
        propagated_nexus_serialization_context: None,
    }
}

fn info(state: &State, now: Timestamp) -> NexusOperationExecutionInfo {
    let core = &state.core;
    let start = &state.core.start;
    let operation = &state.operation;
    let scheduled = &operation.scheduled;
    let asking = &operation.start;
    let pending = if state.is_open() {
        operation.state(now)
    } else {
        PendingNexusOperationState::Unspecified
    };
    let backs_off = pending == PendingNexusOperationState::BackingOff;
    let since = operation.scheduled_time;
    let expires =
        scheduled.schedule_to_close_timeout.map(|span| since.after(duration(Some(&span))));
    let attached = core.attached.iter().flat_map(|attached| &attached.links);
    let links = start.links.iter().chain(attached).chain(&core.links);
    NexusOperationExecutionInfo {
        operation_id: state.operation_id.to_string(),
        run_id: state.run_id.to_string(),
        endpoint: scheduled.endpoint.clone(),
        service: scheduled.service.clone(),
        operation: scheduled.operation.clone(),
        status: core.status,
        state: pending.into(),
        schedule_to_close_timeout: scheduled.schedule_to_close_timeout,
        schedule_to_start_timeout: scheduled.schedule_to_start_timeout,
        start_to_close_timeout: scheduled.start_to_close_timeout,
        attempt: state.attempt(now),
        schedule_time: Some(since.to_proto()),
        expiration_time: expires.map(Timestamp::to_proto),
        close_time: state.close_time().map(Timestamp::to_proto),
        last_attempt_complete_time: asking.last_complete_time.map(Timestamp::to_proto),
        last_attempt_failure: asking.last_failure.as_deref().cloned(),
        next_attempt_schedule_time: backs_off.then(|| asking.due.to_proto()),
        execution_duration: Some(wire(state.close_time().unwrap_or(now).since(since))),
        cancellation_info: cancellation(state, now),
        blocked_reason: String::new(),
        request_id: scheduled.request_id.clone(),
        operation_token: operation.operation_token.to_string(),
        state_transition_count: i64::try_from(core.seq).unwrap_or(i64::MAX),
        search_attributes: Some(search_attributes(state)),
        nexus_header: scheduled.nexus_header.clone(),
        user_metadata: start.user_metadata.clone(),
        links: links.cloned().collect(),
        identity: start.identity.clone(),
        state_size_bytes: core.size,
    }
}

fn cancellation(state: &State, now: Timestamp) -> Option<NexusOperationExecutionCancellationInfo> {
    let request = state.core.cancel.as_ref()?;
    let cancellation = state.operation.cancellation.as_ref()?;
    let asking = &cancellation.asking;
    let backs_off = cancellation.is_pending() && asking.backs_off(now);
    // The present or next attempt counts, too.
    let coming = cancellation.is_pending() && !backs_off;
    Some(NexusOperationExecutionCancellationInfo {
        requested_time: Some(Timestamp(state.core.cancel_time).to_proto()),
        state: cancellation.state(now).into(),
        attempt: asking.attempt + i32::from(coming),
        last_attempt_complete_time: asking.last_complete_time.map(Timestamp::to_proto),
        last_attempt_failure: asking.last_failure.as_deref().cloned(),
        next_attempt_schedule_time: backs_off.then(|| asking.due.to_proto()),
        blocked_reason: String::new(),
        reason: request.reason.clone(),
    })
}

pub(super) fn search_attributes(state: &State) -> SearchAttributes {
    state.core.start.search_attributes.clone().unwrap_or_default()
}
