//! The runs that recurring work keeps, with links to the workflows, jobs and function runs that still exist.

use std::collections::BTreeMap;

use crate::kit::component::condition::{self, Conditions};
use crate::kit::component::{count, name, recurring, st};
use crate::kit::view::View;
use crate::kit::words::{counted, span_text, time};
use jiff::Timestamp;
use maud::{Html, html};
use proto::steadfast::api::v1::{Condition, RecurringRun, RunOutcome};
use proto::steadfast::jobs::v1::{Job, JobState};
use proto::temporal::api::common::v1::WorkflowExecution;

use super::runs::retained_since;
use crate::kit::component::job::{brief_jobs, style_of_job};

/// The chart has room for at least this many runs.
const BARS_MIN: usize = 40;

/// What only the executions themselves can say. The table is useful without it.
struct Present {
    /// The jobs that exist, for each queue that has answered.
    jobs: BTreeMap<String, Vec<Job>>,
    conditions: Conditions,
    retained_since: Option<Timestamp>,
}

impl Present {
    async fn read(view: &View, runs: &[RecurringRun]) -> Self {
        let (mut ids, mut open) = (BTreeMap::<String, Vec<String>>::new(), Vec::new());
        for run in runs {
            if run.is_job() {
                ids.entry(run.job_queue.clone()).or_default().push(run.id.clone());
            } else if run.outcome() == RunOutcome::Open && !run.run_id.is_empty() {
                open.push(WorkflowExecution {
                    workflow_id: run.id.clone(),
                    run_id: run.run_id.clone(),
                });
            }
        }
        let mut jobs = BTreeMap::new();
        for (queue, ids) in ids {
            if let Ok(found) = brief_jobs(view, &queue, ids).await {
                jobs.insert(queue, found);
            }
        }
        let conditions = Conditions::read(view, open).await;
        Self { jobs, conditions, retained_since: retained_since(view).await.ok() }
    }

    fn job(&self, run: &RecurringRun) -> Option<&Job> {
        self.jobs.get(&run.job_queue)?.iter().find(|job| job.id == run.id)
    }

    fn is_removed_job(&self, run: &RecurringRun) -> bool {
        let has_ended = run.is_job() && run.outcome() != RunOutcome::Open;
        has_ended && self.jobs.contains_key(&run.job_queue) && self.job(run).is_none()
    }

    /// Such a run keeps its link, because the server may not have deleted it yet.
    fn is_past_retention(&self, run: &RecurringRun) -> bool {
        let times = time(run.end_time.as_ref()).zip(self.retained_since);
        !run.id.is_empty() && times.is_some_and(|(end, since)| end < since)
    }

    /// How things stand with an open run, and since when it runs.
    fn progress(&self, run: &RecurringRun) -> (Html, Option<Timestamp>) {
        match self.job(run) {
            Some(job) => {
                let (style, start) = (style_of_job(job), job.started_at);
                let start = start.filter(|_| job.state() == JobState::Active);
                (st(&style, style.word), start.and_then(|at| Timestamp::from_millisecond(at).ok()))
            }
            None if run.id.is_empty() => (condition::shown(Condition::Waiting), None),
            None if run.run_id.is_empty() => {
                (recurring::outcome(run), time(run.start_time.as_ref()))
            }
            None => {
                let found = self.conditions.of(&run.run_id, "Running");
                (condition::shown(found), time(run.start_time.as_ref()))
            }
        }
    }
}

/// `all` is the address of a list that may have older runs.
pub(super) async fn section(view: &View, runs: &[RecurringRun], all: &str) -> Html {
    let present = Present::read(view, runs).await;
    html! {
        section.flow id="runs" data-live {
            div.head { h2 { "Last runs" } a.end href=(all) { "All" } }
            @if let Some((words, chart)) = recurring::durations(runs, BARS_MIN) {
                figure.chart { figcaption { "Durations of " (words) } (chart) }
            }
            @if runs.is_empty() { p.soft { "None yet." } } @else {
                table.cards {
                    thead { tr { th { "Due" } th { "Outcome" } th { "Duration" } th.subject { "Details" } th { span.sr { "Log" } } } }
                    tbody { @for run in runs { (row(view, run, &present)) } }
                }
            }
        }
    }
}

fn row(view: &View, run: &RecurringRun, present: &Present) -> Html {
    let due =
        time(run.due_time.as_ref()).map_or_else(|| "unknown".to_owned(), |due| view.when(due));
    let is_removed = present.is_removed_job(run);
    let address = recurring::run_address(view, run).filter(|_| !is_removed);
    let (outcome, running_since) = match run.outcome() {
        RunOutcome::Open => present.progress(run),
        _ => (recurring::outcome(run), None),
    };
    let remarks = [
        run.is_manual.then(|| "started by hand".to_owned()),
        (run.attempts > 1).then(|| counted(run.attempts.into(), "attempt")),
        (run.count > 1).then(|| counted(run.count.try_into().unwrap_or(i64::MAX), "due time")),
    ];
    let remarks = Vec::from_iter(remarks.into_iter().flatten()).join(", ");
    html! {
        tr {
            td.nw { @if let Some(address) = &address { a href=(address) { (due) } } @else { (due) } }
            td { (outcome) }
            td.nw {
                @if let Some(took) = run.duration() { (span_text(took)) }
                @else if let Some(start) = running_since { (count::since(view, start)) }
            }
            td {
                @if !run.error.is_empty() { (name::shown(&run.error, 201)) " " }
                @if !remarks.is_empty() { small { (remarks) } }
            }
            td.r.nw {
                @if is_removed { small title="Its queue has removed the job and its log." { "no longer kept" } }
                @else if let Some(address) = address.filter(|_| run.is_job()) { a href={ (address) "/log" } { "Log" } }
                @else if present.is_past_retention(run) { small title="The namespace does not keep histories for so long." { "past retention" } }
            }
        }
    }
}
