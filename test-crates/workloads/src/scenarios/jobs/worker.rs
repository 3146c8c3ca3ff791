//! A worker that runs one job at a time, as its plan says.

use std::sync::{Arc, Mutex};

use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Complete, Extend, Fail, Job, Json, Lock, Take, outcome};

use super::ledger::{Attempt, End, Ledger, Plan};
use super::session::Session;
use super::step::StepOfAttempt;
use crate::world::{Caller, Millis, lock};

pub(super) const LOCK_TIME: Millis = 2_000;
const EXTEND_EVERY: Millis = 500;

pub(super) struct Worker {
    caller: Caller,
    ledger: Arc<Mutex<Ledger>>,
    queue: &'static str,
    session: Session,
}

/// A job that the worker has taken.
struct Taken {
    job: Job,
    token: String,
    /// The lock was not taken or extended earlier. So it lasts for at least [`LOCK_TIME`] from then on.
    locked_since: Millis,
}

impl Worker {
    pub(super) fn new(caller: &Caller, ledger: &Arc<Mutex<Ledger>>, queue: &'static str) -> Self {
        Self {
            caller: caller.clone(),
            ledger: Arc::clone(ledger),
            queue,
            session: Session::new(caller, "worker"),
        }
    }

    /// Only returns after a problem.
    pub(super) async fn run(mut self) -> Option<()> {
        loop {
            let take = self.take(self.caller.poll_time());
            let locked_since = self.caller.now();
            let mut next = match self.session.must(self.queue, Kind::Take(take.clone())).await? {
                outcome::Kind::Taken(mut taken) => {
                    taken.jobs.pop().map(|job| Taken { job, token: take.token, locked_since })
                }
                other => return self.session.unexpected(&other),
            };
            while let Some(taken) = next {
                lock(&self.ledger).running += 1;
                let handled = self.handle(taken).await;
                lock(&self.ledger).running -= 1;
                next = handled?;
            }
        }
    }

    fn take(&self, wait_ms: Millis) -> Take {
        let token = self.caller.mark("token");
        Take { token, lock_ms: LOCK_TIME, wait_ms, stalled_max: Some(u32::MAX), ..Take::default() }
    }

    /// Returns the next job, if the report has taken one.
    async fn handle(&mut self, taken: Taken) -> Option<Option<Taken>> {
        let Taken { job, token, mut locked_since } = taken;
        let (plan, began) = (Plan::of(&job), self.caller.now());
        self.caller.note(&format_args!("{} begins as job {} with {token}", plan.mark, job.id));
        if plan.stalls && job.attempts_started == 1 {
            self.caller.sleep(LOCK_TIME + self.caller.one_of(&[50, 200, 500])).await;
        } else {
            self.work(&job, &token, plan.time, &mut locked_since).await?;
        }
        if plan.stalls || plan.failures > 0 {
            let (caller, ledger, queue) = (&self.caller, &*self.ledger, self.queue);
            StepOfAttempt { caller, ledger, queue, job: &job, token: &token }
                .run(&mut self.session)
                .await?;
        }
        let reported = self.caller.now();
        let time = began..reported;
        let next = self.caller.percent(50).then(|| self.take(0));
        let (report, end) = report(&job, &plan, &token, next.clone());
        let (end, taken) = match self.session.try_to(self.queue, report).await? {
            outcome::Kind::Ended(ended) => (end, ended.next.and_then(|mut next| next.jobs.pop())),
            outcome::Kind::Refusal(refusal) if refusal.code.starts_with("lock-") => {
                self.caller.count("reports about jobs whose lock was lost");
                self.check_lock_has_ended(&job, locked_since);
                (End::LockLost, None)
            }
            other => return self.session.unexpected(&other),
        };
        self.caller.note(&format_args!("{} with {token}: {end:?}", plan.mark));
        lock(&self.ledger).attempts.entry(plan.mark).or_default().push(Attempt {
            token,
            time,
            end,
        });
        Some(taken.zip(next).map(|(job, take)| Taken {
            job,
            token: take.token,
            locked_since: reported,
        }))
    }

    /// The server has said so. That is only true if the lock has had its time.
    fn check_lock_has_ended(&self, job: &Job, locked_since: Millis) {
        let about = format!("the end of the lock of {}", Plan::of(job).mark);
        self.caller.check_not_early(&about, self.caller.now(), locked_since + LOCK_TIME);
    }

    async fn work(
        &mut self,
        job: &Job,
        token: &str,
        time: Millis,
        locked_since: &mut Millis,
    ) -> Option<()> {
        for _ in 0..time / EXTEND_EVERY {
            self.caller.sleep(EXTEND_EVERY).await;
            let locks = vec![Lock { id: job.id.clone(), token: token.to_owned(), new_token: None }];
            let asked = self.caller.now();
            match self
                .session
                .must(self.queue, Kind::Extend(Extend { locks, ..Extend::default() }))
                .await?
            {
                outcome::Kind::Ids(lost) if lost.ids.is_empty() => *locked_since = asked,
                outcome::Kind::Ids(_) => self.check_lock_has_ended(job, *locked_since),
                other => return self.session.unexpected(&other),
            }
        }
        self.caller.sleep(time % EXTEND_EVERY).await;
        Some(())
    }
}

fn report(job: &Job, plan: &Plan, token: &str, next: Option<Take>) -> (Kind, End) {
    let result = Some(Json { text: format!("{token:?}") });
    let (id, token) = (job.id.clone(), Some(token.to_owned()));
    if job.attempts_made < plan.failures {
        let error = String::from("as planned");
        (Kind::Fail(Fail { id, token, error, next, ..Fail::default() }), End::Failed)
    } else {
        (
            Kind::Complete(Complete { id, token, result, next, ..Complete::default() }),
            End::Completed,
        )
    }
}
