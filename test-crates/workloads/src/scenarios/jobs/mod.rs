//! Scenarios with job queues.
//!
//! - [`session`]: the protocol. [`worker`]: runs jobs. [`step`]: their steps.
//! - [`ledger`]: what has happened. [`verify`] compares it with the server's jobs.

mod ledger;
mod session;
mod step;
mod verify;
mod worker;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use engine::jobs::set_of;
use futures_util::future::{join, join_all};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{
    AddFlow, AddMany, Backoff, Configure, Deduplication, FlowId, Get, JobId, JobState, Limits,
    NewJob, Parent, Settings, StageFlow, outcome,
};

use self::ledger::{Added, CONCURRENCY, GROUPED, LIMITED, Ledger, PLAIN, Plan, QUEUES};
pub(super) use self::session::Session;
use self::worker::{LOCK_TIME, Worker};
use crate::world::{Caller, Millis, lock};

const ATTEMPTS: u32 = 3;
/// More jobs than the server changes in one step.
const LARGE_FLOW: usize = 220;
const GROUPS: [&str; 2] = ["group-a", "group-b"];

pub(super) struct Jobs {
    caller: Caller,
    ledger: Arc<Mutex<Ledger>>,
}

impl Jobs {
    pub(super) fn new(caller: Caller) -> Arc<Self> {
        Arc::new(Self { caller, ledger: Arc::default() })
    }

    pub(super) async fn prepare(&self) -> Option<()> {
        let one_at_a_time = Limits { concurrency: Some(1), ..Limits::default() };
        let all = [
            (LIMITED, Settings { concurrency: Some(CONCURRENCY as u64), ..Settings::default() }),
            (GROUPED, Settings { group_limits: Some(one_at_a_time), ..Settings::default() }),
        ];
        let mut session = Session::new(&self.caller, "settings");
        for (queue, settings) in all {
            let configure = Configure { set: Some(settings), ..Configure::default() };
            session.must(queue, Kind::Configure(configure)).await?;
        }
        Some(())
    }

    /// Each queue has more workers than its limit allows.
    pub(super) async fn work(&self) {
        let mut workers = Vec::new();
        for queue in QUEUES.repeat(CONCURRENCY + 1) {
            workers.push(Worker::new(&self.caller, &self.ledger, queue).run());
        }
        join_all(workers).await;
    }

    pub(super) async fn play(&self, mark: &str) -> Option<()> {
        match self.caller.below(10) {
            0..4 => self.single(mark).await,
            4..6 => self.burst(mark).await,
            6 => self.deduplicated(mark).await,
            _ => self.flow(mark).await,
        }
    }

    /// Each group must still let a job run. The final counts show whether a permit of a queue has leaked.
    pub(super) async fn finish(&self, mark: &str) -> Option<()> {
        let mut session = Session::new(&self.caller, mark);
        for group in GROUPS {
            let plan = Plan { mark: format!("{mark}.{group}"), ..Plan::default() };
            let job = NewJob { group: Some(group.to_owned()), ..self.job(GROUPED, &plan) };
            let id = self.add(&mut session, GROUPED, &plan.mark, job).await?;
            self.await_end(&mut session, GROUPED, &id).await?;
        }
        let mut backoff = self.caller.backoff();
        while lock(&self.ledger).running > 0 {
            backoff.wait().await;
        }
        Some(())
    }

    pub(super) async fn verify(&self) -> Option<()> {
        let mut session = Session::new(&self.caller, "check");
        let (mut queues, mut jobs) = (Vec::new(), BTreeMap::new());
        for queue in QUEUES {
            match session.must(queue, Kind::Describe(Default::default())).await? {
                outcome::Kind::Queue(described) => queues.push(described),
                other => return session.unexpected(&other),
            }
            for ids in self.ids_in(queue).chunks(500) {
                let get = Kind::Get(Get { ids: ids.to_vec(), is_brief: false });
                match session.must(queue, get).await? {
                    outcome::Kind::Jobs(found) => {
                        jobs.extend(found.jobs.into_iter().map(|job| (Plan::of(&job).mark, job)))
                    }
                    other => return session.unexpected(&other),
                }
            }
        }
        verify::check(&self.caller, &lock(&self.ledger), &queues, &jobs);
        Some(())
    }

    fn ids_in(&self, queue: &str) -> Vec<String> {
        let ledger = lock(&self.ledger);
        ledger
            .added
            .values()
            .filter(|added| added.queue == queue)
            .map(|added| added.id.clone())
            .collect()
    }

    /// One job, which may be delayed, take longer than its lock, stall, be retried, or fail for good.
    async fn single(&self, mark: &str) -> Option<()> {
        let caller = &self.caller;
        let queue = caller.one_of(&QUEUES);
        let plan = Plan {
            mark: mark.to_owned(),
            time: caller.one_of(&[1, 1, 50, 300, LOCK_TIME + 200]),
            failures: caller.one_of(&[0, 0, 0, 1, 2]),
            stalls: caller.percent(20),
        };
        let failures = if plan.time > LOCK_TIME { 0 } else { plan.failures };
        let job = NewJob {
            delay_ms: caller.one_of(&[0, 0, 100, 1_500]),
            priority: caller.one_of(&[0, 0, 1, 2]),
            attempts: caller.one_of(&[1, ATTEMPTS]),
            backoff: Some(Backoff { delay_ms: caller.one_of(&[0, 1_000]), ..Backoff::default() }),
            ..self.job(queue, &Plan { failures, ..plan })
        };
        let mut session = Session::new(caller, mark);
        let id = self.add(&mut session, queue, mark, job).await?;
        self.await_end(&mut session, queue, &id).await
    }

    /// More jobs at once than the limit of their queue allows.
    async fn burst(&self, mark: &str) -> Option<()> {
        let queue = self.caller.one_of(&[LIMITED, GROUPED]);
        let plans =
            Vec::from_iter((0..CONCURRENCY + 2).map(|number| self.short_plan(mark, number)));
        let jobs = Vec::from_iter(plans.iter().map(|plan| self.job(queue, plan)));
        let mut session = Session::new(&self.caller, mark);
        let ids = add_many(&mut session, queue, jobs).await?;
        for (plan, id) in plans.iter().zip(&ids) {
            self.record(&plan.mark, queue, id, 0, Vec::new());
        }
        for id in ids.iter().rev() {
            self.await_end(&mut session, queue, id).await?;
        }
        Some(())
    }

    /// Two clients add a job with the same deduplication id, and get one job. When that has ended, the id is free again.
    async fn deduplicated(&self, mark: &str) -> Option<()> {
        let (caller, plan) = (&self.caller, self.short_plan(mark, 0));
        let deduplication = Some(Deduplication { id: mark.to_owned(), ..Deduplication::default() });
        let job = NewJob {
            deduplication: deduplication.clone(),
            delay_ms: 3_600_000,
            ..self.job(PLAIN, &plan)
        };
        let (mut one, mut other) = (Session::new(caller, mark), Session::new(caller, mark));
        let (id, same) = join(add(&mut one, PLAIN, job.clone()), add(&mut other, PLAIN, job)).await;
        let (id, same) = (id?, same?);
        caller.check(
            id == same,
            mark,
            format_args!("the jobs {id} and {same} have one deduplication id"),
        );
        self.record(&plan.mark, PLAIN, &id, 0, Vec::new());
        one.must(PLAIN, Kind::Promote(JobId { id: id.clone() })).await?;
        self.await_end(&mut one, PLAIN, &id).await?;

        let plan = self.short_plan(mark, 1);
        let job = NewJob { deduplication, ..self.job(PLAIN, &plan) };
        let next = self.add(&mut one, PLAIN, &plan.mark, job).await?;
        caller.check(next != id, mark, "a job that has ended keeps its deduplication id");
        caller.count("deduplicated jobs");
        self.await_end(&mut one, PLAIN, &next).await
    }

    /// A tree of jobs, each of which waits for its children.
    async fn flow(&self, mark: &str) -> Option<()> {
        let size = 2 + self.caller.below(4) as usize;
        let (queues, size, is_in_parts) = match self.caller.below(100) {
            0 => (&[PLAIN][..], LARGE_FLOW, true),
            1..50 => (&QUEUES[..], size, true),
            50..75 => (&[PLAIN][..], size, false),
            _ => (&[LIMITED, GROUPED][..], size, false),
        };
        let jobs = self.tree(mark, queues, size);
        let (queue, root) = (jobs[0].queue().to_owned(), jobs[0].id().to_owned());
        let mut session = Session::new(&self.caller, mark);
        if is_in_parts {
            self.add_in_parts(&mut session, mark, &jobs).await?;
        } else {
            add_many(&mut session, &queue, jobs.clone()).await?;
        }
        for job in &jobs {
            let is_child =
                |other: &&NewJob| other.parent.as_ref().is_some_and(|it| it.id == job.id());
            let children =
                jobs.iter().filter(is_child).map(|child| child.id().to_owned()).collect();
            self.record(job.id(), job.queue(), job.id(), 0, children);
        }
        self.caller.count(if size == LARGE_FLOW { "large flows" } else { "flows" });
        self.await_end(&mut session, &queue, &root).await
    }

    /// Stages the jobs with any queue, has the server add them, and waits until it has.
    async fn add_in_parts(&self, session: &mut Session, id: &str, jobs: &[NewJob]) -> Option<()> {
        let (queue, id) = (self.caller.one_of(&QUEUES), id.to_owned());
        let has_same_tag =
            |one: &NewJob, next: &NewJob| set_of(one.queue()) == set_of(next.queue());
        let all: Vec<Vec<NewJob>> = jobs.chunk_by(has_same_tag).map(<[NewJob]>::to_vec).collect();
        let parts = all.len() as u32;
        for (part, jobs) in (0..).zip(all) {
            session.must(queue, Kind::StageFlow(StageFlow { id: id.clone(), part, jobs })).await?;
        }
        session.must(queue, Kind::AddFlow(AddFlow { id: id.clone(), parts })).await?;
        if parts > 1 {
            self.caller.count("flows across tags");
        }
        let mut backoff = self.caller.backoff();
        loop {
            match session.must(queue, Kind::Flow(FlowId { id: id.clone() })).await? {
                outcome::Kind::Flow(flow) if flow.is_done && flow.refused.is_empty() => {
                    return Some(());
                }
                outcome::Kind::Flow(flow) if flow.exists && !flow.is_done => backoff.wait().await,
                other => return session.unexpected(&other),
            }
        }
    }

    /// Parents come before their children. The id of a job is its mark.
    fn tree(&self, mark: &str, queues: &[&str], size: usize) -> Vec<NewJob> {
        let mut jobs = Vec::<NewJob>::new();
        for number in 0..size {
            let (plan, queue) = (self.short_plan(mark, number), self.caller.one_of(queues));
            let parent =
                jobs.get_mut(self.caller.below(number.max(1) as u64) as usize).map(|parent| {
                    parent.waits_for_children = true;
                    Parent {
                        queue: parent.queue().to_owned(),
                        id: parent.id().to_owned(),
                        ..Parent::default()
                    }
                });
            let job = self.job(queue, &plan);
            jobs.push(NewJob { id: Some(plan.mark), queue: Some(queue.to_owned()), parent, ..job });
        }
        jobs
    }

    fn short_plan(&self, mark: &str, number: usize) -> Plan {
        let (time, failures) =
            (self.caller.one_of(&[1, 50, 150]), self.caller.one_of(&[0, 0, 0, 1]));
        Plan { mark: format!("{mark}.{number}"), time, failures, stalls: false }
    }

    fn job(&self, queue: &str, plan: &Plan) -> NewJob {
        let group = (queue == GROUPED).then(|| self.caller.one_of(&GROUPS).to_owned());
        NewJob {
            name: String::from("job"),
            data: plan.to_json(),
            attempts: ATTEMPTS,
            group,
            ..NewJob::default()
        }
    }

    /// Adds a job, records it, and returns its id.
    async fn add(
        &self,
        session: &mut Session,
        queue: &str,
        mark: &str,
        job: NewJob,
    ) -> Option<String> {
        let due = self.caller.now() + job.delay_ms;
        let id = add(session, queue, job).await?;
        self.record(mark, queue, &id, due, Vec::new());
        Some(id)
    }

    fn record(&self, mark: &str, queue: &str, id: &str, due: Millis, children: Vec<String>) {
        self.caller.count("jobs");
        let added = Added { queue: queue.to_owned(), id: id.to_owned(), due, children };
        lock(&self.ledger).added.insert(mark.to_owned(), added);
    }

    async fn await_end(&self, session: &mut Session, queue: &str, id: &str) -> Option<()> {
        let mut backoff = self.caller.backoff();
        while !matches!(
            session.get(queue, id).await?.state(),
            JobState::Completed | JobState::Failed
        ) {
            backoff.wait().await;
        }
        Some(())
    }
}

async fn add(session: &mut Session, queue: &str, job: NewJob) -> Option<String> {
    match session.must(queue, Kind::Add(job)).await? {
        outcome::Kind::Added(added) => Some(added.id),
        other => session.unexpected(&other),
    }
}

async fn add_many(session: &mut Session, queue: &str, jobs: Vec<NewJob>) -> Option<Vec<String>> {
    let count = jobs.len();
    match session.must(queue, Kind::AddMany(AddMany { jobs })).await? {
        outcome::Kind::Ids(added) if added.ids.len() == count => Some(added.ids),
        other => session.unexpected(&other),
    }
}
