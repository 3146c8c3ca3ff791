//! Requests to executions that own rows. A request gets a ticket, and its answer comes when the execution has advanced.

use super::Execution;
use crate::events::event_bus::{self, BusContext};
use crate::jobs::api::{Batch, Outcome};
use crate::owned_rows::{Advanced, Ticket};
use crate::values::ids::Now;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

#[derive(Debug)]
pub enum RowRequest {
    Jobs(Batch),
    Events(event_bus::Request),
}

#[derive(Debug)]
pub enum RowAnswer {
    Jobs(Vec<Outcome>),
    Events(Result<event_bus::Response, Rejection>),
}

impl Execution {
    /// The request must be for this kind.
    pub fn submit(&mut self, request: RowRequest, now: Timestamp) -> Ticket {
        match (self, request) {
            (Self::QueueSet(set), RowRequest::Jobs(batch)) => set.submit(batch, now),
            (Self::EventBus(bus), RowRequest::Events(request)) => bus.submit(request),
            (other, _) => unreachable!("{} gets the request of another kind", other.id()),
        }
    }

    /// Replaces [`crate::jobs::TAKEN_BYTES`] for a queue set.
    pub fn limit_takes(&mut self, bytes: usize) {
        if let Self::QueueSet(set) = self {
            set.taken_bytes = bytes;
        }
    }

    /// Works for about a millisecond. `commits` are the last durable one, and the one that gets the writes. `is_gone` says whether
    /// the caller of a request has disconnected.
    pub fn advance<'s>(
        &mut self,
        now: &mut Now,
        commits: (u64, u64),
        is_gone: &dyn Fn(Ticket) -> bool,
        context: impl FnOnce() -> BusContext<'s>,
    ) -> Advanced<RowAnswer> {
        match self {
            Self::QueueSet(set) => set.advance(now, commits, is_gone).map(RowAnswer::Jobs),
            Self::EventBus(bus) => bus.advance(now, commits, &context()).map(RowAnswer::Events),
            other => unreachable!("{} owns no rows", other.id()),
        }
    }
}
