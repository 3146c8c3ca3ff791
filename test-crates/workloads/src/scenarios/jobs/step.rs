//! The step of a job: each attempt gets the same idempotency key, and a result that was acknowledged never changes.

use std::sync::Mutex;

use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{BeginStep, BegunStep, Job, Json, SaveStep, outcome};

use super::ledger::{Ledger, Plan, Step};
use super::session::Session;
use crate::world::{Caller, lock};

/// One attempt of a job.
pub(super) struct StepOfAttempt<'a> {
    pub(super) caller: &'a Caller,
    pub(super) ledger: &'a Mutex<Ledger>,
    pub(super) queue: &'a str,
    pub(super) job: &'a Job,
    pub(super) token: &'a str,
}

impl StepOfAttempt<'_> {
    /// The attempt may have lost its lock. Its report will show that.
    pub(super) async fn run(&self, session: &mut Session) -> Option<()> {
        let (id, token, name) = (self.job.id.clone(), self.token.to_owned(), "charge".to_owned());
        let begin = BeginStep { id, token, started_at: self.job.started_at, name };
        let was_stored =
            lock(self.ledger).steps.get(&self.mark()).is_some_and(|it| it.result.is_some());
        let begun = match session.try_to(self.queue, Kind::BeginStep(begin.clone())).await? {
            outcome::Kind::BegunStep(begun) => begun,
            other => return unless_lock_lost(session, &other),
        };
        self.check_key(&begun);
        if let Some(done) = begun.done {
            self.caller.count("steps of jobs that an earlier attempt had stored");
            self.check_result(done.result);
            return Some(());
        }
        self.caller.check(!was_stored, &self.mark(), "its finished step runs again");
        let BeginStep { id, token, started_at, name } = begin;
        let result = Some(Json { text: format!("{token:?}") });
        let save = SaveStep { id, token, started_at, name, result: result.clone(), is_void: false };
        match session.try_to(self.queue, Kind::SaveStep(save)).await? {
            outcome::Kind::Done(_) => self.check_result(result),
            other => unless_lock_lost(session, &other)?,
        }
        Some(())
    }

    fn mark(&self) -> String {
        Plan::of(self.job).mark
    }

    fn check_key(&self, BegunStep { idempotency_key: key, .. }: &BegunStep) {
        let (mut ledger, mark) = (lock(self.ledger), self.mark());
        let new = || Step { idempotency_key: key.clone(), result: None };
        ledger.steps.entry(mark.clone()).or_insert_with(new);
        let owners = ledger.steps.iter().filter(|(_, step)| step.idempotency_key == *key);
        let is_own = owners.map(|(mark, _)| mark).eq([&mark]);
        self.caller.check(is_own, &mark, "its step has a new key, or that of another job");
    }

    fn check_result(&self, result: Option<Json>) {
        let (mut ledger, mark) = (lock(self.ledger), self.mark());
        let Some(step) = ledger.steps.get_mut(&mark) else { return };
        step.result = step.result.take().or(result.clone());
        self.caller.check(step.result == result, &mark, "its step has two results");
    }
}

fn unless_lock_lost(session: &Session, outcome: &outcome::Kind) -> Option<()> {
    match outcome {
        outcome::Kind::Refusal(refusal) if refusal.code.starts_with("lock-") => Some(()),
        other => session.unexpected(other),
    }
}
