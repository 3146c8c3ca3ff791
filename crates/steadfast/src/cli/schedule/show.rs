//! Prints recurring work and its runs.

use std::collections::BTreeSet;

use engine::values::recurring::{LISTED_RUNS_MAX, grace_period};
use proto::steadfast::api::v1::{
    CrontabPlace, ListRecurringWorkRequest, RecurringKey, RecurringRun, RecurringState,
    RecurringWork, RunOutcome,
};
use text::duration::{precise, rounded};

use super::find::{PAGE_MAX, describe};
use crate::cli::context::{Context, print};
use crate::cli::error::Result;
use crate::cli::json::{Json, extended, given, object};
use crate::cli::listing::{Item, Listing};
use crate::cli::table::Column::{self, Cut, Whole};
use crate::cli::table::fields;
use crate::cli::words::{counted, of_wire, rfc_3339, word};
use crate::config::calling::Limit;
use crate::config::schedule_command::ListRecurring;

const NEXT_TIMES: usize = 3;
/// How many runs the chart of `show` has.
const CHARTED_MAX: usize = 60;

pub(super) async fn list(context: &Context<'_>, asked: &ListRecurring) -> Result<()> {
    let mut listing = Listing::new(context, asked.limit);
    let mut request = ListRecurringWorkRequest {
        namespace: context.namespace.clone(),
        kind: asked.kind.unwrap_or_default().into(),
        search: asked.search.clone().unwrap_or_default(),
        only_problems: true,
        includes_removed: asked.removed || !context.is_json,
        page_size: PAGE_MAX as i32,
        ..Default::default()
    };
    let (mut listed, mut has_more) = (BTreeSet::new(), true);
    while has_more && listing.wanted() > 0 {
        let mut page = context.call(request.clone()).await?;
        page.work.retain(|work| {
            listed.insert(work.key.clone().map(|key| (key.kind, key.job_queue, key.id)))
        });
        listing.add(&page.work)?;
        // After the problems, the list begins again for all the rest.
        if page.next_page_token.is_empty() {
            has_more = request.only_problems && !asked.problems;
            request.only_problems = false;
        }
        request.next_page_token = page.next_page_token;
    }
    let if_empty = match (asked.search.is_some() || asked.kind.is_some(), asked.problems) {
        (true, _) => "Nothing matches.",
        (false, true) => "Nothing is failing or overdue.",
        (false, false) => {
            "Nothing recurs in this namespace. steadfast cron FILE --classic runs a crontab."
        }
    };
    listing.end(has_more, if_empty)
}

pub(super) async fn show(context: &Context<'_>, key: &RecurringKey, limit: Limit) -> Result<()> {
    let mut work = describe(context, key).await?;
    let mut runs = Listing::new(context, limit);
    if context.is_json {
        work.runs.truncate(runs.wanted());
        return context.answer(&work.json(context), "");
    }
    let health = work.health.clone().unwrap_or_default();
    let next = next_times(&work).iter().take(NEXT_TIMES).map(|at| context.time(of_wire(Some(*at))));
    let success = of_wire(health.last_success_time).map(|at| context.time(Some(at)));
    let grace = grace_period(&health).filter(|_| health.grace_period.is_some());
    let all = [
        ("Id", key.id.clone()),
        ("Kind", key.kind_in_words()),
        ("Crontab", work.place.as_ref().map(CrontabPlace::in_words).unwrap_or_default()),
        ("State", state(&work)),
        ("Removed", work.remove_time.map(|at| context.time(of_wire(Some(at)))).unwrap_or_default()),
        ("Problem", problem(context, &work)),
        ("Note", work.note.clone()),
        ("When", work.when.clone()),
        ("Warning", work.warnings.join("\n")),
        ("Next", Vec::from_iter(next).join("\n")),
        ("Last success", success.unwrap_or_else(|| "none known".to_owned())),
        ("Grace period", grace.map_or_else(|| "until the next due time".to_owned(), precise)),
        ("Durations", chart(&work.runs, CHARTED_MAX)),
    ];
    print(&(fields(&all, context.style) + "\n"))?;
    runs.add(&work.runs)?;
    runs.end(false, "It has not run yet.")
}

fn next_times(work: &RecurringWork) -> &[proto::Timestamp] {
    if work.is_paused { &[] } else { work.next_times.as_slice() }
}

/// In the user's zone, which may not be the one that the row names for its times.
fn next_with_zone(context: &Context<'_>, work: &RecurringWork) -> Option<String> {
    let next = of_wire(next_times(work).first().copied())?;
    let local = next.to_zoned(context.zone.clone());
    Some(format!("{} {}", context.short_time(Some(next)), local.strftime("%Z")))
}

fn state(work: &RecurringWork) -> String {
    let has_paused_itself = work.is_paused && work.state() != RecurringState::Paused;
    format!("{}{}", work.state().word(), if has_paused_itself { ", paused" } else { "" })
}

fn problem(context: &Context<'_>, work: &RecurringWork) -> String {
    let Some(health) = work.health.as_ref().filter(|_| work.state().is_problem()) else {
        return String::new();
    };
    if let Some(run) = &work.late_run {
        return format!("late: the run of {} has not begun", context.time(of_wire(run.due_time)));
    }
    match &health.failure {
        None if work.unwanted_skip_count > 0 => {
            format!(
                "skipped {} because the run before was still open",
                counted(work.unwanted_skip_count, "due time")
            )
        }
        Some(run) => given(&run.error).unwrap_or(run.outcome().word()).to_owned(),
        None if health.missed_count > 0 => {
            format!("missed {}", counted(health.missed_count, "due time"))
        }
        None => {
            format!("no success for the due time {}", context.time(of_wire(health.unmet_due_time)))
        }
    }
}

/// The durations of the last runs from left to right, and the latest in words. `x` is a failure.
fn chart(runs: &[RecurringRun], most: usize) -> String {
    const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let ended = runs.iter().filter_map(|run| Some((run.duration()?, run.outcome().is_failure())));
    let ended = Vec::from_iter(ended.take(most));
    let (Some((latest, _)), Some((longest, _))) = (ended.first(), ended.iter().max()) else {
        return String::new();
    };
    let bars = ended.iter().rev().map(|(took, has_failed)| {
        let height = took.as_nanos() * (BARS.len() as u128 - 1) / longest.as_nanos().max(1);
        if *has_failed { 'x' } else { BARS[height as usize] }
    });
    format!("{} {}", String::from_iter(bars), rounded(*latest))
}

/// "line 3 on web1"
fn line_and_host(place: &CrontabPlace) -> String {
    let (line, file) =
        (place.line.clone().unwrap_or_default(), place.file.clone().unwrap_or_default());
    format!("line {} on {}", line.number, file.host)
}

fn json_of_place(place: &CrontabPlace) -> Json {
    let (line, file) =
        (place.line.clone().unwrap_or_default(), place.file.clone().unwrap_or_default());
    object! {
        "name": place.crontab, "line": line.number, "lineName": line.name,
        "host": file.host, "user": file.user, "path": file.path,
    }
}

/// The members that name recurring work, and those of `more`.
pub(super) fn json_with_key(key: &RecurringKey, more: &Json) -> Json {
    let key = object! { "id": key.id, "kind": key.kind().name(), "queue": given(&key.job_queue) };
    extended(&key, more)
}

impl Item for RecurringWork {
    const COLUMNS: &'static [Column] = &[
        Whole("ID"),
        Whole("STATE"),
        Whole("LAST RUN"),
        Whole("LAST SUCCESS"),
        Whole("NEXT"),
        Cut("KIND"),
        Cut("DURATIONS"),
        Cut("WHEN"),
        Cut("NOTE"),
    ];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let key = self.key.clone().unwrap_or_default();
        let health = self.health.clone().unwrap_or_default();
        let open = self.runs.iter().find(|run| run.outcome() == RunOutcome::Open);
        let note = match self.state() {
            RecurringState::Failing | RecurringState::Overdue => problem(context, self),
            RecurringState::Ok if !self.warnings.is_empty() => self.warnings.join(" "),
            _ => self.note.clone(),
        };
        let parts = self
            .place
            .as_ref()
            .map(line_and_host)
            .into_iter()
            .chain(given(&note).map(str::to_owned));
        let note = Vec::from_iter(parts).join(": ");
        vec![
            key.id.clone(),
            state(self),
            health.last_run.as_ref().or(open).map_or("none", |run| run.outcome().word()).to_owned(),
            context.short_time(of_wire(health.last_success_time)),
            next_with_zone(context, self).unwrap_or_default(),
            key.kind_in_words(),
            chart(&self.runs, LISTED_RUNS_MAX),
            self.when.clone(),
            note,
        ]
    }

    fn json(&self, context: &Context<'_>) -> Json {
        let health = self.health.clone().unwrap_or_default();
        let next = next_times(self).iter().map(|at| rfc_3339(of_wire(Some(*at))));
        let problem = problem(context, self);
        let more = object! {
            "state": word(self.state().as_str_name(), "RECURRING_STATE_"), "isPaused": self.is_paused,
            "problem": given(&problem), "note": given(&self.note), "when": self.when,
            "crontab": self.place.as_ref().map(json_of_place), "removedAt": rfc_3339(of_wire(self.remove_time)),
            "warnings": self.warnings, "nextTimes": Vec::from_iter(next),
            "gracePeriodMs": grace_period(&health).map(|grace| grace.as_millis()),
            "lastSuccessAt": rfc_3339(of_wire(health.last_success_time)),
            "lastRun": health.last_run.as_ref().map(|run| run.json(context)),
            "runs": Vec::from_iter(self.runs.iter().map(|run| run.json(context))),
        };
        json_with_key(&self.key.clone().unwrap_or_default(), &more)
    }
}

impl Item for RecurringRun {
    const COLUMNS: &'static [Column] =
        &[Whole("DUE"), Whole("OUTCOME"), Whole("DURATION"), Whole("RUN"), Cut("DETAILS")];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let details = [
            (self.count > 1).then(|| counted(self.count, "due time")),
            given(&self.error).map(str::to_owned),
            (self.attempts > 1).then(|| counted(self.attempts, "attempt")),
            self.is_manual.then(|| "started by hand".to_owned()),
        ];
        vec![
            context.short_time(of_wire(self.due_time)),
            self.outcome().word().to_owned(),
            self.duration().map(rounded).unwrap_or_default(),
            self.id.clone(),
            Vec::from_iter(details.into_iter().flatten()).join("; "),
        ]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        let time = |time| rfc_3339(of_wire(time));
        object! {
            "id": given(&self.id), "runId": given(&self.run_id), "queue": given(&self.job_queue),
            "outcome": word(self.outcome().as_str_name(), "RUN_OUTCOME_"), "dueAt": time(self.due_time),
            "startedAt": time(self.start_time), "endedAt": time(self.end_time),
            "durationMs": self.duration().map(|took| took.as_millis()), "error": given(&self.error),
            "attempts": (self.attempts > 0).then_some(self.attempts), "isManual": self.is_manual,
            "count": self.count.max(1),
        }
    }
}
