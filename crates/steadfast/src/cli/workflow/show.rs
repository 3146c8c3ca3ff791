//! Shows one run.

use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::WorkflowExecutionStatus;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflow::v1::{PendingActivityInfo, PendingChildExecutionInfo};

use super::events::Event;
use super::history::{History, Reading};
use super::outcome::{Outcome, message};
use super::run::{Run, status_word};
use crate::cli::context::{Context, remark};
use crate::cli::error::Result;
use crate::cli::json::{self, Json, given, object};
use crate::cli::listing::{Item, Listing};
use crate::cli::payloads;
use crate::cli::table::Column::{self, Cut, Whole};
use crate::cli::table::{fields, table};
use crate::cli::words::{of_wire, rfc_3339, word};
use crate::config::calling::Limit;
use crate::config::workflow_command::NamedRun;

pub(super) async fn show(context: &Context<'_>, named: &NamedRun, limit: Limit) -> Result<()> {
    let run = Run::named(context, named).await?;
    let input = input(context, &run).await?;
    let outcome = match run.is_open() {
        true => Outcome::default(),
        false => Outcome::of(context, run.execution()).await?,
    };
    let events = latest_events(context, &run, limit).await?;
    let details = object! {
        "input": payloads::values(input.as_ref())?, "isCancelRequested": run.is_cancel_requested,
        "nextRunId": given(&outcome.next_run_id),
        "pendingActivities": as_json(context, &run.activities),
        "pendingChildren": as_json(context, &run.children), "events": as_json(context, &events),
    };
    let json = json::extended(&json::extended(&run.info.json(context), &outcome.json()?), &details);
    let text = summary(context, &run, input.as_ref(), &outcome)
        + &as_table(context, &run.activities)
        + &as_table(context, &run.children)
        + &as_table(context, &events);
    context.answer(&json, &text)?;
    if limit.limit.is_none() && events.first().is_some_and(|event| event.id > 1) {
        remark("These are the latest events: --limit 0 prints all.\n");
    }
    Ok(())
}

async fn input(context: &Context<'_>, run: &Run) -> Result<Option<Payloads>> {
    let first = History::new(context, run.execution(), Reading::OldestFirst).next().await?;
    Ok(match first.and_then(|event| event.attributes) {
        Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) => started.input,
        _ => None,
    })
}

/// In the order in which they happened.
async fn latest_events(context: &Context<'_>, run: &Run, limit: Limit) -> Result<Vec<Event>> {
    let wanted = Listing::new(context, limit).wanted();
    let mut history = History::new(context, run.execution(), Reading::NewestFirst);
    let mut events = Vec::new();
    while events.len() < wanted
        && let Some(event) = history.next().await?
    {
        events.push(event.into());
    }
    events.reverse();
    Ok(events)
}

fn summary(
    context: &Context<'_>,
    run: &Run,
    input: Option<&Payloads>,
    outcome: &Outcome,
) -> String {
    let info = &run.info;
    let note = if run.is_open() && run.is_cancel_requested { ", cancel requested" } else { "" };
    let mut all = vec![
        ("Workflow", run.id.clone()),
        ("Run", run.run_id.clone()),
        ("Type", info.r#type.clone().unwrap_or_default().name),
        ("Task queue", info.task_queue.clone()),
        ("Parent", info.parent_execution.clone().unwrap_or_default().workflow_id),
        ("Status", status_word(info.status()) + note),
        ("Started", context.time(of_wire(info.start_time))),
        ("Ended", context.time(of_wire(info.close_time))),
        ("Input", payloads::excerpt(input)),
    ];
    all.extend(outcome.fields());
    if info.status() != WorkflowExecutionStatus::Completed {
        all.extend(run.command(context, "why").map(|command| ("Why", command)));
    }
    fields(&all, context.style)
}

fn as_json(context: &Context<'_>, items: &[impl Item]) -> Vec<Json> {
    items.iter().map(|item| item.json(context)).collect()
}

fn as_table<I: Item>(context: &Context<'_>, items: &[I]) -> String {
    match Vec::from_iter(items.iter().map(|item| item.cells(context))) {
        rows if rows.is_empty() => String::new(),
        rows => format!("\n{}", table(I::COLUMNS, &rows, context.style)),
    }
}

impl Item for PendingActivityInfo {
    const COLUMNS: &'static [Column] = &[
        Whole("ACTIVITY"),
        Whole("STATE"),
        Whole("ATTEMPT"),
        Whole("NEXT"),
        Cut("TYPE"),
        Cut("ERROR"),
    ];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        vec![
            self.activity_id.clone(),
            word(self.state().as_str_name(), "PENDING_ACTIVITY_STATE_"),
            self.attempt.to_string(),
            context.short_time(of_wire(self.next_attempt_schedule_time)),
            self.activity_type.clone().unwrap_or_default().name,
            message(self.last_failure.as_ref()),
        ]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        object! {
            "id": self.activity_id, "type": self.activity_type.as_ref().map(|it| &it.name),
            "state": word(self.state().as_str_name(), "PENDING_ACTIVITY_STATE_"),
            "attempt": self.attempt, "error": given(&message(self.last_failure.as_ref())),
            "nextAttemptAt": rfc_3339(of_wire(self.next_attempt_schedule_time)),
        }
    }
}

impl Item for PendingChildExecutionInfo {
    const COLUMNS: &'static [Column] = &[Whole("CHILD"), Cut("TYPE")];

    fn cells(&self, _: &Context<'_>) -> Vec<String> {
        vec![self.workflow_id.clone(), self.workflow_type_name.clone()]
    }

    fn json(&self, _: &Context<'_>) -> Json {
        object! { "id": self.workflow_id, "runId": given(&self.run_id), "type": self.workflow_type_name }
    }
}
