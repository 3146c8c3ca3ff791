//! The state of a standalone Nexus operation: a fold of its journal.

use std::sync::Arc;

use proto::temporal::api::enums::v1::NexusOperationExecutionStatus as Status;
use uuid::Uuid;

use crate::machine::ExecutionState;
pub(crate) use crate::values::formats::nexus_operation::Core;
use crate::values::time::Timestamp;
use crate::workflows::nexus::operation::NexusOperation;

#[derive(Clone, Debug)]
pub struct State {
    pub operation_id: Arc<str>,
    pub run_id: Uuid,
    pub namespace_id: Uuid,
    /// The part that operations of workflows have, too.
    pub operation: NexusOperation,
    /// The rest of the durable part.
    pub(crate) core: Core,
}

impl State {
    pub fn status(&self) -> Status {
        Status::try_from(self.core.status).unwrap_or_default()
    }

    /// Whether the handler has started it, or it has ended.
    pub fn is_started(&self) -> bool {
        self.operation.started.is_some() || !self.is_open()
    }

    /// Whether a request to the handler is on its way.
    pub(crate) fn is_under_way(&self) -> bool {
        self.is_open() && self.operation.is_under_way()
    }

    /// The number of the present or last attempt to start it.
    pub(crate) fn attempt(&self, now: Timestamp) -> i32 {
        if !self.is_open() {
            return self.core.attempts;
        }
        let start = &self.operation.start;
        // While the next attempt waits, this is the attempt before. Once the operation is started, its last attempt is
        // counted already.
        if self.operation.started.is_some() || (start.attempt > 0 && start.due > now) {
            start.attempt
        } else {
            start.attempt + 1
        }
    }
}
