//! The schedule of a line, and the calls that read and write the schedules of a crontab.

use std::time::Duration;

use client::{parts, payload};
use due_times::cron::Cron;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use prost::Message as _;
use proto::steadfast::api::v1::{
    ChangeRecurringWorkRequest, DescribeRecurringWorkRequest, RecurringAction, RecurringKey,
    RecurringKind, RunOutcome,
};
use proto::steadfast::jobs::v1::{Job, JobState};
use proto::temporal::api::common::v1::{Memo, WorkflowType};
use proto::temporal::api::enums::v1::ScheduleOverlapPolicy;
use proto::temporal::api::schedule::v1::schedule_action::Action;
use proto::temporal::api::schedule::v1::{
    Schedule, ScheduleAction, ScheduleInfo, SchedulePatch, SchedulePolicies, ScheduleSpec,
    ScheduleState,
};
use proto::temporal::api::workflow::v1::NewWorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1 as api;
use serde_json::json;
use tonic::{Code, Status};

use super::jobs;
use super::plan::{Marks, Pause, Stored};
use crate::digest::Digest;
use crate::error::Error;
use crate::line::{Line, Overlap};
use crate::mode::ON_TIME;
use crate::server::{COMMENTED_OUT, Server};

/// Calls that are under way together share a commit.
const CALLS_MAX: usize = 32;
const PAGE_SIZE: i32 = 200;
const KEPT_JOBS: u32 = 100;
const BACKOFF: Duration = Duration::from_secs(10);
const CATCH_UP: Duration = Duration::from_secs(365 * 24 * 3600);
/// The field of the action's memo that has the marks.
const MARKS: &str = "crontab";

/// The schedules of one crontab.
pub(super) struct Schedules<'a> {
    pub server: &'a Server,
    pub crontab: &'a str,
}

/// All that decides on a schedule.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a> {
    pub id: &'a str,
    pub line: &'a Line,
    pub marks: Marks,
    pub zone: &'a str,
    pub path: &'a str,
}

impl Schedules<'_> {
    pub(super) fn queue(&self) -> String {
        format!("{}{}", proto::CRONTAB_QUEUE_PREFIX, self.crontab)
    }

    fn query(&self) -> String {
        format!("ScheduleId STARTS_WITH '{}.'", self.crontab)
    }

    pub(super) async fn count(&self) -> Result<usize, Error> {
        let request =
            api::CountSchedulesRequest { namespace: self.server.namespace(), query: self.query() };
        Ok(usize::try_from(self.server.call(request).await?.count).unwrap_or_default())
    }

    /// In the order of their ids.
    pub(super) async fn read(&self) -> Result<Vec<Stored>, Error> {
        let mut request = api::ListSchedulesRequest {
            namespace: self.server.namespace(),
            maximum_page_size: PAGE_SIZE,
            query: self.query(),
            ..Default::default()
        };
        let mut all = Vec::new();
        loop {
            let page = self.server.call(request.clone()).await?;
            let reads = stream::iter(page.schedules).map(|entry| self.read_one(entry.schedule_id));
            let found: Vec<_> = reads.buffer_unordered(CALLS_MAX).try_collect().await?;
            all.extend(found.into_iter().flatten());
            if page.next_page_token.is_empty() {
                break;
            }
            request.next_page_token = page.next_page_token;
        }
        all.sort_by(|one: &Stored, other| one.id.cmp(&other.id));
        all.dedup_by(|one, other| one.id == other.id);
        Ok(all)
    }

    async fn read_one(&self, id: String) -> Result<Option<Stored>, Error> {
        let schedule = self.describe(&id).await?.and_then(|described| described.schedule);
        Ok(schedule.map(|it| {
            let pause = it.state.as_ref().and_then(pause_of);
            Stored { id, marks: self.marks(&it), settings: settings(it), pause }
        }))
    }

    /// A schedule that adds its jobs to the crontab's queue belongs to the crontab, also if an update has dropped its marks.
    fn marks(&self, schedule: &Schedule) -> Option<Marks> {
        let Action::StartWorkflow(start) = schedule.action.as_ref()?.action.as_ref()?;
        let field = start.memo.as_ref().and_then(|memo| memo.fields.get(MARKS));
        field.and_then(|field| serde_json::from_slice(&field.data).ok()).or_else(|| {
            let queue = proto::job_queue(&start.task_queue.as_ref()?.name)?;
            (queue == self.queue()).then(|| Marks::of(&Line::default()))
        })
    }

    async fn describe(&self, id: &str) -> Result<Option<api::DescribeScheduleResponse>, Error> {
        let (namespace, schedule_id) = (self.server.namespace(), id.to_owned());
        let request = api::DescribeScheduleRequest { namespace, schedule_id };
        unless(Code::NotFound, self.server.call(request).await)
    }

    pub(super) fn differs(&self, wanted: Wanted<'_>, stored: &Stored) -> bool {
        stored.pause == Some(Pause::ByComment)
            || !self.schedule(wanted).is_ok_and(|schedule| settings(schedule) == stored.settings)
    }

    pub(super) async fn create(&self, wanted: Wanted<'_>) -> Result<(), Error> {
        // The grace period needs a call of its own, and its mark must not come before that.
        let mut first = wanted;
        let has_grace = first.marks.grace_s.take().is_some();
        let request = api::CreateScheduleRequest {
            namespace: self.server.namespace(),
            schedule_id: wanted.id.to_owned(),
            schedule: Some(self.schedule(first)?),
            request_id: parts::request_id(),
            ..Default::default()
        };
        match unless(Code::AlreadyExists, self.server.call(request).await)? {
            Some(_) if has_grace => self.update(wanted).await,
            _ => Ok(()),
        }
    }

    /// Keeps a person's pause. If somebody changes the schedule meanwhile, this has no effect.
    pub(super) async fn update(&self, wanted: Wanted<'_>) -> Result<(), Error> {
        let mut described = self.describe(wanted.id).await?;
        let marks = described.as_ref().and_then(|it| self.marks(it.schedule.as_ref()?));
        if marks.is_some_and(|marks| marks.grace_s != wanted.marks.grace_s) {
            self.set_grace_period(wanted).await?;
            described = self.describe(wanted.id).await?;
        }
        let Some(described) = described else { return Ok(()) };
        let mut schedule = self.schedule(wanted)?;
        let delayed = delayed_action(wanted, described.info.as_ref());
        let Schedule { state, spec: old, .. } = described.schedule.unwrap_or_default();
        let old = old.unwrap_or_default();
        // In another zone, an earlier next time is no delayed run.
        let delayed = delayed.filter(|_| {
            old.jitter.is_some()
                && schedule.spec.as_ref().is_some_and(|new| new.timezone_name == old.timezone_name)
        });
        let has_new_times = schedule.spec.as_ref().is_some_and(|new| differ_in_times(&old, new));
        let jitter = old.jitter.and_then(|span| span.try_into().ok()).unwrap_or_default();
        // After a crash, nothing would tell of the old times. And until the update, another of them may come.
        if has_new_times {
            self.drop_outdated(wanted, jitter).await?;
        }
        let pause = state.filter(|state| pause_of(state) == Some(Pause::ByPerson));
        let is_paused = pause.is_some();
        if is_paused {
            tracing::warn!(
                "line {} stays paused; `steadfast schedule resume {}` ends that",
                wanted.line.number,
                wanted.id
            );
        }
        let pause =
            pause.map(|it| ScheduleState { limited_actions: false, remaining_actions: 0, ..it });
        schedule.state = pause.or(schedule.state);
        let request = api::UpdateScheduleRequest {
            namespace: self.server.namespace(),
            schedule_id: wanted.id.to_owned(),
            schedule: Some(schedule),
            conflict_token: described.conflict_token,
            request_id: parts::request_id(),
            ..Default::default()
        };
        match self.server.call(request).await {
            Err(status) if status.message().contains("conflict token") => {}
            answer => drop(unless(Code::NotFound, answer)?),
        }
        match delayed {
            _ if has_new_times => self.drop_outdated(wanted, jitter).await,
            Some(number) if !is_paused => self.rescue_delayed(wanted, number).await,
            _ => Ok(()),
        }
    }

    /// With a shorter jitter, the time of a run that waits for its jitter may lie before the update, and the server passes over it.
    async fn rescue_delayed(&self, wanted: Wanted<'_>, number: i64) -> Result<(), Error> {
        let Some(info) = self.describe(wanted.id).await?.and_then(|it| it.info) else {
            return Ok(());
        };
        if decided_count(&info) != number || delayed_action(wanted, Some(&info)).is_some() {
            return Ok(());
        }
        self.patch(
            wanted.id,
            SchedulePatch { trigger_immediately: Some(Default::default()), ..Default::default() },
        )
        .await
    }

    async fn patch(&self, id: &str, patch: SchedulePatch) -> Result<(), Error> {
        let request = api::PatchScheduleRequest {
            namespace: self.server.namespace(),
            schedule_id: id.to_owned(),
            patch: Some(patch),
            request_id: parts::request_id(),
            ..Default::default()
        };
        unless(Code::NotFound, self.server.call(request).await).map(drop)
    }

    /// Removes the runs that no runner has taken, and that stand for none of the line's present times.
    async fn drop_outdated(&self, wanted: Wanted<'_>, jitter: Duration) -> Result<(), Error> {
        let Ok(cron) = wanted.line.cron(wanted.zone) else { return Ok(()) };
        let request = DescribeRecurringWorkRequest {
            namespace: self.server.namespace(),
            key: Some(RecurringKey::new(RecurringKind::Schedule, wanted.id)),
            ..Default::default()
        };
        let work = unless(Code::NotFound, self.server.call(request).await)?.and_then(|it| it.work);
        let now = jiff::Timestamp::now().as_second();
        for run in work.unwrap_or_default().runs {
            let is_due = run.outcome() == RunOutcome::Open && !run.is_manual && !run.id.is_empty();
            let is_outdated =
                run.due_time.as_ref().is_some_and(|due| !has_time(&cron, due.seconds, now, jitter));
            let is_untaken =
                |job: &Job| job.state() != JobState::Active && job.attempts_started == 0;
            let queue = jobs::queue(self.server, &self.queue());
            if is_due && is_outdated && jobs::remove_if(queue, &run.id, is_untaken).await? {
                tracing::warn!(
                    "the run {} is dropped, because its line no longer has that time",
                    run.id
                );
            }
        }
        Ok(())
    }

    async fn set_grace_period(&self, wanted: Wanted<'_>) -> Result<(), Error> {
        let request = ChangeRecurringWorkRequest {
            namespace: self.server.namespace(),
            key: Some(RecurringKey::new(RecurringKind::Schedule, wanted.id)),
            action: RecurringAction::SetGracePeriod.into(),
            grace_period: wanted.line.options.grace.and_then(|span| span.try_into().ok()),
            ..Default::default()
        };
        unless(Code::NotFound, self.server.call(request).await).map(drop)
    }

    pub(super) async fn pause(&self, id: &str) -> Result<(), Error> {
        self.patch(id, SchedulePatch { pause: COMMENTED_OUT.to_owned(), ..Default::default() })
            .await?;
        tracing::info!("{id} is paused while {COMMENTED_OUT}");
        self.drop_waiting(id).await
    }

    pub(super) async fn drop_waiting(&self, id: &str) -> Result<(), Error> {
        let open = self.open_jobs(id).await?;
        self.remove_waiting(&open).await
    }

    pub(super) async fn delete(&self, id: &str) -> Result<(), Error> {
        let open = self.open_jobs(id).await?;
        let (namespace, schedule_id) = (self.server.namespace(), id.to_owned());
        let request = api::DeleteScheduleRequest { namespace, schedule_id, ..Default::default() };
        unless(Code::NotFound, self.server.call(request).await)?;
        tracing::warn!("{id} has no line any more, so it is removed");
        self.remove_waiting(&open).await
    }

    async fn open_jobs(&self, id: &str) -> Result<Vec<String>, Error> {
        let info = self.describe(id).await?.and_then(|it| it.info).unwrap_or_default();
        Ok(info.running_workflows.into_iter().map(|open| open.workflow_id).collect())
    }

    /// Nobody has the command of these jobs any more. One that runs may end.
    async fn remove_waiting(&self, ids: &[String]) -> Result<(), Error> {
        for id in ids {
            let queue = jobs::queue(self.server, &self.queue());
            jobs::remove_if(queue, id, |job| job.state() != JobState::Active).await?;
        }
        Ok(())
    }

    fn schedule(&self, wanted: Wanted<'_>) -> Result<Schedule, Error> {
        let options = &wanted.line.options;
        let cron = wanted.line.cron(wanted.zone);
        let cron = cron.map_err(|error| Status::invalid_argument(error.to_string()))?;
        let jitter = options.jitter.and_then(|span| span.try_into().ok());
        let overlap = match options.overlap {
            Overlap::Skip => ScheduleOverlapPolicy::Skip,
            Overlap::Wait => ScheduleOverlapPolicy::BufferOne,
            Overlap::Replace => ScheduleOverlapPolicy::TerminateOther,
            Overlap::Allow => ScheduleOverlapPolicy::AllowAll,
        };
        // The times of an outage share one run. If nothing catches up, each is missed.
        let spec = if options.catch_up == Some(ON_TIME) {
            cron.spec().clone()
        } else {
            cron.schedule_spec()
        };
        let notes = format!("{} in {}", wanted.line.name(), wanted.path);
        Ok(Schedule {
            spec: Some(ScheduleSpec { jitter, ..spec }),
            action: Some(ScheduleAction { action: Some(Action::StartWorkflow(self.job(wanted))) }),
            policies: Some(SchedulePolicies {
                overlap_policy: overlap.into(),
                catchup_window: options.catch_up.unwrap_or(CATCH_UP).try_into().ok(),
                ..Default::default()
            }),
            state: Some(ScheduleState { notes, ..Default::default() }),
        })
    }

    fn job(&self, Wanted { id, line, marks, .. }: Wanted<'_>) -> NewWorkflowExecutionInfo {
        let delay_ms = line.options.backoff.unwrap_or(BACKOFF).as_millis();
        let mut options = json!({
            "attempts": line.options.attempts.unwrap_or(1),
            "backoff": { "delayMs": delay_ms, "exponential": true },
            "keepLast": KEPT_JOBS,
        });
        // The window of the schedule covers an outage of the server, and this one of the runner.
        if let Some(limit) = line.options.catch_up {
            options["startWithinMs"] = json!(limit.as_millis());
        }
        let mut input = payload::of_json(&json!({}));
        input.payloads.extend(payload::of_json(&options).payloads);
        let fields = payload::of_json(&marks).payloads.into_iter().map(|it| (MARKS.to_owned(), it));
        NewWorkflowExecutionInfo {
            workflow_id: id.to_owned(),
            workflow_type: Some(WorkflowType { name: id.to_owned() }),
            task_queue: parts::queue(&proto::task_queue_of(&self.queue())),
            input: Some(input),
            memo: Some(Memo { fields: fields.collect() }),
            ..Default::default()
        }
    }
}

/// A pause belongs to people, and each copy of a file has its own note. But a limit of actions would end the line in silence, and a
/// resume leaves no note.
fn settings(mut schedule: Schedule) -> Digest {
    let state = schedule.state.take().unwrap_or_default();
    let is_wrong = state.limited_actions || (!state.paused && state.notes.is_empty());
    Digest::of([schedule.encode_to_vec(), vec![u8::from(is_wrong)]])
}

/// If a due time has come whose run waits for its jitter: how many times the schedule has decided on before it.
fn delayed_action(wanted: Wanted<'_>, info: Option<&ScheduleInfo>) -> Option<i64> {
    let now_ns = i64::try_from(jiff::Timestamp::now().as_nanosecond()).ok()?;
    let next_due_s = wanted.line.cron(wanted.zone).ok()?.next_after(now_ns)? / 1_000_000_000;
    let info = info?;
    (info.future_action_times.first()?.seconds < next_due_s).then(|| decided_count(info))
}

fn decided_count(info: &ScheduleInfo) -> i64 {
    info.action_count + info.overlap_skipped + info.missed_catchup_window + info.buffer_size
}

/// Another zone or jitter does not count: the line still wants that day's run.
fn differ_in_times(old: &ScheduleSpec, new: &ScheduleSpec) -> bool {
    let timezone_name = old.timezone_name.clone();
    *old != ScheduleSpec { jitter: old.jitter, timezone_name, ..new.clone() }
}

/// Whether a run that was due in the second `due` stands for one of the times: its own, delayed by up to `jitter`, or one that
/// has come since, and was skipped because the run was open.
fn has_time(cron: &Cron, due: i64, now: i64, jitter: Duration) -> bool {
    let in_ns = |seconds: i64| seconds.saturating_mul(1_000_000_000);
    let earliest = due.saturating_sub_unsigned(jitter.as_secs());
    let next = cron.next_after(in_ns(earliest.saturating_sub(1)));
    next.is_some_and(|next| next <= in_ns(due.max(now)))
}

fn pause_of(state: &ScheduleState) -> Option<Pause> {
    let pause = if state.notes == COMMENTED_OUT { Pause::ByComment } else { Pause::ByPerson };
    state.paused.then_some(pause)
}

/// `None` for a refusal with this code.
pub(super) fn unless<T>(code: Code, answer: Result<T, Status>) -> Result<Option<T>, Error> {
    match answer {
        Err(status) if status.code() == code => Ok(None),
        answer => Ok(Some(answer?)),
    }
}

/// A refusal of one call does not hold the others back.
pub(super) async fn call_all(
    calls: impl Iterator<Item = impl Future<Output = Result<(), Error>>>,
) -> Result<(), Error> {
    let mut answers = stream::iter(calls).buffer_unordered(CALLS_MAX);
    let mut outcome = Ok(());
    while let Some(answer) = answers.next().await {
        if matches!(&answer, Err(Error::Call(status)) if !client::is_answer(status)) {
            return answer;
        }
        outcome = outcome.and(answer);
    }
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_due_time_is_one_of_a_line_also_with_its_jitter() {
        let day: i64 = 20_000 * 86_400;
        for times in ["0 0 * * *", "@every 1h"] {
            let cron = Cron::of_crontab(times, "UTC").unwrap();
            let has =
                |late: i64, jitter| has_time(&cron, day + late, 0, Duration::from_secs(jitter));
            assert!(has(0, 0) && has(60, 60), "{times}");
            assert!(!has(-1, 60) && !has(1, 0) && !has(61, 60), "{times}");
        }
    }

    #[test]
    fn a_waiting_run_stands_for_a_new_time_that_has_come_since() {
        let day: i64 = 20_000 * 86_400;
        let cron = Cron::of_crontab("0 0 * * *", "UTC").unwrap();
        assert!(has_time(&cron, day - 3600, day, Duration::ZERO));
        assert!(!has_time(&cron, day - 3600, day - 1, Duration::ZERO));
    }

    #[test]
    fn another_zone_gives_no_new_times() {
        let spec = |times, zone| Cron::of_crontab(times, zone).unwrap().schedule_spec();
        let old = spec("40 17 * * *", "UTC");
        assert!(!differ_in_times(&old, &spec("40 17 * * *", "Europe/Berlin")));
        assert!(differ_in_times(&old, &spec("40 18 * * *", "UTC")));
    }
}
