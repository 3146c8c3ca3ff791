//! `steadfast why`: asks a server to explain an execution.

use std::process::ExitCode;

use client::Client;
use engine::explain::plain;
use jiff::tz::TimeZone;
use proto::steadfast::api::v1::{
    Action, ActionKind, Condition, ExplainExecutionRequest, Explanation, Reason, RecurringKey,
    RecurringKind, Text,
};
use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::{
    GetWorkflowExecutionHistoryRequest, GetWorkflowExecutionHistoryReverseRequest,
};
use tonic::Status;
use ui::Runbook;

use super::advice::{self, Start, Target};
use super::context::{Context, remark};
use super::error::{CommandError, Result, user_error};
use super::json::{Json, given, object};
use super::missing::{self, is_missing};
use super::page::{self, printable};
use super::words::{of_wire, rfc_3339, word};
use super::{NEEDS_ATTENTION, any_id, runbook, schedule, web_ui};
use crate::config::work::Why;

/// A longer input is not repeated in a command.
const INPUT_MAX: usize = 500;

/// An explanation, with what it is about.
struct Answer {
    why: Explanation,
    target: Target,
    runbook: Option<Runbook>,
    /// The address of the web UI.
    origin: Option<String>,
}

pub(super) async fn why(context: &Context<'_>, asked: &Why) -> Result<ExitCode> {
    let (why, mut target) = explained(context, asked).await?;
    complete(&context.client, &context.namespace, &why, &mut target).await;
    let runbook = match subject(&target).0 {
        "activity" => Runbook::for_activity(&why),
        "function" | "function-run" => Runbook::for_function(&why),
        _ => Runbook::for_explanation(&why),
    };
    let origin = web_ui::origin(&context.client, context.remote).await;
    let answer = Answer { why, target, runbook, origin };
    context.answer(&answer.json(context), &answer.text(context))?;
    Ok(ExitCode::from(if asked.check && answer.is_stuck() { NEEDS_ATTENTION } else { 0 }))
}

async fn explained(context: &Context<'_>, asked: &Why) -> Result<(Explanation, Target)> {
    let id = |id: &Option<String>| id.clone().unwrap_or_default();
    let mut target = Target {
        workflow_id: id(&asked.workflow_id),
        run_id: id(&asked.run_id),
        activity_id: id(&asked.activity_id),
        schedule_id: id(&asked.schedule_id),
        job_queue: id(&asked.job_queue),
        job_id: id(&asked.job_id),
        function_run_id: id(&asked.function_run),
        function_id: id(&asked.function_id),
        task_queue: id(&asked.task_queue),
        event_name: id(&asked.event_name),
        ..context.place.clone()
    };
    let is_any_kind = asked.workflow_id.is_some()
        && !asked.is_workflow
        && asked.run_id.is_none()
        && asked.activity_id.is_none();
    let mut answer = ask(context, &target).await;
    if is_any_kind
        && answer.as_ref().is_err_and(is_missing)
        && let Some(other) = any_id::target(context, &target.workflow_id).await?
    {
        answer = ask(context, &other).await;
        target = other;
    }
    let name = given(if is_any_kind { &target.workflow_id } else { &target.schedule_id });
    if answer.as_ref().is_err_and(is_missing)
        && let Some(name) = name
        && let Some(line) = line_named(context, name).await?
    {
        answer = ask(context, &line).await;
        target = line;
    }
    match answer {
        Ok(why) => Ok((why, target)),
        Err(status) if is_missing(&status) && status.message().contains("not found") => {
            Err(not_found(context, &target, is_any_kind).await)
        }
        Err(status)
            if is_missing(&status) && !target.job_queue.is_empty() && target.job_id.is_empty() =>
        {
            let meant =
                similar_job_queues(context, &target.job_queue).await.map(|it| format!("; {it}"));
            Err(user_error!("{}{}", context.refusal(&status).await, meant.unwrap_or_default()))
        }
        // The server says which activity of a workflow or which job is not there.
        Err(status) => Err(context.refusal(&status).await),
    }
}

/// The line of a crontab that has this name.
///
/// # Errors
/// Several crontabs have one, or the schedules cannot be read.
async fn line_named(context: &Context<'_>, name: &str) -> Result<Option<Target>> {
    let ids = match schedule::lines_named(context, name).await {
        Err(error) if error.refuses_search() => return Ok(None),
        ids => ids?,
    };
    match ids.as_slice() {
        [] => Ok(None),
        [id] => {
            if !context.is_json {
                remark(&format!("About the schedule {}:\n", printable(id)));
            }
            Ok(Some(Target { schedule_id: id.clone(), ..context.place.clone() }))
        }
        ids => Err(user_error!(
            "several crontabs have a line {name}; did you mean {}?",
            ids.join(" or ")
        )),
    }
}

async fn ask(context: &Context<'_>, target: &Target) -> Result<Explanation, Status> {
    let target = target.clone();
    let recurring = given(&target.scheduler_id).map(|id| RecurringKey {
        job_queue: target.job_queue.clone(),
        ..RecurringKey::new(RecurringKind::JobScheduler, id)
    });
    let request = ExplainExecutionRequest {
        namespace: context.namespace.clone(),
        workflow_id: target.workflow_id,
        activity_id: target.activity_id,
        schedule_id: target.schedule_id,
        run_id: target.run_id,
        job_queue: target.job_queue,
        job_id: target.job_id,
        function_run_id: target.function_run_id,
        function_id: target.function_id,
        task_queue: target.task_queue,
        event_name: target.event_name,
        recurring,
    };
    Ok(context.client.call(request).await?.explanation.unwrap_or_default())
}

fn actions(why: &Explanation) -> impl Iterator<Item = &Action> {
    why.next_steps.iter().filter_map(|step| step.action.as_ref())
}

/// The kind and the id of what is explained.
fn subject(target: &Target) -> (&'static str, &str) {
    let ids = [
        ("job", &target.job_id),
        ("job-scheduler", &target.scheduler_id),
        ("job-queue", &target.job_queue),
        ("function-run", &target.function_run_id),
        ("function", &target.function_id),
        ("task-queue", &target.task_queue),
        ("event-name", &target.event_name),
        ("schedule", &target.schedule_id),
        ("activity", &target.activity_id),
    ];
    let (kind, id) =
        ids.into_iter().find(|(_, id)| !id.is_empty()).unwrap_or(("workflow", &target.workflow_id));
    (kind, id)
}

impl Answer {
    /// One job or run that has failed has ended. A queue, a function or a schedule that fails does not do its work.
    fn is_stuck(&self) -> bool {
        let is_failing = matches!(
            (subject(&self.target).0, self.why.condition(), self.why.reason()),
            ("job-queue", Condition::Failed, Reason::JobsFailed)
                | ("function", Condition::Failed, _)
                | (_, _, Reason::ScheduleActionFails)
        );
        self.why.condition() == Condition::Stuck
            || self.why.reason() == Reason::DeadFlow
            || is_failing
    }

    fn page(&self, context: &Context<'_>) -> Option<String> {
        Some(self.origin.clone()? + &web_ui::path(&context.namespace, &self.target))
    }

    fn command(&self, action: &Action) -> Option<String> {
        advice::command(action, &self.target)
    }

    fn text(&self, context: &Context<'_>) -> String {
        let mut text =
            page::explanation(&self.why, &context.zone, context.style, |it| self.command(it));
        if let Some(help) = self.runbook {
            text += &format!("\nRunbook: {}\n  {}\n", help.title(), runbook::command(help));
            text.extend(self.origin.iter().map(|origin| format!("  {origin}{}\n", help.path())));
        }
        if let Some(page) = self.page(context) {
            text += &format!("\nThe same with all steps, as a page:\n  {page}\n");
        }
        text
    }

    fn json(&self, context: &Context<'_>) -> Json {
        let Self { why, target, .. } = self;
        let words = |text: &Option<Text>| text.as_ref().map(|text| plain(text, &TimeZone::UTC));
        let evidence = why.evidence.iter().map(|it| {
            object! { "level": word(it.level().as_str_name(), "LEVEL_"), "text": words(&it.text) }
        });
        let steps = why.next_steps.iter().map(|step| {
            let command = step.action.as_ref().and_then(|action| self.command(action));
            object! { "text": words(&step.text), "command": command }
        });
        let (kind, id) = subject(target);
        object! {
            "kind": kind, "id": id, "queue": given(&target.job_queue), "isStuck": self.is_stuck(),
            "condition": word(why.condition().as_str_name(), "CONDITION_"),
            "reason": why.reason().as_str_name(), "summary": words(&why.sentence),
            "since": rfc_3339(of_wire(why.since)), "evidence": Vec::from_iter(evidence),
            "nextSteps": Vec::from_iter(steps), "runbook": self.runbook.map(Runbook::name),
            "url": self.page(context),
        }
    }
}

/// Reads from the workflow's history what the commands need. What cannot be read is left to the user.
async fn complete(client: &Client, namespace: &str, why: &Explanation, target: &mut Target) {
    if target.workflow_id.is_empty() {
        return;
    }
    let execution = client::parts::execution(&target.workflow_id, &target.run_id);
    let of_kind = |kind| actions(why).filter(move |action| action.kind() == kind);
    if let Some(again) = of_kind(ActionKind::StartAgain).find(|action| action.execution.is_none()) {
        let first = GetWorkflowExecutionHistoryRequest {
            namespace: namespace.to_owned(),
            execution: execution.clone(),
            maximum_page_size: 1,
            ..Default::default()
        };
        let history = client.call(first).await.ok().and_then(|answer| answer.history);
        let first = history.and_then(|history| history.events.into_iter().next()?.attributes);
        if let Some(Attributes::WorkflowExecutionStartedEventAttributes(started)) = first {
            let input = started.input.unwrap_or_default().payloads;
            let workflow_type = started.workflow_type.unwrap_or_default().name;
            let is_wrong = why.reason() == Reason::UnknownWorkflowType;
            target.start = Some(Start {
                workflow_type: if is_wrong { "TYPE".to_owned() } else { workflow_type },
                has_timed_out: why.condition() == Condition::TimedOut,
                replaces: is_wrong || !again.value.is_empty(),
                task_queue: match &*again.value {
                    "" => started.task_queue.unwrap_or_default().name,
                    right => right.to_owned(),
                },
                input: input.iter().map(argument).collect(),
            });
        }
    }
    if let Some(before) = of_kind(ActionKind::ResetWorkflow).find(|action| action.event_id > 0) {
        let last = GetWorkflowExecutionHistoryReverseRequest {
            namespace: namespace.to_owned(),
            execution: before.execution.clone().or(execution),
            ..Default::default()
        };
        let history = client.call(last).await.ok().and_then(|answer| answer.history);
        // The step follows from the workflow task that ended last before it.
        let task = history.unwrap_or_default().events.into_iter().find(|event| {
            event.event_id < before.event_id
                && event.event_type() == EventType::WorkflowTaskCompleted
        });
        target.reset_to = task.map(|event| event.event_id);
    }
}

/// Job queues whose names are like this one.
async fn similar_job_queues(context: &Context<'_>, name: &str) -> Option<String> {
    let queues = client::jobs::all_queues(context).await.ok()?;
    missing::did_you_mean(name, queues.iter().map(|queue| &*queue.name))
}

/// An argument of a workflow as JSON, or a word for the user to replace.
fn argument(payload: &Payload) -> String {
    let is_json = payload.metadata.get("encoding").is_some_and(|kind| kind == "json/plain");
    let text = std::str::from_utf8(&payload.data).ok();
    let text = text.filter(|text| is_json && text.len() <= INPUT_MAX);
    text.unwrap_or("JSON").to_owned()
}

/// Says what is not there, and what the user may have meant.
async fn not_found(context: &Context<'_>, target: &Target, is_any_kind: bool) -> CommandError {
    let Context { client, namespace, .. } = context;
    let (what, id) = match given(&target.workflow_id) {
        Some(id) => ("workflow", id),
        None => subject(target),
    };
    if is_any_kind && schedule::is_removed(context, id).await {
        let show = context.command("schedule show", &[id], &[]).unwrap_or_default();
        return user_error!("{id} was removed, and no longer runs; its history is in {show}");
    }
    let mut meant = match what {
        "workflow" => missing::workflow(client, namespace, id).await,
        "schedule" => missing::schedules(client, namespace, id).await,
        _ => None,
    };
    if is_any_kind && meant.is_none() {
        meant = any_id::similar(context, id).await.or(similar_job_queues(context, id).await);
    }
    let list = match what {
        "workflow" | "schedule" => context.command(&format!("{what} list"), &[], &[]),
        _ => context.command("find", &[id], &[]),
    };
    let known = meant.or(list.map(|list| format!("see {list}")));
    let known = known.map(|known| format!("; {known}")).unwrap_or_default();
    let run = given(&target.run_id).map(|run| format!(" with the run {run}")).unwrap_or_default();
    let other = if is_any_kind { ", and nothing else has this id" } else { "" };
    let what = what.replace('-', " ");
    user_error!("there is no {what} {id}{run} in the namespace {namespace}{other}{known}")
}
