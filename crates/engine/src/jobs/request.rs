//! A workflow or a schedule adds a job, or withdraws it (docs/guides/jobs-and-workflows.md). Its message becomes a batch.
//!
//! Each job has a session of its own. So a repeated message adds no second job, and one that comes after the withdrawal adds
//! none.

use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{
    Batch, JobKey, Json, Keep, NewJob, Operation, Outcome, Remove, outcome,
};
use proto::temporal::api::common::v1::{Payload, Payloads};

use super::refusal::Refusal;
use super::{set_of, validate};
use crate::machine::{JobRequest, MessageAnswer, task_queue_of};
use crate::values::limits::Limits;

/// Each principal has its own sessions with this prefix: the server puts the principal's name after it, in quotes.
pub const OWN_SESSION: &str = "own:";

/// The batch for a request, or for the notes of a set.
///
/// # Errors
/// The answer to a request that is not valid.
pub fn batch(request: JobRequest, limits: &Limits) -> Result<Batch, MessageAnswer> {
    if !request.notes.is_empty() {
        return Ok(Batch { operations: request.notes, ..Batch::default() });
    }
    let operation = operation(&request, limits)
        .map_err(|refusal| MessageAnswer::JobRefused(refusal.to_string()))?;
    let JobRequest { requester, job, .. } = request;
    Ok(Batch {
        confirmed: operation.number - 1,
        operations: vec![operation],
        session: format!(
            "{OWN_SESSION}server {} {} {}",
            requester.run_id, requester.number, job.id
        ),
        requester: Some(Box::new(requester)),
        ..Batch::default()
    })
}

/// Checks the job that a schedule would add.
///
/// # Errors
/// What is wrong with it.
pub fn check(queue: &str, input: Option<Payloads>, limits: &Limits) -> Result<(), Refusal> {
    let job = JobKey { queue: queue.to_owned(), id: "any".to_owned() };
    operation(&JobRequest { job, input, ..JobRequest::default() }, limits).map(drop)
}

fn operation(request: &JobRequest, limits: &Limits) -> Result<Operation, Refusal> {
    let (number, kind) = match request.withdraws {
        false => (1, Kind::Add(new_job(request)?)),
        true => (2, Kind::Remove(Remove { id: request.job.id.clone(), ..Remove::default() })),
    };
    let operation =
        Operation { queue: request.job.queue.clone(), number, is_repeat: false, kind: Some(kind) };
    validate(&operation, set_of(&operation.queue), limits).map(|()| operation)
}

/// The answer to a request for a queue, whose batch had these outcomes.
pub fn answer(queue: &str, outcomes: Vec<Outcome>) -> MessageAnswer {
    match outcomes.into_iter().next().and_then(|outcome| outcome.kind) {
        Some(outcome::Kind::Refusal(refusal)) => MessageAnswer::JobRefused(refusal.message),
        _ => MessageAnswer::Started(task_queue_of(queue)),
    }
}

fn new_job(request: &JobRequest) -> Result<NewJob, Refusal> {
    let (data, options) = match request.input.as_ref().map_or(&[][..], |input| &input.payloads) {
        [] => (None, None),
        [data] => (json_of(data)?, None),
        [data, options] => (json_of(data)?, json_of(options)?),
        _ => {
            return Err(Refusal::invalid("it has at most two arguments: its data and its options"));
        }
    };
    let options: NewJob = serde_json::from_str(options.unwrap_or("{}")).map_err(|error| {
        Refusal::invalid(format!("the second argument has no valid options: {error}"))
    })?;
    let NewJob { delay_ms, priority, lifo, attempts, backoff, keep_completed, keep_failed, .. } =
        options;
    let allowed = NewJob {
        group: options.group.clone(),
        delay_ms,
        priority,
        lifo,
        attempts,
        backoff,
        keep_completed,
        keep_failed,
        ..NewJob::default()
    };
    if allowed != options {
        return Err(Refusal::invalid(
            "its options are delayMs, priority, lifo, group, attempts, backoff, keepCompleted and keepFailed",
        ));
    }
    // A workflow keeps the result and the error. A schedule does not, so its failed jobs stay.
    let none = Some(Keep { count: Some(0), ..Keep::default() });
    Ok(NewJob {
        name: request.name.clone(),
        id: Some(request.job.id.clone()),
        data: data.map(|text| Json { text: text.to_owned() }),
        keep_completed: keep_completed.or(none),
        keep_failed: keep_failed.or(none.filter(|_| request.requester.schedule_id.is_none())),
        ..allowed
    })
}

/// `None` for a payload without a value.
fn json_of(payload: &Payload) -> Result<Option<&str>, Refusal> {
    let encoding = payload.metadata.get("encoding").map(|name| String::from_utf8_lossy(name));
    match (encoding.as_deref().unwrap_or_default(), str::from_utf8(&payload.data)) {
        ("binary/null", _) | ("json/plain", Ok("null")) => Ok(None),
        ("json/plain" | "json/protobuf", Ok(text)) => Ok(Some(text)),
        (encoding, _) => Err(Refusal::invalid(format!(
            "its arguments must be JSON, but one has the encoding {encoding:.100}"
        ))),
    }
}
