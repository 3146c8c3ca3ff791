//! A schedule that is due each second, its operator, and the checks of its runs (docs/internals/simulation.md#schedules).

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use client::parts;
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::{
    ChangeRecurringWorkRequest, DescribeRecurringWorkRequest, ListRecurringWorkRequest,
    RecurringAction, RecurringKey, RecurringKind, RecurringRun, RecurringState, RecurringWork,
    RunOutcome,
};
use proto::temporal::api::common::v1::WorkflowType;
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::schedule::v1::{
    Schedule, ScheduleAction, SchedulePolicies, ScheduleSpec,
};
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::CreateScheduleRequest;
use tokio::task::JoinSet;
use tonic::Code;
use workloads::api::NAMESPACE;

use super::scheduled_work::{ERROR, LOCK_TIME, Worker, fails};
use super::sdk::{Sdk, unexpected};
use crate::cluster::Cluster;
use crate::scheduler::{self, Millis, sleep, wall_time};
use crate::shared::Shared;
use crate::{chance, trace};

const INTERVAL: Millis = 1_000;

/// Its times are those of a right wall clock.
pub(crate) struct Scheduled {
    id: &'static str,
    overlap: Overlap,
    adds_jobs: bool,
    /// The end of its spec.
    until: Millis,
    worker: Worker,
    operated: Shared<Operated>,
}

#[derive(Default)]
struct Operated {
    /// When the creation was acknowledged.
    created: Millis,
    /// When it may have been paused, and when it surely was.
    pauses: Vec<(Range<Millis>, Range<Millis>)>,
    accepted_runs: u64,
    /// An earlier attempt of such a call may still arrive, and start its run.
    refused_runs: u64,
}

impl Scheduled {
    /// Their specs end after this span.
    pub(crate) fn draw(cluster: &Arc<Cluster>, span: Millis) -> [Self; 3] {
        use Overlap::{AllowAll, BufferAll, BufferOne, CancelOther, Skip, TerminateOther};
        let other = chance::one_of(&[BufferOne, BufferAll, CancelOther, TerminateOther, AllowAll]);
        let all = [
            ("workflows", Skip, false),
            ("jobs", Skip, true),
            ("other", other, chance::percent(50)),
        ];
        all.map(|(id, overlap, adds_jobs)| {
            let sdk = Sdk::new(cluster, NAMESPACE);
            let worker = Worker { sdk, queue: id, attempts: Shared::default() };
            Self {
                id,
                overlap,
                adds_jobs,
                until: wall_time() + span,
                worker,
                operated: Shared::default(),
            }
        })
    }

    /// Returns when the last run has ended.
    pub(crate) async fn play(&self) -> Option<()> {
        // The second worker would take a run that overlaps.
        let _workers =
            JoinSet::from_iter([(); 2].map(|()| self.worker.clone().run(self.adds_jobs)));
        self.worker.sdk.must(self.id, &self.creation()).await?;
        self.operated.lock().created = wall_time();
        while wall_time() < self.until {
            sleep(chance::within(0..6_000)).await;
            match chance::percent(30) {
                true => self.pause().await?,
                false => self.trigger().await,
            }
        }
        loop {
            let work = self.describe().await?;
            let is_open = |run: &RecurringRun| run.outcome() == RunOutcome::Open;
            if work.next_times.is_empty() && !work.runs.iter().any(is_open) {
                return Some(());
            }
            sleep(INTERVAL).await;
        }
    }

    fn creation(&self) -> CreateScheduleRequest {
        let scheme = if self.adds_jobs { "jobs://" } else { "" };
        let action = NewWorkflowExecutionInfo {
            workflow_id: self.id.to_owned(),
            workflow_type: Some(WorkflowType { name: "Scheduled".to_owned() }),
            task_queue: parts::queue(&format!("{scheme}{}", self.id)),
            workflow_task_timeout: parts::millis_of(LOCK_TIME),
            ..Default::default()
        };
        let times = chance::one_of(&["@every 1s", "@every 1s # steadfast: catch-up=once"]);
        trace::outline(format_args!("{scheme}{} has {:?} and {times}", self.id, self.overlap));
        let schedule = Schedule {
            spec: Some(ScheduleSpec {
                cron_string: vec![times.to_owned()],
                end_time: Some(Timestamp::from_millis(self.until.cast_signed()).to_proto()),
                ..Default::default()
            }),
            action: Some(ScheduleAction { action: Some(Action::StartWorkflow(action)) }),
            policies: Some(SchedulePolicies {
                overlap_policy: self.overlap.into(),
                ..Default::default()
            }),
            state: None,
        };
        CreateScheduleRequest {
            namespace: NAMESPACE.to_owned(),
            schedule_id: self.id.to_owned(),
            schedule: Some(schedule),
            request_id: parts::request_id(),
            ..Default::default()
        }
    }

    async fn pause(&self) -> Option<()> {
        let asked = wall_time();
        self.worker.sdk.must(self.id, &self.change(RecurringAction::Pause)).await?;
        let paused = wall_time();
        sleep(chance::within(0..3_000)).await;
        let surely = paused..wall_time();
        self.worker.sdk.must(self.id, &self.change(RecurringAction::Resume)).await?;
        self.operated.lock().pauses.push((asked..wall_time(), surely));
        trace::count("pauses of schedules");
        Some(())
    }

    async fn trigger(&self) {
        match self.worker.sdk.call(self.id, &self.change(RecurringAction::Run)).await {
            Ok(_) => {
                trace::count("runs by hand");
                self.operated.lock().accepted_runs += 1;
            }
            Err(status) if status.code() == Code::FailedPrecondition => {
                trace::count("refused runs");
                self.operated.lock().refused_runs += 1;
            }
            Err(status) => unexpected::<ChangeRecurringWorkRequest>(self.id, &status),
        }
    }

    fn key(&self) -> Option<RecurringKey> {
        Some(RecurringKey::new(RecurringKind::Schedule, self.id))
    }

    fn change(&self, action: RecurringAction) -> ChangeRecurringWorkRequest {
        ChangeRecurringWorkRequest {
            namespace: NAMESPACE.to_owned(),
            key: self.key(),
            action: action.into(),
            request_id: parts::request_id(),
            ..Default::default()
        }
    }

    async fn describe(&self) -> Option<RecurringWork> {
        let request = DescribeRecurringWorkRequest {
            namespace: NAMESPACE.to_owned(),
            key: self.key(),
            includes_removed: false,
        };
        self.worker.sdk.must(self.id, &request).await?.work
    }

    pub(crate) async fn verify(&self) -> Option<()> {
        let work = self.describe().await?;
        work.runs.iter().for_each(|run| trace::detail(format_args!("{}: {run:?}", self.id)));
        let list = ListRecurringWorkRequest {
            namespace: NAMESPACE.to_owned(),
            search: self.id.to_owned(),
            only_problems: work.state().is_problem(),
            ..Default::default()
        };
        let listed = self.worker.sdk.must(self.id, &list).await?.work;
        let is_listed = listed.iter().map(|it| &it.health).eq([&work.health]);
        self.ensure(is_listed, || format!("the list has {listed:?}"));
        self.check_due_times(&work.runs);
        self.check_triggers(&work.runs);
        self.check_outcomes(&work.runs);
        self.check_overlap();
        self.check_health(&work);
        Some(())
    }

    fn ensure(&self, holds: bool, problem: impl FnOnce() -> String) {
        if !holds {
            trace::problem(format_args!("the schedule {}: {}", self.id, problem()));
        }
    }

    fn check_due_times(&self, runs: &[RecurringRun]) {
        let mut shown = BTreeSet::new();
        for run in runs.iter().filter(|run| !run.is_manual) {
            let first = Timestamp::from_proto(&run.due_time.unwrap_or_default()).millis();
            for due in (0..run.count.max(1)).map(|index| first.cast_unsigned() + index * INTERVAL) {
                self.ensure(due <= self.until && shown.insert(due), || {
                    format!("{due} is one time too many")
                });
            }
        }
        let (operated, error) = (self.operated.lock(), scheduler::clock_error());
        let first = (operated.created + error).next_multiple_of(INTERVAL);
        for due in (first..=self.until).step_by(INTERVAL as usize) {
            trace::count("due times checked");
            let mut pauses = operated.pauses.iter();
            if shown.contains(&due) {
                let is_paused =
                    pauses.any(|(_, it)| (it.start + error..it.end - error).contains(&due));
                self.ensure(!is_paused, || format!("{due} was due within a pause"));
            } else {
                let is_paused =
                    pauses.any(|(it, _)| (it.start - error..it.end + error).contains(&due));
                self.ensure(is_paused, || format!("the due time {due} has vanished"));
            }
        }
    }

    fn check_triggers(&self, runs: &[RecurringRun]) {
        let Operated { accepted_runs: accepted, refused_runs: refused, .. } = *self.operated.lock();
        // A due time may replace it, or take its id.
        let may_skip = self.replaces_runs() || self.overlap == Overlap::AllowAll;
        let counts = |run: &&RecurringRun| run.is_manual && (may_skip || !run.id.is_empty());
        let count: u64 = runs.iter().filter(counts).map(|run| run.count.max(1)).sum();
        self.ensure((accepted..=accepted + refused).contains(&count), || {
            format!("{accepted} triggers have {count} runs")
        })
    }

    fn replaces_runs(&self) -> bool {
        matches!(self.overlap, Overlap::CancelOther | Overlap::TerminateOther)
    }

    fn check_outcomes(&self, runs: &[RecurringRun]) {
        let attempts = self.worker.attempts.lock();
        for run in runs {
            let was_attempted = attempts.iter().any(|attempt| attempt.id == run.id);
            match run.outcome() {
                RunOutcome::Succeeded if was_attempted && !fails(&run.id) => {}
                RunOutcome::Failed if was_attempted && fails(&run.id) && run.error == ERROR => {}
                RunOutcome::Canceled if self.replaces_runs() => {
                    trace::count("canceled runs of schedules")
                }
                RunOutcome::Skipped => trace::count("skipped due times"),
                // A late attempt of a refused trigger, after the workers have stopped.
                RunOutcome::Open if run.is_manual => {}
                _ => self.ensure(false, || format!("no worker has reported {run:?}")),
            }
        }
        // A trigger may use the id of a run that has ended.
        attempts.iter().for_each(|attempt| {
            let accepted =
                attempts.iter().filter(|it| it.is_accepted && it.id == attempt.id).count();
            let kept = runs.iter().filter(|run| run.id == attempt.id).count();
            self.ensure(kept >= accepted.max(1), || {
                format!("{} has {accepted} ends and {kept} runs", attempt.id)
            })
        })
    }

    fn check_overlap(&self) {
        let attempts = self.worker.attempts.lock();
        let accepted = Vec::from_iter(attempts.iter().filter(|attempt| attempt.is_accepted));
        accepted.windows(2).for_each(|pair| {
            let is_fine =
                self.overlap == Overlap::AllowAll || pair[0].time.end <= pair[1].time.start;
            self.ensure(is_fine, || format!("{} and {} overlap", pair[0].id, pair[1].id))
        })
    }

    fn check_health(&self, work: &RecurringWork) {
        let health = work.health.clone().unwrap_or_default();
        let is_failing = work.state() == RecurringState::Failing;
        if is_failing {
            trace::count("schedules that end as failing");
        }
        let ended = || work.runs.iter().filter(|run| run.end_time.is_some());
        let follows = if self.overlap == Overlap::AllowAll {
            // Its runs end in any order.
            health.last_run.iter().chain(&health.failure).all(|run| work.runs.contains(run))
        } else {
            let success = ended().find(|run| run.outcome() == RunOutcome::Succeeded);
            let since = ended().take_while(|run| run.outcome() != RunOutcome::Succeeded);
            let failures = since.filter(|run| run.outcome() == RunOutcome::Failed).count() as u64;
            let least = if self.operated.lock().pauses.is_empty() { failures } else { 0 };
            health.last_run.as_ref() == ended().next()
                && health.last_success_time == success.and_then(|run| run.end_time)
                && (least..=failures).contains(&health.failure_count)
        };
        self.ensure(follows && is_failing == (health.failure_count > 0), || {
            format!("its runs do not give {health:?}")
        })
    }
}
