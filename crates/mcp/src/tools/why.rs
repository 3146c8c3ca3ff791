//! `why`: the server's explanation, with its next steps as calls of the tools.

use proto::steadfast::api::v1::span::Value;
use proto::steadfast::api::v1::{
    Action, ActionKind, ExplainExecutionRequest, Explanation, NextStep, RecurringKey,
    RecurringKind, Text, WorkKind,
};
use runbooks::Runbook;

use super::{ACTIVITY_ID, Effect, ID, NAMESPACE, QUEUE, RUN_ID, Tool, kind};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::{Json, data, escaped, name, object, word};
use crate::target::Target;

const KINDS: &[&str] = &[
    "workflow",
    "activity",
    "schedule",
    "job",
    "job_queue",
    "job_scheduler",
    "function",
    "function_run",
];

pub(super) const TOOL: Tool = Tool {
    name: "why",
    title: "Why is it stuck?",
    description: "Explains why a workflow, job or function run does not progress, or how it has ended, with the evidence and what \
                  to do next. Also for an activity, a schedule, a job queue or a function. Use it before you read a history.",
    effect: Effect::Reads,
    parameters: &[ID, kind(KINDS), QUEUE, RUN_ID, ACTIVITY_ID, NAMESPACE],
    required: &["id"],
    run: |call| Box::pin(why(call)),
};

async fn why(call: &Call) -> Answer {
    let target = Target::of(call, KINDS).await?;
    let why = explain(call, &target).await?;
    let runbook = match target.kind {
        _ if target.activity().is_some() => Runbook::for_activity(&why),
        WorkKind::Function | WorkKind::FunctionRun => Runbook::for_function(&why),
        _ => Runbook::for_explanation(&why),
    };
    let step = |step: &NextStep| {
        let action = step.action.as_ref().filter(|_| call.writes.are_allowed);
        let suggested = action.and_then(|action| suggested(action, &target));
        let (tool, arguments) = suggested.unzip();
        let place = object! { "namespace": name(call.text("namespace")) };
        object! { "do": sentence(&step.text), "tool": tool, "arguments": arguments.map(|it| it.and(place)) }
    };
    Ok(target.json().and(object! {
        "condition": word(why.condition().as_str_name(), "CONDITION_"),
        "reason": word(why.reason().as_str_name(), "REASON_"),
        "summary": sentence(&why.sentence), "since": why.since,
        "evidence": Json::from_iter(why.evidence.iter().map(|it| sentence(&it.text))),
        "next_steps": Json::from_iter(why.next_steps.iter().map(step)),
        "runbook": runbook.map(Runbook::name),
    }))
}

async fn explain(call: &Call, target: &Target) -> Result<Explanation, Error> {
    let id = |kind| if target.kind == kind { target.id.clone() } else { String::new() };
    let request = ExplainExecutionRequest {
        namespace: call.namespace(),
        workflow_id: id(WorkKind::Workflow),
        activity_id: target.activity().unwrap_or_default().1,
        schedule_id: id(WorkKind::Schedule),
        run_id: target.run_id.clone(),
        job_queue: match target.kind {
            WorkKind::Job => target.queue.clone(),
            _ => id(WorkKind::JobQueue),
        },
        job_id: id(WorkKind::Job),
        function_run_id: id(WorkKind::FunctionRun),
        function_id: id(WorkKind::Function),
        task_queue: id(WorkKind::TaskQueue),
        event_name: id(WorkKind::EventName),
        recurring: (target.kind == WorkKind::JobScheduler).then(|| RecurringKey {
            job_queue: target.queue.clone(),
            ..RecurringKey::new(RecurringKind::JobScheduler, &target.id)
        }),
    };
    Ok(call.ask(request).await?.explanation.unwrap_or_default())
}

/// The server's words, with all that they quote marked. The label of a link may have a name in it.
pub(super) fn sentence(text: &Option<Text>) -> Json {
    let spans = text.iter().flat_map(|text| &text.spans);
    let parts = spans.filter_map(|span| {
        Some(match span.value.clone()? {
            Value::Text(text) if span.link.is_none() => Json::Own(escaped(&text)),
            Value::Text(text) | Value::Code(text) => data(text),
            Value::Time(time) => time.into(),
            Value::Duration(span) => span.into(),
        })
    });
    Some(Vec::from_iter(parts)).filter(|parts| !parts.is_empty()).map(Json::Sentence).into()
}

/// The tool that does this, if there is one, and its arguments.
fn suggested(action: &Action, explained: &Target) -> Option<(&'static str, Json)> {
    let whole = match &action.execution {
        Some(it) => {
            Target { run_id: it.run_id.clone(), ..Target::new(WorkKind::Workflow, &it.workflow_id) }
        }
        None => Target { activity_id: String::new(), ..explained.clone() },
    };
    let activity = match whole.kind {
        WorkKind::Workflow => Target { activity_id: action.name.clone(), ..whole.clone() },
        _ => whole.clone(),
    };
    let key = action.job.clone().unwrap_or_default();
    let job = Target { queue: key.queue.clone(), ..Target::new(WorkKind::Job, &key.id) };
    let named = |kind| Target::new(kind, &action.name).json();
    let resume = |target: Json| ("set_paused", target.and(object! { "paused": false }));
    Some(match action.kind() {
        ActionKind::RetryActivity => ("retry", activity.json()),
        ActionKind::RetryJob | ActionKind::PromoteJob => ("retry", job.json()),
        ActionKind::RerunFunction => ("retry", named(WorkKind::FunctionRun)),
        ActionKind::ContinueFunctionRun => {
            ("retry", named(WorkKind::FunctionRun).and(object! { "from_failed_step": true }))
        }
        ActionKind::ContinueWorkflow => {
            ("retry", whole.json().and(object! { "from_failed_step": true }))
        }
        ActionKind::ResetWorkflow if action.event_id > 0 => {
            let without_signals = action.without_signals.then_some(true);
            let more = object! { "event_id": action.event_id, "without_signals": without_signals };
            ("retry", whole.json().and(more))
        }
        ActionKind::UnpauseActivity => resume(activity.json()),
        ActionKind::UnpauseWorkflow | ActionKind::UnpauseSchedule => resume(whole.json()),
        ActionKind::ResumeJobQueue => resume(Target::new(WorkKind::JobQueue, &key.queue).json()),
        ActionKind::ResumeFunction => resume(named(WorkKind::Function)),
        ActionKind::SignalWorkflow => {
            ("signal", object! { "id": name(whole.id), "name": name(&action.name) })
        }
        ActionKind::TerminateWorkflow => ("stop", whole.json().and(object! { "how": "terminate" })),
        ActionKind::CancelFunctionRun => {
            ("stop", named(WorkKind::FunctionRun).and(object! { "how": "cancel" }))
        }
        _ => return None,
    })
}
