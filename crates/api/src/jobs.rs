//! ChangeJobs, ProcessJobs, PollJobs and ReadJobs: batches of operations on job queues (docs/reference/job-protocol.md#grpc).

use std::sync::Arc;
use std::time::Duration;

use access::Target;
use base::memory_budget::{Need, Urgency, Use};
use engine::execution::Kind;
use engine::jobs::Class;
use engine::jobs::api::{Batch, Clients, Events, Operation, Outcome, operation, outcome};
use engine::jobs::request::OWN_SESSION;
use engine::values::time::Timestamp;
use engine::{Namespace, jobs};
use prost::Message as _;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::JobsResponse;
use rpc::error::{CallError, WireError};
use tokio::time::sleep;

use super::recurring::removed;
use super::rule::{ATTEND_AS_WORKER, Access, USE_FAKE_CLOCK};
use super::{About, Call, Frontend, Metadata};

pub const OPERATIONS_MAX: usize = 1000;
pub const SESSION_MAX: usize = 1000;
/// The end of the year 2200, in milliseconds. Later times do not fit into a [`Timestamp`].
const NOW_MAX: i64 = 7_289_654_400_000;

type Answer = Result<JobsResponse, WireError>;

pub(crate) async fn change(
    Call { frontend, request, namespace, metadata }: Call<own::ChangeJobsRequest>,
) -> Answer {
    carry_out(&frontend, &namespace, &metadata, request.batch, &[Class::Change, Class::Process])
        .await
}

/// Only a batch that adds jobs is new work. An operator must be able to pause or to empty a queue when memory is short.
fn admit_new_jobs(
    frontend: &Frontend,
    namespace: &Namespace,
    batch: &Batch,
) -> Result<(), WireError> {
    use operation::Kind::{Add, AddMany, Relay, StageFlow};
    if batch
        .operations
        .iter()
        .any(|it| matches!(it.kind, Some(Add(_) | AddMany(_) | StageFlow(_) | Relay(_))))
    {
        let (what, urgency, namespace) = (Use::Calls, Urgency::New, Some(namespace.id));
        frontend.node.memory.budget.admit(Need {
            what,
            urgency,
            namespace,
            bytes: batch.encoded_len(),
        })?;
    }
    Ok(())
}

pub async fn process(
    Call { frontend, request, namespace, metadata }: Call<own::ProcessJobsRequest>,
) -> Answer {
    carry_out(&frontend, &namespace, &metadata, request.batch, &[Class::Process]).await
}

pub(crate) async fn poll(
    Call { frontend, request, namespace, metadata }: Call<own::PollJobsRequest>,
) -> Answer {
    until_stop(
        &frontend,
        carry_out(&frontend, &namespace, &metadata, request.batch, &[Class::Poll]),
    )
    .await
}

pub async fn read(
    Call { frontend, request, namespace, metadata }: Call<own::ReadJobsRequest>,
) -> Answer {
    until_stop(
        &frontend,
        carry_out(&frontend, &namespace, &metadata, request.batch, &[Class::Watch, Class::Read]),
    )
    .await
}

/// A call that waits must not delay the stop of the server.
async fn until_stop(frontend: &Frontend, answer: impl Future<Output = Answer>) -> Answer {
    let mut stopping = frontend.stopping.clone();
    tokio::select! {
        biased;
        answer = answer => answer,
        Ok(_) = stopping.wait_for(|stopping| *stopping) => Err(CallError::stopping().into()),
    }
}

async fn carry_out(
    frontend: &Arc<Frontend>,
    namespace: &Arc<Namespace>,
    metadata: &Metadata,
    batch: Option<Batch>,
    allowed: &[Class],
) -> Answer {
    let mut batch = batch.unwrap_or_default();
    check(&batch, allowed)?;
    admit_new_jobs(frontend, namespace, &batch)?;
    // With another time, a worker could run delayed jobs, or move a scheduler far into the future.
    if batch.now.is_some() {
        let about = About::JobQueue(&batch.operations[0].queue);
        frontend.authorize(metadata, USE_FAKE_CLOCK, Target::Namespace(namespace), &about)?;
    }
    if batch.is_of_outbox {
        metadata.expect_server("isOfOutbox")?;
    } else if batch.session.starts_with(OWN_SESSION) {
        batch.session = format!("{OWN_SESSION}{:?}{}", metadata.principal.name, batch.session);
    }
    let (shards, first) = (&frontend.node.shards, &batch.operations[0]);
    if let Some(operation::Kind::Attend(attend)) = &first.kind
        && attend.client.as_ref().is_some_and(|client| client.is_worker)
    {
        let (target, about) = (Target::Namespace(namespace), About::JobQueue(&first.queue));
        frontend.authorize(metadata, ATTEND_AS_WORKER, target, &about)?;
    }
    let now = || batch.now.map_or_else(|| frontend.node.clock.now(), Timestamp::from_millis);
    if let Some(operation::Kind::Queues(page)) = &first.kind {
        let queues = shards.job_queues(namespace, page.cursor.clone(), now()).await?;
        return Ok(JobsResponse {
            outcomes: vec![Outcome { kind: Some(outcome::Kind::Queues(queues)) }],
        });
    }
    let set = jobs::set_of(&first.queue).to_owned();
    let refusals = Vec::from_iter(
        batch
            .operations
            .iter()
            .map(|operation| jobs::validate(operation, &set, &frontend.limits).err()),
    );
    let outcomes = if refusals.iter().all(Option::is_some) {
        Vec::new()
    } else if first.kind.as_ref().map(Class::of) == Some(Class::Read) {
        let mut outcome = shards.read_jobs(namespace, &set, first, now()).await?;
        shards.confirm().await?;
        add_server_fault(frontend, first, &mut outcome).await;
        vec![outcome]
    } else if !Access::Worker.is_given(&metadata.principal, Target::Namespace(namespace))
        && !exists(frontend, namespace, &set).await?
    {
        // A reader must not create sets.
        vec![nothing_to_watch(first).await]
    } else {
        batch.payload_max = frontend.limits.blob_size_error as u64;
        let mut refusals = refusals.iter();
        batch.operations.retain(|_| refusals.next().is_some_and(Option::is_none));
        removed::keep_schedulers(frontend, namespace, &batch).await?;
        shards.submit_jobs(namespace, &set, batch).await?
    };
    let mut outcomes = outcomes.into_iter();
    let outcomes = refusals
        .into_iter()
        .filter_map(|refusal| refusal.map(Outcome::from).or_else(|| outcomes.next()));
    Ok(JobsResponse { outcomes: outcomes.collect() })
}

/// A node that stops is no fault of the server, because its clients move to another one.
async fn add_server_fault(frontend: &Frontend, operation: &Operation, outcome: &mut Outcome) {
    if let Some(operation::Kind::Describe(asked)) = &operation.kind
        && asked.checks_server
        && let Some(outcome::Kind::Queue(queue)) = &mut outcome.kind
    {
        let fault = frontend.ready().await.err().filter(|fault| *fault != node::Fault::Stopping);
        queue.server_fault = fault.map(|fault| fault.to_string());
    }
}

async fn exists(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    set: &str,
) -> Result<bool, CallError> {
    match frontend.node.shards.read_execution(namespace, Kind::QueueSet, set, None, |_| ()).await {
        Err(error) if error.is_final() => Ok(false),
        found => found.map(|()| true),
    }
}

/// The outcome of an operation of the class `Watch` in a set that does not exist.
async fn nothing_to_watch(operation: &Operation) -> Outcome {
    /// Nothing tells the call that the set has come, so its caller must ask again soon.
    const WAIT_MAX_MS: u64 = 1000;
    let mut after = None;
    match &operation.kind {
        Some(operation::Kind::Clients(_)) => {
            return Outcome { kind: Some(outcome::Kind::Clients(Clients::default())) };
        }
        Some(operation::Kind::Events(list)) => {
            sleep(Duration::from_millis(list.wait_ms.min(WAIT_MAX_MS))).await;
            after.clone_from(&list.after);
        }
        _ => {}
    }
    let last_id = after.unwrap_or_else(|| "0-0".to_owned());
    Outcome { kind: Some(outcome::Kind::Events(Events { last_id, ..Events::default() })) }
}

fn check(batch: &Batch, allowed: &[Class]) -> Result<(), WireError> {
    // Only changes share a commit. Anything else may wait, or have a large outcome.
    let max = if allowed.contains(&Class::Process) { OPERATIONS_MAX } else { 1 };
    let mut kinds = batch.operations.iter().filter_map(|operation| operation.kind.as_ref());
    let mistake = if !(1..=max).contains(&batch.operations.len()) {
        format!("a batch of this method must have from 1 to {max} operations")
    } else if !kinds.all(|kind| allowed.contains(&Class::of(kind))) {
        "an operation belongs to another method".to_owned()
    } else if batch.session.len() > SESSION_MAX {
        format!("the session has more than {SESSION_MAX} bytes")
    } else if batch.requester.is_some() {
        "only the server sets `requester`".to_owned()
    } else if batch.now.is_some_and(|now| !(0..=NOW_MAX).contains(&now)) {
        "`now` must be between the years 1970 and 2200".to_owned()
    } else {
        return Ok(());
    };
    Err(WireError::invalid(mistake))
}
