//! Turns a row of the outbox into the request that it stands for.

use std::time::Duration;

use engine::jobs::api::operation::Kind;
use engine::jobs::api::{Backoff, Json, Keep, NewJob, Operation, Relay, Then};
use serde::Deserialize;
use serde::de::Error as _;
use serde_json::value::RawValue;
use store::outbox::Row;

/// The set of this queue has the receipts of all rows for workflows. The queue itself never exists.
const RELAY_QUEUE: &str = "{steadfast-outbox}";

/// The API refuses a call with too many messages, and that would hold up the other rows of the call.
const ARGUMENTS_MAX: usize = 100;

/// The column `request`, as the functions of the migration write it. A role may also insert rows itself, so nothing else is accepted.
#[derive(Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
enum Written {
    AddJob(WrittenJob),
    StartWorkflow { workflow_type: String, workflow_id: String, task_queue: String },
    Signal { workflow_id: String, signal: String },
    SendEvent { name: String, event_id: Option<String> },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenJob {
    queue: String,
    name: String,
    job_id: Option<String>,
    delay_ms: Option<u64>,
    attempts: Option<u32>,
    backoff_ms: Option<u64>,
    priority: Option<u32>,
    group_id: Option<String>,
    keep_completed: Option<u64>,
    keep_failed: Option<u64>,
}

pub(super) enum Request {
    Job(Operation),
    /// With the id of the workflow.
    Workflow(String, Operation),
    /// As JSON.
    Event(String),
}

impl Request {
    pub(super) fn of(row: Row) -> Result<Self, serde_json::Error> {
        let Row { number, request, data, age } = row;
        let data = String::from_utf8(data).map_err(serde_json::Error::custom)?;
        let operation =
            |queue, kind| Operation { queue, number, is_repeat: false, kind: Some(kind) };
        let relay = |to: Then| {
            let arguments: Vec<&RawValue> = serde_json::from_str(&data)?;
            if arguments.len() > ARGUMENTS_MAX {
                return Err(serde_json::Error::custom("it has too many arguments"));
            }
            let arguments = arguments.iter().map(|it| Json { text: it.get().to_owned() }).collect();
            let id = to.workflow_id.clone();
            let kind = Kind::Relay(Relay { to: Some(to), arguments });
            Ok(Self::Workflow(id, operation(RELAY_QUEUE.to_owned(), kind)))
        };
        match serde_json::from_slice(&request)? {
            Written::AddJob(job) => {
                Ok(Self::Job(operation(job.queue.clone(), Kind::Add(job.with(data, age)))))
            }
            Written::StartWorkflow { workflow_type, workflow_id, task_queue } => relay(Then {
                workflow_id,
                workflow_type: Some(workflow_type),
                task_queue: Some(task_queue),
                ..Then::default()
            }),
            Written::Signal { workflow_id, signal } => {
                relay(Then { workflow_id, signal: Some(signal), ..Then::default() })
            }
            Written::SendEvent { name, event_id } => {
                let name = serde_json::Value::from(name);
                let id = event_id.map(|id| format!(r#","id":{}"#, serde_json::Value::from(id)));
                let id = id.unwrap_or_default();
                Ok(Self::Event(format!(r#"{{"name":{name},"data":{data}{id}}}"#)))
            }
        }
    }
}

impl WrittenJob {
    /// The delay counts from the application's call, so the row's age is taken off.
    fn with(self, data: String, age: Duration) -> NewJob {
        let keep = |count| Keep { count: Some(count), ..Keep::default() };
        let backoff = |delay_ms| Backoff { delay_ms, exponential: true, jitter: 0.0 };
        let age_ms = age.as_millis().try_into().unwrap_or(u64::MAX);
        NewJob {
            name: self.name,
            data: Some(Json { text: data }),
            id: self.job_id,
            delay_ms: self.delay_ms.unwrap_or(0).saturating_sub(age_ms),
            attempts: self.attempts.unwrap_or(0),
            backoff: self.backoff_ms.map(backoff),
            priority: self.priority.unwrap_or(0),
            group: self.group_id,
            keep_completed: self.keep_completed.map(keep),
            keep_failed: self.keep_failed.map(keep),
            ..NewJob::default()
        }
    }
}
