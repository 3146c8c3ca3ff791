//! Queue sets in a shard. A call only gives its batch to the set. Once in each round, the shard lets the sets advance, so all
//! batches of a round share the rows that they change (docs/architecture.md#job-queues).

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use engine::execution::{Effect, JobRequest, Kind, StartInput};
use engine::jobs::api::Outcome;
use engine::jobs::{Advanced, Ticket, request};
use futures_util::FutureExt as _;
use store::{FoundRows, StoreError, Write};
use tokio::sync::oneshot;
use tokio::time::Instant;
use uuid::Uuid;

use super::CallError;
use super::cache::Tombstone;
use super::call::{JobsCall, ReplyTo, Target};
use super::cell::JobCaller;
use super::job_rows::read_rows;
use super::release::{Release, reply};
use super::shard::Shard;
use super::step::left_memory;

/// After this time, no further set advances in a round.
const ROUND_TIME: Duration = Duration::from_millis(1);
/// How often a set goes on in one round, if the store answers its reads at once.
const READS_MAX: usize = 8;

impl Shard {
    /// Creates the set of a batch, and gives it the batch.
    pub(super) fn create_queue_set(&mut self, target: &Target, call: JobsCall) {
        // The entry is about the batch, which may change nothing.
        let audit = self.pipeline.context.audit.take();
        let run_id = target.run_id.unwrap_or_default();
        let (started, commit) =
            self.decide_start(target, None, StartInput::QueueSet(Arc::clone(&target.id), run_id));
        self.pipeline.context.audit = audit;
        match started {
            Ok(_) => self.submit_jobs(run_id, call),
            Err(error) => self.answer(commit, call.answer, Err(error)),
        }
    }

    pub(super) fn submit_jobs(&mut self, run_id: Uuid, JobsCall { batch, answer, .. }: JobsCall) {
        let now = self.now();
        let submitted = self.cache.get_mut(run_id).and_then(|cell| {
            // Workers could not extend their locks while the store was away.
            cell.state.server_came_back(self.store_back);
            Some((cell.state.queue_set_mut()?.submit(batch, now), cell))
        });
        let Some((ticket, cell)) = submitted else {
            return self.answer(0, answer, Err(left_memory()));
        };
        let caller = JobCaller { answer, context: std::mem::take(&mut self.pipeline.context) };
        cell.jobs.get_or_insert_default().callers.insert(ticket, caller);
        self.list_if_busy(run_id);
    }

    /// A workflow or a schedule adds a job, or withdraws it. `run_id` is that of the set, if it exists.
    pub(super) fn request_job(
        &mut self,
        target: &Target,
        run_id: Option<Uuid>,
        asked: JobRequest,
        reply_to: ReplyTo,
    ) {
        let queue = asked.job.queue.clone();
        let batch = match request::batch(asked, &self.limits) {
            Ok(batch) => batch,
            Err(refusal) => return reply(reply_to, Some(refusal), &self.outside),
        };
        let ((answer, outcomes), outside) = (oneshot::channel(), self.outside.clone());
        // However the set loses the batch, the sender hears of it, and sends its message again.
        tokio::spawn(async move {
            let outcomes = outcomes.await.ok().and_then(Result::ok);
            reply(reply_to, outcomes.map(|outcomes| request::answer(&queue, outcomes)), &outside);
        });
        let call = JobsCall { batch, is_report: false, answer };
        match run_id {
            Some(run_id) => self.submit_jobs(run_id, call),
            None => self.create_queue_set(target, call),
        }
    }

    /// Gives a set a turn in the next rounds, if it has tasks or waits for rows.
    pub(super) fn list_if_busy(&mut self, run_id: Uuid) {
        let Some(cell) = self.cache.get_mut(run_id) else { return };
        let Some(set) = cell.state.queue_set() else { return };
        let jobs = cell.jobs.get_or_insert_default();
        if !jobs.is_listed && (set.has_tasks() || jobs.read.is_some()) {
            jobs.is_listed = true;
            self.busy_sets.push_back(run_id);
        }
    }

    pub(super) fn has_set_to_advance(&self) -> bool {
        self.busy_sets.iter().any(|run_id| self.can_advance(*run_id))
    }

    fn can_advance(&self, run_id: Uuid) -> bool {
        let set = self.cache.get(run_id).and_then(|cell| cell.state.queue_set());
        set.is_some_and(|set| set.can_advance(self.pipeline.durable()))
    }

    pub(super) fn advance_sets(&mut self) {
        if self.busy_sets.is_empty() || !self.is_at_work() {
            return;
        }
        let began = Instant::now();
        for _ in 0..self.busy_sets.len() {
            let Some(run_id) = self.busy_sets.pop_front() else { return };
            for _ in 0..READS_MAX {
                if !self.can_advance(run_id) {
                    break;
                }
                self.advance_set(run_id);
                if began.elapsed() > ROUND_TIME {
                    break;
                }
            }
            if let Some(jobs) = self.cache.get_mut(run_id).and_then(|cell| cell.jobs.as_mut()) {
                jobs.is_listed = false;
            }
            self.after_step(run_id, self.last_commit(run_id));
            if began.elapsed() > ROUND_TIME {
                return;
            }
        }
    }

    fn advance_set(&mut self, run_id: Uuid) {
        let Some(cell) = self.cache.get_mut(run_id) else { return };
        let (Some(set), Some(jobs)) = (cell.state.queue_set_mut(), &cell.jobs) else { return };
        let mut now = self.steps.next(self.clock.read());
        let commits = (self.pipeline.durable(), self.pipeline.next());
        let is_gone =
            |ticket| jobs.callers.get(&ticket).is_none_or(|caller| caller.answer.is_closed());
        let advanced = catch_unwind(AssertUnwindSafe(|| set.advance(&mut now, commits, &is_gone)));
        self.steps.used(&now);
        let Ok(Advanced { writes, writers, answers, messages, reads }) = advanced else {
            self.step_broke(run_id);
            return;
        };
        let mut callers = cell.jobs.take().unwrap_or_default();
        if !writes.is_empty() {
            // An open execution has no retention.
            let wake_at = cell.wake_to_write(Duration::MAX, now.time);
            cell.stored_wake = wake_at.unwrap_or(cell.stored_wake);
            cell.last_commit = self.pipeline.write(Write {
                owned_rows: writes,
                wake_at,
                ..Write::new(cell.key.clone())
            });
            for ticket in writers {
                if let Some(caller) = callers.callers.get_mut(&ticket) {
                    self.pipeline.add_context(std::mem::take(&mut caller.context));
                }
            }
        }
        let answers = with_callers(answers, &mut callers.callers);
        let mut found = None;
        if let Some(query) = reads {
            let mut read = read_rows(self.store.as_ref(), &cell.key, query);
            found = (&mut read).now_or_never();
            callers.read = found.is_none().then_some(read);
        }
        cell.jobs = Some(callers);
        let commit = cell.last_commit;
        if !messages.is_empty() {
            let send = Release::Effects(
                cell.key.clone(),
                messages.into_iter().map(Effect::Send).collect(),
                None,
            );
            self.hold(commit, send);
        }
        for (caller, outcomes) in answers {
            self.answer(commit, caller.answer, Ok(outcomes));
        }
        if let Some(found) = found {
            self.rows_read(run_id, found);
        }
    }

    /// Gives the sets the rows that the store has read for them. Returns whether there were any.
    pub(super) fn poll_job_rows(&mut self, context: &mut Context<'_>) -> bool {
        let mut has_read = false;
        for index in 0..self.busy_sets.len() {
            let run_id = self.busy_sets[index];
            if let Some(jobs) = self.cache.get_mut(run_id).and_then(|cell| cell.jobs.as_mut())
                && let Some(Poll::Ready(found)) =
                    jobs.read.as_mut().map(|read| read.poll_unpin(context))
            {
                (jobs.read, has_read) = (None, true);
                self.rows_read(run_id, found);
            }
        }
        has_read
    }

    fn rows_read(&mut self, run_id: Uuid, found: Result<Vec<FoundRows>, StoreError>) {
        match (found, self.cache.get_mut(run_id).and_then(|cell| cell.state.queue_set_mut())) {
            (Ok(found), Some(set)) => set.rows_read(found),
            (Ok(_), None) => {}
            (Err(error), _) => {
                tracing::warn!(%run_id, %error, "the rows of job queues cannot be read");
                if let Some(mut cell) =
                    self.cache.bury(run_id, Tombstone::Broken(self.last_commit(run_id)))
                {
                    cell.refuse_job_callers(&error.into());
                    self.wake_later(cell.key);
                }
            }
        }
    }

    /// The store has failed. The callers of the sets should hear that now, not when it is back.
    pub(super) fn drop_queue_sets(&mut self, error: &CallError) {
        for run_id in self.cache.runs_of(Kind::QueueSet) {
            if let Some(mut cell) = self.cache.remove(run_id) {
                cell.refuse_job_callers(error);
                // It may have messages to send.
                self.wake_later(cell.key);
            }
        }
        self.busy_sets.clear();
    }
}

fn with_callers(
    answers: Vec<(Ticket, Vec<Outcome>)>,
    callers: &mut BTreeMap<Ticket, JobCaller>,
) -> Vec<(JobCaller, Vec<Outcome>)> {
    answers
        .into_iter()
        .filter_map(|(ticket, outcomes)| Some((callers.remove(&ticket)?, outcomes)))
        .collect()
}
