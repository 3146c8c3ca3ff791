//! Why a job does not run, and why no job of a queue does.

use std::time::Duration;

use prose::counted;
use proto::steadfast::api::v1::{Condition, Explanation, Level, Reason};
use proto::steadfast::jobs::v1::{Group, Job, JobState, Queue};

use super::around::{Surroundings, ready_count};
use super::words::{Words, job_queue_link, say};
use super::{Finding, explanation, whole};
use crate::values::time::Timestamp;

/// A queue in which jobs wait for so long, while no worker takes one, needs attention.
pub const NEGLECTED_AFTER: Duration = Duration::from_secs(60);

/// A job queue, as far as the rules need it.
#[derive(Clone, Debug, Default)]
pub struct JobQueue {
    pub described: Queue,
    /// The workers that are known to be there. `None` if the queue's node does not answer.
    pub workers: Option<usize>,
}

/// Since when jobs wait without a worker taking any. It is in the future if all jobs are delayed or held back.
pub fn jobs_wait_since(queue: &Queue) -> Option<Timestamp> {
    queue.waiting_since.or(queue.due_at).map(Timestamp::from_millis)
}

/// Explains a job. `group` is its group, if it has one.
pub fn job(
    job: &Job,
    queue: &JobQueue,
    group: Option<&Group>,
    around: &Surroundings,
) -> Explanation {
    let open = || match job.state() {
        JobState::Active => active(job, queue, around),
        JobState::WaitingChildren => waits_for_children(job),
        JobState::Delayed if Timestamp::from_millis(job.due_at()) > around.now => delayed(job),
        _ => {
            let found = hindrance(queue, around).or_else(|| held_in(group?));
            let found = found.unwrap_or_else(|| in_turn(queue, group, around));
            found.know(Level::Warning, last_failure(job))
        }
    };
    let finding = ended(job).or_else(|| whole::refuses_writes(around)).unwrap_or_else(open);
    let stalled = (job.stalled_count > 0).then(|| {
        let times = counted(job.stalled_count as usize, "time");
        say(&format!(
            "It has lost its worker {times}: the worker died, or was too busy to extend the lock."
        ))
    });
    explanation(vec![finding.know(Level::Warning, stalled)])
}

/// Explains a queue.
pub fn job_queue(queue: &JobQueue, around: &Surroundings) -> Explanation {
    let waits = || match jobs_wait_since(&queue.described) {
        Some(since) if since <= around.now => in_turn(queue, None, around),
        _ if ready_count(&queue.described) > 0 => {
            held(say("All jobs that wait are in groups that are paused or at their rate limit"))
        }
        _ => Finding::new(
            Condition::Running,
            Reason::NoJobWaits,
            say("Nothing is wrong. No job waits for a worker.").strong(),
        ),
    };
    let found = whole::refuses_writes(around).or_else(|| hindrance(queue, around));
    explanation(vec![found.unwrap_or_else(waits)])
}

fn jobs(count: u64) -> String {
    counted(count.try_into().unwrap_or(usize::MAX), "job")
}

/// "attempt 2 of 5"
fn attempt(job: &Job, number: u32) -> String {
    format!("attempt {number} of {}", job.attempts.max(number))
}

fn last_failure(job: &Job) -> Option<Words> {
    let error = job.error.as_ref().filter(|_| job.attempts_made > 0)?;
    Some(
        say(&format!("Its {} failed with ", attempt(job, job.attempts_made))).code(error).text("."),
    )
}

fn ended(job: &Job) -> Option<Finding> {
    let at = Timestamp::from_millis(job.finished_at?);
    if job.state() == JobState::Completed {
        let sentence = say("It completed at ").time(at).strong();
        let sentence = match &job.then_error {
            Some(error) => sentence.text(", but ").code(error).text("."),
            None => sentence.text("."),
        };
        return Some(Finding::new(Condition::Completed, Reason::Completed, sentence).since(at));
    }
    let attempts = counted(job.attempts_made as usize, "attempt");
    let sentence = say(&format!("It failed after {attempts}: ")).code(job.error()).strong();
    let finding = Finding::new(Condition::Failed, Reason::JobFails, sentence).since(at);
    let finding = finding
        .know(Level::Warning, job.then_error.as_ref().map(|error| Words::default().code(error)));
    Some(
        finding.todo(
            say("Fix the cause.")
                .strong()
                .text(" Then retry the job. Its handler runs again from the beginning."),
        ),
    )
}

fn active(job: &Job, queue: &JobQueue, around: &Surroundings) -> Finding {
    let (since, until) =
        (Timestamp::from_millis(job.started_at()), Timestamp::from_millis(job.locked_until()));
    let worker =
        job.worker.as_ref().map_or_else(|| say("A worker"), |name| say("The worker ").code(name));
    // After a restart, each lock has its full time again.
    if until < around.now && !around.has_just_started() {
        let sentence = worker
            .text(" has not extended its lock since ")
            .time(until)
            .text(", and may have died.");
        let finding =
            Finding::new(Condition::Stuck, Reason::JobWorkerGone, sentence.strong()).since(until);
        return finding.todo(match queue.workers {
            Some(0) => {
                say("Start a worker.").strong().text(" None is connected. It then gets the job.")
            }
            _ => say("Nothing.").strong().text(" The next free worker gets the job."),
        });
    }
    let attempt = attempt(job, job.attempts_made.saturating_add(1));
    let sentence =
        worker.text(" has had it since ").time(since).text(format!(", in {attempt}.")).strong();
    Finding::new(Condition::Running, Reason::JobRuns, sentence)
        .know(Level::Info, job.progress.as_ref().map(|json| say("Its progress: ").code(&json.text)))
        .know(Level::Warning, last_failure(job))
        .todo(say("Nothing").strong().text(", if it usually takes this long."))
        .since(since)
}

fn waits_for_children(job: &Job) -> Finding {
    let pending = match job.children.unwrap_or_default().pending {
        0 => "children that are not added yet".to_owned(),
        pending => jobs(pending),
    };
    Finding::new(
        Condition::Waiting,
        Reason::WaitsForChild,
        say(&format!("It waits for {pending}.")).strong(),
    )
    .todo(
        say("Look at its pending children.")
            .strong()
            .text(" One that has failed counts until somebody retries or removes it."),
    )
}

fn delayed(job: &Job) -> Finding {
    let due = say("It is due at ").time(Timestamp::from_millis(job.due_at())).text(".");
    let finding = match last_failure(job) {
        Some(failure) => Finding::new(
            Condition::Retrying,
            Reason::JobFails,
            failure.strong().text(" ").words(due),
        ),
        None => Finding::new(Condition::Waiting, Reason::NotStartedYet, due.strong()),
    };
    finding.todo(say("Do not want to wait?").strong().text(" Promote the job."))
}

/// What keeps workers from all jobs of a queue.
fn hindrance(
    JobQueue { described: queue, workers }: &JobQueue,
    around: &Surroundings,
) -> Option<Finding> {
    let settings = queue.settings.clone().unwrap_or_default();
    let active = queue.counts.unwrap_or_default().active;
    let named = || say("The queue ").words(job_queue_link(&queue.name));
    let since = jobs_wait_since(queue).filter(|since| *since <= around.now);
    if queue.paused {
        let finding =
            Finding::new(Condition::Paused, Reason::Paused, named().text(" is paused.").strong());
        Some(
            finding.todo(say("Resume it").strong().text(" when the reason for the pause is gone.")),
        )
    } else if let Some(since) = since.filter(|_| *workers == Some(0) && !around.has_just_started())
    {
        let sentence = say("No worker is connected to the queue ")
            .words(job_queue_link(&queue.name))
            .text(".");
        let start = say("Start a worker.")
            .strong()
            .text(" If one runs, check that it has the same queue, prefix and namespace.");
        let finding = Finding::new(Condition::Stuck, Reason::NoJobWorker, sentence.strong());
        Some(
            finding
                .know(Level::Warning, say("Jobs have been waiting since ").time(since).text("."))
                .todo(start)
                .since(since),
        )
    } else if queue.limited_ms > 0 {
        Some(at_rate_limit(named(), queue.limited_ms))
    } else {
        let max = settings.concurrency.filter(|max| active >= *max && since.is_some())?;
        Some(held(named().text(format!(" allows {} at a time, and has {active}", jobs(max)))))
    }
}

/// What keeps workers from the jobs of a group.
fn held_in(group: &Group) -> Option<Finding> {
    let named = say("Its group ").code(&group.id);
    if group.paused {
        let finding =
            Finding::new(Condition::Paused, Reason::Paused, named.text(" is paused.").strong());
        Some(
            finding.todo(say("Resume it").strong().text(" with ").code("configureGroup").text(".")),
        )
    } else if group.limited_ms > 0 {
        Some(at_rate_limit(named, group.limited_ms))
    } else {
        let at_limit = || {
            held(named.text(format!(" has {} active, and may have no more", jobs(group.active))))
        };
        group.is_at_concurrency.then(at_limit)
    }
}

fn at_rate_limit(named: Words, limited_ms: u64) -> Finding {
    let rest = Duration::from_millis(limited_ms);
    held(named.text(" has reached its rate limit, for another ").span(rest))
}

fn held(sentence: Words) -> Finding {
    let todo = say("Nothing").strong().text(", or raise the limit.");
    Finding::new(Condition::Waiting, Reason::WaitsForTurn, sentence.text(".").strong()).todo(todo)
}

fn in_turn(
    JobQueue { described: queue, workers }: &JobQueue,
    group: Option<&Group>,
    around: &Surroundings,
) -> Finding {
    let sentence = match ready_count(queue) {
        0 => say("A job is due, and waits for a free worker of "),
        1 => say("1 job waits for a free worker of "),
        count => say(&format!("{count} jobs wait for a free worker of ")),
    };
    let sentence = sentence.words(job_queue_link(&queue.name)).text(".").strong();
    let active = queue.counts.unwrap_or_default().active;
    let busy = workers.map(|count| {
        say(&format!("The queue has {} and {active} active.", counted(count, "worker")))
    });
    let neglected =
        jobs_wait_since(queue).filter(|since| around.now.since(*since) > NEGLECTED_AFTER);
    let neglected = neglected.map(|since| {
        say("No worker has taken a job since ")
            .time(since)
            .text(". The workers are busy or paused, or their limits hold the jobs back.")
    });
    let turns = group.map(|group| {
        let counts = format!(
            " has {} waiting and {} active. Jobs without a group go first.",
            group.waiting, group.active
        );
        say("Groups take turns. Its group ").code(&group.id).text(counts)
    });
    Finding::new(Condition::Waiting, Reason::WaitsForTurn, sentence)
        .know(Level::Info, busy)
        .know(Level::Warning, neglected)
        .know(Level::Info, turns)
        .todo(say("Nothing").strong().text(", or add workers."))
}
