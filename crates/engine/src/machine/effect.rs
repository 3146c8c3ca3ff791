//! The effects of a step. The server carries them out when the step is durable. It may offer an activity task earlier,
//! because no worker gets a task before its claim is durable.

use std::sync::Arc;

use proto::temporal::api::common::v1::Priority as Wire;

use super::{AddressedMessage, FunctionOffer, Observation, OutsideCall};
use crate::routing::deployment::Directive;
use crate::routing::matching::Reserved;
use crate::values::ids::EventId;
use crate::values::time::Timestamp;

#[derive(Clone, Debug)]
pub enum Effect {
    OfferWorkflowTask(WorkflowTaskOffer),
    OfferActivityTask(ActivityTaskOffer),
    OfferFunctionCall(Box<FunctionOffer>),
    /// The workflow task or activity of this scheduled event no longer waits for a worker.
    Withdraw(EventId),
    /// The run is closed, so none of its tasks waits for a worker.
    WithdrawAll,
    Send(AddressedMessage),
    Call(OutsideCall),
    /// The server must call the targets of this batch operation.
    RunBatchOperation,
    /// The server must find out whether this stream has expired, and what has become of its owner.
    CheckStream,
    /// The server counts this, for metrics and statistics.
    Observe(Observation),
}

/// A workflow task that is ready for a worker.
#[derive(Clone, Debug, PartialEq)]
pub struct WorkflowTaskOffer {
    /// The normal queue.
    pub task_queue: Arc<str>,
    /// The sticky queue. It comes first while a worker polls it.
    pub sticky_queue: Option<Arc<str>>,
    pub scheduled_event_id: EventId,
    pub attempt: i32,
    /// When the task became ready.
    pub scheduled_time: Timestamp,
    pub priority: Priority,
    /// The versions of workers that may have the task.
    pub directive: Directive,
    /// The workers that may have the task, if not all may.
    pub reserved: Option<Reserved>,
}

/// An activity task that is ready for a worker.
#[derive(Clone, Debug, PartialEq)]
pub struct ActivityTaskOffer {
    pub task_queue: Arc<str>,
    pub scheduled_event_id: EventId,
    pub attempt: i32,
    /// The number of the offer. It changes when the activity's options do.
    pub stamp: i32,
    /// When the task became ready.
    pub scheduled_time: Timestamp,
    pub priority: Priority,
    /// The versions of workers that may have the task.
    pub directive: Directive,
}

/// Priority and fairness in the form that matching uses.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Priority {
    /// From 1 (first) to 5 (last). 0 means the default, 3.
    pub key: i32,
    /// Tasks with different keys take turns.
    pub fairness_key: Arc<str>,
    /// The share of this key. 0 means 1.
    pub fairness_weight: f32,
}

impl Priority {
    /// Converts a priority from the wire.
    pub(crate) fn of(wire: Option<&Wire>) -> Self {
        wire.map_or_else(Self::default, |p| Self {
            key: p.priority_key,
            fairness_key: p.fairness_key.as_str().into(),
            fairness_weight: p.fairness_weight,
        })
    }
}
