//! Requests to Nexus handlers, completion callbacks and worker commands, and their answers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use prost::encoding::wire_type::WireType;
use prost::encoding::{DecodeContext, skip_field};
use prost::{DecodeError, Message};
use proto::codec::encoding::message;
use proto::temporal::api::common::v1::{Link, Payload};
use proto::temporal::api::failure::v1::Failure;

pub use crate::values::formats::nexus::{CallbackAttempted, NexusAttemptFailed, NexusCompletion};
use crate::values::ids::EventId;

/// A call to something that is not an execution of this server.
#[derive(Clone, Debug)]
pub enum OutsideCall {
    Nexus(Box<NexusCall>),
    Callback(Box<CallbackCall>),
    CancelActivity(Box<CancelCommand>),
}

/// A worker command that cancels an attempt of an activity. Its execution gets no answer.
#[derive(Clone, Debug, PartialEq)]
pub struct CancelCommand {
    /// The task queue on which the worker takes commands.
    pub control_queue: String,
    pub task_token: Bytes,
}

/// A request to a Nexus handler. Its answer is an input with the same attempt.
#[derive(Clone, Debug, PartialEq)]
pub struct NexusCall {
    pub scheduled_event_id: EventId,
    /// How many attempts there were before this one.
    pub attempt: i32,
    /// The endpoint's name.
    pub endpoint: Arc<str>,
    /// The endpoint that had this name when the operation was scheduled.
    pub endpoint_id: Arc<str>,
    /// A request to start an operation, or to cancel it.
    pub request: proto::temporal::api::nexus::v1::Request,
    pub timeout: Duration,
}

/// A handler's answer to a request about a Nexus operation.
#[derive(Clone, Debug, PartialEq)]
pub enum NexusAnswer {
    /// The operation has ended, or a cancel request was accepted.
    Ended { outcome: NexusOutcome, links: Vec<Link> },
    /// The operation is started. The result comes later.
    Started {
        /// The handler's token for the operation.
        token: String,
        links: Vec<Link>,
    },
    /// The request failed.
    Refused {
        failure: Failure,
        /// Whether the request may be repeated.
        retryable: bool,
    },
}

#[derive(Clone, Debug, PartialEq)]
pub enum NexusOutcome {
    Succeeded(Option<Payload>),
    Failed(Failure),
    Canceled(Failure),
}

impl Default for NexusOutcome {
    fn default() -> Self {
        Self::Succeeded(None)
    }
}

/// Encodes one field at most. A success without a result has none.
impl Message for NexusOutcome {
    fn encode_raw(&self, buf: &mut impl BufMut) {
        match self {
            Self::Succeeded(None) => {}
            Self::Succeeded(Some(payload)) => message::encode(1, payload, buf),
            Self::Failed(failure) => message::encode(2, failure, buf),
            Self::Canceled(failure) => message::encode(3, failure, buf),
        }
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buf: &mut impl Buf,
        ctx: DecodeContext,
    ) -> Result<(), DecodeError> {
        let (mut payload, mut failure) = (Payload::default(), Failure::default());
        match tag {
            1 => message::merge(wire_type, &mut payload, buf, ctx)?,
            2 | 3 => message::merge(wire_type, &mut failure, buf, ctx)?,
            _ => return skip_field(wire_type, tag, buf, ctx),
        }
        *self = match tag {
            1 => Self::Succeeded(Some(payload)),
            2 => Self::Failed(failure),
            _ => Self::Canceled(failure),
        };
        Ok(())
    }

    fn encoded_len(&self) -> usize {
        match self {
            Self::Succeeded(None) => 0,
            Self::Succeeded(Some(payload)) => message::encoded_len(1, payload),
            Self::Failed(failure) | Self::Canceled(failure) => message::encoded_len(2, failure),
        }
    }

    fn clear(&mut self) {
        *self = Self::default();
    }
}

/// A completion callback to an external address. Its answer is an input with the same attempt.
#[derive(Clone, Debug, PartialEq)]
pub struct CallbackCall {
    /// The number of the callback.
    pub index: u64,
    /// How many attempts there were before this one.
    pub attempt: i32,
    pub url: String,
    pub header: BTreeMap<String, String>,
    pub completion: NexusCompletion,
    pub timeout: Duration,
}

/// The answer to a completion callback.
#[derive(Clone, Debug, PartialEq)]
pub enum CallbackAnswer {
    /// The receiver accepted it.
    Taken,
    Refused {
        failure: Box<Failure>,
        /// Whether the call may be repeated.
        retryable: bool,
    },
}
