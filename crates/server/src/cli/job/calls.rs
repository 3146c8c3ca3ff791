//! Sends operations on job queues.

use proto::steadfast::api::v1::{ChangeJobsRequest, ReadJobsRequest};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{
    Batch, JobState, ListPage, Nothing, Operation, Outcome, Queue, outcome,
};

use crate::cli::missing::did_you_mean;
use crate::cli::page::printable;
use crate::cli::session::Session;
use crate::config::job_command::State;

/// Something with the name of its queue.
pub(super) struct InQueue<T>(pub String, pub T);

/// Reads, and takes the outcome out of this variant.
macro_rules! read {
    ($session:expr, $queue:expr, $kind:expr => $outcome:ident) => {
        match $crate::cli::job::calls::read_any($session, $queue, $kind).await? {
            proto::steadfast::jobs::v1::outcome::Kind::$outcome(found) => found,
            _ => Default::default(),
        }
    };
}
pub(super) use read;

fn batch(queue: &str, kinds: Vec<Kind>) -> Option<Batch> {
    let operation =
        |kind| Operation { queue: queue.to_owned(), kind: Some(kind), ..Operation::default() };
    Some(Batch { operations: kinds.into_iter().map(operation).collect(), ..Batch::default() })
}

fn unless_refused(outcome: Outcome) -> Result<outcome::Kind, String> {
    match outcome.kind {
        Some(outcome::Kind::Refusal(refusal)) => Err(printable(&refusal.message)),
        kind => Ok(kind.unwrap_or(outcome::Kind::Done(Nothing {}))),
    }
}

pub(super) async fn read_any(
    session: &Session<'_>,
    queue: &str,
    kind: Kind,
) -> Result<outcome::Kind, String> {
    let request =
        ReadJobsRequest { namespace: session.namespace.clone(), batch: batch(queue, vec![kind]) };
    unless_refused(session.call(request).await?.outcomes.pop().unwrap_or_default())
}

/// The outcome of each operation.
pub(super) async fn change(
    session: &Session<'_>,
    queue: &str,
    kinds: Vec<Kind>,
) -> Result<Vec<Result<outcome::Kind, String>>, String> {
    let request =
        ChangeJobsRequest { namespace: session.namespace.clone(), batch: batch(queue, kinds) };
    Ok(session.call(request).await?.outcomes.into_iter().map(unless_refused).collect())
}

/// By name.
pub(in crate::cli) async fn all_queues(session: &Session<'_>) -> Result<Vec<Queue>, String> {
    let (mut queues, mut cursor) = (Vec::new(), None);
    loop {
        let page = read!(session, "", Kind::Queues(ListPage { cursor }) => Queues);
        queues.extend(page.queues);
        cursor = page.cursor;
        if cursor.is_none() {
            queues.sort_by(|one, other| one.name.cmp(&other.name));
            return Ok(queues);
        }
    }
}

/// The server takes a queue that does not exist for an empty one. A mistyped name must not look like "nothing matches".
pub(super) async fn existing(session: &Session<'_>, name: &str) -> Result<Queue, String> {
    let queue = read!(session, name, Kind::Describe(Nothing {}) => Queue);
    if queue.exists {
        return Ok(Queue { name: name.to_owned(), ..queue });
    }
    let all = all_queues(session).await?;
    let meant = did_you_mean(name, all.iter().map(|queue| queue.name.as_str()));
    let hint = meant.unwrap_or_else(|| "steadfast job queues lists all".to_owned());
    let namespace = &session.namespace;
    Err(printable(&format!("there is no job queue {name} in the namespace {namespace}; {hint}")))
}

pub(super) async fn one_or_all(
    session: &Session<'_>,
    name: Option<&str>,
) -> Result<Vec<Queue>, String> {
    match name {
        Some(name) => Ok(vec![existing(session, name).await?]),
        None => all_queues(session).await,
    }
}

/// Each state once.
pub(super) fn states_of(states: &[State]) -> Vec<JobState> {
    let of_one = |state: &State| match state {
        State::Waiting => vec![JobState::Waiting, JobState::Prioritized],
        State::Prioritized => vec![JobState::Prioritized],
        State::Delayed => vec![JobState::Delayed],
        State::WaitingChildren => vec![JobState::WaitingChildren],
        State::Active => vec![JobState::Active],
        State::Completed => vec![JobState::Completed],
        State::Failed => vec![JobState::Failed],
    };
    let mut states = Vec::from_iter(states.iter().flat_map(of_one));
    states.sort();
    states.dedup();
    states
}
