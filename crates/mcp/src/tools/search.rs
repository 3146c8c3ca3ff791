//! `search`: any id by a part of it, and the lists of all kinds with their filters.

use client::jobs::all_queues;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use prost::Message as _;
use proto::steadfast::api::v1::{
    FindWorkRequest, Function, FunctionRunStatus, ListEventsRequest, ListFunctionRunsRequest,
    ListFunctionsRequest, ListTaskQueuesRequest, TaskQueue, WorkFilter, WorkKind,
};
use proto::steadfast::jobs::v1::{Job, JobState, Queue, Search};
use proto::temporal::api::workflowservice::v1::{
    ListActivityExecutionsRequest, ListSchedulesRequest, ListWorkflowExecutionsRequest,
};

use super::{CURSOR, Effect, LIMIT, NAMESPACE, Tool};
use crate::arguments::{Parameter, Type};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::{Json, data, millis, name, object, word};
use crate::message::shown;
use crate::pages::Pager;
use crate::target::{kind_of, row};

pub(super) const KINDS: &[&str] = &[
    "workflow",
    "job",
    "function_run",
    "event",
    "activity",
    "schedule",
    "task_queue",
    "job_queue",
    "function",
];
const STATES: &[&str] = &[
    "running",
    "stuck",
    "completed",
    "failed",
    "canceled",
    "terminated",
    "timed_out",
    "continued_as_new",
    "paused",
    "waiting",
    "prioritized",
    "delayed",
    "waiting_children",
];
const FILTERS: [&str; 8] =
    ["state", "name", "error", "queue", "function", "after", "before", "query"];
const FOUND: &str = "found";

pub(super) const TOOL: Tool = Tool {
    name: "search",
    title: "Search",
    description: "With only `text`: finds anything by a part of its id. With `kind`: lists workflows, jobs, function runs or other \
                  things, the newest first, that match all filters.",
    effect: Effect::Reads,
    parameters: &[
        Parameter(
            "text",
            Type::Text,
            "A part of the id. With the kinds job, function_run and event, also of the data.",
        ),
        Parameter("kind", Type::Choice(KINDS), "What to list. The filters need it."),
        Parameter("state", Type::Choice(STATES), "The last four are states of jobs."),
        Parameter(
            "name",
            Type::Text,
            "The whole type of a workflow or activity, or name of a job or event.",
        ),
        Parameter("error", Type::Text, "A part of the error of a job or function run."),
        Parameter("queue", Type::Text, "A task queue or job queue."),
        Parameter("function", Type::Text, "The id of the function whose runs to list."),
        Parameter("after", Type::Text, "Such as 2h, yesterday or 2026-03-17T04:00:00Z."),
        Parameter("before", Type::Text, "As after."),
        Parameter(
            "query",
            Type::Text,
            "For workflows: a list filter of Temporal, such as CustomerId = 'c1'.",
        ),
        LIMIT,
        CURSOR,
        NAMESPACE,
    ],
    required: &[],
    run: |call| Box::pin(search(call)),
};

async fn search(call: &Call) -> Answer {
    let (kind, pager) = (kind_of(call.arguments.get("kind")), Pager::new(call)?);
    let applying: &[&str] = match kind {
        WorkKind::Workflow | WorkKind::Activity => {
            &["state", "name", "queue", "after", "before", "query"]
        }
        WorkKind::Job => &["state", "name", "error", "queue", "after", "before"],
        WorkKind::FunctionRun => &["state", "name", "error", "function", "after", "before"],
        WorkKind::Event => &["name", "after", "before"],
        _ => &[],
    };
    let others = Vec::from_iter(FILTERS.into_iter().filter(|key| !applying.contains(key)));
    let is_filtered = FILTERS.iter().any(|key| call.arguments.has(key));
    if kind == WorkKind::Unspecified && (is_filtered || !call.arguments.has("text")) {
        return Err(Error::own(
            r#"Pass only `text`, or a `kind` with filters, such as {"kind": "workflow", "state": "failed"}."#,
        ));
    }
    call.arguments.refuse(&others, &format!("the kind {}", call.arguments.get("kind")))?;
    let is_by_id = call.arguments.has("text") && !is_filtered;
    match kind {
        WorkKind::Job => jobs(call, pager).await,
        WorkKind::FunctionRun => function_runs(call, pager).await,
        WorkKind::Event => events(call, pager).await,
        _ if is_by_id => by_id(call, kind, pager).await,
        WorkKind::Workflow => workflows(call, pager).await,
        WorkKind::Activity => activities(call, pager).await,
        WorkKind::Schedule => schedules(call, pager).await,
        WorkKind::JobQueue => {
            Ok(pager.all(FOUND, all_queues(call).await?.iter().map(job_queue_row)))
        }
        WorkKind::Function => {
            let request =
                ListFunctionsRequest { namespace: call.namespace(), includes_counts: true };
            Ok(pager.all(FOUND, call.ask(request).await?.functions.iter().map(function_row)))
        }
        _ => {
            let request =
                ListTaskQueuesRequest { namespace: call.namespace(), ..Default::default() };
            Ok(pager.all(FOUND, call.ask(request).await?.task_queues.iter().map(task_queue_row)))
        }
    }
}

async fn by_id(call: &Call, kind: WorkKind, mut pager: Pager) -> Answer {
    while let Some(next_page_token) = pager.wants() {
        let request = FindWorkRequest {
            namespace: call.namespace(),
            text: call.text("text"),
            is_exact: false,
            in_content: false,
            kinds: Vec::from_iter((kind != WorkKind::Unspecified).then_some(kind.into())),
            next_page_token,
        };
        let page = call.ask(request).await?;
        // A page ends after some time, so the same token may give another page. A result should not end inside one.
        pager.add_whole(page.found.iter().map(row), page.next_page_token);
    }
    Ok(pager.finish(FOUND))
}

fn time(call: &Call, key: &str) -> Result<Option<Timestamp>, Error> {
    let given = Some(call.arguments.get(key)).filter(|text| !text.is_empty());
    let time = given.map(|text| text::typed::moment(text, Timestamp::now(), &TimeZone::UTC));
    time.transpose().map_err(|mistake| {
        Error::said([Json::Own(format!("`{key}` is no time: ")), data(mistake.to_string())])
    })
}

fn time_text(call: &Call, key: &str) -> Result<String, Error> {
    Ok(time(call, key)?.map(|time| time.to_string()).unwrap_or_default())
}

fn wrong_state(states: &str) -> Error {
    Error::own(format!("For this kind, `state` must be one of {states}."))
}

/// The list filter of workflows or activities, whose type has this column.
fn query(call: &Call, type_column: &str) -> Result<String, Error> {
    let (status, stuck) = match call.arguments.get("state") {
        "stuck" => (String::new(), Some("SteadfastStuck = true".to_owned())),
        "waiting" | "prioritized" | "delayed" | "waiting_children" => {
            return Err(wrong_state(&STATES[..9].join(", ")));
        }
        state => {
            let capital = |word: &str| word[..1].to_uppercase() + &word[1..];
            (state.split_terminator('_').map(capital).collect(), None)
        }
    };
    let conditions = [
        ("ExecutionStatus", "=", status),
        (type_column, "=", call.text("name")),
        ("TaskQueue", "=", call.text("queue")),
        ("StartTime", ">=", time_text(call, "after")?),
        ("StartTime", "<=", time_text(call, "before")?),
    ];
    let given = conditions.into_iter().filter(|(.., value)| !value.is_empty());
    let quoted = |value: String| value.replace('\\', "\\\\").replace('\'', "\\'");
    let given = given.map(|(column, is, value)| format!("{column} {is} '{}'", quoted(value)));
    let own = Vec::from_iter(given.chain(stuck)).join(" AND ");
    Ok(match (own.as_str(), call.arguments.get("query")) {
        ("", only) | (only, "") => only.to_owned(),
        (own, query) => format!("{own} AND ({query})"),
    })
}

/// No list filter finds a part of an id.
fn has_text(call: &Call, id: &str) -> bool {
    id.to_lowercase().contains(&call.arguments.get("text").to_lowercase())
}

fn page_size(call: &Call, pager: &Pager) -> i32 {
    if call.arguments.has("text") { 500 } else { pager.page_size() }
}

async fn workflows(call: &Call, mut pager: Pager) -> Answer {
    let query = query(call, "WorkflowType")?;
    while let Some(next_page_token) = pager.wants() {
        let (namespace, page_size, query) =
            (call.namespace(), page_size(call, &pager), query.clone());
        let page = call
            .ask(ListWorkflowExecutionsRequest { namespace, page_size, next_page_token, query })
            .await?;
        pager.count_read(page.encoded_len());
        let rows = page.executions.into_iter().filter_map(|it| {
            let state = word(it.status().as_str_name(), "WORKFLOW_EXECUTION_STATUS_");
            let execution = it.execution.filter(|it| has_text(call, &it.workflow_id))?;
            Some(object! {
                "id": name(execution.workflow_id), "run_id": name(execution.run_id),
                "name": it.r#type.map(|it| name(it.name)), "state": state,
                "queue": name(it.task_queue), "started": it.start_time, "ended": it.close_time,
            })
        });
        pager.add(rows, page.next_page_token);
    }
    Ok(pager.finish(FOUND))
}

async fn activities(call: &Call, mut pager: Pager) -> Answer {
    let query = query(call, "ActivityType")?;
    while let Some(next_page_token) = pager.wants() {
        let (namespace, page_size, query) =
            (call.namespace(), page_size(call, &pager), query.clone());
        let page = call
            .ask(ListActivityExecutionsRequest { namespace, page_size, next_page_token, query })
            .await?;
        let rows = page.executions.into_iter().filter(|it| has_text(call, &it.activity_id)).map(|it| {
            let state = word(it.status().as_str_name(), "ACTIVITY_EXECUTION_STATUS_");
            object! {
                "id": name(it.activity_id), "run_id": name(it.run_id),
                "name": it.activity_type.map(|it| name(it.name)), "state": state,
                "queue": name(it.task_queue), "started": it.schedule_time, "ended": it.close_time,
            }
        });
        pager.add(rows, page.next_page_token);
    }
    Ok(pager.finish(FOUND))
}

async fn schedules(call: &Call, mut pager: Pager) -> Answer {
    while let Some(next_page_token) = pager.wants() {
        let request = ListSchedulesRequest {
            namespace: call.namespace(),
            maximum_page_size: pager.page_size(),
            next_page_token,
            ..Default::default()
        };
        let page = call.ask(request).await?;
        let rows = page.schedules.into_iter().map(|it| {
            let info = it.info.unwrap_or_default();
            object! {
                "id": name(it.schedule_id), "starts": info.workflow_type.map(|it| name(it.name)),
                "paused": info.paused, "next": info.future_action_times.first().copied(),
            }
        });
        pager.add(rows, page.next_page_token);
    }
    Ok(pager.finish(FOUND))
}

fn job_search(call: &Call) -> Result<Search, Error> {
    let state = match call.arguments.get("state") {
        "" => JobState::Unspecified,
        "running" => JobState::Active,
        state => JobState::from_str_name(&format!("JOB_STATE_{}", state.to_uppercase()))
            .ok_or_else(|| {
                wrong_state(
                    "waiting, prioritized, delayed, waiting_children, running, completed, failed",
                )
            })?,
    };
    Ok(Search {
        text: call.text("text"),
        state: state.into(),
        name: call.text("name"),
        error: call.text("error"),
        after: time(call, "after")?.map(Timestamp::as_millisecond),
        before: time(call, "before")?.map(Timestamp::as_millisecond),
        is_brief: true,
        ..Search::default()
    })
}

/// Without a queue, it goes through all, by name. A token has the name of a queue, a line break, and the cursor in this queue.
async fn jobs(call: &Call, mut pager: Pager) -> Answer {
    let search = job_search(call)?;
    let queues = match call.arguments.get("queue") {
        "" => all_queues(call).await?,
        queue => vec![job_queue(call, queue).await?],
    };
    while let Some(token) = pager.wants() {
        let token = String::from_utf8_lossy(&token).into_owned();
        let (begin, cursor) = token.rsplit_once('\n').unwrap_or_default();
        let mut rest = queues.iter().map(|it| it.name.as_str()).filter(|it| *it >= begin);
        let Some(queue) = rest.next() else {
            pager.add([], "");
            break;
        };
        let cursor = (queue == begin && !cursor.is_empty()).then(|| cursor.to_owned());
        let search = Search { cursor, limit: pager.page_size().unsigned_abs(), ..search.clone() };
        let page = call.job_queue(queue).search(search).await?;
        let next = page.cursor.map(|cursor| format!("{queue}\n{cursor}"));
        let next = next.or_else(|| Some(format!("{}\n", rest.next()?))).unwrap_or_default();
        pager.add(page.jobs.into_iter().map(|job| job_row(queue, job)), next);
    }
    Ok(pager.finish(FOUND))
}

fn job_row(queue: &str, job: Job) -> Json {
    let state = word(job.state().as_str_name(), "JOB_STATE_");
    object! {
        "id": name(job.id), "queue": name(queue), "name": name(job.name), "state": state,
        "attempts": job.attempts_made, "error": job.error.map(data),
        "added": millis(job.added_at), "ended": job.finished_at.map(millis),
    }
}

async fn function_runs(call: &Call, mut pager: Pager) -> Answer {
    let state = call.arguments.get("state");
    let status = match state {
        "" | "stuck" => FunctionRunStatus::Unspecified,
        _ => FunctionRunStatus::from_str_name(&format!(
            "FUNCTION_RUN_STATUS_{}",
            state.to_uppercase()
        ))
        .ok_or_else(|| wrong_state(&STATES[..5].join(", ")))?,
    };
    let filter = WorkFilter {
        is_exact_error: false,
        after: time_text(call, "after")?,
        before: time_text(call, "before")?,
        name: call.text("name"),
        error: call.text("error"),
        text: call.text("text"),
        ..WorkFilter::default()
    };
    while let Some(next_page_token) = pager.wants() {
        let request = ListFunctionRunsRequest {
            namespace: call.namespace(),
            function_id: call.text("function"),
            status: status.into(),
            page_size: pager.page_size(),
            next_page_token,
            filter: Some(filter.clone()),
            only_stuck: state == "stuck",
            ..Default::default()
        };
        let page = call.ask(request).await?;
        let rows = page.runs.into_iter().map(|run| {
            let state = word(run.status().as_str_name(), "FUNCTION_RUN_STATUS_");
            object! {
                "id": name(run.id), "function": name(run.function_id), "name": name(run.event_name),
                "state": if run.is_stuck { "stuck".into() } else { state },
                "error": data(run.error), "created": run.create_time, "ended": run.close_time,
            }
        });
        pager.add(rows, page.next_page_token);
    }
    Ok(pager.finish(FOUND))
}

async fn events(call: &Call, mut pager: Pager) -> Answer {
    let (after, before) = (time_text(call, "after")?, time_text(call, "before")?);
    while let Some(token) = pager.wants() {
        let received_before = proto::Timestamp::decode(token).ok().filter(|it| it.seconds > 0);
        let request = ListEventsRequest {
            namespace: call.namespace(),
            name: call.text("name"),
            contains: call.text("text"),
            after: after.clone(),
            before: if received_before.is_some() { String::new() } else { before.clone() },
            received_before,
            page_size: pager.page_size().min(100),
            ..Default::default()
        };
        let page = call.ask(request).await?;
        let rows = page.events.into_iter().map(|event| {
            object! {
                "id": name(event.id), "name": name(event.name), "own_id": name(event.own_id),
                "received": event.receive_time, "receivers": event.outcomes.len(),
            }
        });
        pager.add(rows, page.next_before.map(|it| it.encode_to_vec()).unwrap_or_default());
    }
    Ok(pager.finish(FOUND))
}

/// The server takes a queue that does not exist for an empty one. A mistyped name must not look like "nothing matches".
pub(super) async fn job_queue(call: &Call, queue: &str) -> Result<Queue, Error> {
    let found = call.job_queue(queue).describe().await?;
    let hint = ". search with the kind job_queue lists all.".into();
    match found.exists {
        true => Ok(Queue { name: queue.to_owned(), ..found }),
        false => Err(Error::said(["There is no job queue ".into(), name(queue), hint])),
    }
}

pub(super) fn job_queue_row(queue: &Queue) -> Json {
    object! { "id": name(&queue.name), "paused": queue.paused.then_some(true) }
        .and(queue.counts.as_ref().map(shown).into())
}

pub(super) fn task_queue_row(queue: &TaskQueue) -> Json {
    object! {
        "id": name(&queue.name), "of": word(queue.task_queue_type().as_str_name(), "TASK_QUEUE_TYPE_"),
        "workers": queue.connected_worker_count, "backlog": queue.backlog_count,
        "oldest_waits": queue.backlog_age.filter(|_| queue.backlog_count > 0),
    }
}

pub(super) fn function_row(function: &Function) -> Json {
    object! {
        "id": name(&function.id), "paused": function.is_paused.then_some(true),
        "triggers": Json::from_iter(function.triggers.iter().take(3).map(name)),
        "running": function.running_count, "stuck": function.stuck_count,
        "completed": function.completed_count, "failed": function.failed_count,
    }
}
