//! DescribeFunctionRun, CancelFunctionRun and SignalFunctionRun.

use std::sync::Arc;
use std::time::Duration;

use base::backoff::Backoff;
use engine::Namespace;
use engine::events::event_bus::read::{is_starting, lineages};
use engine::events::event_bus::{Request, Work};
use engine::events::function_run::answer::RESULT_MAX;
use engine::events::function_run::endpoint::SCHEMES;
use engine::events::function_run::{Input, State};
use engine::events::functions::id_bits;
use engine::events::functions::json::well_formed;
use engine::execution::{Execution, Kind};
use engine::values::rejection::Rejection;
use proto::steadfast::api::v1 as own;
use rpc::error::CallError;
use store::{Column, Filter};
use tokio::time::Instant;
use uuid::Uuid;

use super::{ask_bus, call};
use crate::{Call, Frontend, WireError, validate};

/// How long a call waits for a run whose start is on its way.
const START_TIMEOUT: Duration = Duration::from_secs(3);
const START_BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(200));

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

pub(super) async fn read<T: Send + 'static>(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    id: &str,
    extract: fn(&State) -> T,
) -> Result<T, WireError> {
    let run_id = run_id(id)?;
    let extract = move |state: &Execution| state.function_run().map(extract);
    let shards = &frontend.node.shards;
    let read = || shards.read_execution(namespace, Kind::FunctionRun, id, run_id, extract);
    let seen = once_started(frontend, namespace, id, read).await?;
    seen.ok_or_else(|| WireError::internal("the execution is of another kind"))
}

/// Makes a call to a run. An event or a replay names its run before the message that starts it has arrived, so a missing run may
/// only be on its way. The call then waits for it.
async fn once_started<T, F: Future<Output = Result<T, CallError>>>(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    id: &str,
    call: impl Fn() -> F,
) -> Result<T, CallError> {
    let until = Instant::now() + START_TIMEOUT;
    let mut backoff = START_BACKOFF;
    loop {
        match call().await {
            Err(CallError::Rejected(Rejection::NotFound(_))) => {}
            answer => return answer,
        }
        if !frontend.node.shards.read_bus(namespace, |found| is_starting(id, found)).await? {
            // The start may have been answered since the call.
            return call().await;
        }
        if Instant::now() >= until {
            return Err(CallError::Unavailable(
                "the run has not started yet; try again".to_owned(),
            ));
        }
        backoff.sleep().await;
    }
}

pub(crate) async fn describe(
    Call { frontend, request, namespace, .. }: Call<own::DescribeFunctionRunRequest>,
) -> Result<own::DescribeFunctionRunResponse, WireError> {
    let run = read(&frontend, &namespace, &request.function_run_id, State::describe).await?;
    let work = match request.includes_work_state {
        true => work_of(&frontend, &namespace, &run).await?,
        false => Work::default(),
    };
    Ok(own::DescribeFunctionRunResponse { run: Some(run), work_state: work.state.into() })
}

/// The work of the run's event.
pub(super) async fn work_of(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    run: &own::FunctionRun,
) -> Result<Work, WireError> {
    let runs = std::slice::from_ref(run);
    let lineages = frontend.node.shards.read_bus(namespace, |found| lineages(runs, found)).await?;
    Ok(lineages.first().map(|lineage| lineage.work(run)).unwrap_or_default())
}

/// A run, from whichever node has it.
pub(super) async fn described(
    frontend: &Arc<Frontend>,
    namespace: &Namespace,
    id: &str,
) -> Result<own::FunctionRun, WireError> {
    let request = own::DescribeFunctionRunRequest {
        namespace: namespace.name.to_string(),
        function_run_id: id.to_owned(),
        includes_work_state: false,
    };
    Ok(call(frontend, request).await?.run.unwrap_or_default())
}

pub(crate) async fn cancel(
    Call { frontend, request, namespace, metadata }: Call<own::CancelFunctionRunRequest>,
) -> Result<own::CancelFunctionRunResponse, WireError> {
    let own::CancelFunctionRunRequest { function_run_id: id, reason, .. } = request;
    validate::length(&reason, &frontend.limits, "The reason is too long.")?;
    let reason = if reason.is_empty() { format!("by {}", metadata.principal.name) } else { reason };
    let run_id = run_id(&id)?;
    let cancel =
        || frontend.node.shards.step(&namespace, &*id, run_id, Input::Cancel(reason.clone()));
    once_started(&frontend, &namespace, &id, cancel).await?;
    frontend.node.functions.drain.note_inline(namespace.id, &id, false);
    Ok(own::CancelFunctionRunResponse {})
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
