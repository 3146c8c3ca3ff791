//! What the shard does with a call: it finds the execution, loads it, or refuses the call.

use std::time::Duration;

use base::memory_budget::Urgency;
use engine::execution::{Effect, Input, Kind};
use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;
use store::ExecutionKey;
use telemetry::call_context::CallContext;
use uuid::Uuid;

use super::Shard;
use super::admission::{bytes_to_fold, need_of_load};
use super::load::{Fetched, FoldError, LoadEnded, LoadResult, fold};
use super::quarantine::{Broken, Failure, Quarantined};
use crate::registry::namespaces::NamespaceLookup;
use crate::shard::CallError;
use crate::shard::cache::cell::CommitId;
use crate::shard::cache::fold_memory::FoldMemory;
use crate::shard::cache::{Current, Tombstone};
use crate::shard::commit::release::{Release, carry_out_effects, reply};
use crate::shard::commit::trace::StepSpan;
use crate::shard::counters::Counters;
use crate::shard::inbox::call::{Call, Target, WakeUpPermit};
use crate::shard::journal::Damage;
use crate::shard::wake_ups::Note;

/// What the shard found for a target.
enum Find {
    Here(Uuid),
    /// No such run exists. The answer must wait for this commit, which may be the run's deletion.
    Missing(CommitId),
    Loading,
    /// Loading the run needs this many bytes, which the memory budget cannot grant now.
    NoMemory(usize),
    /// The run cannot be loaded now, and the call gets this error.
    Refused(CallError),
    /// The run is unreadable or keeps failing, so the shard does not load it.
    Quarantined(Quarantined),
}

impl Shard {
    /// Carries a call out, or has it wait until its execution is loaded.
    pub(super) fn serve(&mut self, target: Target, call: Call) {
        self.serve_with(target, call, None);
    }

    /// Loads a run for a wake-up. If the permit has the run's size from an earlier attempt, the
    /// load reserves that memory before it reads the run.
    pub(super) fn serve_wake_up(&mut self, target: Target, permit: Option<WakeUpPermit>) {
        let found = permit.as_ref().and_then(|permit| permit.bytes).map(Find::NoMemory);
        self.serve_with(target, Call::WakeUp(permit), found);
    }

    /// As [`Self::serve`]. `found` is the result of a load for this call.
    fn serve_with(&mut self, target: Target, mut call: Call, found: Option<Find>) {
        if let (true, Call::Step(input, _)) = (self.shutdown.is_draining, &mut call) {
            input.decline_next_workflow_task();
        }
        // A draining shard refuses to start workflow tasks. The shard's next owner offers them
        // again.
        let starts_task = matches!(&call, Call::Step(input, _) if input.starts_workflow_task());
        if self.is_stopping() || self.shutdown.is_draining && starts_task {
            self.refuse(&target, call, CallError::ShardNotHere(self.id));
            return;
        }
        let is_possible = self.may_write() || call.only_reads() && self.may_read();
        if !is_possible {
            if call.is_internal() || self.is_opening_first() {
                self.epoch.kept.push((target, call));
            } else {
                call.refuse(self.away());
            }
            return;
        }
        // The start of a workflow task needs no commit, and a failed completion offers the task again. Without a
        // backoff, a worker would repeat the task's local activities and steps in a tight loop.
        if self.pipeline.is_resting() && starts_task {
            let why = "the last commits have failed, so workflow tasks wait; see steadfast status";
            call.refuse(CallError::Unavailable(why.to_owned()));
            return;
        }
        if call.is_abandoned() {
            return;
        }
        let Some((target, call)) = self.loads.park(target, call) else {
            return;
        };
        if let Some(entry) = &target.context.audit {
            entry.deliver();
        }
        // Serving can be reentrant, so save the outer call's context and restore it below.
        let outer = std::mem::replace(&mut self.pipeline.context, target.context.clone());
        let found = found.unwrap_or_else(|| self.find(&target, call.urgency()));
        let (step, reached) = match found {
            Find::Loading | Find::NoMemory(_) => (None, None),
            // A start or a reset may create a new run, so its span gets the run id afterwards.
            Find::Here(run_id) if !matches!(call, Call::Start(..) | Call::Reset(_)) => {
                (StepSpan::begin(&target, self.id), Some(run_id))
            }
            _ => (StepSpan::begin(&target, self.id), None),
        };
        match found {
            Find::Here(run_id) => {
                self.act(target, run_id, call);
                self.end_load(run_id);
            }
            Find::NoMemory(bytes) => self.await_memory(target, call, bytes),
            Find::Missing(commit) => self.act_missing(&target, call, commit),
            Find::Refused(error) => self.refuse(&target, call, error),
            Find::Quarantined(run) => self.act_quarantined(&target, &run, call),
            Find::Loading => {
                let is_parked = self.loads.park(target, call).is_none();
                assert!(is_parked, "a call waits for a load that is not under way");
            }
        }
        self.pipeline.context = outer;
        if let Some(step) = step {
            let current = match self.cache.current(step.target.id()) {
                Some(Current::Run(run_id)) => Some(run_id),
                Some(Current::Gone(_)) | None => None,
            };
            step.end(reached.or(current));
        }
    }

    /// Whether the shard may answer reads, which it may once it has had an epoch. That holds even
    /// while the store refuses writes, for example on a full disk: the shard reopens only if no
    /// other server has opened an epoch in between.
    fn may_read(&self) -> bool {
        self.pipeline.epoch() > 0
    }

    fn find(&mut self, target: &Target, urgency: Urgency) -> Find {
        self.counters.searched(self.id);
        let durable = self.pipeline.durable();
        let run_id = match target.run_id {
            Some(run_id) => run_id,
            None => match self.cache.current(target.id()) {
                Some(Current::Run(run_id)) => run_id,
                Some(Current::Gone(tombstone)) if tombstone.commit() > durable => {
                    return Find::gone(tombstone);
                }
                Some(Current::Gone(_)) | None => return self.load(target, urgency),
            },
        };
        if let Some(cell) = self.cache.get_mut(run_id) {
            cell.touched = true;
            return if target.is_of(&cell.key) { Find::Here(run_id) } else { Find::Missing(0) };
        }
        if let Some(Broken::Quarantined(run)) = self.quarantine.get(run_id) {
            return if target.is_of(&run.key) {
                Find::Quarantined(run.clone())
            } else {
                Find::Missing(0)
            };
        }
        match self.cache.tombstone(run_id) {
            Some(tombstone) if tombstone.commit() > durable => Find::gone(tombstone),
            Some(_) | None => self.load(target, urgency),
        }
    }

    fn load(&mut self, target: &Target, urgency: Urgency) -> Find {
        Counters::add(&self.counters.cache_misses, 1);
        match self.loads.begin(target) {
            None => Find::Loading,
            Some(result) => self.take_in(target, result, urgency),
        }
    }

    /// Folds the result of a load into the cache. If that is not possible yet, it begins a further
    /// read, asks for memory, or quarantines the run.
    fn take_in(&mut self, target: &Target, result: LoadResult, urgency: Urgency) -> Find {
        let mut loaded = match result {
            Ok(Some(loaded)) => loaded,
            Ok(None) => return Find::Missing(0),
            Err(error) => return Find::Refused(CallError::Unavailable(error.to_string())),
        };
        let run_id = loaded.stored.key.run_id;
        if self.cache.contains(run_id) {
            return Find::Here(run_id);
        }
        match self.cache.tombstone(run_id) {
            Some(tombstone) if tombstone.commit() > self.pipeline.durable() => {
                return Find::gone(tombstone);
            }
            _ => {}
        }
        let quarantined = Quarantined::new(&loaded.stored);
        if self.quarantine.keeps_failing(run_id) {
            return self.quarantine(target, quarantined, "its steps or writes keep failing");
        }
        let need = need_of_load(target, urgency, bytes_to_fold(&loaded.stored));
        let Some(mut share) = loaded.share.take().or_else(|| self.budget.try_take(need)) else {
            return Find::NoMemory(need.bytes);
        };
        match self.put(loaded) {
            Ok(()) => {
                let cell = self.cache.cell_mut(run_id);
                share.resize(cell.weight);
                cell.load_share = Some(share);
                Find::Here(run_id)
            }
            Err(FoldError::Snapshot(loaded)) => {
                match self.loads.begin_whole(target, *loaded, share) {
                    None => Find::Loading,
                    Some(result) => self.take_in(target, result, urgency),
                }
            }
            Err(FoldError::Envelopes(loaded)) => {
                let memory = FoldMemory::new(&self.budget, &self.folds, need, share);
                match self.loads.begin_unpack(target, *loaded, memory) {
                    None => Find::Loading,
                    Some(result) => self.take_in(target, result, urgency),
                }
            }
            Err(FoldError::NoMemory(bytes)) => Find::NoMemory(bytes),
            Err(FoldError::Damaged(damage)) if damage.is_of_newer_version() => {
                let run = Quarantined { newer: Some(damage.to_string().into()), ..quarantined };
                self.quarantine(target, run, &damage.to_string())
            }
            Err(FoldError::Damaged(damage)) => {
                self.quarantine(target, quarantined, &damage.to_string())
            }
        }
    }

    /// Remembers a run that cannot be read, so that the shard does not load it again.
    fn quarantine(&mut self, target: &Target, run: Quarantined, cause: &str) -> Find {
        let advice = match run.newer {
            Some(_) => "it stays as it is",
            None => "delete it, or restore a backup",
        };
        tracing::error!(
            namespace = %target.namespace.name,
            workflow_id = %run.key.id,
            run_id = %run.key.run_id,
            cause,
            "an execution cannot be used; {advice}"
        );
        if run.current {
            self.cache.set_current(&run.key);
        }
        self.quarantine.insert(run.clone());
        Find::Quarantined(run)
    }

    /// Folds a journal into a cell, offers its tasks and sends its messages.
    fn put(&mut self, loaded: Fetched) -> Result<(), FoldError> {
        let (now, downtime, may_be_stale) = (self.now(), self.downtime, !self.may_write());
        let caught = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            let mut cell = fold(loaded)?;
            cell.may_be_stale = may_be_stale;
            cell.state.server_came_back(downtime);
            let effects = cell.state.ready(now);
            Ok::<_, FoldError>((cell, effects))
        }));
        let (mut cell, mut effects) =
            caught.unwrap_or_else(|_| Err(FoldError::Damaged(Damage::Panicked)))?;
        let key = cell.key.clone();
        if let Some(until) = self.offered.take(key.run_id) {
            effects.retain(|effect| match effect {
                Effect::OfferWorkflowTask(offer) => offer.scheduled_time > until,
                Effect::OfferActivityTask(offer) => offer.scheduled_time > until,
                _ => true,
            });
        }
        cell.waiting = self.parked.take(key.run_id);
        self.cache.insert(cell);
        Counters::add(&self.counters.loads, 1);
        self.follow_permits(key.run_id, &mut effects, true, self.clock.now());
        if !effects.is_empty() {
            carry_out_effects(&key, effects, None, &self.outside);
        }
        self.rearm(key.run_id);
        Ok(())
    }

    /// Takes a loaded execution into memory, and carries out the calls that waited for it.
    pub(super) fn loaded(&mut self, (target, result, waiting): LoadEnded) {
        static FAILURES: base::log_limit::LogLimit = base::log_limit::LogLimit::new();
        if let (Err(error), Some(run_id)) = (&result, target.run_id)
            && let Some(left_out) = FAILURES.admit()
        {
            tracing::warn!(%run_id, %error, left_out, "an execution cannot be loaded");
        }
        let urgency = waiting.iter().map(|(_, call)| call.urgency()).max();
        match self.take_in(&target, result, urgency.unwrap_or(Urgency::Accepted)) {
            Find::Refused(error) => {
                for (target, call) in waiting {
                    self.refuse(&target, call, error.clone());
                }
            }
            Find::Quarantined(run) => {
                for (waiting, call) in waiting {
                    if waiting.run_id == target.run_id {
                        self.pipeline.context = waiting.context.clone();
                        self.act_quarantined(&waiting, &run, call);
                        self.pipeline.context = CallContext::default();
                    } else {
                        self.serve(waiting, call);
                    }
                }
            }
            // The cache does not remember a miss, so pass the result to the first call, which would
            // otherwise repeat the load for ever. Later calls must look the run up again, because
            // the first call may create it.
            absent @ (Find::Missing(_) | Find::NoMemory(_)) => {
                let mut found = Some(absent);
                for (waiting, call) in waiting {
                    let found = found.take().filter(|_| waiting.run_id == target.run_id);
                    self.serve_with(waiting, call, found);
                }
            }
            Find::Loading => {
                waiting.into_iter().for_each(|(target, call)| self.serve(target, call))
            }
            Find::Here(run_id) => {
                waiting.into_iter().for_each(|(target, call)| self.serve(target, call));
                // Release the load's memory here too, in case all waiting calls were abandoned.
                self.end_load(run_id);
            }
        }
    }

    /// Serves a call to a quarantined run. A damaged run accepts only a deletion. A run written by
    /// a newer version refuses every call.
    fn act_quarantined(&mut self, target: &Target, run: &Quarantined, call: Call) {
        match (call, &run.newer) {
            (Call::WakeUp(_), _) => {}
            (call, Some(why)) => self.refuse(target, call, CallError::Unavailable(why.to_string())),
            (Call::Delete(answer), None) => {
                let commit = self.delete_unread(run);
                self.answer(commit, answer, Ok(()));
            }
            (call, None) => self.refuse(target, call, CallError::Rejected(Rejection::Quarantined)),
        }
    }

    /// A step of a run panicked, so its state may be wrong. The run is loaded again once its last commit is durable. Then the
    /// caller of a query asks again. Long polls end empty, and their clients ask again.
    pub(super) fn break_run(&mut self, run_id: Uuid) {
        self.quarantine.count_failure(run_id, Failure::Step);
        Counters::add(&self.counters.steps_broken, 1);
        let last_commit = self.last_commit(run_id);
        self.return_query(run_id, last_commit);
        let cell = self.cache.bury(run_id, Tombstone::Broken(last_commit));
        self.hold(last_commit, Release::Wake(cell.key));
    }

    /// Refuses a call. A message between executions is sent again later.
    pub(super) fn refuse(&self, target: &Target, call: Call, error: CallError) {
        match call {
            Call::Message(call) => reply(call.reply_to, None, &self.outside),
            Call::MessageAnswered(..) | Call::MessageFailed(_) => {
                // The sender cannot be loaded, so drop the answer. The sender repeats its message
                // when it is next loaded.
                tracing::debug!(workflow_id = %target.id, %error, "the receiver of an answer cannot be loaded");
            }
            Call::WakeUp(_) => {
                if let Some(run_id) = target.run_id {
                    self.wake_later(target.key(run_id));
                }
            }
            call => call.refuse(error),
        }
    }

    /// Asks `wake_ups` to load a run later, because it cannot be loaded now.
    pub(super) fn wake_later(&self, key: ExecutionKey) {
        let again = self.now().after(Duration::from_secs(1));
        self.sleeps(again, None, key);
    }

    /// Carries a call out on a run in memory.
    fn act(&mut self, mut target: Target, run_id: Uuid, call: Call) {
        if let Some(run_id) = self.forwarded(run_id, &call) {
            target.run_id = Some(run_id);
            self.serve(target, call);
            return;
        }
        match call {
            Call::Start(input, answer) => self.start(&target, Some(run_id), *input, answer),
            Call::Step(input, answer) => self.step(&target.namespace, run_id, *input, answer),
            Call::StepWhole(whole, input, answer) => {
                self.replace_stub(run_id, *whole);
                self.step(&target.namespace, run_id, *input, answer);
            }
            Call::Read(read) => self.read(run_id, read),
            Call::ReadWhen(when, read) => self.read_when(run_id, when, read),
            Call::Query(call) => self.query(run_id, *call),
            Call::Update(call) => self.update(&target.namespace, run_id, *call),
            Call::Delete(answer) => self.delete(&target.namespace, run_id, answer),
            Call::Reset(call) => self.reset(&target, Some(run_id), *call),
            Call::Rows(call) => self.submit(run_id, *call),
            Call::Message(call) => self.message(&target, Some(run_id), *call),
            Call::MessageAnswered(seq, answer) => {
                let input = Input::MessageAnswered(seq, answer);
                if !self.step_alone(&target.namespace, run_id, input) {
                    self.message_failed(run_id, seq);
                }
            }
            Call::MessageFailed(seq) => self.message_failed(run_id, seq),
            Call::WakeUp(_) if self.may_be_due_early(target.kind) => {
                self.step_alone(&target.namespace, run_id, Input::Deadline);
            }
            Call::WakeUp(_) => {}
        }
    }

    /// Whether a run of this kind needs a deadline step even if nothing seems due. After the wall
    /// clock was set back, a schedule may be due earlier, and only a step recomputes its next time.
    pub(super) fn may_be_due_early(&self, kind: u8) -> bool {
        kind == Kind::Schedule.number() && !self.clock.read().ahead().is_zero()
    }

    /// The run to which `run_id` forwards a message or a Nexus completion. `None` if `run_id`
    /// handles the call itself.
    fn forwarded(&self, run_id: Uuid, call: &Call) -> Option<Uuid> {
        let state = || &self.cache.cell(run_id).state;
        match call {
            Call::Message(call) => state().forwards(&call.message),
            Call::Step(input, _) => state().forwards_result(input.nexus_completion()?),
            _ => None,
        }
    }

    /// Carries a call out when its run does not exist.
    fn act_missing(&mut self, target: &Target, call: Call, commit: CommitId) {
        match call {
            Call::Start(input, answer) => self.start(target, None, *input, answer),
            Call::Reset(call) => self.reset(target, None, *call),
            Call::Rows(call) => self.create_row_owner(target, *call),
            Call::Message(call) => self.message(target, None, *call),
            Call::MessageAnswered(..) | Call::MessageFailed(_) | Call::WakeUp(_) => {}
            call => {
                self.hold(commit, Release::Refusal(call, CallError::Rejected(target.missing())))
            }
        }
    }

    pub(super) fn namespace(&self, id: Uuid) -> NamespaceLookup {
        self.outside.namespaces.namespace_by_id(id)
    }

    /// How long closed runs of a namespace are kept: for ever while the namespace itself is being deleted.
    pub(super) fn retention(&self, namespace: Uuid) -> Duration {
        let known = self.namespace(namespace).known();
        known.map_or(Duration::MAX, |namespace| namespace.retention)
    }

    pub(super) fn sleeps(&self, wake: Timestamp, stored: Option<i64>, key: ExecutionKey) {
        self.outside.wake_ups.tell(Note::Sleeps { wake, stored, key });
    }
}

impl Find {
    fn gone(tombstone: Tombstone) -> Self {
        match tombstone {
            Tombstone::Deleted(commit) => Self::Missing(commit),
            Tombstone::Broken(_) => {
                Self::Refused(CallError::Unavailable("the execution is being reloaded".to_owned()))
            }
        }
    }
}
