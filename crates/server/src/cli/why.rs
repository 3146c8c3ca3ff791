//! `steadfast why`: asks a server to explain an execution.

use client::Client;
use engine::explain::similar;
use jiff::tz::TimeZone;
use proto::steadfast::api::v1::{Action, ActionKind, ExplainExecutionRequest, Explanation, Reason};
use proto::temporal::api::common::v1::{Payload, WorkflowExecution};
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::errordetails::v1::NamespaceNotFoundFailure;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::{
    GetWorkflowExecutionHistoryRequest, GetWorkflowExecutionHistoryReverseRequest,
};
use tonic::{Code, Status};
use ui::Runbook;

use super::connect::{connect, failure};
use super::page::{self, Look, printable};
use super::temporal::{self, Start, Target};
use super::{missing, runbook, web_ui};
use crate::config::Why;

/// How many namespaces are named when the given one does not exist.
const NAMED_MAX: usize = 5;

/// A longer input is not repeated in a command.
const INPUT_MAX: usize = 500;

pub(super) async fn why(asked: &Why, look: Look) -> Result<String, String> {
    let client = connect(&asked.remote).await?;
    let id = |id: &Option<String>| id.clone().unwrap_or_default();
    let request = ExplainExecutionRequest {
        namespace: asked.namespace.clone(),
        workflow_id: id(&asked.workflow_id),
        activity_id: id(&asked.activity_id),
        schedule_id: id(&asked.schedule_id),
        run_id: id(&asked.run_id),
        job_queue: id(&asked.job_queue),
        job_id: id(&asked.job_id),
        function_run_id: id(&asked.function_run),
    };
    // Temporal's command line reads the same environment variables.
    let unless = |value: &str, variable: &str, default: &str| {
        let own = std::env::var(variable).unwrap_or_else(|_| default.to_owned());
        (value != own).then(|| value.to_owned())
    };
    let mut target = Target {
        workflow_id: request.workflow_id.clone(),
        run_id: request.run_id.clone(),
        activity_id: request.activity_id.clone(),
        schedule_id: request.schedule_id.clone(),
        job_queue: request.job_queue.clone(),
        job_id: request.job_id.clone(),
        function_run_id: request.function_run_id.clone(),
        namespace: unless(&asked.namespace, "TEMPORAL_NAMESPACE", "default"),
        address: unless(&asked.remote.address, "TEMPORAL_ADDRESS", "127.0.0.1:7233"),
        tls: temporal::tls_flags(&asked.remote),
        ..Target::default()
    };
    let answer = match client.call(request).await {
        Ok(answer) => answer,
        Err(status) => return Err(refusal(&client, asked, &target, &status).await),
    };
    let explanation = answer.explanation.unwrap_or_default();
    complete(&client, &asked.namespace, &explanation, &mut target).await;
    let command = |action: &Action| temporal::command(action, &target);
    let mut text = page::explanation(&explanation, &TimeZone::system(), look, command);
    let origin = web_ui::origin(&client, &asked.remote).await;
    let help = match asked.activity_id {
        Some(_) => Runbook::for_activity(&explanation),
        None if asked.function_run.is_some() => Runbook::for_function(&explanation),
        None => Runbook::for_explanation(&explanation),
    };
    if let Some(help) = help {
        text += &format!("\nRunbook: {}\n  {}\n", help.title(), runbook::command(help));
        text.extend(origin.iter().map(|origin| format!("  {origin}{}\n", help.path())));
    }
    if let Some(origin) = origin {
        let page = origin + &web_ui::path(&asked.namespace, &target);
        let has_command = explanation.next_steps.iter().any(|step| step.action.is_some());
        let note = match has_command {
            true => "Without the program temporal, use the buttons of this page:",
            false => "The same with all steps, as a page:",
        };
        text += &format!("\n{note}\n  {page}\n");
    }
    Ok(text)
}

/// Reads from the workflow's history what the commands need. What cannot be read is left to the user.
async fn complete(client: &Client, namespace: &str, why: &Explanation, target: &mut Target) {
    if target.workflow_id.is_empty() {
        return;
    }
    let execution = Some(WorkflowExecution {
        workflow_id: target.workflow_id.clone(),
        run_id: target.run_id.clone(),
    });
    let own = |kind: ActionKind| {
        let actions = why.next_steps.iter().filter_map(|step| step.action.as_ref());
        actions.into_iter().find(|action| action.kind() == kind && action.execution.is_none())
    };
    if let Some(again) = own(ActionKind::StartAgain) {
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
                replaces: is_wrong || !again.value.is_empty(),
                task_queue: match &*again.value {
                    "" => started.task_queue.unwrap_or_default().name,
                    right => right.to_owned(),
                },
                input: input.iter().map(argument).collect(),
            });
        }
    }
    let actions = why.next_steps.iter().filter_map(|step| step.action.as_ref());
    let mut resets = actions.filter(|action| action.kind() == ActionKind::ResetWorkflow);
    if let Some(before) = resets.find(|action| action.event_id > 0) {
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

/// An argument of a workflow as JSON, or a word for the user to replace.
fn argument(payload: &Payload) -> String {
    let is_json = payload.metadata.get("encoding").is_some_and(|kind| kind == "json/plain");
    let text = std::str::from_utf8(&payload.data).ok();
    let text = text.filter(|text| is_json && text.len() <= INPUT_MAX);
    text.unwrap_or("JSON").to_owned()
}

/// Why the server did not explain it.
async fn refusal(client: &Client, asked: &Why, target: &Target, status: &Status) -> String {
    let namespace = &asked.namespace;
    let text = match status.code() {
        Code::NotFound if client::detail::<NamespaceNotFoundFailure>(status).is_some() => {
            let names = missing::namespaces(client).await;
            format!("there is no namespace {namespace}{}", hint(namespace, &names))
        }
        // The server says which activity of a workflow or which job is not there.
        Code::NotFound if !status.message().contains("not found") => status.message().to_owned(),
        Code::NotFound => {
            let meant = match (&*target.workflow_id, &*target.schedule_id) {
                ("", "") => None,
                ("", id) => missing::schedules(client, namespace, id).await,
                (id, _) => missing::workflow(client, namespace, id).await,
            };
            not_found(target, namespace, meant)
        }
        _ => failure(&asked.remote, status),
    };
    printable(&text)
}

/// `meant` says what the user may have meant.
fn not_found(target: &Target, namespace: &str, meant: Option<String>) -> String {
    let ids = [
        ("workflow", &target.workflow_id),
        ("activity", &target.activity_id),
        ("schedule", &target.schedule_id),
    ];
    let (what, id) = ids.into_iter().find(|(_, id)| !id.is_empty()).unwrap_or(ids[0]);
    let run = match target.run_id.as_str() {
        "" => String::new(),
        run => format!(" with the run {run}"),
    };
    let list = || temporal::list(what, target).map(|list| format!("see {list}"));
    let known = meant.or_else(list).map_or_else(String::new, |known| format!("; {known}"));
    format!("there is no {what} {id}{run} in the namespace {namespace}{known}")
}

/// The name that was probably meant, or those that there are.
fn hint(name: &str, names: &[String]) -> String {
    if let Some((similar, _)) = similar(name, names.iter().map(|name| (name.as_str(), 1))) {
        return format!("; did you mean {similar}?");
    }
    let more = names.len().saturating_sub(NAMED_MAX);
    let named = names.iter().take(NAMED_MAX).map(String::as_str).collect::<Vec<_>>().join(", ");
    match (names.len(), more) {
        (0, _) => String::new(),
        (_, 0) => format!("; there are: {named}"),
        _ => format!("; there are: {named}, and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_namespace_gets_a_hint() {
        let names = ["default", "billing", "a", "b", "c", "d"].map(str::to_owned);
        assert_eq!(hint("Biling", &names), "; did you mean billing?");
        assert_eq!(hint("x", &names[..2]), "; there are: default, billing");
        assert_eq!(hint("x", &names), "; there are: default, billing, a, b, c, and 1 more");
    }
}
