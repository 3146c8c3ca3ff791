//! `needs_attention`: the problems of the server and of a namespace, with their remedies.

use proto::steadfast::api::v1::{
    ClusterProblem, DescribeClusterRequest, DescribeStorageRequest, ListProblemsRequest, Problem,
    RecurringKind, WorkKind,
};
use runbooks::Runbook;

use super::why::sentence;
use super::{CURSOR, Effect, NAMESPACE, Tool, runbook};
use crate::call::{Answer, Call};
use crate::error::Error;
use crate::json::{Json, data, name, object, word};
use crate::pages::Pager;
use crate::target::Target;

pub(super) const TOOL: Tool = Tool {
    name: "needs_attention",
    title: "What needs attention",
    description: "What is stuck or fails now among workflows, jobs, functions and schedules, the worst first and grouped by cause, with the \
                  runbooks' remedies. Begin here. Then pass a problem's `example` to why.",
    effect: Effect::Reads,
    parameters: &[NAMESPACE, CURSOR],
    required: &[],
    run: |call| Box::pin(needs_attention(call)),
};

/// The bytes of the remedies in a result. The tool `runbook` has the others.
const REMEDIES_MAX: usize = 10_000;

async fn needs_attention(call: &Call) -> Answer {
    let mut all = of_server(call).await?;
    let request = ListProblemsRequest { namespace: call.namespace(), accept_old: false };
    let counts = match call.ask(request).await {
        Ok(found) => {
            all.extend(found.problems.iter().map(|it| (Runbook::for_listed(it), row(it))));
            object! {
                "stuck_workflows": found.stuck_count,
                "stuck_function_runs": found.stuck_function_count, "as_of": found.search_time,
            }
        }
        // A server in trouble may be unable to count, and then its trouble is the answer.
        Err(Error(why)) if !all.is_empty() => object! { "this_namespace": why },
        Err(error) => return Err(error),
    };
    let remedies = if call.arguments.has(CURSOR.0) { Json::Absent } else { remedies(&all) };
    let head = object! { "needs_attention": !all.is_empty() }.and(counts);
    let mut pager = Pager::new(call)?;
    pager.reserve(remedies.measure(call.cut).0);
    let rows =
        all.into_iter().map(|(help, row)| row.and(object! { "runbook": help.map(Runbook::name) }));
    Ok(head.and(pager.all("problems", rows)).and(object! { "remedies": remedies }))
}

async fn of_server(call: &Call) -> Result<Vec<(Option<Runbook>, Json)>, Error> {
    if !call.may_read_server() {
        return Ok(Vec::new());
    }
    let cluster = call.ask(DescribeClusterRequest::default()).await?.problems;
    let request = DescribeStorageRequest { skip_namespaces: true, ..Default::default() };
    let storage = call.ask(request).await.unwrap_or_default().problems;
    // These texts quote databases and buckets.
    let row = |problem: &ClusterProblem| {
        object! {
            "level": if problem.is_critical { "error" } else { "warning" },
            "reason": name(&problem.reason), "summary": data(problem.summary.clone()),
            "detail": data(problem.advice.clone()), "since": problem.since,
        }
    };
    let cluster = cluster.iter().map(|it| (Some(Runbook::for_cluster(it)), row(it)));
    Ok(cluster.chain(storage.iter().map(|it| (Some(Runbook::for_storage(it)), row(it)))).collect())
}

fn row(problem: &Problem) -> Json {
    let all = object! { "kind": "workflow", "query": name(&problem.query) };
    object! {
        "level": word(problem.level().as_str_name(), "LEVEL_"),
        "reason": word(problem.reason().as_str_name(), "REASON_"),
        "summary": sentence(&problem.sentence), "detail": sentence(&problem.detail),
        "count": problem.count, "since": problem.since,
        "example": example(problem).map(|it| it.json()),
        "search": (!problem.query.is_empty()).then_some(all),
    }
}

fn example(problem: &Problem) -> Option<Target> {
    let workflow = problem.example.clone().unwrap_or_default();
    let key = problem.recurring.clone().unwrap_or_default();
    let kind = match key.kind() {
        RecurringKind::Unspecified | RecurringKind::Schedule => WorkKind::Schedule,
        RecurringKind::CronWorkflow => WorkKind::Workflow,
        RecurringKind::JobScheduler => WorkKind::JobScheduler,
        RecurringKind::CronFunction => WorkKind::Function,
    };
    let candidates = [
        Target { queue: key.job_queue, ..Target::new(kind, &key.id) },
        Target { queue: problem.job_queue.clone(), ..Target::new(WorkKind::Job, &problem.job_id) },
        Target::new(WorkKind::JobQueue, &problem.job_queue),
        Target::new(WorkKind::FunctionRun, &problem.function_run_id),
        Target::new(WorkKind::Function, &problem.function_id),
        Target {
            run_id: workflow.run_id,
            ..Target::new(WorkKind::Workflow, &workflow.workflow_id)
        },
    ];
    candidates.into_iter().find(|target| !target.id.is_empty())
}

/// What the runbooks of the worst problems say to do, by their names.
fn remedies(problems: &[(Option<Runbook>, Json)]) -> Json {
    let (mut seen, mut remedies, mut bytes) = (Vec::new(), Vec::new(), 0);
    for help in problems.iter().filter_map(|(help, _)| help.as_ref()) {
        if seen.contains(help) {
            continue;
        }
        seen.push(*help);
        let mut remedy = runbook::remedy(*help);
        bytes += remedy.len();
        if bytes > REMEDIES_MAX {
            "The tool runbook has it.".clone_into(&mut remedy);
        }
        remedies.push((help.name().into(), Json::Own(remedy)));
    }
    if remedies.is_empty() { Json::Absent } else { Json::Object(remedies) }
}
