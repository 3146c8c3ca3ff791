//! The operations of job queues, for the queue in a page's address.

use proto::steadfast::api::v1::{
    ChangeJobsRequest, ExplainExecutionRequest, Explanation, ReadJobsRequest,
};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Batch, Clients, Nothing, Operation, Queue, outcome};
use ui_kit::api::Failure;
use ui_kit::view::View;

/// The parts of a page's path.
const QUEUE: usize = 3;
pub(super) const JOB_ID: usize = 5;

/// Reads, and takes the outcome out of this variant. With `in`, it reads another queue.
macro_rules! read {
    ($view:expr, in $queue:expr, $kind:expr => $outcome:ident) => {
        match $crate::pages::job_queues::calls::read_any($view, $queue, $kind).await? {
            proto::steadfast::jobs::v1::outcome::Kind::$outcome(found) => found,
            _ => Default::default(),
        }
    };
    ($view:expr, $kind:expr => $outcome:ident) => {
        $crate::pages::job_queues::calls::read!($view, in &$crate::pages::job_queues::calls::queue_name($view), $kind => $outcome)
    };
}
pub(super) use read;

pub(super) fn queue_name(view: &View) -> String {
    view.part(QUEUE)
}

/// The address of the queue's page.
pub(super) fn queue_address(view: &View) -> String {
    view.link(["job-queues", &queue_name(view)])
}

pub(super) fn job_address(view: &View, queue: &str, id: &str) -> String {
    view.link(["job-queues", queue, "jobs", id])
}

fn batch(queue: &str, session: &str, kinds: Vec<Kind>) -> Option<Batch> {
    let operation = |(number, kind)| Operation {
        queue: queue.to_owned(),
        number,
        is_repeat: false,
        kind: Some(kind),
    };
    Some(Batch {
        operations: (1..).zip(kinds).map(operation).collect(),
        session: session.to_owned(),
        ..Batch::default()
    })
}

fn unless_refused(outcome: Option<outcome::Kind>) -> Result<outcome::Kind, Failure> {
    match outcome {
        Some(outcome::Kind::Refusal(refusal)) => {
            Err(Failure::new(Failure::FAILED_PRECONDITION, refusal.message))
        }
        outcome => Ok(outcome.unwrap_or(outcome::Kind::Done(Nothing {}))),
    }
}

pub(super) async fn read_any(
    view: &View,
    queue: &str,
    kind: Kind,
) -> Result<outcome::Kind, Failure> {
    let request =
        ReadJobsRequest { namespace: view.namespace.clone(), batch: batch(queue, "", vec![kind]) };
    unless_refused(view.call(request).await?.outcomes.pop().and_then(|outcome| outcome.kind))
}

/// The queue, and how many workers it has.
pub(super) async fn describe(view: &View) -> Result<(Queue, usize), Failure> {
    let queue: Queue = read!(view, Kind::Describe(Nothing {}) => Queue);
    Ok((queue, workers_among(&read!(view, Kind::Clients(Nothing {}) => Clients))))
}

/// A script that waits for a job has not announced itself.
pub(super) fn workers_among(Clients { clients, waiting_takes }: &Clients) -> usize {
    clients.iter().filter(|client| client.is_worker).count().max((*waiting_takes > 0).into())
}

/// Why a job does not run, or without an id, why none of the queue does.
pub(super) async fn explain(view: &View, job_id: &str) -> Option<Explanation> {
    let about = ExplainExecutionRequest {
        job_queue: queue_name(view),
        job_id: job_id.to_owned(),
        ..Default::default()
    };
    view.explain(about).await
}

/// Each operation succeeds or fails alone. With a `session`, the same changes take effect only once.
pub(super) async fn change(
    view: &View,
    session: &str,
    kinds: Vec<Kind>,
) -> Result<Vec<Result<outcome::Kind, Failure>>, Failure> {
    let request = ChangeJobsRequest {
        namespace: view.namespace.clone(),
        batch: batch(&queue_name(view), session, kinds),
    };
    Ok(view
        .call(request)
        .await?
        .outcomes
        .into_iter()
        .map(|outcome| unless_refused(outcome.kind))
        .collect())
}
