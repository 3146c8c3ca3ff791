//! Refuses requests that consist of too many messages: an empty message takes two bytes on the wire, but hundreds in
//! memory.

use std::cell::Cell;

use base::descriptors;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use prost_reflect::{Kind, MessageDescriptor};

/// The most messages in a request. The completion of a workflow task that schedules 2,000 activities has about 30,000.
const MESSAGES_MAX: usize = 100_000;
/// The depth of nested messages up to which requests are decoded.
const DEPTH_MAX: usize = 100;

#[derive(Debug, thiserror::Error)]
pub enum CountError {
    #[error("request consists of more than {MESSAGES_MAX} messages")]
    TooMany,
    #[error(transparent)]
    Definition(#[from] descriptors::DefinitionError),
}

/// Counts the messages of one request.
#[derive(Debug, Default)]
pub struct MessageCount(Cell<usize>);

impl MessageCount {
    /// Counts `more` messages.
    ///
    /// # Errors
    /// If there are too many.
    pub fn add(&self, more: usize) -> Result<(), CountError> {
        self.0.set(self.0.get() + more);
        match self.0.get() <= MESSAGES_MAX {
            true => Ok(()),
            false => Err(CountError::TooMany),
        }
    }
}

/// Checks an encoded request of this method before it is decoded.
///
/// # Errors
/// If the request consists of too many messages. The decoder refuses malformed requests.
pub fn check(service: &str, method: &str, request: &[u8]) -> Result<(), CountError> {
    // First we count every length-delimited field as a message. Most requests stay below the limit even then, so we
    // need not look up their definition.
    if request.len() <= 2 * MESSAGES_MAX
        || walk(request, None, &MessageCount::default(), DEPTH_MAX).is_ok()
    {
        return Ok(());
    }
    let service = descriptors::pool()?.get_service_by_name(service);
    let mut methods = service.iter().flat_map(|service| service.methods());
    match methods.find(|known| known.name() == method) {
        Some(method) => walk(request, Some(&method.input()), &MessageCount::default(), DEPTH_MAX),
        None => Ok(()),
    }
}

/// Counts the messages in a message. Without a definition, every field that could be a message counts.
fn walk(
    mut rest: &[u8],
    message: Option<&MessageDescriptor>,
    count: &MessageCount,
    depth: usize,
) -> Result<(), CountError> {
    while !rest.is_empty() && depth > 0 {
        let Ok((field, wire_type)) = decode_key(&mut rest) else {
            break;
        };
        if wire_type != WireType::LengthDelimited {
            if skip_field(wire_type, field, &mut rest, DecodeContext::default()).is_err() {
                break;
            }
            continue;
        }
        let length = decode_varint(&mut rest).ok();
        let length = length.and_then(|length| usize::try_from(length).ok());
        let Some((value, behind)) = length.and_then(|length| rest.split_at_checked(length)) else {
            break;
        };
        rest = behind;
        let kind = message.map(|message| message.get_field(field).map(|field| field.kind()));
        let inner = match &kind {
            None => None,
            Some(Some(Kind::Message(inner))) => Some(inner),
            Some(_) => continue,
        };
        count.add(1)?;
        walk(value, inner, count, depth - 1)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use proto::temporal::api::command::v1::Command;
    use proto::temporal::api::common::v1::{Payload, Payloads};
    use proto::temporal::api::workflowservice::v1::{
        RespondWorkflowTaskCompletedRequest, StartWorkflowExecutionRequest,
    };

    use super::*;
    use crate::WORKFLOW_SERVICE;

    fn completed(commands: usize) -> Vec<u8> {
        RespondWorkflowTaskCompletedRequest {
            commands: vec![Command::default(); commands],
            ..Default::default()
        }
        .encode_to_vec()
    }

    #[test]
    fn counts_messages_wherever_they_are() {
        let check = |request: Vec<u8>| {
            check(WORKFLOW_SERVICE, "RespondWorkflowTaskCompleted", &request)
                .map_err(|error| error.to_string())
        };
        assert_eq!(check(completed(MESSAGES_MAX)), Ok(()));
        let refusal = "request consists of more than 100000 messages";
        assert_eq!(check(completed(MESSAGES_MAX + 1)), Err(refusal.to_owned()));
        // In a truncated request, the complete messages count.
        let mut broken = completed(MESSAGES_MAX);
        broken.pop();
        assert_eq!(check(broken), Ok(()));
    }

    #[test]
    fn messages_inside_payload_data_do_not_count() {
        let start = |payloads| StartWorkflowExecutionRequest {
            input: Some(Payloads { payloads }),
            ..Default::default()
        };
        let check = |request: StartWorkflowExecutionRequest| {
            check(WORKFLOW_SERVICE, "StartWorkflowExecution", &request.encode_to_vec())
                .map_err(|error| error.to_string())
        };
        let messages = Payload { data: completed(1_000_000).into(), ..Default::default() };
        assert_eq!(check(start(vec![messages])), Ok(()));
        assert!(check(start(vec![Payload::default(); MESSAGES_MAX])).is_err());
    }
}
