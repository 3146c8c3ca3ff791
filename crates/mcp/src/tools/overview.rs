//! `overview`: who calls, which namespaces there are, and what one of them has.

use client::jobs::all_queues;
use proto::steadfast::api::v1::{
    DescribeServerRequest, ListFunctionsRequest, ListProblemsRequest, ListTaskQueuesRequest,
};
use proto::temporal::api::workflowservice::v1::ListNamespacesRequest;

use super::{Effect, NAMESPACE, Tool, search};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::{Json, data, name, object};
use crate::message::shown;

pub(super) const TOOL: Tool = Tool {
    name: "overview",
    title: "Overview",
    description: "Your roles, the namespaces that you may read, and for one of them: how much runs and is stuck, and its task \
                  queues, job queues and functions.",
    effect: Effect::Reads,
    parameters: &[NAMESPACE],
    required: &[],
    run: |call| Box::pin(overview(call)),
};

const NAMESPACES_MAX: i32 = 200;
/// Of each kind. `search` lists all.
const ROWS_MAX: usize = 15;

async fn overview(call: &Call) -> Answer {
    let request = ListNamespacesRequest { page_size: NAMESPACES_MAX, ..Default::default() };
    let listed = call.ask(request).await?;
    let infos = listed.namespaces.into_iter().filter_map(|it| it.namespace_info);
    let actions = match call.writes.are_allowed {
        true => "allowed, as far as your roles go".to_owned(),
        false => format!("off; they need `{}`", call.writes.command),
    };
    let roles = Json::from_iter(call.caller.grants.iter().take(ROWS_MAX).map(shown));
    let caller = object! { "name": name(&call.caller.principal), "roles": roles };
    let general = object! {
        "caller": call.caller.access_control.then_some(caller),
        "actions": Json::Own(actions),
        "server": server(call).await?,
        "namespaces": Json::from_iter(infos.map(|info| name(info.name))),
        "has_more_namespaces": (!listed.next_page_token.is_empty()).then_some(true),
    };
    // The list of the namespaces is what helps a caller who has named a wrong one.
    match work(call).await {
        Ok(work) => Ok(general.and(work)),
        Err(Error(why)) if !call.arguments.has(NAMESPACE.0) => {
            Ok(general.and(object! { "this_namespace": why }))
        }
        Err(error) => Err(error.and(general)),
    }
}

async fn server(call: &Call) -> Answer {
    if !call.may_read_server() {
        return Ok(Json::Absent);
    }
    let server = call.ask(DescribeServerRequest {}).await?;
    Ok(object! {
        "version": name(server.version), "started": server.start_time,
        "takes_work": server.fault.is_empty(), "fault": data(server.fault),
    })
}

async fn work(call: &Call) -> Answer {
    let namespace = call.namespace();
    let found = call.ask(ListProblemsRequest { namespace, accept_old: false }).await?;
    let request = ListTaskQueuesRequest { namespace: call.namespace(), ..Default::default() };
    let task_queues = call.ask(request).await?.task_queues;
    let job_queues = all_queues(call).await?;
    let request = ListFunctionsRequest { namespace: call.namespace(), includes_counts: true };
    let functions = call.ask(request).await?.functions;
    Ok(object! {
        "problems": found.problems.len(),
        "workflows": object! { "running": found.running_count, "stuck": found.stuck_count },
        "function_runs": object! {
            "running": found.running_function_count, "stuck": found.stuck_function_count,
        },
        "task_queues": first(&task_queues, search::task_queue_row),
        "job_queues": first(&job_queues, search::job_queue_row),
        "functions": first(&functions, search::function_row),
    })
}

fn first<T>(all: &[T], row: fn(&T) -> Json) -> Json {
    let rest = all.len().checked_sub(ROWS_MAX).filter(|rest| *rest > 0);
    let rest = rest.map(|rest| Json::Own(format!("{rest} more; search with a kind lists all")));
    all.iter().take(ROWS_MAX).map(row).chain(rest).collect()
}
