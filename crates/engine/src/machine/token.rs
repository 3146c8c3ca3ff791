//! Task tokens. Workers return them with their reports, and do not know their content. They are protobuf, so that the
//! server can read tokens from an older version.

use bytes::Bytes;
use prost::Message;
use uuid::Uuid;

use crate::values::formats::machine::ReferenceToken;
pub use crate::values::formats::machine::{
    ActivityTaskToken, NexusTaskToken, QueryTaskToken, WorkflowTaskToken,
};
use crate::values::rejection::Rejection;

/// Decodes a workflow task's token.
///
/// # Errors
/// The token is empty or invalid (docs/reference/behaviour.md#task-tokens).
pub fn workflow_task(bytes: &Bytes) -> Result<WorkflowTaskToken, Rejection> {
    let own = decode(bytes, |token: &WorkflowTaskToken| {
        token.namespace_id.len() == 16 && token.run_id.len() == 16 && token.scheduled_event_id > 0
    });
    own.or_else(|rejection| {
        let token = of_reference(bytes).ok_or(rejection)?;
        Ok(WorkflowTaskToken {
            namespace_id: token.namespace_id,
            workflow_id: token.id,
            run_id: token.run_id,
            scheduled_event_id: token.scheduled_event_id,
            ..WorkflowTaskToken::default()
        })
    })
}

/// Decodes an activity task's token.
///
/// # Errors
/// As [`workflow_task`].
pub fn activity_task(bytes: &Bytes) -> Result<ActivityTaskToken, Rejection> {
    let own = decode(bytes, |token: &ActivityTaskToken| {
        token.namespace_id.len() == 16 && token.run_id.len() == 16 && token.scheduled_event_id > 0
    });
    own.or_else(|rejection| of_reference(bytes).ok_or(rejection))
}

fn of_reference(bytes: &Bytes) -> Option<ActivityTaskToken> {
    let token = ReferenceToken::decode(bytes.clone()).ok()?;
    let id = |text: &str| {
        let id = Uuid::try_parse(text).ok()?;
        Some(Bytes::copy_from_slice(id.as_bytes()))
    };
    (token.scheduled_event_id > 0).then_some(ActivityTaskToken {
        namespace_id: id(&token.namespace_id)?,
        run_id: id(&token.run_id)?,
        id: token.workflow_id,
        scheduled_event_id: token.scheduled_event_id,
        ..ActivityTaskToken::default()
    })
}

/// Decodes a query task's token.
///
/// # Errors
/// As [`workflow_task`].
pub fn query_task(bytes: &Bytes) -> Result<QueryTaskToken, Rejection> {
    decode(bytes, |token: &QueryTaskToken| {
        token.namespace_id.len() == 16 && token.query_id.len() == 16
    })
}

/// Decodes the token of a request to a Nexus handler.
///
/// # Errors
/// As [`workflow_task`].
pub fn nexus_task(bytes: &Bytes) -> Result<NexusTaskToken, Rejection> {
    decode(bytes, |token: &NexusTaskToken| {
        token.namespace_id.len() == 16 && token.task_id.len() == 16
    })
}

fn decode<T: Message + Default>(bytes: &Bytes, sound: impl Fn(&T) -> bool) -> Result<T, Rejection> {
    if bytes.is_empty() {
        return Err(Rejection::invalid("Task token not set on request."));
    }
    T::decode(bytes.clone())
        .ok()
        .filter(sound)
        .ok_or_else(|| Rejection::invalid("Error deserializing task token."))
}

/// An id from 16 bytes. A decoded token always has 16.
pub fn id(bytes: &Bytes) -> Uuid {
    Uuid::from_slice(bytes).unwrap_or(Uuid::nil())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_of_the_reference_is_read() {
        let (namespace_id, run_id) = (Uuid::from_u128(1), Uuid::from_u128(2));
        let token = ReferenceToken {
            namespace_id: namespace_id.to_string(),
            workflow_id: "w".to_owned(),
            run_id: run_id.to_string(),
            scheduled_event_id: 5,
        };
        // A token of the reference also has an attempt and an activity id.
        let mut bytes = token.encode_to_vec();
        bytes.extend([5 << 3, 1, 6 << 3 | 2, 1, b'1']);
        let read = activity_task(&bytes.into()).unwrap();
        assert_eq!(id(&read.namespace_id), namespace_id);
        assert_eq!(id(&read.run_id), run_id);
        assert_eq!((&*read.id, read.scheduled_event_id), ("w", 5));

        let nowhere = ReferenceToken { run_id: "x".repeat(36), ..token };
        assert!(workflow_task(&nowhere.encode_to_vec().into()).is_err());
    }
}
