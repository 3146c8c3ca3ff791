//! How recurring work and its runs look on every page.

use maud::{Html, html};
use proto::steadfast::api::v1::{
    Condition, RecurringKey, RecurringRun, RecurringState, RecurringWork, RunOutcome,
};

use super::chart::single_bars;
use super::{Style, name, st, style, workflow_address};
use crate::kit::view::{View, segment};
use crate::kit::words::{counted, span_text};

/// How much of a note is shown beside a state.
const NOTE_MAX: usize = 120;

/// Its page. A key without an id stands for all that is failing or overdue.
pub(crate) fn address(view: &View, key: &RecurringKey) -> String {
    if key.id.is_empty() {
        return view.link(["schedules"]) + "?show=problems";
    }
    key.page().into_iter().fold(view.link([]), |path, part| format!("{path}/{}", segment(part)))
}

/// The page of the workflow, the job or the function run, if one was started.
pub(crate) fn run_address(view: &View, run: &RecurringRun) -> Option<String> {
    Some(match (run.id.as_str(), run.job_queue.as_str(), run.run_id.as_str()) {
        ("", ..) => return None,
        (id, "", "") => view.link(["function-runs", id]),
        (id, "", run_id) => workflow_address(view, id, run_id),
        (id, queue, _) => view.link(["job-queues", queue, "jobs", id]),
    })
}

pub(crate) fn state(work: &RecurringWork) -> Html {
    let has_open_run = work.runs.iter().any(|run| run.outcome() == RunOutcome::Open);
    let is_over = work.next_times.is_empty() && !has_open_run;
    html! {
        @match work.state() {
            RecurringState::Failing => (st(&style(Condition::Failed), if work.is_paused { "Failing, and paused" } else { "Failing" })),
            RecurringState::Overdue => (st(&style(Condition::Stuck), overdue_word(work))),
            RecurringState::Removed => (st(&style(Condition::Terminated), "Removed")),
            RecurringState::Paused => {
                (st(&style(Condition::Paused), "Paused")) " " span.soft { (name::short(&work.note, NOTE_MAX)) }
            },
            RecurringState::Ok => span.soft { @if is_over { "no more runs" } @else { "OK" } },
            RecurringState::Unspecified => {},
        }
    }
}

fn overdue_word(work: &RecurringWork) -> &'static str {
    match (&work.late_run, work.unwanted_skip_count) {
        (Some(_), _) => "Late",
        (None, 0) => "Overdue",
        (None, _) => "Skips runs",
    }
}

fn style_of(outcome: RunOutcome) -> Style {
    match outcome {
        RunOutcome::Unspecified => Style { word: "Unknown", ..style(Condition::Canceled) },
        RunOutcome::Open => Style { word: "Open", ..style(Condition::Running) },
        RunOutcome::Succeeded => Style { word: "Succeeded", ..style(Condition::Completed) },
        RunOutcome::Failed => style(Condition::Failed),
        RunOutcome::TimedOut => style(Condition::TimedOut),
        RunOutcome::Canceled => style(Condition::Canceled),
        RunOutcome::Skipped => Style { word: "Skipped", ..style(Condition::ContinuedAsNew) },
        RunOutcome::Missed => Style { word: "Missed", ..style(Condition::Stuck) },
    }
}

pub(crate) fn outcome(run: &RecurringRun) -> Html {
    let style = style_of(run.outcome());
    st(&style, style.word)
}

/// The durations in words and as a chart with room for `places` runs. `None` if no run has ended. `runs` has the latest first.
pub(crate) fn durations(runs: &[RecurringRun], places: usize) -> Option<(String, Html)> {
    let ended =
        runs.iter().rev().filter(|run| run.duration().is_some() || run.outcome().is_failure());
    let bars = Vec::from_iter(ended.map(|run| {
        (style_of(run.outcome()).class, run.duration().unwrap_or_default().as_secs_f64())
    }));
    let mut known = Vec::from_iter(runs.iter().filter_map(RecurringRun::duration));
    known.sort_unstable();
    let (median, longest) = (span_text(*known.get(known.len() / 2)?), span_text(*known.last()?));
    let mut words =
        format!("{}: median {median}, longest {longest}", counted(bars.len() as i64, "run"));
    let failed = runs.iter().filter(|run| run.outcome().is_failure()).count();
    if failed > 0 {
        words += &format!("; {failed} failed");
    }
    let chart = single_bars(&words, &bars, places);
    Some((words, chart))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chart_has_each_ended_run_and_the_latest_last() {
        let run = |outcome: RunOutcome, end: Option<i64>| RecurringRun {
            outcome: outcome.into(),
            start_time: Some(proto::Timestamp::default()),
            end_time: end.map(|seconds| proto::Timestamp { seconds, nanos: 0 }),
            ..RecurringRun::default()
        };
        let runs = [
            run(RunOutcome::Open, None),
            run(RunOutcome::Failed, Some(0)),
            run(RunOutcome::Succeeded, Some(1200)),
            run(RunOutcome::Succeeded, Some(600)),
        ];
        let (words, chart) = durations(&runs, 10).unwrap();
        assert_eq!(words, "3 runs: median 10 min, longest 20 min; 1 failed");
        assert!(
            chart.into_string().contains(r#"class="is-bad" x="90" width="8" y="35" height="5""#)
        );
        assert!(durations(&runs[..1], 10).is_none());
    }
}
