//! A batch operation as an execution. The server calls the targets and reports the progress.

use std::sync::Arc;

use bytes::Bytes;
use prost::{EncodeError, Message};
use proto::steadfast::api::v1::DescribeBulkActionResponse;
use proto::temporal::api::workflowservice::v1::DescribeBatchOperationResponse;
use uuid::Uuid;

use super::job::{Job, Page, Progress};
use super::record::{Change, ChangeKind, Created};
use crate::machine::{ExecutionState, Journaled, Machine, Reply, Step, known};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

#[derive(Clone, Debug)]
pub struct State {
    pub job_id: Arc<str>,
    pub run_id: Uuid,
    pub namespace_id: Uuid,
    /// It never changes.
    pub job: Arc<Job>,
    pub progress: Progress,
    /// The results for the present page. In memory only.
    live: Page,
    /// How many records the journal has.
    pub(super) seq: u64,
}

#[derive(Clone, Debug)]
pub enum Input {
    /// The server has made progress. One record gets all of these changes.
    Report(Vec<ChangeKind>),
    /// The results for the present page so far.
    Live(Page),
    /// StopBatchOperation, with the reason.
    Stop(String),
    /// A batch operation has no deadlines, so this changes nothing.
    Deadline,
}

impl State {
    pub(super) fn of(job_id: Arc<str>, run_id: Uuid, stored: Created) -> Self {
        Self {
            job_id,
            run_id,
            namespace_id: Uuid::from_slice(&stored.namespace_id).unwrap_or_default(),
            job: Arc::new(stored.job),
            progress: stored.progress,
            live: Page::default(),
            seq: stored.seq,
        }
    }

    pub fn describe(&self) -> DescribeBatchOperationResponse {
        self.job.describe(&self.progress, &self.live)
    }

    /// `None` if it is no bulk action.
    pub fn describe_bulk(&self) -> Option<DescribeBulkActionResponse> {
        let (bulk, progress) = (self.job.bulk.as_ref()?, &self.progress);
        Some(DescribeBulkActionResponse {
            action: Some(bulk.snapshot.pinned(&bulk.action)),
            snapshot_time: Some(Timestamp(bulk.snapshot.time).to_proto()),
            is_counted: progress.total.is_some(),
            skipped_count: progress.passed_over,
            failures: progress.failures.clone(),
            stop_reason: progress.close_reason.clone(),
        })
    }

    /// A page of jobs changes all at once, so the counts of a bulk action are only true with the results of that page. A second stop
    /// does not wait for them.
    fn stops_after_page(&self) -> bool {
        self.job.bulk.is_some() && self.progress.under_way.is_some() && !self.progress.is_stopping()
    }

    pub(super) fn already_started(&self) -> Rejection {
        let (id, run_id) = (&self.job_id, self.run_id);
        let message = if self.is_open() {
            format!("Workflow execution is already running. WorkflowId: {id}, RunId: {run_id}.")
        } else {
            format!(
                "Workflow execution already finished. WorkflowId: {id}, RunId: {run_id}. \
                 Workflow Id reuse policy: reject duplicate workflow Id."
            )
        };
        Rejection::AlreadyStarted {
            message,
            start_request_id: String::new(),
            run_id,
            first_execution_run_id: run_id.to_string(),
        }
    }
}

impl Machine for State {
    type Input = Input;
    type Budget = ();

    fn shown_status(&self) -> i32 {
        self.progress.state() as i32
    }

    fn take(step: &mut Step<'_, Self>, input: Input) -> Result<Reply, Rejection> {
        if !step.state.is_open() && !matches!(input, Input::Deadline) {
            return Err(Rejection::AlreadyCompleted);
        }
        match input {
            Input::Report(changes) => record_until_closed(step, changes),
            Input::Live(page) => step.state.live = page,
            Input::Stop(reason) if step.state.stops_after_page() => {
                step.change(ChangeKind::Stopping(reason));
            }
            Input::Stop(reason) => {
                // The results of the unfinished page are only in memory.
                let cursor = step.state.progress.cursor.clone();
                let page = Page { cursor, listed: 0, ..step.state.live.clone() };
                record_until_closed(step, [ChangeKind::Page(page), ChangeKind::Failed(reason)]);
            }
            Input::Deadline => {}
        }
        Ok(Reply::Done)
    }
}

/// The page that a stop has waited for closes the operation, so what follows that page is left out.
fn record_until_closed(step: &mut Step<'_, State>, changes: impl IntoIterator<Item = ChangeKind>) {
    for change in changes {
        if step.state.is_open() {
            step.change(change);
        }
    }
}

impl Journaled for State {
    type Change = Change;

    const SNAPSHOT_VERSION: u8 = 1;

    fn create(job_id: Arc<str>, run_id: Uuid, first: &Change, _time: Timestamp) -> Option<Self> {
        match &first.kind {
            Some(ChangeKind::Created(created)) => {
                Some(Self::of(job_id, run_id, (**created).clone()))
            }
            _ => None,
        }
    }

    fn admits(&self, change: &Change) -> bool {
        match known(change.kind.as_ref()) {
            ChangeKind::Created(_) => self.seq == 0,
            _ => self.is_open(),
        }
    }

    fn apply(&mut self, change: &Change, time: Timestamp) {
        let kind = known(change.kind.as_ref());
        self.progress.apply(kind, time);
        if matches!(kind, ChangeKind::Page(_)) {
            self.live = Page::default();
        }
    }

    fn count(&mut self, _bytes: usize) {
        self.seq += 1;
    }

    fn same_durable(&self, other: &Self) -> bool {
        self.identity() == other.identity()
            && self.job == other.job
            && self.progress == other.progress
            && self.seq == other.seq
    }

    fn write_snapshot(&self, bytes: &mut Vec<u8>) -> Result<(), EncodeError> {
        let snapshot = Created {
            namespace_id: Bytes::copy_from_slice(self.namespace_id.as_bytes()),
            job: (*self.job).clone(),
            progress: self.progress.clone(),
            seq: self.seq,
        };
        snapshot.encode(bytes)
    }

    fn read_snapshot(job_id: Arc<str>, run_id: Uuid, bytes: Bytes) -> Option<Self> {
        Some(Self::of(job_id, run_id, Created::decode(bytes).ok()?))
    }
}
