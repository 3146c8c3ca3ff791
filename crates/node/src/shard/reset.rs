//! Resetting a run: the caller's task reads the journals that the engine asks for, and the shard commits what the engine
//! decides. A journal may grow meanwhile. The shard adds what is still in memory; if that is not enough, the caller
//! reads again.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::{JournalSeen, Kind, Reset, ResetOutcome};
use engine::values::rejection::Rejection;
use proto::temporal::api::workflowservice::v1::ResetWorkflowExecutionRequest;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::call::{Call, ResetCall, Target};
use super::cell::{Cell, CommitId};
use super::load::next_records;
use super::reader::Reader;
use super::shard::Shard;
use super::shards::{Shards, target};
use super::{CallError, When};

/// After so many readings the server gives up on a run that grows faster than it can be read.
const READINGS_MAX: usize = 16;

impl Shards {
    /// Opens a run that begins with another one's events, and ends the current one. Returns the new run.
    ///
    /// # Errors
    /// As for a step of the run that is reset; what the engine refuses; [`CallError::Unavailable`].
    pub async fn reset(
        &self,
        namespace: &Arc<Namespace>,
        workflow_id: impl Into<Arc<str>>,
        run_id: Option<Uuid>,
        request: ResetWorkflowExecutionRequest,
        authorize: impl Fn(&Reset) -> Result<(), Rejection>,
    ) -> Result<Uuid, CallError> {
        let workflow_id = workflow_id.into();
        let request = Box::new(request);
        let run = |run_id| target(namespace, Kind::Workflow, Arc::clone(&workflow_id), run_id);
        for _ in 0..READINGS_MAX {
            let base = self.look(run(run_id), |cell| JournalSeen::of(&cell.state)).await?;
            let mut reset = Reset::new(request.clone(), base.clone());
            self.read_journal(&run(None), &base, &mut reset).await?;
            authorize(&reset).map_err(CallError::Rejected)?;
            while let Some(next) = reset.next_run() {
                let next = self.look(run(Some(next)), |cell| JournalSeen::of(&cell.state)).await;
                let next = match next {
                    // It has been deleted: the chain ends before it.
                    Err(CallError::Rejected(Rejection::RunNotFound { .. })) => break,
                    next => next?,
                };
                reset.begin_next(next.clone());
                self.read_journal(&run(None), &next, &mut reset).await?;
            }
            // A reader that waits for the reset's record keeps the run in memory while the shard loads the current one.
            let (reader, _waits) = Reader::of(|_: &Cell| ());
            self.send(run(Some(base.run_id)), Call::LookWhen(When::RecordsAfter(base.seq), reader));
            let (answer, receiver) = oneshot::channel();
            self.send(run(None), Call::Reset(Box::new(ResetCall { reset, answer })));
            if let Some(run_id) = self.receive(receiver).await? {
                return Ok(run_id);
            }
        }
        Err(CallError::Unavailable("the workflow moves on too fast to be read".to_owned()))
    }

    async fn read_journal(
        &self,
        target: &Target,
        seen: &JournalSeen,
        reset: &mut Reset,
    ) -> Result<(), CallError> {
        let key = target.key(seen.run_id);
        let mut from = 1;
        while from <= seen.seq {
            let records = next_records(self.store(), &key, from, seen.seq).await?;
            let Some((last, _)) = records.last() else { break };
            from = last + 1;
            for (_, record) in records {
                reset.add(record, self.limits()).map_err(CallError::Rejected)?;
            }
        }
        Ok(())
    }
}

impl Shard {
    pub(super) fn reset(&mut self, target: &Target, current: Option<Uuid>, call: ResetCall) {
        let ResetCall { reset, answer } = call;
        // The decision rests on these runs as they are, durable or not.
        let base = self.last_commit(reset.base());
        let seen = current.map_or(base, |run_id| self.last_commit(run_id).max(base));
        let (outcome, commit) = self.carry_out_reset(target, current, reset, seen);
        self.answer(commit, answer, outcome);
    }

    fn carry_out_reset(
        &mut self,
        target: &Target,
        current: Option<Uuid>,
        mut reset: Reset,
        seen: CommitId,
    ) -> (Result<Option<Uuid>, CallError>, CommitId) {
        // A later run that has left memory has been closed for long.
        let has_all = self.cache.get(reset.last()).is_none_or(|last| {
            reset.catch_up(&last.state, |event_id| {
                let batches = last.tail.from(event_id)?;
                Some(batches.into_iter().map(|batch| batch.history).collect())
            })
        });
        if !has_all || !self.cache.get(reset.base()).is_some_and(|base| reset.knows(&base.state)) {
            return (Ok(None), seen);
        }
        let (time, decided) = self.decide(&target.namespace, |cache, now, env| {
            let base = cache.get(reset.base()).map(|cell| &cell.state);
            let current = current.and_then(|run_id| cache.get(run_id)).map(|cell| &cell.state);
            base.map(|base| reset.carry_out(base, current, now, env)).transpose()
        });
        let ResetOutcome { run_id, steps, new_run } = match decided {
            Some(Ok(Some(outcome))) => outcome,
            Some(Ok(None)) => return (Ok(None), seen),
            Some(Err(rejection)) => return (Err(CallError::Rejected(rejection)), seen),
            None => {
                let error = Rejection::Internal("a reset failed".to_owned());
                return (Err(CallError::Rejected(error)), seen);
            }
        };
        let mut stepped = Vec::new();
        for (run_id, input) in steps {
            if let (Err(error), _) = self.handle(&target.namespace, run_id, input) {
                return (Err(error), seen);
            }
            stepped.push(run_id);
        }
        let commit = match new_run {
            Some(new_run) => self.open_run(&target.namespace, target.slot, new_run, time),
            None => seen,
        };
        for run_id in stepped {
            self.after_step(run_id, commit);
        }
        (Ok(Some(run_id)), commit)
    }
}
