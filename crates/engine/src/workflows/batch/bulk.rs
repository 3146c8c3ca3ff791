//! Bulk actions: batch operations on jobs, function runs or failed workflows (docs/guides/bulk-actions.md). These are the rules for a request.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use proto::steadfast::api::v1::bulk_action::Verb;
use proto::steadfast::api::v1::{BulkAction, FunctionAttempt, FunctionRunStatus, WorkFilter};
use proto::steadfast::jobs::v1::JobState;

use crate::machine::STUCK_AFTER;
use crate::values::limits::Limits;
use crate::values::rejection::Rejection;

/// The bytes of each text of an action.
const TEXT_MAX: usize = 4000;

/// A worker has an active job, so that state is missing.
const REMOVABLE: [JobState; 6] = [
    JobState::Waiting,
    JobState::Prioritized,
    JobState::Delayed,
    JobState::WaitingChildren,
    JobState::Completed,
    JobState::Failed,
];

pub fn is_about_jobs(action: &BulkAction) -> bool {
    matches!(action.verb(), Verb::Retry | Verb::Promote | Verb::Remove)
}

/// Whether its failures had not yet made a run stuck when this attempt began.
pub fn leads_to_stuck(attempt: &FunctionAttempt) -> bool {
    attempt.attempt <= STUCK_AFTER.unsigned_abs()
}

/// The action with its defaults. Two requests that mean the same give equal actions.
///
/// # Errors
/// INVALID_ARGUMENT if the action cannot apply to anything.
pub fn normalized(given: Option<BulkAction>, limits: &Limits) -> Result<BulkAction, Rejection> {
    let mut action = given.unwrap_or_default();
    action.filter.take_if(|filter| *filter == WorkFilter::default());
    check_size(&action, limits)?;
    match action.verb() {
        Verb::Unspecified => Err(Rejection::invalid(
            "the action needs a verb: retry, promote, remove, cancel, replay or continue",
        )),
        Verb::Continue => for_workflows(&action),
        _ if !action.workflow_query.is_empty() => {
            Err(Rejection::invalid("only a continuation takes a query"))
        }
        verb if action.force && verb != Verb::Replay => {
            Err(Rejection::invalid("only a replay or a continuation can be forced"))
        }
        verb if action.start_over && verb != Verb::Retry => {
            Err(Rejection::invalid("only a retry can start over"))
        }
        verb if action.from_failed_step
            && (verb != Verb::Replay || !action.from_step.is_empty()) =>
        {
            Err(Rejection::invalid(
                "only a replay without another step can begin at the failed step",
            ))
        }
        Verb::Retry | Verb::Promote | Verb::Remove => for_jobs(&mut action),
        Verb::Cancel | Verb::Replay => for_runs(&mut action),
    }?;
    let mut seen = BTreeSet::new();
    action.ids.retain(|id| seen.insert(id.clone()));
    Ok(action)
}

fn check_size(action: &BulkAction, limits: &Limits) -> Result<(), Rejection> {
    let ids_max = limits.batch_executions_max;
    if action.ids.len() > ids_max {
        return Err(Rejection::invalid(format!(
            "an action takes at most {ids_max} ids; use a filter for more"
        )));
    }
    let WorkFilter { after, before, name, error, text, id, .. } =
        &action.filter.clone().unwrap_or_default();
    let names = [&action.job_queue, &action.function_id, &action.from_step];
    let mut texts =
        [after, before, name, error, text, id].into_iter().chain(names).chain(&action.ids);
    match texts.any(|text| text.len() > TEXT_MAX) {
        true => Err(Rejection::invalid(format!(
            "each text of an action may have at most {TEXT_MAX} bytes"
        ))),
        false => Ok(()),
    }
}

fn for_jobs(action: &mut BulkAction) -> Result<(), Rejection> {
    let verb = verb_word(action.verb());
    let selects_runs =
        !action.function_id.is_empty() || action.run_status != 0 || action.only_stuck;
    if selects_runs || !action.from_step.is_empty() {
        return Err(Rejection::invalid(format!(
            "{verb} is for jobs, so it takes no function, run status or step"
        )));
    }
    if action.job_queue.is_empty() {
        return Err(Rejection::invalid(format!("{verb} needs a job queue")));
    }
    let (allowed, default): (&[JobState], &[JobState]) = match action.verb() {
        Verb::Retry => (&[JobState::Failed, JobState::Completed], &[JobState::Failed]),
        Verb::Promote => (&[JobState::Delayed], &[JobState::Delayed]),
        _ if action.ids.is_empty() => (&REMOVABLE, &[]),
        _ => (&REMOVABLE, &REMOVABLE),
    };
    if action.job_states.is_empty() {
        action.job_states = default.iter().map(|state| *state as i32).collect();
    }
    action.job_states.sort_unstable();
    action.job_states.dedup();
    let choice = either(allowed.iter().map(|state| state.word()));
    if action.job_states.is_empty() {
        return Err(Rejection::invalid(format!("{verb} needs the states of the jobs: {choice}")));
    }
    let mut states = action.job_states.iter().map(|it| JobState::try_from(*it).unwrap_or_default());
    match states.find(|state| !allowed.contains(state)) {
        Some(state) => Err(Rejection::invalid(format!(
            "cannot {verb} {} jobs, only {choice} ones",
            state.word()
        ))),
        None => Ok(()),
    }
}

fn for_workflows(action: &BulkAction) -> Result<(), Rejection> {
    let WorkFilter { after, before, .. } = action.filter.clone().unwrap_or_default();
    let allowed = BulkAction {
        verb: action.verb,
        from_step: action.from_step.clone(),
        filter: action.filter.as_ref().map(|_| WorkFilter {
            after,
            before,
            ..WorkFilter::default()
        }),
        ids: action.ids.clone(),
        force: action.force,
        workflow_query: action.workflow_query.clone(),
        ..BulkAction::default()
    };
    let text = "continue is for workflows, and selects them only by a query, ids and times";
    if *action == allowed { Ok(()) } else { Err(Rejection::invalid(text)) }
}

fn for_runs(action: &mut BulkAction) -> Result<(), Rejection> {
    use FunctionRunStatus::{Canceled, Completed, Failed, Running};
    let verb = verb_word(action.verb());
    if !action.job_queue.is_empty() || !action.job_states.is_empty() {
        return Err(Rejection::invalid(format!(
            "{verb} is for function runs, so it takes no job queue or job state"
        )));
    }
    let allowed: &[FunctionRunStatus] = match action.verb() {
        Verb::Replay if action.only_stuck => {
            return Err(Rejection::invalid("a stuck run has not ended; cancel it before a replay"));
        }
        Verb::Replay => &[Failed, Canceled, Completed],
        _ if action.from_step.is_empty() => &[Running],
        _ => return Err(Rejection::invalid("only a replay can begin at a step")),
    };
    if action.run_status == 0 {
        action.set_run_status(allowed[0]);
    }
    if allowed.contains(&action.run_status()) {
        return Ok(());
    }
    let choice = either(allowed.iter().copied().map(status_word));
    Err(Rejection::invalid(format!(
        "cannot {verb} {} runs, only {choice} ones",
        status_word(action.run_status())
    )))
}

/// "retry"
pub fn verb_word(verb: Verb) -> String {
    verb.as_str_name().trim_start_matches("VERB_").to_lowercase()
}

/// "failed"
pub fn status_word(status: FunctionRunStatus) -> String {
    status.as_str_name().trim_start_matches("FUNCTION_RUN_STATUS_").to_lowercase()
}

/// "a, b or c"
fn either(words: impl Iterator<Item = String>) -> String {
    let mut words: Vec<_> = words.collect();
    let last = words.pop().unwrap_or_default();
    if words.is_empty() { last } else { format!("{} or {last}", words.join(", ")) }
}

/// The states or the status that an action selects: "waiting or delayed".
pub fn selected_states(action: &BulkAction) -> String {
    match is_about_jobs(action) {
        true => either(action.job_states().map(JobState::word)),
        false if action.verb() == Verb::Continue => "failed, timed-out or terminated".to_owned(),
        false if action.only_stuck => "stuck".to_owned(),
        false => status_word(action.run_status()),
    }
}

/// What an action does, for clients that only know batch operations.
pub(super) fn in_words(action: &BulkAction) -> String {
    let targets = match (is_about_jobs(action), &*action.function_id) {
        (true, _) => format!("jobs of the queue {:?}", action.job_queue),
        _ if action.verb() == Verb::Continue => "workflows".to_owned(),
        (false, "") => "runs of all functions".to_owned(),
        (false, id) => format!("runs of the function {id:?}"),
    };
    let mut words =
        format!("{} the {} {targets}", verb_word(action.verb()), selected_states(action));
    let filter = action.filter.clone().unwrap_or_default();
    let parts = [
        ("that match", &action.workflow_query),
        ("from the step", &action.from_step),
        ("with the name", &filter.name),
        ("with the error", &filter.error),
        ("with the text", &filter.text),
        ("whose id has", &filter.id),
        ("after", &filter.after),
        ("before", &filter.before),
        ("with the ids", &text::cut(&action.ids.join(", "), 200)),
    ];
    for (label, value) in parts.into_iter().filter(|(_, value)| !value.is_empty()) {
        // Writing to a string cannot fail.
        let _ = write!(words, ", {label} {value:?}");
    }
    words
}
