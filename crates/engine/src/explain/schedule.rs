//! Why a schedule does not start workflows, from what DescribeSchedule shows of it.

use prose::counted;
use proto::steadfast::api::v1::{ActionKind, Condition, Explanation, Level, Reason};
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::enums::v1::{ScheduleOverlapPolicy as Overlap, WorkflowExecutionStatus};
use proto::temporal::api::schedule::v1::{Schedule, ScheduleActionResult, ScheduleInfo};
use proto::temporal::api::workflowservice::v1::DescribeScheduleResponse;

use super::around::Surroundings;
use super::words::{Words, say, workflow as link};
use super::{Finding, action, explanation, whole};
use crate::machine::job_queue;
use crate::values::time::Timestamp;

/// The workflow whose explanation [`schedule`] needs: the one that still runs, or the last one that ended.
pub fn schedule_depends_on(info: &ScheduleInfo) -> Option<&WorkflowExecution> {
    let last = || info.recent_actions.last()?.start_workflow_result.as_ref();
    info.running_workflows.first().or_else(last)
}

/// Explains a schedule. `last` is the explanation of the workflow that [`schedule_depends_on`] names.
pub fn schedule(
    described: &DescribeScheduleResponse,
    last: Option<&Explanation>,
    around: &Surroundings,
) -> Explanation {
    let schedule = described.schedule.clone().unwrap_or_default();
    let info = described.info.clone().unwrap_or_default();
    let mut found = Vec::new();
    found.extend(whole::refuses_writes(around));
    found.extend(invalid(&info));
    found.extend(paused(&schedule));
    found.extend(exhausted(&schedule, &info));
    found.extend(overlaps(&schedule, &info, last, around.now));
    found.extend(last_failed(&info, last));
    if found.is_empty() {
        found.push(waits(&info));
    }
    explanation(found)
}

fn invalid(info: &ScheduleInfo) -> Option<Finding> {
    if info.invalid_schedule_error.is_empty() {
        return None;
    }
    let sentence = say("Its times cannot be computed: ").code(&info.invalid_schedule_error);
    Some(
        Finding::new(Condition::Stuck, Reason::ScheduleExhausted, sentence.text(".").strong())
            .todo(say("Correct the spec of the schedule.").strong()),
    )
}

fn paused(schedule: &Schedule) -> Option<Finding> {
    let state = schedule.state.as_ref().filter(|state| state.paused)?;
    let sentence = match state.notes.as_str() {
        "" => say("Paused."),
        notes => say("Paused: ").code(notes).text("."),
    };
    let resume = say("Resume it").strong().text(" when it may start workflows again.");
    Some(
        Finding::new(Condition::Paused, Reason::Paused, sentence.strong())
            .can(resume, action(ActionKind::UnpauseSchedule, ""))
            .step("", &state.notes),
    )
}

fn exhausted(schedule: &Schedule, info: &ScheduleInfo) -> Option<Finding> {
    let state = schedule.state.clone().unwrap_or_default();
    let used_up = state.limited_actions && state.remaining_actions <= 0;
    if !used_up && !info.future_action_times.is_empty() {
        return None;
    }
    let sentence = match used_up {
        true => say("It has no actions left."),
        false => say("Its spec names no time in the future."),
    };
    Some(
        Finding::new(Condition::Completed, Reason::ScheduleExhausted, sentence.strong())
            .know(Level::Info, started(info))
            .todo(say("Nothing").strong().text(", or change the schedule."))
            .can(
                say("Needed once more?").strong().text(" Trigger it by hand."),
                action(ActionKind::TriggerSchedule, ""),
            ),
    )
}

fn started(info: &ScheduleInfo) -> Words {
    let is_job = schedule_depends_on(info).is_some_and(|last| job_queue(&last.run_id).is_some());
    let started = counted(
        usize::try_from(info.action_count).unwrap_or(0),
        if is_job { "job" } else { "workflow" },
    );
    Words::default().text(format!("It has started {started}."))
}

fn linked(execution: &WorkflowExecution) -> Words {
    let link = link(&execution.workflow_id, &execution.run_id);
    Words::default().code(&execution.workflow_id).link(link)
}

/// Whether the last run has taken longer than the time between two runs. The number of skipped runs is that of the
/// schedule's whole life, so it does not say that runs are skipped now.
fn is_long(info: &ScheduleInfo, now: Timestamp) -> bool {
    let due: Vec<_> = info.future_action_times.iter().take(2).map(Timestamp::from_proto).collect();
    let last = info.recent_actions.last().and_then(|run| run.actual_time.as_ref());
    match (&due[..], last.map(Timestamp::from_proto)) {
        ([one, two], Some(began)) => now.since(began) > two.since(*one),
        _ => true,
    }
}

/// An action is due or was skipped, because the last one still runs.
fn overlaps(
    schedule: &Schedule,
    info: &ScheduleInfo,
    running: Option<&Explanation>,
    now: Timestamp,
) -> Option<Finding> {
    let policy = schedule.policies.as_ref().map_or(Overlap::Skip, |p| p.overlap_policy());
    // A schedule that allows overlap does not watch its runs.
    let execution = schedule_depends_on(info)?;
    let (skips, waits) = (info.overlap_skipped > 0 && is_long(info, now), info.buffer_size > 0);
    let stuck = running.is_some_and(|why| why.condition() == Condition::Stuck);
    let hinders =
        (skips || waits) && policy != Overlap::AllowAll && !info.running_workflows.is_empty();
    if !hinders && !stuck {
        return None;
    }
    let sentence = match waits {
        _ if !hinders => say("Its last run, "),
        true => say(&counted(usize::try_from(info.buffer_size).unwrap_or(1), "run"))
            .text(if info.buffer_size == 1 { " waits because " } else { " wait because " }),
        false => say("New runs are skipped because "),
    };
    let sentence = sentence.words(linked(execution));
    let sentence = match hinders {
        true => sentence
            .text(" has not finished")
            .strong()
            .text(", and this schedule does not allow overlap."),
        false => {
            let why = running.and_then(|why| why.sentence.clone()).unwrap_or_default();
            let why = Words::from(why).of(&link(&execution.workflow_id, &execution.run_id));
            sentence.text(", is stuck: ").words(why.inside()).strong()
        }
    };
    let condition = if stuck { Condition::Stuck } else { Condition::Waiting };
    let mut finding = Finding::new(condition, Reason::ScheduleMissedRuns, sentence);
    if skips {
        let runs = counted(usize::try_from(info.overlap_skipped).unwrap_or(1), "run");
        let known = format!("{runs} skipped since the schedule was created.");
        finding = finding.know(Level::Info, Words::default().text(known));
    }
    if let Some(why) = running {
        let page = link(&execution.workflow_id, &execution.run_id);
        let text = Words::from(why.sentence.clone().unwrap_or_default()).of(&page);
        let level = if stuck { Level::Warning } else { Level::Info };
        if hinders {
            finding = finding.know(level, linked(execution).text(": ").words(text));
        }
        for step in why.next_steps.iter().take(2) {
            let words = Words::from(step.text.clone().unwrap_or_default()).of(&page);
            let action = step.action.clone().map(|mut action| {
                action.execution.get_or_insert_with(|| execution.clone());
                action
            });
            finding.next_steps.push((words, action));
        }
    }
    if !(hinders && skips) {
        return Some(finding);
    }
    let again =
        say("Are the missed runs needed?").strong().text(" Trigger the schedule afterwards.");
    Some(finding.can(again, action(ActionKind::TriggerSchedule, "")))
}

fn last_failed(info: &ScheduleInfo, why: Option<&Explanation>) -> Option<Finding> {
    let ended = |action: &&ScheduleActionResult| {
        action.start_workflow_status() != WorkflowExecutionStatus::Running
    };
    let last = info.recent_actions.iter().rev().find(ended)?;
    let how = match last.start_workflow_status() {
        WorkflowExecutionStatus::Failed => " failed",
        WorkflowExecutionStatus::TimedOut => " timed out",
        _ => return None,
    };
    let execution = last.start_workflow_result.clone().unwrap_or_default();
    let sentence = say("Its last run, ").words(linked(&execution)).text(",").text(how);
    let is_it = schedule_depends_on(info) == Some(&execution);
    let sentence = match why.filter(|_| is_it).and_then(|why| why.sentence.clone()) {
        Some(why) => {
            let page = link(&execution.workflow_id, &execution.run_id);
            sentence.text(": ").words(Words::from(why).of(&page).inside())
        }
        None => sentence.text("."),
    };
    let finding = Finding::new(Condition::Failed, Reason::ScheduleActionFails, sentence.strong());
    let finding = match info.future_action_times.first() {
        Some(next) => {
            let next = say("The next run starts at ").time(Timestamp::from_proto(next));
            finding.know(Level::Info, next.text("."))
        }
        None => finding,
    };
    let look = if job_queue(&execution.run_id).is_some() {
        "Look at that job"
    } else {
        "Look at that workflow"
    };
    Some(finding.todo(say(look).strong().text(": its page says why it failed.")))
}

fn waits(info: &ScheduleInfo) -> Finding {
    let sentence = match info.future_action_times.first() {
        Some(next) => {
            let next = Timestamp::from_proto(next);
            say("Nothing is wrong. The next run starts at ").time(next).text(".")
        }
        None => say("Nothing is wrong."),
    };
    Finding::new(Condition::Waiting, Reason::ScheduleWaits, sentence.strong())
        .know(Level::Info, started(info))
        .todo(say("Nothing.").strong())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn runs_that_were_skipped_long_ago_do_not_matter() {
        let at = |hours| Timestamp::default().after(Duration::from_secs(3600 * hours));
        let began = ScheduleActionResult {
            actual_time: Some(at(100).to_proto()),
            ..ScheduleActionResult::default()
        };
        let info = |next: u64| ScheduleInfo {
            overlap_skipped: 1,
            running_workflows: vec![WorkflowExecution::default()],
            recent_actions: vec![began.clone()],
            future_action_times: vec![at(next).to_proto(), at(next + 1).to_proto()],
            ..ScheduleInfo::default()
        };
        let schedule = Schedule::default();
        assert!(overlaps(&schedule, &info(101), None, at(100)).is_none());
        assert!(overlaps(&schedule, &info(103), None, at(102)).is_some());
    }
}
