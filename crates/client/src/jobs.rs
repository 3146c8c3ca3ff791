//! Typed reads and changes of job queues (docs/reference/job-protocol.md).

use proto::steadfast::api::v1::{ChangeJobsRequest, ReadJobsRequest};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{
    Batch, Children, Clients, Errors, FlowId, FlowState, Get, Groups, Job, JobStep, Jobs, List,
    ListChildren, ListErrors, ListGroups, ListLogs, ListPage, ListSchedulers, ListSteps, Logs,
    Nothing, Operation, Outcome, Queue, Queues, Refusal, Schedulers, Search, Steps, outcome,
};

use crate::typed::{Caller, call};

/// A caller of the job queues of one namespace.
pub trait JobCaller: Caller {
    /// Why a call has failed, or why a queue has refused an operation.
    type JobError: From<Self::Error>;

    fn namespace(&self) -> String;

    fn refused(queue: &str, refusal: Refusal) -> Self::JobError;
}

/// One job queue. Reads of all queues take the empty name.
pub struct JobQueue<'a, C> {
    pub caller: &'a C,
    pub name: String,
    /// Numbers the operations of each call from 1, as a session needs it.
    pub is_numbered: bool,
    /// Unless it is empty, the same changes take effect only once.
    pub session: String,
    /// Refuses a different change in the same session.
    pub compares_repeats: bool,
}

/// Declares reads. Each takes its result out of one variant of the outcome, and takes any other variant for an empty result.
macro_rules! reads {
    ($($name:ident($($request:ident: $of:ty)?) -> $found:ty { $kind:expr => $outcome:ident })*) => {$(
        pub async fn $name(&self $(, $request: $of)?) -> Result<$found, C::JobError> {
            match self.read($kind).await? {
                outcome::Kind::$outcome(found) => Ok(found),
                _ => Ok(<$found>::default()),
            }
        }
    )*};
}

impl<'a, C: JobCaller> JobQueue<'a, C> {
    /// Without a session.
    pub fn new(caller: &'a C, name: &str) -> Self {
        let name = name.to_owned();
        Self { caller, name, is_numbered: false, session: String::new(), compares_repeats: false }
    }

    reads! {
        describe() -> Queue { Kind::Describe(Default::default()) => Queue }
        clients() -> Clients { Kind::Clients(Nothing {}) => Clients }
        get(get: Get) -> Jobs { Kind::Get(get) => Jobs }
        list(list: List) -> Jobs { Kind::List(list) => Jobs }
        search(search: Search) -> Jobs { Kind::Search(search) => Jobs }
        queues(page: ListPage) -> Queues { Kind::Queues(page) => Queues }
        groups(list: ListGroups) -> Groups { Kind::Groups(list) => Groups }
        logs(list: ListLogs) -> Logs { Kind::Logs(list) => Logs }
        steps(list: ListSteps) -> Steps { Kind::Steps(list) => Steps }
        children(list: ListChildren) -> Children { Kind::Children(list) => Children }
        schedulers(list: ListSchedulers) -> Schedulers { Kind::Schedulers(list) => Schedulers }
        errors(list: ListErrors) -> Errors { Kind::Errors(list) => Errors }
        flow(id: FlowId) -> FlowState { Kind::Flow(id) => Flow }
    }

    /// `None` if the queue has no such job. A brief job lacks its large parts.
    pub async fn job(&self, id: &str, is_brief: bool) -> Result<Option<Job>, C::JobError> {
        Ok(self.get(Get { ids: vec![id.to_owned()], is_brief }).await?.jobs.pop())
    }

    /// The finished steps of a job, in the order in which they have ended.
    pub async fn all_steps(&self, job: &Job) -> Result<Vec<JobStep>, C::JobError> {
        let mut steps = Vec::new();
        let mut list = job.steps.map(|_| ListSteps { id: job.id.clone(), ..ListSteps::default() });
        while let Some(asked) = list {
            let page = self.steps(asked.clone()).await?;
            steps.extend(page.steps);
            list = page.cursor.map(|cursor| ListSteps { cursor: Some(cursor), ..asked });
        }
        Ok(steps)
    }

    /// Sends any operation that only reads.
    pub async fn read(&self, kind: Kind) -> Result<outcome::Kind, C::JobError> {
        let batch = self.batch(vec![kind]);
        let request = ReadJobsRequest { namespace: self.caller.namespace(), batch };
        let outcome = call(self.caller, request).await?.outcomes.pop();
        self.unless_refused(outcome.unwrap_or_default())
    }

    pub async fn change(&self, kind: Kind) -> Result<outcome::Kind, C::JobError> {
        let outcome = self.change_all(vec![kind]).await?.pop();
        outcome.unwrap_or(Ok(outcome::Kind::Done(Nothing {})))
    }

    /// Makes one call, in which each operation succeeds or fails alone.
    pub async fn change_all(
        &self,
        kinds: Vec<Kind>,
    ) -> Result<Vec<Result<outcome::Kind, C::JobError>>, C::JobError> {
        let batch = self.batch(kinds);
        let request = ChangeJobsRequest { namespace: self.caller.namespace(), batch };
        let outcomes = call(self.caller, request).await?.outcomes;
        Ok(outcomes.into_iter().map(|outcome| self.unless_refused(outcome)).collect())
    }

    fn batch(&self, kinds: Vec<Kind>) -> Option<Batch> {
        let operation = |(number, kind)| Operation {
            queue: self.name.clone(),
            number: if self.is_numbered { number } else { 0 },
            is_repeat: false,
            kind: Some(kind),
        };
        Some(Batch {
            operations: (1..).zip(kinds).map(operation).collect(),
            session: self.session.clone(),
            compares_repeats: self.compares_repeats,
            ..Batch::default()
        })
    }

    fn unless_refused(&self, outcome: Outcome) -> Result<outcome::Kind, C::JobError> {
        match outcome.kind {
            Some(outcome::Kind::Refusal(refusal)) => Err(C::refused(&self.name, refusal)),
            kind => Ok(kind.unwrap_or(outcome::Kind::Done(Nothing {}))),
        }
    }
}

/// All job queues of the namespace, by name.
pub async fn all_queues<C: JobCaller>(caller: &C) -> Result<Vec<Queue>, C::JobError> {
    let mut queues = Vec::new();
    let mut cursor = None;
    loop {
        let page = JobQueue::new(caller, "").queues(ListPage { cursor }).await?;
        queues.extend(page.queues);
        cursor = page.cursor;
        if cursor.is_none() {
            queues.sort_by(|one, other| one.name.cmp(&other.name));
            return Ok(queues);
        }
    }
}
