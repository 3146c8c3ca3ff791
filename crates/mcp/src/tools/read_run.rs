//! `read_run`: one workflow, job, function run or other thing, as a summary or as one of its lists.

use prost::Message as _;
use proto::steadfast::api::v1::{
    DescribeEventRequest, DescribeFunctionRunRequest, FunctionRun, ListActivityAttemptsRequest,
    ListFunctionsRequest, ListTaskQueuesRequest, WorkKind,
};
use proto::steadfast::jobs::v1::{Job, ListErrors, ListLogs};
use proto::temporal::api::workflowservice::v1::{
    DescribeActivityExecutionRequest, DescribeScheduleRequest,
};

use super::{
    ACTIVITY_ID, CURSOR, Effect, ID, LIMIT, NAMESPACE, QUEUE, RUN_ID, TEXT_BYTES, TEXT_FROM, Tool,
    kind, search, workflow,
};
use crate::arguments::{Parameter, Type};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::{Json, data, name, object};
use crate::message::shown;
use crate::pages::Pager;
use crate::target::Target;

const PARTS: &[&str] = &["summary", "history", "steps", "attempts", "logs"];

pub(super) const TOOL: Tool = Tool {
    name: "read_run",
    title: "Read a run",
    description: "Reads one workflow, job or function run, or another thing by its id. The summary has its state, input, result and \
                  error. Texts are cut after 500 bytes. To read on in one, pass text_from and text_bytes; in a list, also the \
                  `cursor` of its item and limit 1.",
    effect: Effect::Reads,
    parameters: &[
        ID,
        kind(search::KINDS),
        Parameter(
            "part",
            Type::Choice(PARTS),
            "Default: summary. history of a workflow, steps of a function run, logs of a job, attempts of a job, a function run or \
             an activity.",
        ),
        Parameter("newest_first", Type::Flag, "For the lists."),
        QUEUE,
        RUN_ID,
        ACTIVITY_ID,
        LIMIT,
        CURSOR,
        TEXT_FROM,
        TEXT_BYTES,
        NAMESPACE,
    ],
    required: &["id"],
    run: |call| Box::pin(read_run(call)),
};

async fn read_run(call: &Call) -> Answer {
    let target = &Target::of(call, search::KINDS).await?;
    let part = match call.arguments.get("part") {
        "" if !target.activity_id.is_empty() => "attempts",
        "" => "summary",
        part => part,
    };
    let read = match (target.kind, part) {
        (_, "summary") => object! { "summary": summary(call, target).await? },
        (WorkKind::Workflow, "history" | "steps") => workflow::history(call, target).await?,
        (WorkKind::Workflow | WorkKind::Activity, "attempts") => attempts(call, target).await?,
        (WorkKind::Job, "logs") => logs(call, target).await?,
        (WorkKind::Job, "attempts" | "history") => {
            let failures = job(call, target, false).await?.failures.unwrap_or_default();
            list(call, "failed_attempts", &failures.attempts)?
        }
        (WorkKind::FunctionRun, "steps" | "history") => {
            list(call, "steps", &function_run(call, target).await?.steps)?
        }
        (WorkKind::FunctionRun, "attempts") => {
            let run = function_run(call, target).await?;
            let of_steps = run.steps.into_iter().flat_map(|step| step.attempts);
            let mut all = Vec::from_iter(of_steps.chain(run.attempts));
            all.sort_by_key(|it| it.end_time.map(|time| (time.seconds, time.nanos)));
            list(call, "failed_attempts", &all)?
        }
        (kind, _) => return Err(wrong_part(kind)),
    };
    Ok(target.json().and(read))
}

fn wrong_part(kind: WorkKind) -> Error {
    Error::own(match kind {
        WorkKind::Workflow => {
            "A workflow has the parts summary, history and attempts. Its logs are in its worker."
        }
        WorkKind::Activity => "An activity has the parts summary and attempts.",
        WorkKind::Job => "A job has the parts summary, attempts and logs.",
        WorkKind::FunctionRun => {
            "A function run has the parts summary, steps and attempts. Its logs are in its app."
        }
        _ => "This kind only has the part summary.",
    })
}

/// A list that only grows at its end, so that an item keeps its rank.
fn list<M: prost::Name>(call: &Call, key: &'static str, all: &[M]) -> Answer {
    let mut pager = Pager::new(call)?;
    let newest_first = call.arguments.flag("newest_first");
    let mut ranked =
        Vec::from_iter((0..).zip(all).map(|(it, item)| (Pager::rank(it, newest_first), item)));
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.retain(|(rank, _)| pager.is_ahead(*rank));
    pager.add_ranked(ranked.into_iter().map(|(rank, item)| (rank, shown(item))), "");
    Ok(object! { "count": all.len() }.and(pager.finish(key)))
}

async fn summary(call: &Call, target: &Target) -> Answer {
    let (namespace, id) = (call.namespace(), target.id.clone());
    Ok(match target.kind {
        WorkKind::Workflow => workflow::summary(call, target).await?,
        WorkKind::Job => shown(&Job { failures: None, ..job(call, target, false).await? }),
        WorkKind::FunctionRun => run_summary(function_run(call, target).await?),
        WorkKind::Activity => activity(call, target).await?,
        WorkKind::Event => {
            call.ask(DescribeEventRequest { namespace, id }).await?.event.as_ref().map(shown).into()
        }
        WorkKind::Schedule => {
            shown(&call.ask(DescribeScheduleRequest { namespace, schedule_id: id }).await?)
        }
        WorkKind::JobQueue => {
            let queue = search::job_queue(call, &id).await?;
            let errors = call.job_queue(&id).errors(ListErrors::default()).await?;
            shown(&queue).and(object! { "errors": shown(&errors) })
        }
        WorkKind::Function => {
            let all = call.ask(ListFunctionsRequest { namespace, includes_counts: true }).await?;
            let found = all.functions.iter().find(|function| function.id == id);
            let hint = "There is no such function. search with the kind function lists all.";
            shown(found.ok_or_else(|| Error::own(hint))?)
        }
        _ => shown(&call.ask(ListTaskQueuesRequest { namespace, task_queue: id }).await?),
    })
}

async fn activity(call: &Call, target: &Target) -> Answer {
    let request = DescribeActivityExecutionRequest {
        namespace: call.namespace(),
        activity_id: target.id.clone(),
        run_id: target.run_id.clone(),
        include_input: true,
        include_outcome: true,
        include_heartbeat_details: true,
        include_last_failure: true,
        ..Default::default()
    };
    Ok(shown(&call.ask(request).await?))
}

async fn attempts(call: &Call, target: &Target) -> Answer {
    let Some((workflow_id, activity_id)) = target.activity() else {
        return Err(Error::own(
            "Add `activity_id`. The summary and the history have the ids of the activities.",
        ));
    };
    call.arguments.refuse(
        &["newest_first"],
        "the attempts of an activity; the summary has the last failure",
    )?;
    let mut pager = Pager::new(call)?;
    while let Some(next_page_token) = pager.wants() {
        let request = ListActivityAttemptsRequest {
            namespace: call.namespace(),
            workflow_id: workflow_id.clone(),
            run_id: target.run_id.clone(),
            activity_id: activity_id.clone(),
            page_size: pager.page_size(),
            next_page_token,
        };
        let page = call.ask(request).await?;
        pager.count_read(page.encoded_len());
        pager.add(page.attempts.iter().map(shown), page.next_page_token);
    }
    Ok(pager.finish("attempts"))
}

pub(super) async fn job(call: &Call, target: &Target, is_brief: bool) -> Result<Job, Error> {
    call.job_queue(&target.queue).job(&target.id, is_brief).await?.ok_or_else(|| {
        let (queue, id) = (name(&target.queue), name(&target.id));
        Error::said(["The queue ".into(), queue, " has no job ".into(), id, ".".into()])
    })
}

/// A token is the number of the lines before its page.
async fn logs(call: &Call, target: &Target) -> Answer {
    job(call, target, true).await?;
    let (mut pager, mut count) = (Pager::new(call)?, 0);
    while let Some(token) = pager.wants() {
        let skip: u64 = String::from_utf8_lossy(&token).parse().unwrap_or(0);
        let (reverse, limit) =
            (call.arguments.flag("newest_first"), pager.page_size().unsigned_abs());
        let id = target.id.clone();
        let list = ListLogs { id, reverse, skip, limit, from: None };
        let page = call.job_queue(&target.queue).logs(list).await?;
        let end = skip.saturating_add(page.lines.len() as u64);
        count = page.count;
        let next = if end > skip && end < count { end.to_string() } else { String::new() };
        pager.count_read(page.encoded_len());
        pager.add(page.lines.into_iter().map(|line| object! { "line": data(line) }), next);
    }
    Ok(object! { "count": count }.and(pager.finish("logs")))
}

async fn function_run(call: &Call, target: &Target) -> Result<FunctionRun, Error> {
    let request = DescribeFunctionRunRequest {
        namespace: call.namespace(),
        function_run_id: target.id.clone(),
        includes_work_state: false,
    };
    Ok(call.ask(request).await?.run.unwrap_or_default())
}

fn run_summary(mut run: FunctionRun) -> Json {
    let (steps, attempts) = (std::mem::take(&mut run.steps), std::mem::take(&mut run.attempts));
    let last_step = steps.last().map(|step| name(&step.name));
    let run = FunctionRun { spans: Vec::new(), event_summary: String::new(), ..run };
    shown(&run).and(object! {
        "steps": steps.len(), "last_step": last_step, "last_failed_attempt": attempts.last().map(shown),
    })
}
