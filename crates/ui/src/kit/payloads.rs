//! Finds the payloads in a message of the API, whatever its type is and however deep they are.

use base::descriptors;
use prost_reflect::{DynamicMessage, MessageDescriptor, ReflectMessage as _, Value};
use proto::temporal::api::common::v1::{Payload, Payloads};
use proto::temporal::api::failure::v1::Failure;
use serde::Deserialize;

const PAYLOAD: &str = "temporal.api.common.v1.Payload";
const FAILURE: &str = "temporal.api.failure.v1.Failure";

fn descriptor<M: prost::Name>() -> Option<MessageDescriptor> {
    descriptors::pool().ok()?.get_message_by_name(&M::full_name())
}

/// A message of the API, of any type.
pub(crate) trait AnyMessage: Send {
    /// The message as names and values.
    fn reflected(&self) -> Option<DynamicMessage>;
    fn become_like(&mut self, other: &DynamicMessage);
}

impl<M: prost::Name + Default> AnyMessage for M {
    fn reflected(&self) -> Option<DynamicMessage> {
        DynamicMessage::decode(descriptor::<M>()?, self.encode_to_vec().as_slice()).ok()
    }

    fn become_like(&mut self, other: &DynamicMessage) {
        if let Ok(message) = other.transcode_to() {
            *self = message;
        }
    }
}

/// Calls `visit` for the message and for all messages in it, the inner ones first.
fn each(message: &mut DynamicMessage, visit: &mut dyn FnMut(&mut DynamicMessage)) {
    for (_, value) in message.fields_mut() {
        match value {
            Value::Message(inner) => each(inner, visit),
            Value::List(values) => {
                values.iter_mut().filter_map(Value::as_message_mut).for_each(|it| each(it, visit));
            }
            Value::Map(entries) => {
                let values = entries.values_mut();
                values.filter_map(Value::as_message_mut).for_each(|it| each(it, visit));
            }
            _ => {}
        }
    }
    visit(message);
}

/// Messages whose payloads can be exchanged.
pub(crate) struct Opened<'a> {
    messages: Vec<(&'a mut dyn AnyMessage, DynamicMessage)>,
    /// All payloads that were wanted, in order.
    pub found: Vec<Payload>,
}

impl<'a> Opened<'a> {
    /// Finds the payloads that are `wanted`.
    pub(crate) fn new(
        messages: impl IntoIterator<Item = &'a mut dyn AnyMessage>,
        wanted: fn(&Payload) -> bool,
    ) -> Self {
        let mut found = Vec::new();
        let mut open = Vec::new();
        for message in messages {
            let Some(mut reflected) = message.reflected() else { continue };
            let before = found.len();
            each(&mut reflected, &mut |part| found.extend(payload(part).filter(wanted)));
            if found.len() > before {
                open.push((message, reflected));
            }
        }
        Self { messages: open, found }
    }

    /// Puts others in the places of the payloads that were found.
    pub(crate) fn replace(self, wanted: fn(&Payload) -> bool, others: Vec<Payload>) {
        let mut others = others.into_iter();
        for (message, mut reflected) in self.messages {
            each(&mut reflected, &mut |part| {
                if payload(part).filter(wanted).is_some()
                    && let Some(other) = others.next()
                {
                    // Both have the same type, so this cannot fail.
                    let _ = part.transcode_from(&other);
                }
                reveal(part);
            });
            message.become_like(&reflected);
        }
    }
}

fn payload(message: &DynamicMessage) -> Option<Payload> {
    (message.descriptor().full_name() == PAYLOAD).then(|| message.transcode_to().ok())?
}

/// SDKs can hide what a failure says in a payload. If that is readable now, it takes its usual place.
fn reveal(message: &mut DynamicMessage) {
    #[derive(Deserialize)]
    struct Hidden {
        message: String,
        #[serde(default)]
        stack_trace: String,
    }
    if message.descriptor().full_name() != FAILURE {
        return;
    }
    let Ok(mut failure) = message.transcode_to::<Failure>() else { return };
    let hidden = failure.encoded_attributes.as_ref();
    let hidden = hidden.and_then(|hidden| serde_json::from_slice::<Hidden>(&hidden.data).ok());
    if let Some(hidden) = hidden {
        (failure.message, failure.stack_trace) = (hidden.message, hidden.stack_trace);
        let _ = message.transcode_from(&failure);
    }
}

/// `{"payloads": [...]}`, with all bytes in base64: the canonical JSON form.
pub(crate) fn to_json(payloads: Vec<Payload>) -> Option<String> {
    serde_json::to_string(&Payloads { payloads }.reflected()?).ok()
}

/// Why a text is not the JSON form of payloads.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JsonError {
    #[error("the API's definition is missing")]
    NoDefinition,
    #[error(transparent)]
    Syntax(#[from] serde_json::Error),
    #[error(transparent)]
    Message(#[from] prost::DecodeError),
}

/// Reads what [`to_json`] writes. Unknown fields are left out.
pub(crate) fn from_json(json: &[u8]) -> Result<Vec<Payload>, JsonError> {
    let options = prost_reflect::DeserializeOptions::new().deny_unknown_fields(false);
    let descriptor = descriptor::<Payloads>().ok_or(JsonError::NoDefinition)?;
    let mut json = serde_json::Deserializer::from_slice(json);
    let read = DynamicMessage::deserialize_with_options(descriptor, &mut json, &options)?;
    Ok(read.transcode_to::<Payloads>()?.payloads)
}

#[cfg(test)]
mod tests {
    use proto::temporal::api::failure::v1::ApplicationFailureInfo;
    use proto::temporal::api::failure::v1::failure::FailureInfo;
    use proto::temporal::api::history::v1::{HistoryEvent, WorkflowExecutionFailedEventAttributes};

    use super::*;

    fn data(text: &str) -> Payload {
        Payload { data: text.to_owned().into(), ..Payload::default() }
    }

    #[test]
    fn payloads_are_found_at_any_depth_and_exchanged_in_order() {
        let info = ApplicationFailureInfo {
            details: Some(Payloads { payloads: vec![data("!a"), data("b"), data("!c")] }),
            ..Default::default()
        };
        let cause = Failure {
            message: "Encoded failure".to_owned(),
            encoded_attributes: Some(data("!hidden")),
            failure_info: Some(FailureInfo::ApplicationFailureInfo(info)),
            ..Failure::default()
        };
        let failure = Failure { cause: Some(Box::new(cause)), ..Failure::default() };
        let attributes =
            WorkflowExecutionFailedEventAttributes { failure: Some(failure), ..Default::default() };
        let mut event = HistoryEvent { attributes: Some(attributes.into()), ..Default::default() };
        let mut other = HistoryEvent::default();

        let wanted = |payload: &Payload| payload.data.starts_with(b"!");
        let messages: [&mut dyn AnyMessage; 2] = [&mut other, &mut event];
        let opened = Opened::new(messages, wanted);
        let others = opened.found.iter().map(|found| match &found.data[..] {
            b"!hidden" => data(r#"{"message": "card refused", "stack_trace": "at pay"}"#),
            other => data(&String::from_utf8_lossy(other).to_uppercase()),
        });
        let others = others.collect();
        opened.replace(wanted, others);

        let text = format!("{event:?}");
        for part in ["!A", "\"b\"", "!C", "card refused", "at pay"] {
            assert!(text.contains(part), "{part} in {text}");
        }
        assert!(!text.contains("Encoded failure"));
    }

    #[test]
    fn json_has_the_form_that_codec_servers_know() {
        let metadata = [("encoding".to_owned(), "json/plain".into())].into();
        let payload = Payload { metadata, ..data("1") };
        let json = r#"{"payloads":[{"metadata":{"encoding":"anNvbi9wbGFpbg=="},"data":"MQ=="}]}"#;
        assert_eq!(to_json(vec![payload.clone()]).as_deref(), Some(json));
        let more = json.replace("{\"payloads\"", "{\"more\": 1, \"payloads\"");
        assert_eq!(from_json(more.as_bytes()).unwrap(), [payload]);
        assert!(from_json(b"<html>").is_err());
    }
}
