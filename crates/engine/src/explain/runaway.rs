//! A workflow that progresses, but not towards an end: its history nears the limit, or it continues as new again and again.

use std::time::Duration;

use prose::{number, size};
use proto::steadfast::api::v1::{ActionKind, Condition, Level, Reason};

use super::around::{EarlierRun, Surroundings};
use super::words::{Words, say};
use super::workflow::Workflow;
use super::{Finding, action};
use crate::values::time::Timestamp;

/// From this share of its limit on, in percent, a history is worth a remark. From the second on, it is the answer.
const LONG_PERCENT: i64 = 50;
const NEAR_LIMIT_PERCENT: i64 = 80;
/// How many earlier runs the rules look at.
pub const EARLIER_RUNS_MAX: usize = 50;
/// A run that continues as new within this time is short.
const SHORT: Duration = Duration::from_secs(5);
/// So many short runs in a row are a loop. If they do nothing, the second number is enough.
const LOOP_MIN: usize = 10;
const IDLE_LOOP_MIN: usize = 3;
/// The events of a run that does nothing: its start, one workflow task, and its end.
const IDLE_EVENTS: i64 = 5;

impl Workflow {
    /// Whether [`Surroundings::earlier_runs`] matter.
    pub fn has_just_continued(&self, now: Timestamp) -> bool {
        self.origin.is_continued && !self.is_closed() && now.since(self.start_time) < SHORT
    }
}

/// A warning becomes the answer if nothing else is wrong. It keeps the condition, so that it agrees with the filters.
pub(super) fn warn(first: &mut Finding, workflow: &Workflow, around: &Surroundings) {
    let history = long_history(workflow, around);
    let is_near_limit = history.as_ref().is_some_and(|(_, percent)| *percent >= NEAR_LIMIT_PERCENT);
    let warning = match history {
        Some((sentence, _)) if is_near_limit => Some(near_limit(sentence)),
        Some((sentence, _)) => {
            first.evidence.push((Level::Warning, sentence));
            endless(workflow, around)
        }
        None => endless(workflow, around),
    };
    let Some(mut warning) = warning else { return };
    let is_fine = matches!(first.condition, Condition::Running | Condition::Waiting);
    if !is_fine || first.reason == Reason::CancelRequested {
        return first.evidence.push((Level::Warning, warning.sentence));
    }
    let sentence = first.sentence.clone();
    let now = sentence.clone().about_it().map_or(sentence, |rest| say("It ").words(rest));
    warning.evidence.push((Level::Info, now));
    // The steps without an action say that there is nothing to do.
    let actions = first.next_steps.drain(..).filter(|(_, action)| action.is_some());
    warning.next_steps.extend(actions);
    warning.evidence.append(&mut first.evidence);
    *first = Finding { condition: first.condition, ..warning };
}

/// What to say about a long history, and its share of the nearer limit in percent.
fn long_history(workflow: &Workflow, around: &Surroundings) -> Option<(Words, i64)> {
    let ((events, bytes), (events_max, bytes_max)) = (workflow.history, around.history_max);
    let percent = |have: i64, max: i64| have.saturating_mul(100).checked_div(max).unwrap_or(0);
    let (of_events, of_bytes) = (percent(events, events_max), percent(bytes, bytes_max));
    let has = match of_events >= of_bytes {
        true => format!("{} of at most {} events", number(events), number(events_max)),
        false => {
            format!("{} of at most {}", size(bytes.unsigned_abs()), size(bytes_max.unsigned_abs()))
        }
    };
    let sentence = say(&format!("Its history has {has}."))
        .strong()
        .text(" At the limit, the server terminates it.");
    Some((sentence, of_events.max(of_bytes))).filter(|(_, percent)| *percent >= LONG_PERCENT)
}

fn near_limit(sentence: Words) -> Finding {
    let change = say("Let its code continue as new.")
        .strong()
        .text(" The new run begins with an empty history.");
    let data = say("Are its payloads large?")
        .strong()
        .text(" Store them elsewhere, and pass their addresses.");
    Finding::new(Condition::Running, Reason::HistoryNearLimit, sentence)
        .todo(change)
        .todo(data)
        .step("", "its history is near the limit")
}

fn endless(workflow: &Workflow, around: &Surroundings) -> Option<Finding> {
    let is_short =
        |run: &&EarlierRun| run.has_continued && run.close_time.since(run.start_time) < SHORT;
    let runs: Vec<_> = around.earlier_runs.iter().take_while(is_short).collect();
    let is_idle = runs.iter().all(|run| run.event_count <= IDLE_EVENTS);
    if runs.len() < if is_idle { IDLE_LOOP_MIN } else { LOOP_MIN }
        || !workflow.has_just_continued(around.now)
    {
        return None;
    }
    let (since, at_least) =
        (runs.last()?.start_time, if runs.len() >= EARLIER_RUNS_MAX { "at least " } else { "" });
    let sentence = say(&format!("It has continued as new {at_least}{} times in ", runs.len()));
    let sentence = sentence.span(around.now.since(since)).text(", and may never end.").strong();
    let finding = Finding::new(Condition::Running, Reason::EndlessContinueAsNew, sentence);
    let finding = match is_idle {
        true => finding.know(
            Level::Warning,
            say("None of these runs has started an activity, a timer or a child."),
        ),
        false => finding.todo(say("Nothing").strong().text(", if it works through a long list.")),
    };
    let check = say("Check when its code ends.")
        .strong()
        .text(" Does each run pass its progress on to the next one?");
    let terminate = say("Must it stop now?").strong().text(" Terminate it.");
    let finding = finding.todo(check).can(terminate, action(ActionKind::TerminateWorkflow, ""));
    Some(finding.since(since).step("", "continues as new again and again"))
}
