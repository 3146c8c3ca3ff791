//! Scenarios with events and functions.
//!
//! - [`plan`]: the functions. [`app`]: runs them. [`events`]: starts them. [`operator`]: pauses and replays them.
//! - [`verify`]: the checks of all runs. [`rules`]: events for workflows.

mod app;
mod events;
mod operator;
mod plan;
mod rules;
mod verify;

use std::collections::BTreeMap;
use std::slice;
use std::sync::{Arc, Mutex};

use proto::steadfast::api::v1::{self as api, FunctionRun, FunctionRunStatus, WorkState};
use tonic::Code;

use self::app::App;
use self::events::Fate;
use self::plan::*;
use self::rules::Rules;
use crate::scenarios::NAMESPACE;
use crate::world::{Caller, lock};

const COMPLETED: Fate = Fate::Run(FunctionRunStatus::Completed);
const CANCELED: Fate = Fate::Run(FunctionRunStatus::Canceled);
const DROPPED: Fate = Fate::Dropped;
const SHORT_STEP: Step = Step::Run { time: 100, failures: 0 };
const LONG_WAIT: Step = Step::Wait { is_answered: false };

pub(super) struct Functions {
    caller: Caller,
    url: String,
    pub(super) app: Arc<App>,
    rules: Rules,
    /// By mark.
    fates: Mutex<BTreeMap<String, Fate>>,
}

impl Functions {
    pub(super) fn new(caller: Caller, url: &str) -> Self {
        let (app, rules) = (App::new(caller.clone()), Rules::new(caller.clone()));
        Self { caller, url: url.to_owned(), app, rules, fates: Mutex::default() }
    }

    pub(super) async fn prepare(&self) -> Option<()> {
        let app = api::App {
            name: APP.to_owned(),
            url: self.url.clone(),
            functions_json: registration(&self.url),
            ..Default::default()
        };
        self.caller
            .must(APP, &api::RegisterAppRequest { namespace: NAMESPACE.to_owned(), app: Some(app) })
            .await?;
        self.rules.prepare().await
    }

    pub(super) async fn work(&self) {
        operator::resume(&self.caller).await;
    }

    pub(super) async fn play(&self, mark: &str) -> Option<()> {
        let key = self.caller.one_of(&LIMITED_KEYS);
        match self.caller.below(24) {
            0..4 => {
                self.run(PLAIN, &[Plan::random(&self.caller, mark, key, 2)], &[COMPLETED]).await
            }
            4..7 => self.crowd(mark, key).await,
            7..9 => self.canceled(mark, key).await,
            9 => self.throttled(mark).await,
            10 => self.run(DEBOUNCED, &series(mark, 3), &[DROPPED, DROPPED, COMPLETED]).await,
            11 => self.in_turn(BATCHED, mark, &[COMPLETED; BATCH_MAX + 1]).await,
            12 => self.in_turn(IDEMPOTENT, mark, &[COMPLETED, DROPPED, DROPPED]).await,
            13 => self.in_turn(RATE_LIMITED, mark, &[COMPLETED, DROPPED, DROPPED]).await,
            14 => self.singleton_that_skips(mark).await,
            15 => self.singleton_that_cancels(mark).await,
            16 => self.chain(mark).await,
            17 => {
                self.run(PLAIN, &[Plan::new(mark, key, vec![Step::Ask, LONG_WAIT])], &[COMPLETED])
                    .await
            }
            18 | 21 => self.replayed(mark).await,
            19 => self.pause_within_period(mark).await,
            20 => self.backlog_of_singleton(mark).await,
            _ => self.rules.play(mark).await,
        }
    }

    /// Takes all permits of each key at once, and waits for the runs that other runs have started.
    pub(super) async fn finish(&self, mark: &str) -> Option<()> {
        for key in LIMITED_KEYS {
            let plan =
                |number| Plan::new(&format!("{mark}.{key}.{number}"), key, vec![Step::Gather]);
            self.run(
                LIMITED,
                &Vec::from_iter((0..CONCURRENCY).map(plan)),
                &[COMPLETED; CONCURRENCY],
            )
            .await?;
        }
        let mut backoff = self.caller.backoff();
        while !self.have_all_returned() || !self.list(FunctionRunStatus::Running).await?.is_empty()
        {
            backoff.wait().await;
        }
        Some(())
    }

    pub(super) async fn verify(&self) -> Option<()> {
        let mut runs = Vec::new();
        for FunctionRun { id, .. } in self.list(FunctionRunStatus::Unspecified).await? {
            let request = api::DescribeFunctionRunRequest {
                namespace: NAMESPACE.to_owned(),
                function_run_id: id,
                includes_work_state: false,
            };
            runs.extend(self.caller.must(&request.function_run_id, &request).await?.run);
        }
        verify::check(&self.caller, &lock(&self.fates), &lock(&self.app.ledger), &runs);

        let request =
            api::ListFunctionsRequest { namespace: NAMESPACE.to_owned(), includes_counts: true };
        for function in self.caller.must(APP, &request).await?.functions {
            let held = function.held_back.unwrap_or_default();
            self.caller.check(
                held == api::HeldBack::default(),
                &function.id,
                format_args!("it still has {held:?}"),
            );
        }
        self.rules.verify().await
    }

    /// Starts a run that waits, for a stream. Returns the ids of its event and of the run.
    pub(super) async fn start_owner(&self, mark: &str) -> Option<(String, String)> {
        let (caller, plans) = (&self.caller, [Plan::new(mark, mark, vec![LONG_WAIT])]);
        let event_id = events::send(caller, PLAIN, &plans).await?.pop()?;
        let request = api::DescribeFunctionRunRequest {
            namespace: NAMESPACE.to_owned(),
            function_run_id: events::await_outcome(caller, mark, &event_id).await?.run_id,
            includes_work_state: false,
        };
        caller.must(mark, &request).await?;
        Some((event_id, request.function_run_id))
    }

    pub(super) async fn end_owner(&self, mark: &str, event_id: &str, run_id: &str) -> Option<()> {
        let request = api::CancelFunctionRunRequest {
            namespace: NAMESPACE.to_owned(),
            function_run_id: run_id.to_owned(),
            ..Default::default()
        };
        self.cancel(mark, &request).await?;
        let plans = [Plan::new(mark, mark, vec![LONG_WAIT])];
        self.expect(&plans, &[event_id.to_owned()], &[CANCELED]).await
    }

    /// More runs with one key than its limit allows.
    async fn crowd(&self, mark: &str, key: &str) -> Option<()> {
        let plan = |number| Plan::random(&self.caller, &format!("{mark}.{number}"), key, 0);
        self.run(
            LIMITED,
            &Vec::from_iter((0..=CONCURRENCY).map(plan)),
            &[COMPLETED; CONCURRENCY + 1],
        )
        .await
    }

    /// An event or a request cancels a run that has a permit, waits for one, or needs none just now.
    async fn canceled(&self, mark: &str, key: &str) -> Option<()> {
        let caller = &self.caller;
        let plans = [Plan::new(mark, key, vec![SHORT_STEP, Step::Parallel(3), LONG_WAIT])];
        let ids = self.trigger(LIMITED, &plans).await?;
        caller.sleep(caller.one_of(&[0, 50, 200, 600])).await;
        if caller.percent(50) {
            events::send(caller, CANCEL, &plans).await?;
        } else {
            let request = api::CancelFunctionRunRequest {
                namespace: NAMESPACE.to_owned(),
                function_run_id: events::await_outcome(caller, mark, ids.first()?).await?.run_id,
                ..Default::default()
            };
            self.cancel(mark, &request).await?;
        }
        caller.count("canceled runs");
        self.expect(&plans, &ids, &[CANCELED]).await
    }

    /// The run waits for ever, so only an earlier try can have ended it.
    async fn cancel(&self, mark: &str, request: &api::CancelFunctionRunRequest) -> Option<()> {
        self.caller.once(mark, request, Code::FailedPrecondition).await
    }

    async fn throttled(&self, mark: &str) -> Option<()> {
        const COUNT: usize = 4;
        let (plans, sent) = (series(mark, COUNT), self.caller.now());
        self.run(THROTTLED, &plans, &[COMPLETED; COUNT]).await?;
        let ledger = lock(&self.app.ledger);
        let mut starts =
            Vec::from_iter(plans.iter().filter_map(|plan| ledger.first_calls.get(&plan.mark)));
        starts.sort();
        for (earlier, start) in (0..).zip(starts) {
            self.caller.check_not_early(mark, *start, sent + earlier * THROTTLE_PAUSE);
        }
        self.caller.count("throttles");
        Some(())
    }

    /// While the first run waits, the second event is dropped. After its end, the key is free again.
    async fn singleton_that_skips(&self, mark: &str) -> Option<()> {
        let first = [Plan::new(mark, mark, vec![LONG_WAIT])];
        let ids = self.trigger(SINGLETON_SKIP, &first).await?;
        let second = series(mark, 1);
        let second_ids = self.trigger(SINGLETON_SKIP, &second).await?;
        // After a pause, the second event waits for the end of the first run.
        events::send(&self.caller, REPLY, &first).await?;
        self.expect(&second, &second_ids, &[DROPPED]).await?;
        self.expect(&first, &ids, &[COMPLETED]).await?;
        self.caller.count("singletons");
        // The run tells the bus of its end a moment later.
        let mut backoff = self.caller.backoff();
        loop {
            let next = Plan::new(&self.caller.mark(&format!("{mark}.next")), mark, Vec::new());
            let ids = events::send(&self.caller, SINGLETON_SKIP, slice::from_ref(&next)).await?;
            if self.learn_fate(&next, ids.first()?).await? != DROPPED {
                return Some(());
            }
            backoff.wait().await;
        }
    }

    async fn singleton_that_cancels(&self, mark: &str) -> Option<()> {
        let first = [Plan::new(mark, mark, vec![SHORT_STEP, LONG_WAIT])];
        let ids = self.trigger(SINGLETON_CANCEL, &first).await?;
        self.caller.sleep(self.caller.one_of(&[0, 100, 500])).await;
        self.run(SINGLETON_CANCEL, &series(mark, 1), &[COMPLETED]).await?;
        self.caller.count("singletons");
        self.expect(&first, &ids, &[CANCELED]).await
    }

    /// The operator cancels a run and its replays. In the end, its work is done once, withdrawn, or known to be undone.
    async fn replayed(&self, mark: &str) -> Option<()> {
        let (caller, plans) = (&self.caller, [Plan::new(mark, mark, vec![LONG_WAIT])]);
        let event_id = events::send(caller, LIMITED, &plans).await?.pop()?;
        let mut runs = vec![events::await_outcome(caller, mark, &event_id).await?.run_id];
        self.end_owner(mark, &event_id, &runs[0]).await?;
        for _ in 0..caller.below(3) {
            let request = api::CancelFunctionRunRequest {
                namespace: NAMESPACE.to_owned(),
                function_run_id: operator::replay_any(caller, mark, &runs).await?,
                ..Default::default()
            };
            self.cancel(mark, &request).await?;
            runs.push(request.function_run_id);
        }
        let (event, state) = match caller.below(4) {
            0 => return operator::await_work(caller, mark, &runs, WorkState::Undone).await,
            1 => (CANCEL, WorkState::Withdrawn),
            _ => (REPLY, WorkState::Done),
        };
        if event == REPLY || caller.percent(50) {
            runs.push(operator::replay_any(caller, mark, &runs).await?);
        }
        events::send(caller, event, &plans).await?;
        operator::await_work(caller, mark, &runs, state).await?;
        operator::check_no_replay(caller, mark, &runs[0]).await
    }

    async fn pause_within_period(&self, mark: &str) -> Option<()> {
        let (caller, plans) = (&self.caller, series(mark, 2));
        let mut ids = events::send(caller, BRIEFLY_LIMITED, &plans[..1]).await?;
        operator::pause(caller, BRIEFLY_LIMITED).await?;
        caller.sleep(caller.one_of(&[0, 0, BRIEF_PERIOD])).await;
        ids.extend(events::send(caller, BRIEFLY_LIMITED, &plans[1..]).await?);
        self.expect(&plans, &ids, &[COMPLETED]).await?;
        operator::check_period(caller, mark, &ids, self.learn_fate(&plans[1], &ids[1]).await?).await
    }

    async fn backlog_of_singleton(&self, mark: &str) -> Option<()> {
        let (caller, plans) = (&self.caller, series(mark, 2));
        operator::pause(caller, SINGLETON_SKIP).await?;
        let mut ids = events::send(caller, SINGLETON_SKIP, &plans[..1]).await?;
        caller.sleep(800).await;
        ids.extend(events::send(caller, SINGLETON_SKIP, &plans[1..]).await?);
        let have_both_waited = operator::is_held(caller, &ids[0]).await?;
        self.expect(&plans, &ids, &[COMPLETED]).await?;
        if self.learn_fate(&plans[1], &ids[1]).await? == DROPPED && have_both_waited {
            operator::check_skip(caller, mark, &ids).await?;
        }
        Some(())
    }

    /// Sends the events of a function, which the operator may pause first.
    async fn trigger(&self, name: &str, plans: &[Plan]) -> Option<Vec<String>> {
        if self.caller.percent(15) {
            operator::pause(&self.caller, name).await?;
        }
        events::send(&self.caller, name, plans).await
    }

    /// Each run sends the event of the next one.
    async fn chain(&self, mark: &str) -> Option<()> {
        let link =
            |next, number| Plan::new(&format!("{mark}.{number}"), mark, vec![Step::Send(next)]);
        let first = (0..5).rev().fold(Plan::new(mark, mark, Vec::new()), link);
        self.run(PLAIN, &[first], &[COMPLETED]).await
    }

    /// Sends events with one key, each in a request of its own.
    async fn in_turn(&self, name: &str, mark: &str, fates: &[Fate]) -> Option<()> {
        let (plans, mut ids) = (series(mark, fates.len()), Vec::new());
        for plan in &plans {
            ids.extend(self.trigger(name, slice::from_ref(plan)).await?);
        }
        self.expect(&plans, &ids, fates).await
    }

    /// Sends events in one request.
    async fn run(&self, name: &str, plans: &[Plan], fates: &[Fate]) -> Option<()> {
        let ids = self.trigger(name, plans).await?;
        self.expect(plans, &ids, fates).await
    }

    async fn expect(&self, plans: &[Plan], ids: &[String], fates: &[Fate]) -> Option<()> {
        for ((plan, id), expected) in plans.iter().zip(ids).zip(fates) {
            let fate = self.learn_fate(plan, id).await?;
            self.caller.check(
                fate == *expected,
                &plan.mark,
                format_args!("it has {fate:?}, and not {expected:?}"),
            );
        }
        Some(())
    }

    async fn learn_fate(&self, plan: &Plan, id: &str) -> Option<Fate> {
        let fate = events::await_fate(&self.caller, &plan.mark, id).await?;
        lock(&self.fates).extend(plan.family().into_iter().map(|plan| (plan.mark.clone(), fate)));
        self.caller.count(match fate {
            Fate::Run(_) => "events that have led to a run",
            Fate::Dropped => "events that flow control has dropped",
        });
        Some(fate)
    }

    fn have_all_returned(&self) -> bool {
        let (fates, ledger) = (lock(&self.fates), lock(&self.app.ledger));
        fates.iter().all(|(mark, fate)| *fate != COMPLETED || ledger.returned.contains(mark))
    }

    /// The runs with a status, or all.
    async fn list(&self, status: FunctionRunStatus) -> Option<Vec<FunctionRun>> {
        let mut request = api::ListFunctionRunsRequest {
            namespace: NAMESPACE.to_owned(),
            status: status.into(),
            ..Default::default()
        };
        let mut runs = Vec::new();
        loop {
            let page = self.caller.must("all runs", &request).await?;
            runs.extend(page.runs);
            if page.next_page_token.is_empty() {
                return Some(runs);
            }
            request.next_page_token = page.next_page_token;
        }
    }
}

/// Short plans whose key is the mark of their scenario.
fn series(mark: &str, count: usize) -> Vec<Plan> {
    (0..count)
        .map(|number| Plan::new(&format!("{mark}.{number}"), mark, vec![SHORT_STEP]))
        .collect()
}
