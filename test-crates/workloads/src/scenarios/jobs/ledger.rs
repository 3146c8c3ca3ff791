//! What each job shall do, and what has happened to it.

use std::collections::BTreeMap;
use std::ops::Range;

use proto::steadfast::jobs::v1::{Job, Json};
use serde::{Deserialize, Serialize};

use crate::world::Millis;

/// A queue without a tag.
pub(super) const PLAIN: &str = "plain";
/// At most [`CONCURRENCY`] of its jobs may be active.
pub(super) const LIMITED: &str = "{one}limited";
/// One job of each group may be active. It has the tag of [`LIMITED`].
pub(super) const GROUPED: &str = "{one}grouped";
pub(super) const QUEUES: [&str; 3] = [PLAIN, LIMITED, GROUPED];
pub(super) const CONCURRENCY: usize = 2;

/// The data of a job.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Plan {
    pub(super) mark: String,
    /// How long an attempt takes.
    pub(super) time: Millis,
    /// This many attempts fail.
    pub(super) failures: u32,
    /// The first worker hangs until its lock has ended, and then reports all the same.
    pub(super) stalls: bool,
}

impl Plan {
    pub(super) fn of(job: &Job) -> Self {
        let text = job.data.as_ref().map_or("", |data| &data.text);
        serde_json::from_str(text).unwrap_or_default()
    }

    pub(super) fn to_json(&self) -> Option<Json> {
        serde_json::to_string(self).ok().map(|text| Json { text })
    }
}

#[derive(Default)]
pub(super) struct Ledger {
    /// By mark.
    pub(super) added: BTreeMap<String, Added>,
    /// By the mark of the job.
    pub(super) attempts: BTreeMap<String, Vec<Attempt>>,
    /// By the mark of the job.
    pub(super) steps: BTreeMap<String, Step>,
    /// How many attempts have not been recorded yet.
    pub(super) running: usize,
}

/// What the workers have heard about the step of a job.
pub(super) struct Step {
    pub(super) idempotency_key: String,
    /// The token of the attempt that has stored it, as JSON.
    pub(super) result: Option<Json>,
}

/// A job whose `add` the server has acknowledged.
#[derive(Debug, Clone)]
pub(super) struct Added {
    pub(super) queue: String,
    pub(super) id: String,
    /// It must not begin earlier.
    pub(super) due: Millis,
    /// The marks of its children.
    pub(super) children: Vec<String>,
}

#[derive(Debug, Clone)]
pub(super) struct Attempt {
    /// Of its lock. It is also its result.
    pub(super) token: String,
    /// From when the worker had the job until it sent its report.
    pub(super) time: Range<Millis>,
    pub(super) end: End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Completed,
    Failed,
    /// The server has refused the report.
    LockLost,
}
