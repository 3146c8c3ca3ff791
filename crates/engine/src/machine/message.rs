//! Messages between executions. The sender repeats a message until the answer is recorded. The receiver recognises
//! repeats by the content, so that a message takes effect once (docs/internals/architecture.md#invariants). Sender and
//! receiver may be on different nodes, so messages and answers are protobuf.

use bytes::Bytes;
use prost::Message as _;
use uuid::Uuid;

use super::{Kind, job_queue};
use crate::values::formats::machine as formats;
pub use crate::values::formats::machine::job_news::Kind as JobNewsKind;
pub use crate::values::formats::machine::message::Kind as Message;
pub use crate::values::formats::machine::message_answer::Kind as MessageAnswer;
pub use crate::values::formats::machine::{
    ActionClosed, ChildAwaits, ChildClosed, Inherited, JobNews, JobRequest, Origin,
    RequestCancelExternal, Sender, SignalExternal, StartChild, StartScheduled, StopAction, ToChild,
    Watcher,
};

/// A message and its receiver.
#[derive(Clone, Debug, PartialEq)]
pub struct AddressedMessage {
    /// The sender's number for the message. The answer has the same number.
    pub seq: u64,
    /// The receiver's namespace.
    pub namespace_id: Uuid,
    /// The receiver's kind.
    pub kind: Kind,
    /// The receiver's id within its kind, such as the workflow id.
    pub id: String,
    /// The receiver's run. `None` means the current one.
    pub run_id: Option<Uuid>,
    pub message: Message,
}

impl Message {
    pub fn to_bytes(&self) -> Bytes {
        let mut bytes = Vec::with_capacity(self.encoded_len());
        self.encode(&mut bytes);
        bytes.into()
    }

    /// Decodes a message. `None` if this version does not know it.
    pub fn from_bytes(bytes: Bytes) -> Option<Self> {
        formats::Message::decode(bytes).ok()?.kind
    }

    /// The answer if the receiver does not exist.
    pub fn answer_for_missing(&self) -> MessageAnswer {
        match self {
            // A start creates its receiver, so it never gets here.
            Self::StartChild(_)
            | Self::StartScheduled(_)
            | Self::StartWorkflow(_)
            | Self::StartFunctionRun(_)
            | Self::SignalWithStartWorkflow(_) => MessageAnswer::AlreadyExists(()),
            Self::Signal(_)
            | Self::SignalWorkflow(_)
            | Self::JobRequest(_)
            | Self::ToFunctionRun(_)
            | Self::PermitGranted(_)
            | Self::RequestCancel(_)
            | Self::ChildAwaits(_)
            | Self::ParentAwaits(_)
            | Self::NexusOperationCompleted(_) => MessageAnswer::NotFound(()),
            Self::ActionClosed(closed) if closed.is_from_queue() => MessageAnswer::NotFound(()),
            Self::ParentReady(())
            | Self::ParentClosedTerminate(_)
            | Self::ParentClosedRequestCancel(_)
            | Self::ChildClosed(_)
            | Self::ChildDeleted(_)
            | Self::StopAction(_)
            | Self::JobNews(_)
            | Self::ToEventBus(_)
            | Self::PermitRequest(_)
            | Self::ActionClosed(_) => MessageAnswer::Taken(()),
        }
    }
}

impl ActionClosed {
    /// Asks whether a schedule exists. No action has its number, so it changes nothing.
    pub(crate) fn probe() -> Self {
        Self { number: u64::MAX, ..Self::default() }
    }

    pub(crate) fn is_probe(&self) -> bool {
        self.number == u64::MAX
    }

    /// A job queue learns from the answer whether the schedule is gone.
    pub(crate) fn is_from_queue(&self) -> bool {
        self.is_probe() || job_queue(&self.first_execution_run_id).is_some()
    }
}

impl MessageAnswer {
    pub fn to_bytes(&self) -> Bytes {
        let mut bytes = Vec::with_capacity(self.encoded_len());
        self.encode(&mut bytes);
        bytes.into()
    }

    /// Decodes an answer. `None` if this version does not know it.
    pub fn from_bytes(bytes: Bytes) -> Option<Self> {
        formats::MessageAnswer::decode(bytes).ok()?.kind
    }
}

impl Origin {
    /// The run that recorded an event. `None` if it is not in the list: then it is the run itself.
    pub(crate) fn of(origins: &[Self], event_id: i64) -> Option<&str> {
        let origin = origins.iter().find(|origin| event_id <= origin.up_to);
        origin.map(|origin| origin.run_id.as_str())
    }
}

#[cfg(test)]
mod tests {
    use prost::encoding::{WireType, encode_key};
    use proto::temporal::api::common::v1::Payload;
    use proto::temporal::api::failure::v1::Failure;

    use super::*;
    use crate::machine::{NexusCompletion, NexusOutcome};

    /// All variants without content.
    fn empty<T>(read: impl Fn(Bytes) -> Option<T>) -> Vec<T> {
        let field = |tag| {
            let mut bytes = Vec::new();
            encode_key(tag, WireType::LengthDelimited, &mut bytes);
            bytes.push(0);
            bytes.into()
        };
        (1..).map_while(|tag| read(field(tag))).collect()
    }

    #[test]
    fn every_message_and_answer_can_cross_to_another_node() {
        let messages = empty(Message::from_bytes);
        assert_eq!(messages.len(), 24);
        for message in messages {
            assert_eq!(Message::from_bytes(message.to_bytes()), Some(message));
        }
        let answers = empty(MessageAnswer::from_bytes);
        assert_eq!(answers.len(), 9);
        for answer in answers {
            assert_eq!(MessageAnswer::from_bytes(answer.to_bytes()), Some(answer));
        }
    }

    #[test]
    fn outcomes_of_operations_stay_apart() {
        for outcome in [
            NexusOutcome::Succeeded(None),
            NexusOutcome::Succeeded(Some(Payload::default())),
            NexusOutcome::Failed(Failure::default()),
            NexusOutcome::Canceled(Failure { message: "m".to_owned(), ..Failure::default() }),
        ] {
            let completion = NexusCompletion { outcome, ..NexusCompletion::default() };
            let message = Message::NexusOperationCompleted(Box::new(completion));
            assert_eq!(Message::from_bytes(message.to_bytes()), Some(message));
        }
    }
}
