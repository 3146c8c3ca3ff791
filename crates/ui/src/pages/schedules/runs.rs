//! When a schedule was due, and what became of it.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use proto::job_queue;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus as Status;
use proto::temporal::api::schedule::v1::{Schedule, ScheduleActionResult, ScheduleInfo};
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use proto::temporal::api::workflowservice::v1::{
    ListScheduleMatchingTimesRequest, ListWorkflowExecutionsRequest,
};
use ui_kit::api::Failure;
use ui_kit::component::chart::Mark;
use ui_kit::listing::filter::quoted;
use ui_kit::view::View;
use ui_kit::words::{span, time, wire_time};

use super::started;
use crate::pages::namespaces::settings;

/// The server lists so many times at once.
const TIMES_PAGE: usize = 1000;
const RUNS_PAGE: usize = 1000;
/// The server needs a moment to start a run.
const START_MAX: SignedDuration = SignedDuration::from_secs(10);

/// A run that a schedule has started.
#[derive(Debug, Clone)]
pub(super) struct Run {
    /// When it was due.
    pub(super) due: Timestamp,
    pub(super) started: Option<Timestamp>,
    pub(super) closed: Option<Timestamp>,
    pub(super) status: Status,
    pub(super) workflow_id: String,
    pub(super) run_id: String,
}

impl Run {
    fn read(info: &WorkflowExecutionInfo, schedule_id: &str) -> Option<Self> {
        let fields = &info.search_attributes.as_ref()?.indexed_fields;
        let text = |name: &str| serde_json::from_slice::<String>(&fields.get(name)?.data).ok();
        text("TemporalScheduledById").filter(|id| id == schedule_id)?;
        let due = text("TemporalScheduledStartTime")?.parse().ok()?;
        let execution = info.execution.as_ref()?;
        Some(Self {
            due,
            started: time(info.start_time.as_ref()),
            closed: time(info.close_time.as_ref()),
            status: info.status(),
            workflow_id: execution.workflow_id.clone(),
            run_id: execution.run_id.clone(),
        })
    }

    /// A job, of which only the schedule's recent actions know.
    pub(super) fn of_action(action: &ScheduleActionResult) -> Option<Self> {
        let job = action.start_workflow_result.clone()?;
        Some(Self {
            due: time(action.schedule_time.as_ref())?,
            started: None,
            closed: None,
            status: action.start_workflow_status(),
            workflow_id: job.workflow_id,
            run_id: job.run_id,
        })
    }

    pub(super) fn mark(&self) -> Mark {
        match self.status {
            Status::Running | Status::Paused => Mark::Running,
            Status::Failed | Status::TimedOut => Mark::Failed,
            _ => Mark::Ran,
        }
    }
}

/// The queue to which a schedule adds jobs, unless it starts workflows.
pub(super) fn job_queue_of(schedule: &Schedule) -> Option<&str> {
    job_queue(&started(schedule)?.task_queue.as_ref()?.name)
}

/// A filter for the runs of a schedule that were due from one time to another. `schedule` is its present definition.
fn query(schedule_id: &str, schedule: &Schedule, [from, until]: [Timestamp; 2]) -> String {
    let workflow_id = started(schedule).map_or("", |started| &started.workflow_id);
    let keeps_id = schedule.policies.is_some_and(|policies| policies.keep_original_workflow_id);
    if workflow_id.is_empty() || keeps_id {
        let id = quoted(schedule_id);
        return format!(
            "TemporalScheduledById = {id} AND TemporalScheduledStartTime BETWEEN '{from}' AND '{until}'"
        );
    }
    // The workflow id of a run ends with the second at which it was due. To find a range of ids, the server reads only
    // these runs, and not all that the schedule has ever started.
    let second = |time: Timestamp| Timestamp::from_second(time.as_second()).unwrap_or(time);
    let id = |time: Timestamp| quoted(&format!("{workflow_id}-{}", second(time)));
    format!("WorkflowId BETWEEN {} AND {}", id(from), id(until))
}

/// The runs of a schedule that were due within a range of time, the first ones first. The server deletes closed runs
/// after a while.
#[derive(Default)]
pub(super) struct Runs {
    pub(super) all: Vec<Run>,
    /// There are more than were asked for, so some of `all` are missing.
    pub(super) is_cut: bool,
}

impl Runs {
    pub(super) async fn read(
        view: &View,
        schedule_id: &str,
        schedule: &Schedule,
        range: [Timestamp; 2],
        most: usize,
    ) -> Result<Self, Failure> {
        let mut request = ListWorkflowExecutionsRequest {
            namespace: view.namespace.clone(),
            page_size: i32::try_from(most.min(RUNS_PAGE)).unwrap_or(i32::MAX),
            query: query(schedule_id, schedule, range),
            ..ListWorkflowExecutionsRequest::default()
        };
        let mut all: Vec<Run> = Vec::new();
        loop {
            let listed = view.call(request.clone()).await?;
            all.extend(listed.executions.iter().filter_map(|info| Run::read(info, schedule_id)));
            request.next_page_token = listed.next_page_token;
            if all.len() >= most || request.next_page_token.is_empty() {
                break;
            }
        }
        all.sort_by_key(|run| (run.due, run.started));
        // A run that continued as new, or was retried, is one run here: the latest one of it.
        all.reverse();
        all.dedup_by(|earlier, later| {
            earlier.due == later.due && earlier.workflow_id == later.workflow_id
        });
        all.reverse();
        Ok(Self { all, is_cut: !request.next_page_token.is_empty() })
    }
}

impl Runs {
    /// Since when all runs are listed, if some are missing. The list has the latest ones that have closed.
    pub(super) fn complete_since(&self) -> Option<Timestamp> {
        self.all.iter().filter(|run| run.closed.is_some()).map(|run| run.due).min()
    }
}

/// The times at which the schedule is due, after one time and up to another. The second value says whether there are
/// more.
pub(super) async fn due_times(
    view: &View,
    schedule_id: &str,
    [after, until]: [Timestamp; 2],
    most: usize,
) -> Result<(Vec<Timestamp>, bool), Failure> {
    let mut times: Vec<Timestamp> = Vec::new();
    while times.len() < most {
        let start = times.last().copied().unwrap_or(after);
        let found = view
            .call(ListScheduleMatchingTimesRequest {
                namespace: view.namespace.clone(),
                schedule_id: schedule_id.to_owned(),
                start_time: Some(wire_time(start)),
                end_time: Some(wire_time(until)),
            })
            .await?;
        let found: Vec<Timestamp> =
            found.start_time.iter().filter_map(|at| time(Some(at))).collect();
        let is_last = found.len() < TIMES_PAGE;
        times.extend(found);
        if is_last {
            return Ok((times, false));
        }
    }
    Ok((times, true))
}

/// How long the namespace keeps closed runs.
pub(super) async fn retention(view: &View) -> Result<SignedDuration, Failure> {
    let retention = settings::retention(view).await?;
    Ok(SignedDuration::try_from(retention).unwrap_or(SignedDuration::MAX))
}

/// Since when the server knows of each due time whether there was a run. `None` if it never does.
pub(super) fn known_since(
    schedule: &Schedule,
    info: &ScheduleInfo,
    retention: SignedDuration,
    now: Timestamp,
) -> Option<Timestamp> {
    // The server keeps no list of a schedule's jobs.
    let spec = schedule.spec.as_ref().filter(|_| job_queue_of(schedule).is_none())?;
    let is_paused = schedule.state.as_ref().is_some_and(|state| state.paused);
    let missed = info.overlap_skipped + info.missed_catchup_window + info.buffer_dropped;
    // With jitter, runs have other times than the schedule. A paused schedule misses nothing.
    if span(spec.jitter.as_ref()).as_nanos() > 0 || is_paused || missed == 0 {
        return None;
    }
    let times = [info.create_time.as_ref(), info.update_time.as_ref()].map(time);
    let kept = now.checked_sub(retention).unwrap_or(Timestamp::UNIX_EPOCH);
    times.into_iter().flatten().chain([kept]).max()
}

/// The due times without a run. Both lists are in ascending order. `waiting` is the number of runs that will still
/// start.
pub(super) fn missed(
    due: &[Timestamp],
    runs: &Runs,
    since: Option<Timestamp>,
    now: Timestamp,
    waiting: i64,
) -> Vec<Timestamp> {
    // If runs are missing in the list, nothing is known about the other times.
    let Some(since) = since.filter(|_| !runs.is_cut) else { return Vec::new() };
    let started: BTreeSet<i64> = runs.all.iter().map(|run| run.due.as_second()).collect();
    let latest = now.checked_sub(START_MAX).unwrap_or(now);
    let past = due.iter().filter(|at| (since..=latest).contains(*at));
    let mut missed: Vec<Timestamp> =
        past.filter(|at| !started.contains(&at.as_second())).copied().collect();
    let waiting = usize::try_from(waiting).unwrap_or(0);
    missed.truncate(missed.len().saturating_sub(waiting));
    missed
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minute: i64) -> Timestamp {
        Timestamp::from_second(1_000_000_000 + minute * 60).unwrap()
    }

    fn run(minute: i64) -> Run {
        Run {
            due: at(minute),
            started: Some(at(minute)),
            closed: None,
            status: Status::Completed,
            workflow_id: String::new(),
            run_id: String::new(),
        }
    }

    #[test]
    fn a_due_time_without_a_run_is_missed() {
        let due: Vec<Timestamp> = (0..10).map(at).collect();
        let runs = Runs { all: [2, 3, 5].map(run).into(), is_cut: false };
        assert_eq!(missed(&due, &runs, Some(at(2)), at(8), 0), [at(4), at(6), at(7)]);
        // One of them waits for its turn.
        assert_eq!(missed(&due, &runs, Some(at(2)), at(8), 1), [at(4), at(6)]);
        assert!(missed(&due, &runs, None, at(8), 0).is_empty());
    }

    #[test]
    fn nothing_is_said_about_runs_that_are_not_listed() {
        let due: Vec<Timestamp> = (0..10).map(at).collect();
        let runs = Runs { all: [5, 7].map(run).into(), is_cut: true };
        assert!(missed(&due, &runs, Some(at(0)), at(9), 0).is_empty());
    }

    #[test]
    fn schedules_that_skipped_nothing_have_missed_nothing() {
        let mut schedule = Schedule { spec: Some(Default::default()), ..Schedule::default() };
        let mut info = ScheduleInfo {
            create_time: Some(proto::Timestamp { seconds: 5, nanos: 0 }),
            ..Default::default()
        };
        let since = |schedule: &Schedule, info: &ScheduleInfo| {
            known_since(
                schedule,
                info,
                SignedDuration::from_secs(1),
                Timestamp::from_second(9).unwrap(),
            )
        };
        assert_eq!(since(&schedule, &info), None);
        info.overlap_skipped = 1;
        assert_eq!(since(&schedule, &info), Timestamp::from_second(8).ok());
        schedule.state = Some(proto::temporal::api::schedule::v1::ScheduleState {
            paused: true,
            ..Default::default()
        });
        assert_eq!(since(&schedule, &info), None);
    }
}
