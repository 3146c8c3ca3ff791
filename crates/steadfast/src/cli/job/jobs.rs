//! Lists, searches and shows jobs.

use std::cmp::Reverse;

use proto::steadfast::api::v1::SearchProgress;
use proto::steadfast::jobs::v1::{self as api, Job, JobState, JobStep, ListLogs, Search};

use super::calls::{InQueue, existing, one_or_all, states_of};
use crate::cli::context::Context;
use crate::cli::error::{Result, user_error};
use crate::cli::json::{self, Json, object};
use crate::cli::listing::{Item, Listing};
use crate::cli::table::Column::{self, Cut, Whole};
use crate::cli::table::fields;
use crate::cli::words::{counted, number, of_millis, rfc_3339, to_wire};
use crate::config::job_command::ListJobs;

const PAGE_MAX: usize = 1000;

pub(super) async fn list(context: &Context<'_>, asked: &ListJobs) -> Result<()> {
    let queues = one_or_all(context, asked.queue.as_deref()).await?;
    let mut states = states_of(&asked.states);
    if states.is_empty() {
        states.push(JobState::Unspecified);
    }
    let mut listing = Listing::new(context, asked.limit);
    // With a limit, the newest of all queues and states are gathered. Without one, each page is printed at once.
    let (mut newest, mut has_more) = (Vec::new(), false);
    for (queue, &state) in queues.iter().flat_map(|queue| states.iter().map(move |it| (queue, it)))
    {
        let search = Search { state: state.into(), ..search(asked) };
        has_more |= gather(context, &queue.name, search, &mut listing, &mut newest).await?;
        if queues.len() > 1 || states.len() > 1 {
            newest.sort_by_key(|InQueue(_, job)| Reverse(time_of(job)));
            newest.truncate(listing.wanted().saturating_add(1));
        }
    }
    listing.add(&newest)?;
    listing.end(has_more, "No job matches.")
}

fn search(asked: &ListJobs) -> Search {
    let (filter, text) = (&asked.filter, |text: &Option<String>| text.clone().unwrap_or_default());
    Search {
        text: asked.sought.clone().unwrap_or_else(|| text(&filter.text)),
        name: text(&filter.name),
        error: text(&filter.error),
        is_exact_error: filter.exact,
        id_part: text(&filter.id),
        after: filter.after.map(|time| time.as_millisecond()),
        before: filter.before.map(|time| time.as_millisecond()),
        ..Search::default()
    }
}

/// Goes through the pages of one search. Returns whether it has stopped before their end.
async fn gather(
    context: &Context<'_>,
    queue: &str,
    mut search: Search,
    listing: &mut Listing<'_>,
    newest: &mut Vec<InQueue<Job>>,
) -> Result<bool> {
    let (mut found, mut examined) = (0, 0);
    while found < listing.wanted() {
        search.limit = (listing.wanted() - found).min(PAGE_MAX) as u32;
        let page = context.job_queue(queue).search(search.clone()).await?;
        examined += page.examined().cast_signed();
        let reached_time = of_millis(page.reached_at).map(to_wire);
        let progress = SearchProgress { examined, total: page.total().cast_signed(), reached_time };
        let jobs = Vec::from_iter(page.jobs.into_iter().map(|job| InQueue(queue.to_owned(), job)));
        if listing.limit().is_some() {
            found += jobs.len();
            newest.extend(jobs);
        } else {
            listing.add(&jobs)?;
        }
        search.cursor = page.cursor;
        if search.cursor.is_none() {
            return Ok(false);
        }
        if found < listing.wanted() {
            listing.searching(progress, found);
        }
    }
    Ok(true)
}

/// The time that filters compare.
fn time_of(job: &Job) -> i64 {
    job.finished_at.unwrap_or(job.added_at)
}

fn text_of(json: &Option<api::Json>) -> &str {
    json.as_ref().map_or("", |json| &json.text)
}

pub(super) fn value(json: &Option<api::Json>) -> Json {
    json::raw(text_of(json))
}

impl Item for InQueue<Job> {
    const COLUMNS: &'static [Column] = &[
        Whole("QUEUE"),
        Whole("ID"),
        Whole("STATE"),
        Whole("TIME"),
        Cut("NAME"),
        Cut("ERROR"),
        Cut("DATA"),
    ];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let Self(queue, job) = self;
        let time = context.short_time(of_millis(Some(time_of(job))));
        let data = json::in_one_line(&text::cut(text_of(&job.data), 1000));
        let error = job.error().to_owned();
        vec![queue.clone(), job.id.clone(), job.state().word(), time, job.name.clone(), error, data]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        let Self(queue, job) = self;
        let time = |time| rfc_3339(of_millis(time));
        let parent = job.parent.as_ref().map(|it| object! { "queue": it.queue, "id": it.id });
        object! {
            "queue": queue, "id": job.id, "name": job.name, "state": job.state().word(),
            "data": value(&job.data), "result": value(&job.result), "error": job.error,
            "stackTraces": job.stack_traces, "progress": value(&job.progress),
            "attemptsMade": job.attempts_made, "attempts": job.attempts.max(1),
            "attemptsStarted": job.attempts_started, "stalledCount": job.stalled_count,
            "priority": job.priority, "group": job.group, "scheduler": job.scheduler_id,
            "parent": parent, "children": job.children, "worker": job.worker,
            "addedAt": time(Some(job.added_at)), "dueAt": time(job.due_at),
            "startedAt": time(job.started_at), "finishedAt": time(job.finished_at),
        }
    }
}

pub(super) async fn show(context: &Context<'_>, queue: &str, id: &str) -> Result<()> {
    let Some(job) = context.job_queue(queue).job(id, false).await? else {
        existing(context, queue).await?;
        let hint = context.command("find", &[id], &[]).map(|find| format!("; try {find}"));
        let hint = hint.unwrap_or_default();
        return Err(user_error!("the job queue {queue} has no job {id}{hint}"));
    };
    let log = log(context, queue, id).await?;
    let steps = context.job_queue(queue).all_steps(&job).await?;
    let text = text(context, queue, &job, &steps, &log);
    let job = InQueue(queue.to_owned(), job).json(context);
    let steps = Vec::from_iter(steps.iter().map(step_json));
    context.answer(&json::extended(&job, &object! { "steps": steps, "log": log }), &text)
}

fn step_json(step: &JobStep) -> Json {
    object! {
        "name": step.name, "result": value(&step.result), "attempt": step.attempt,
        "finishedAt": rfc_3339(of_millis(Some(step.finished_at))),
    }
}

fn step_line(step: &JobStep) -> String {
    let name = step.name.replace(char::is_control, " ");
    let result = json::in_one_line(&text::cut(text_of(&step.result), 200));
    format!("{name} (attempt {}) {result}", step.attempt).trim_end().to_owned()
}

async fn log(context: &Context<'_>, queue: &str, id: &str) -> Result<Vec<String>> {
    let (mut lines, mut from) = (Vec::new(), 0);
    loop {
        let page = context.job_queue(queue).logs(ListLogs::starting_at(id, from)).await?;
        from = page.next_after(from);
        let is_last = from >= page.end();
        lines.extend(page.lines);
        if is_last {
            return Ok(lines);
        }
    }
}

fn text(
    context: &Context<'_>,
    queue: &str,
    job: &Job,
    steps: &[JobStep],
    log: &[String],
) -> String {
    let time = |time| context.time(of_millis(time));
    let indented = |value| json::indented(text_of(value));
    let parent = job.parent.as_ref().map(|it| format!("{} in {}", it.id, it.queue));
    let children = job.children.map(|it| {
        let counts = [it.pending, it.completed, it.failed + it.ignored].map(number);
        format!("{} pending, {} completed, {} failed", counts[0], counts[1], counts[2])
    });
    let why = context.command("why", &[], &[("--job-queue", queue), ("--job-id", &job.id)]);
    let all = [
        ("Job", format!("{} in {queue}", job.id)),
        ("Name", job.name.clone()),
        ("State", job.state().word()),
        ("Attempts", format!("{} of {}", job.attempts_made, job.attempts.max(1))),
        (
            "Stalled",
            if job.stalled_count > 0 { counted(job.stalled_count, "time") } else { String::new() },
        ),
        ("Group", job.group().to_owned()),
        ("Scheduler", job.scheduler_id().to_owned()),
        ("Parent", parent.unwrap_or_default()),
        ("Children", children.unwrap_or_default()),
        ("Added", time(Some(job.added_at))),
        ("Due", time(job.due_at)),
        ("Started", time(job.started_at)),
        ("Ended", time(job.finished_at)),
        ("Worker", job.worker().to_owned()),
        ("Data", indented(&job.data)),
        ("Steps", Vec::from_iter(steps.iter().map(step_line)).join("\n")),
        ("Progress", indented(&job.progress)),
        ("Result", indented(&job.result)),
        ("Error", job.error().to_owned()),
        ("Stack", job.stack_traces.last().cloned().unwrap_or_default()),
        ("Log", text::log::on_screen(log)),
        ("Why", why.filter(|_| job.state() != JobState::Completed).unwrap_or_default()),
    ];
    fields(&all, context.style)
}
