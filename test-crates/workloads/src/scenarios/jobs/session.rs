//! A client of the job protocol. It repeats an operation until it has the outcome, so it knows exactly what has taken effect.

use engine::jobs::Class;
use proto::steadfast::api::v1::{
    ChangeJobsRequest, JobsResponse, PollJobsRequest, ProcessJobsRequest, ReadJobsRequest,
};
use proto::steadfast::jobs::v1::{Batch, Get, Job, Operation, operation, outcome};
use tonic::Status;

use crate::scenarios::NAMESPACE;
use crate::world::{Caller, Millis, is_retryable};

/// The backoff before an operation is repeated, if planned restarts are the only faults.
const GENTLE_BACKOFF: Millis = 50;

pub(in crate::scenarios) struct Session {
    caller: Caller,
    name: String,
    /// Of the last operation.
    number: u64,
}

impl Session {
    pub(in crate::scenarios) fn new(caller: &Caller, about: &str) -> Self {
        Self { caller: caller.clone(), name: caller.mark(&format!("{about}/session")), number: 0 }
    }

    /// The outcome may be a refusal.
    pub(super) async fn try_to(
        &mut self,
        queue: &str,
        kind: operation::Kind,
    ) -> Option<outcome::Kind> {
        self.number += 1;
        let class = Class::of(&kind);
        let mut operation = Operation {
            queue: queue.to_owned(),
            number: self.number,
            is_repeat: false,
            kind: Some(kind),
        };
        let mut backoff = self.caller.backoff();
        loop {
            let answer = self.attempt(class, operation.clone()).await;
            match answer.map(|mut response| response.outcomes.pop().and_then(|it| it.kind)) {
                Ok(Some(outcome::Kind::Refusal(refusal))) if refusal.code == "unavailable" => {}
                // As if the answer were lost.
                Ok(Some(_)) if class != Class::Read && self.caller.percent(5) => {}
                Ok(Some(outcome)) => return Some(outcome),
                Err(status) if is_retryable(&status) => {}
                other => return self.unexpected(&other),
            }
            operation.is_repeat = true;
            // The locks of the scenarios are short. A worker that backs off for that long would stall a job whose answer is lost.
            match self.caller.is_gentle() {
                true => self.caller.sleep(GENTLE_BACKOFF).await,
                false => backoff.wait().await,
            }
        }
    }

    /// For an operation that the server has no reason to refuse.
    pub(in crate::scenarios) async fn must(
        &mut self,
        queue: &str,
        kind: operation::Kind,
    ) -> Option<outcome::Kind> {
        match self.try_to(queue, kind).await? {
            refusal @ outcome::Kind::Refusal(_) => self.unexpected(&refusal),
            outcome => Some(outcome),
        }
    }

    /// Reads a job whose `add` the server has acknowledged.
    pub(super) async fn get(&mut self, queue: &str, id: &str) -> Option<Job> {
        let get = operation::Kind::Get(Get { ids: vec![id.to_owned()], is_brief: false });
        match self.must(queue, get).await? {
            outcome::Kind::Jobs(mut found) if found.jobs.len() == 1 => found.jobs.pop(),
            _ => self.caller.fail(&self.name, format_args!("the job {id} of {queue} is lost")),
        }
    }

    pub(super) fn unexpected<T>(&self, outcome: &impl std::fmt::Debug) -> Option<T> {
        self.caller.fail(&self.name, format_args!("operation {} has got {outcome:?}", self.number))
    }

    async fn attempt(&self, class: Class, operation: Operation) -> Result<JobsResponse, Status> {
        let about = format!("{} #{} for {}", self.name, self.number, operation.queue);
        let namespace = NAMESPACE.to_owned();
        let batch = Some(Batch {
            operations: vec![operation],
            session: self.name.clone(),
            confirmed: self.number - 1,
            ..Batch::default()
        });
        let caller = &self.caller;
        match class {
            Class::Change => caller.attempt(&about, &ChangeJobsRequest { namespace, batch }).await,
            Class::Process => {
                caller.attempt(&about, &ProcessJobsRequest { namespace, batch }).await
            }
            Class::Poll => caller.attempt(&about, &PollJobsRequest { namespace, batch }).await,
            Class::Watch | Class::Read => {
                caller.attempt(&about, &ReadJobsRequest { namespace, batch }).await
            }
        }
    }
}
