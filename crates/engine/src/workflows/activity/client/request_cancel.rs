//! RequestCancelActivityExecution. A worker that has the activity gets the request with its next heartbeat. If no
//! worker has it, it is cancelled at once.

use bytes::Bytes;
use proto::temporal::api::common::v1::{Payload, Payloads};
use proto::temporal::api::workflowservice::v1::RequestCancelActivityExecutionRequest;

use super::is_repeat;
use crate::machine::{ClientRequest, Reply};
use crate::values::rejection::Rejection;
use crate::workflows::activity::record::ChangeKind;
use crate::workflows::activity::state::Status;
use crate::workflows::activity::step::Step;
use crate::workflows::activity::worker::canceled;

pub(in crate::workflows::activity) fn request_cancel(
    step: &mut Step<'_>,
    request: RequestCancelActivityExecutionRequest,
) -> Result<Reply, Rejection> {
    let before = step.state.core.cancel.as_ref();
    let before = before.map_or("", |cancel| &cancel.request_id);
    // A repeat may arrive after the activity has ended.
    if is_repeat(&request.request_id, before) {
        return Ok(Reply::Done);
    }
    let status = step.state.status();
    if !status.is_open() {
        return Err(Rejection::precondition(format!("activity is in terminal state {status:?}")));
    }
    if status == Status::CancelRequested {
        return Err(Rejection::precondition(format!(
            "cancellation already requested with request ID {before}"
        )));
    }
    let details = Payloads { payloads: vec![json(&request.reason)] };
    step.change(ChangeKind::CancelRequested(ClientRequest {
        identity: request.identity,
        request_id: request.request_id,
        reason: request.reason,
    }));
    if !status.has_attempt() {
        canceled::record(step, Some(details));
    }
    Ok(Reply::Done)
}

fn json(text: &str) -> Payload {
    let encoding = ("encoding".to_owned(), Bytes::from_static(b"json/plain"));
    Payload {
        metadata: [encoding].into(),
        data: serde_json::Value::from(text).to_string().into(),
        ..Payload::default()
    }
}
