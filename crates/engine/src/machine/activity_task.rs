//! Claims and reports of workers about activity tasks, in a workflow or standalone.

use proto::temporal::api::common::v1::{Payloads, WorkerVersionStamp};
use proto::temporal::api::failure::v1::Failure;

use super::token::ActivityTaskToken;
use crate::routing::deployment::{Directive, Version};
use crate::values::ids::EventId;

/// A poller claims an activity task.
#[derive(Clone, Debug)]
pub struct StartActivityTask {
    /// From the offer.
    pub scheduled_event_id: EventId,
    /// From the offer.
    pub attempt: i32,
    /// From the offer.
    pub stamp: i32,
    /// The poller's id for this claim. It identifies repeats.
    pub request_id: String,
    pub identity: String,
    pub version: Option<Version>,
    /// From the offer. If it is missing, it is not checked.
    pub directive: Option<Directive>,
    /// The name and version of the worker's SDK.
    pub sdk: (String, String),
    /// The task queue on which the worker takes worker commands, if it does.
    pub control_queue: String,
}

#[derive(Clone, Debug)]
pub struct ActivityFailed {
    pub failure: Option<Failure>,
    /// The next attempt gets them.
    pub last_heartbeat_details: Option<Payloads>,
    pub identity: String,
    pub worker_version: Option<WorkerVersionStamp>,
}

/// The activity that a report is about.
#[derive(Clone, Debug)]
pub enum ActivityTarget {
    /// The attempt that has this token.
    Token(ActivityTaskToken),
    /// The current attempt of the activity with this id.
    Id(String),
}
