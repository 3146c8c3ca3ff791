//! Lists, searches and shows the runs of functions.

use proto::steadfast::api::v1::{
    DescribeFunctionRunRequest, FunctionRun, FunctionRunStatus, FunctionStep,
    ListFunctionRunsRequest,
};
use serde_json::Value;

use super::functions::id_of;
use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::cli::json::{self, Json, given, object};
use crate::cli::listing::{Item, Listing};
use crate::cli::many::work_filter;
use crate::cli::table::Column::{self, Cut, Whole};
use crate::cli::table::{fields, table};
use crate::cli::words::{of_wire, rfc_3339, unless_zero, word};
use crate::config::function_command::{ListRuns, Status};

const PAGE_MAX: usize = 100;

pub(in crate::cli) fn status_word(status: FunctionRunStatus) -> String {
    word(status.as_str_name(), "FUNCTION_RUN_STATUS_")
}

pub(super) async fn list(context: &Context<'_>, asked: &ListRuns) -> Result<()> {
    let status = match asked.status {
        None => FunctionRunStatus::Unspecified,
        Some(Status::Running | Status::Stuck) => FunctionRunStatus::Running,
        Some(Status::Completed) => FunctionRunStatus::Completed,
        Some(Status::Failed) => FunctionRunStatus::Failed,
        Some(Status::Canceled) => FunctionRunStatus::Canceled,
    };
    let mut request = ListFunctionRunsRequest {
        namespace: context.namespace.clone(),
        status: status.into(),
        only_stuck: asked.status == Some(Status::Stuck),
        filter: Some(work_filter(&asked.filter)),
        ..Default::default()
    };
    if let Some(typed) = &asked.function {
        request.function_id = id_of(context, typed).await?;
    }
    let mut listing = Listing::new(context, asked.limit);
    loop {
        request.page_size = listing.wanted().min(PAGE_MAX) as i32;
        let mut page = context.call(request.clone()).await?;
        if asked.function.is_some() && !context.is_json {
            // The table leaves the column out, and has more room for the errors.
            page.runs.iter_mut().for_each(|run| run.function_id.clear());
        }
        listing.add(&page.runs)?;
        if page.next_page_token.is_empty() || listing.wanted() == 0 {
            return listing.end(!page.next_page_token.is_empty(), "No run matches.");
        }
        listing.searched(page.progress.unwrap_or_default());
        request.next_page_token = page.next_page_token;
    }
}

fn status_of(run: &FunctionRun) -> String {
    if run.is_stuck { "stuck".to_owned() } else { status_word(run.status()) }
}

impl Item for FunctionRun {
    const COLUMNS: &'static [Column] = &[
        Whole("RUN"),
        Whole("STATUS"),
        Whole("TIME"),
        Cut("FUNCTION"),
        Cut("ERROR"),
        Cut("EVENT"),
    ];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let time = context.short_time(of_wire(self.close_time.or(self.create_time)));
        let event = format!("{} {}", self.event_name, self.event_summary).trim().to_owned();
        vec![
            self.id.clone(),
            status_of(self),
            time,
            self.function_id.clone(),
            self.error.clone(),
            event,
        ]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        object! {
            "id": self.id, "function": self.function_id, "app": self.app,
            "status": status_word(self.status()), "isStuck": self.is_stuck,
            "error": given(&self.error), "eventId": given(&self.event_id),
            "eventName": given(&self.event_name), "createdAt": rfc_3339(of_wire(self.create_time)),
            "finishedAt": rfc_3339(of_wire(self.close_time)),
        }
    }
}

pub(super) async fn show(context: &Context<'_>, id: &str) -> Result<()> {
    let (namespace, function_run_id) = (context.namespace.clone(), id.to_owned());
    let request =
        DescribeFunctionRunRequest { namespace, function_run_id, includes_work_state: true };
    let described = context.call(request).await?;
    let work = word(described.work_state().as_str_name(), "WORK_STATE_");
    let run = described.run.unwrap_or_default();
    let details = object! {
        "startedAt": rfc_3339(of_wire(run.start_time)), "events": json::raw(&run.events_json),
        "output": json::raw(&run.output_json), "steps": Vec::from_iter(run.steps.iter().map(step_json)),
        "work": work,
    };
    context.answer(&json::extended(&run.json(context), &details), &text(context, &run, work))
}

fn step_state(step: &FunctionStep) -> &'static str {
    match (step.end_time, step.has_failed, step.failed_attempts) {
        (Some(_), true, _) => "failed",
        (Some(_), false, _) => "completed",
        (None, _, 0) => "open",
        (None, ..) => "retrying",
    }
}

fn step_json(step: &FunctionStep) -> Json {
    let attempts = step.attempts.iter().map(|it| {
        object! {
            "attempt": it.attempt, "finishedAt": rfc_3339(of_wire(it.end_time)),
            "error": json::raw(&it.error_json),
        }
    });
    object! {
        "id": step.id, "name": step.name, "kind": word(step.kind().as_str_name(), "KIND_"),
        "state": step_state(step), "target": given(&step.target),
        "startedAt": rfc_3339(of_wire(step.begin_time)), "dueAt": rfc_3339(of_wire(step.due_time)),
        "finishedAt": rfc_3339(of_wire(step.end_time)), "result": json::raw(&step.result_json),
        "failedAttempts": step.failed_attempts, "attempts": Vec::from_iter(attempts),
    }
}

/// The stack trace of an SDK's error, with real line breaks.
fn stack(error_json: &str) -> String {
    let error: Value = serde_json::from_str(error_json).unwrap_or_default();
    let stack = error["stack"].as_str().or(error["error"]["stack"].as_str());
    stack.unwrap_or_default().to_owned()
}

fn text(context: &Context<'_>, run: &FunctionRun, work: String) -> String {
    let has_result = run.status() == FunctionRunStatus::Completed;
    let last_attempt = run.steps.iter().rev().find_map(|step| step.attempts.last());
    let error = given(&run.output_json).or(last_attempt.map(|it| it.error_json.as_str()));
    let why = context.command("why", &[], &[("--function-run", &run.id)]);
    let all = [
        ("Run", run.id.clone()),
        ("Function", run.function_id.clone()),
        ("Work", work),
        ("Status", status_of(run)),
        ("Created", context.time(of_wire(run.create_time))),
        ("Started", context.time(of_wire(run.start_time))),
        ("Ended", context.time(of_wire(run.close_time))),
        ("Events", json::indented(&run.events_json)),
        ("Result", if has_result { json::indented(&run.output_json) } else { String::new() }),
        ("Error", run.error.clone()),
        ("Stack", error.filter(|_| !has_result).map(stack).unwrap_or_default()),
        ("Why", why.filter(|_| !has_result).unwrap_or_default()),
    ];
    fields(&all, context.style) + &steps(context, &run.steps)
}

fn steps(context: &Context<'_>, steps: &[FunctionStep]) -> String {
    let row = |step: &FunctionStep| {
        let last_error = step.attempts.last().map(|it| it.error_json.as_str());
        let result = given(&step.result_json).or(last_error).unwrap_or_default();
        vec![
            step.name.clone(),
            step_state(step).to_owned(),
            unless_zero(step.failed_attempts),
            context.short_time(of_wire(step.end_time.or(step.begin_time))),
            format!("{} {}", word(step.kind().as_str_name(), "KIND_"), step.target)
                .trim()
                .to_owned(),
            json::in_one_line(&text::cut(result, 1000)),
        ]
    };
    let columns = &[
        Whole("STEP"),
        Whole("STATE"),
        Whole("FAILURES"),
        Whole("TIME"),
        Cut("KIND"),
        Cut("RESULT"),
    ];
    match Vec::from_iter(steps.iter().map(row)) {
        rows if rows.is_empty() => String::new(),
        rows => format!("\n{}", table(columns, &rows, context.style)),
    }
}
