//! What the rules read of a closed operation (docs/internals/engine.md#stubs): its status, and the ids of requests that may be repeated.

use std::sync::Arc;

use proto::temporal::api::history::v1::NexusOperationScheduledEventAttributes;
use proto::temporal::api::workflowservice::v1::StartNexusOperationExecutionRequest;

use super::state::{Core, State};
use crate::machine::{Attached, ClientRequest};
use crate::workflows::nexus::operation::NexusOperation;

impl State {
    pub(crate) fn stub(&self) -> Self {
        let scheduled = NexusOperationScheduledEventAttributes {
            request_id: self.operation.scheduled.request_id.clone(),
            ..NexusOperationScheduledEventAttributes::default()
        };
        let operation = NexusOperation::new(Arc::new(scheduled), self.operation.scheduled_time);
        let core = &self.core;
        let core = Core {
            start: Box::new(StartNexusOperationExecutionRequest {
                request_id: core.start.request_id.clone(),
                ..StartNexusOperationExecutionRequest::default()
            }),
            namespace_id: core.namespace_id.clone(),
            seq: core.seq,
            status: core.status,
            close_time: core.close_time,
            cancel: core.cancel.as_ref().map(ClientRequest::stub),
            terminate_request_id: core.terminate_request_id.clone(),
            attached: core.attached.iter().map(Attached::stub).collect(),
            earlier_starts: core.earlier_starts.clone(),
            ..Core::default()
        };
        Self { operation, core, ..self.clone() }
    }
}
