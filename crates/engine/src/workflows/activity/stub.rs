//! What the rules read of a closed activity (docs/internals/engine.md#stubs): its status, and the ids of requests that may be repeated.

use proto::temporal::api::workflowservice::v1::StartActivityExecutionRequest;

use super::state::{Core, State};
use crate::machine::{Attached, ClientRequest};

impl State {
    pub(crate) fn stub(&self) -> Self {
        let core = &self.core;
        let was_updated = !core.update_request_id.is_empty();
        let core = Core {
            start: Box::new(StartActivityExecutionRequest {
                request_id: core.start.request_id.clone(),
                ..StartActivityExecutionRequest::default()
            }),
            namespace_id: core.namespace_id.clone(),
            seq: core.seq,
            status: core.status,
            schedule_time: core.schedule_time,
            close_time: core.close_time,
            cancel: core.cancel.as_ref().map(ClientRequest::stub),
            pause: core.pause.as_ref().map(ClientRequest::stub),
            terminate_request_id: core.terminate_request_id.clone(),
            unpause_request_id: core.unpause_request_id.clone(),
            reset_request_id: core.reset_request_id.clone(),
            update_request_id: core.update_request_id.clone(),
            // The answer to a repeated update has them.
            options: was_updated.then(|| Box::new(self.options())),
            attached: core.attached.iter().map(Attached::stub).collect(),
            earlier_starts: core.earlier_starts.clone(),
            ..Core::default()
        };
        Self { core, ..self.clone() }
    }
}
