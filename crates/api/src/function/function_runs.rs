//! ListFunctionRuns, DescribeFunctionRun, CancelFunctionRun, RerunFunction and SignalFunctionRun.

use std::sync::Arc;

use engine::events::event_bus::{Request, read};
use engine::events::function_run::answer::RESULT_MAX;
use engine::events::function_run::endpoint::SCHEMES;
use engine::events::function_run::{Input, State};
use engine::events::functions::id_bits;
use engine::events::functions::json::well_formed;
use engine::execution::Kind;
use engine::explain::Surroundings;
use engine::values::time::Timestamp;
use engine::{Namespace, explain};
use node::visibility::{self, kind_is, text_is};
use prost::Message as _;
use proto::Request as _;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::Explanation;
use store::{Column, Comparison, ExecutionKey, Filter, Row, Value};
use uuid::Uuid;

use super::ask_bus;
use crate::{Call, Frontend, WireError, validate};

/// The run id to ask a shard for: none, because an id has only one run. That of a durable endpoint does not follow from its id.
pub(super) fn run_id(id: &str) -> Result<Option<Uuid>, WireError> {
    id_bits(id).map(|_| None).ok_or_else(|| {
        WireError::not_found("There is no such function run. Its id must be a ULID.")
    })
}

/// Matches the runs of durable endpoints. Their app is an origin.
pub(super) fn of_endpoints() -> Filter {
    let begins =
        |scheme: &str| Filter::StartsWith { column: Column::TaskQueue, prefix: scheme.to_owned() };
    Filter::Or(SCHEMES.map(begins).into())
}

async fn read<T: Send + 'static>(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    id: &str,
    look: fn(&State) -> T,
) -> Result<T, WireError> {
    let seen = frontend.node.shards.read_execution(
        namespace,
        Kind::FunctionRun,
        id,
        run_id(id)?,
        move |state| state.function_run().map(look),
    );
    seen.await?.ok_or_else(|| WireError::internal("the execution is of another kind"))
}

pub(crate) async fn list(
    Call { frontend, request, namespace, .. }: Call<own::ListFunctionRunsRequest>,
) -> Result<own::ListFunctionRunsResponse, WireError> {
    let of_function = Some(request.function_id.clone())
        .filter(|id| !id.is_empty())
        .map(|id| text_is(Column::WorkflowType, id));
    let of_status = (request.status != 0).then(|| Filter::Compare {
        column: Column::Status,
        op: Comparison::Eq,
        value: Value::Int(request.status.into()),
    });
    let filter = Filter::And(
        [kind_is(Kind::FunctionRun)]
            .into_iter()
            .chain(of_function)
            .chain(of_status)
            .chain(request.only_endpoints.then(of_endpoints))
            .collect(),
    );
    let show = |key: &ExecutionKey, row: Row| own::FunctionRun {
        id: key.id.to_string(),
        function_id: row.workflow_type.to_string(),
        app: row.task_queue.to_string(),
        status: row.status,
        create_time: Some(Timestamp(row.start_time).to_proto()),
        close_time: row.close_time.map(|time| Timestamp(time).to_proto()),
        ..own::FunctionRun::default()
    };
    let (runs, next_page_token) = visibility::list(
        frontend.node.store.as_ref(),
        namespace.id,
        &request,
        (&filter, &[]),
        show,
    )
    .await?;
    Ok(own::ListFunctionRunsResponse { runs, next_page_token })
}

pub(crate) async fn describe(
    Call { frontend, request, namespace, .. }: Call<own::DescribeFunctionRunRequest>,
) -> Result<own::DescribeFunctionRunResponse, WireError> {
    Ok(own::DescribeFunctionRunResponse {
        run: Some(read(&frontend, &namespace, &request.function_run_id, State::describe).await?),
    })
}

/// For ExplainExecution. Only the node that has the run knows whether it can reach the app.
pub(crate) async fn explain(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    id: &str,
    around: &Surroundings,
) -> Result<Explanation, WireError> {
    let (run, node) =
        (read(frontend, namespace, id, explain::FunctionRun::of).await?, &frontend.node);
    let catalog = node.functions.apps.catalogs.of(namespace.id);
    let line = match run.waiting_claim() {
        Some(claim) => {
            node.shards.read_bus(namespace, |found| read::line(id, claim, &catalog, found)).await?
        }
        None => None,
    };
    let outage = node.functions.outages.why(namespace.id, &run.app, &run.function_id);
    Ok(explain::function_run(&run, line.as_ref(), outage.as_deref(), around))
}

pub(crate) async fn cancel(
    Call { frontend, request, namespace, metadata }: Call<own::CancelFunctionRunRequest>,
) -> Result<own::CancelFunctionRunResponse, WireError> {
    let own::CancelFunctionRunRequest { function_run_id: id, reason, .. } = request;
    validate::length(&reason, &frontend.limits, "The reason is too long.")?;
    let reason = if reason.is_empty() { format!("by {}", metadata.principal.name) } else { reason };
    frontend.node.shards.step(&namespace, &*id, run_id(&id)?, Input::Cancel(reason)).await?;
    Ok(own::CancelFunctionRunResponse {})
}

pub(crate) async fn rerun(
    Call { frontend, request, namespace, .. }: Call<own::RerunFunctionRequest>,
) -> Result<own::RerunFunctionResponse, WireError> {
    // The run and the bus may be on different nodes, and a call can only go on to one.
    let describe = own::DescribeFunctionRunRequest {
        namespace: request.namespace,
        function_run_id: request.function_run_id,
    };
    let described = frontend
        .invoke_own(own::DescribeFunctionRunRequest::METHOD, describe.encode_to_vec().into())
        .await?;
    let run = own::DescribeFunctionRunResponse::decode(described)
        .map_err(WireError::internal)?
        .run
        .unwrap_or_default();
    if run.is_endpoint {
        return Err(WireError::failed_precondition(
            "Only a new request runs a durable endpoint again.",
        ));
    }
    if frontend.node.functions.apps.catalogs.of(namespace.id).function(&run.function_id).is_none() {
        return Err(WireError::failed_precondition("The app no longer has this function."));
    }
    let id = ask_bus(&frontend, &namespace, Request::rerun(run)).await?.ids.pop();
    let id = id.ok_or_else(|| {
        WireError::failed_precondition(
            "The function is a singleton, and another run has not ended.",
        )
    })?;
    Ok(own::RerunFunctionResponse { function_run_id: id })
}

pub(crate) async fn signal(
    Call { frontend, request, namespace, .. }: Call<own::SignalFunctionRunRequest>,
) -> Result<own::SignalFunctionRunResponse, WireError> {
    let data =
        if request.data_json.is_empty() { "null".into() } else { well_formed(&request.data_json) };
    if request.signal.is_empty()
        || data.len() > RESULT_MAX
        || engine::values::json_tree::parse::<serde_json::Value>(data.as_bytes()).is_err()
    {
        return Err(WireError::invalid(format!(
            "A signal needs a name, and its data must be JSON of at most {RESULT_MAX} bytes and 100,000 objects and lists."
        )));
    }
    let signal = Request::Signal { data: data.into_owned(), name: request.signal };
    Ok(own::SignalFunctionRunResponse {
        function_run_id: ask_bus(&frontend, &namespace, signal)
            .await?
            .ids
            .pop()
            .unwrap_or_default(),
    })
}
