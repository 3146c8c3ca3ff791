//! What a worker of the small SDK sends, from words.

use proto::temporal::api::command::v1::command::Attributes;
use proto::temporal::api::command::v1::{
    FailWorkflowExecutionCommandAttributes, RecordMarkerCommandAttributes,
};
use proto::temporal::api::common::v1::{Payload, Payloads};
use proto::temporal::api::failure::v1::failure::FailureInfo;
use proto::temporal::api::failure::v1::{ApplicationFailureInfo, Failure};
use proto::temporal::api::sdk::v1::WorkflowTaskCompletedMetadata;
use sdk_failures::small::NAME;
use serde_json::{Value, json};

use crate::tests::words::Words;

pub(super) fn metadata() -> WorkflowTaskCompletedMetadata {
    WorkflowTaskCompletedMetadata { sdk_name: NAME.to_owned(), ..Default::default() }
}

pub(super) fn error(kind: &str, message: &str) -> Failure {
    let info = ApplicationFailureInfo { r#type: kind.to_owned(), ..Default::default() };
    Failure {
        message: message.to_owned(),
        source: NAME.to_owned(),
        failure_info: Some(FailureInfo::ApplicationFailureInfo(info)),
        ..Failure::default()
    }
}

/// `Step call=1 name=charge attempt=2 of=10 running error=TEXT retried version=1 timer=ID crashes=2`.
/// It starts when it is recorded.
pub(super) fn marker(words: &mut Words) -> Attributes {
    let failure = words.text("error").map(|message| error("Error", &message));
    let state = match (words.flag("running"), &failure) {
        (true, _) => "running",
        (_, Some(_)) => "failed",
        _ => "completed",
    };
    let step = json!({
        "version": words.number("version").unwrap_or(1),
        "number": words.number("call").unwrap_or(1),
        "name": words.text_or("name", "charge"),
        "attempt": words.number("attempt").unwrap_or(1),
        "attempts": words.number("of"),
        "state": state,
        "retryIn": words.flag("retried").then_some(1000),
        "retryTimer": words.text("timer"),
        "crashes": words.number("crashes"),
    });
    record("step", &step, failure)
}

/// `Warning message=TEXT`
pub(super) fn warning(words: &mut Words) -> Attributes {
    record("warning", &json!({ "kind": "any", "message": words.text("message") }), None)
}

fn record(kind: &str, facts: &Value, failure: Option<Failure>) -> Attributes {
    let payloads = vec![Payload { data: facts.to_string().into(), ..Payload::default() }];
    let details = [(kind.to_owned(), Payloads { payloads })].into();
    let marker_name = format!("steadfast-{kind}");
    RecordMarkerCommandAttributes { marker_name, details, failure, ..Default::default() }.into()
}

/// `FailInStep name=charge error=TEXT wrapped=TEXT`
pub(super) fn fail_in_step(words: &mut Words) -> Attributes {
    let (name, message) = (words.text_or("name", "charge"), words.text_or("error", "boom"));
    let caused = |link, cause| Failure { cause: Some(Box::new(cause)), ..link };
    let step = error("StepError", &format!("step {name:?} failed: {message}"));
    let mut failure = caused(step, error("Error", &message));
    if let Some(outer) = words.text("wrapped") {
        failure = caused(error("Error", &outer), failure);
    }
    FailWorkflowExecutionCommandAttributes { failure: Some(failure) }.into()
}

/// `FailInChild id=ID`
pub(super) fn fail_in_child(words: &mut Words) -> Attributes {
    let message = format!("child workflow {:?} failed: boom", words.text_or("id", "c"));
    let cause = Some(Box::new(error("Error", "boom")));
    let failure = Failure { cause, ..error("ChildError", &message) };
    FailWorkflowExecutionCommandAttributes { failure: Some(failure) }.into()
}
