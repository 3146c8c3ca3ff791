//! Makes the calls for claimed rows. Each receiver keeps a receipt for a row's number, so any call may be repeated at any time.
//!
//! With each call, the receiver hears the lowest number that is still claimed for it, and drops the receipts below that.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use engine::jobs::api::operation::Kind;
use engine::jobs::api::{Batch, Operation, Outcome, Relay, outcome};
use engine::jobs::request::OWN_SESSION;
use engine::jobs::{Refusal, set_of};
use futures_util::future::{join_all, join3};
use prost::Message as _;
use proto::steadfast::api::v1::{ChangeJobsRequest, OutboxRows, SendEventsRequest};
use store::outbox::{Row, Settled};
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::request::Request;
use crate::own_call::call;
use crate::{Frontend, WireError};

/// One call has at most this many bytes of rows, unless a single row is larger.
const CALL_BYTES: usize = 1 << 20;
/// A receiver rewrites its receipts for each event and for each answer of a workflow, so these calls have fewer rows.
const CALL_ROWS: usize = 200;
/// After this time, rows for workflows wait for the next round, so that a workflow that does not answer holds no other up.
const WORKFLOW_TIME: Duration = Duration::from_millis(50);
const ANSWER_PAUSE: Duration = Duration::from_millis(2);

const NO_RECEIPT: &str = "the server may have accepted this row before, and no longer has its receipt, as after a restore of this database";

/// Rows that it does not settle stay claimed, and are delivered again.
#[derive(Default)]
pub(super) struct Delivered {
    pub(super) settled: Vec<Settled>,
    /// Why some rows could not be delivered now.
    pub(super) obstacle: Option<String>,
}

impl Delivered {
    fn settle(&mut self, number: u64, error: Option<String>) {
        self.settled.push(Settled { number, error });
    }

    /// Returns whether the outcome is final.
    fn note(&mut self, number: u64, outcome: Outcome) -> bool {
        match outcome.kind {
            Some(outcome::Kind::Pending(_)) => return false,
            Some(outcome::Kind::Refusal(it)) if it == (&Refusal::AnswerFull).into() => {
                return false;
            }
            Some(outcome::Kind::Refusal(it)) if it == (&Refusal::Confirmed).into() => {
                self.settle(number, Some(NO_RECEIPT.to_owned()));
            }
            Some(outcome::Kind::Refusal(refusal)) => self.settle(number, Some(refusal.message)),
            _ => self.settle(number, None),
        }
        true
    }

    fn blocked(self, error: WireError) -> Self {
        Self { obstacle: Some(error.message), ..self }
    }
}

pub(super) struct Delivery<'d> {
    pub(super) frontend: &'d Arc<Frontend>,
    pub(super) namespace: &'d str,
    pub(super) outbox_id: &'d str,
}

impl Delivery<'_> {
    /// `rows` are all that are claimed in a lane, in the order of their numbers.
    pub(super) async fn deliver(&self, rows: Vec<Row>) -> Delivered {
        let mut all = Delivered::default();
        let mut sets = BTreeMap::<String, Vec<Operation>>::new();
        let mut workflows = BTreeMap::<String, VecDeque<Operation>>::new();
        let mut events = Vec::new();
        let mut first_of_workflows = None;
        for row in rows {
            let number = row.number;
            match Request::of(row) {
                Ok(Request::Job(it)) => {
                    sets.entry(set_of(&it.queue).to_owned()).or_default().push(it)
                }
                Ok(Request::Workflow(id, it)) => {
                    first_of_workflows.get_or_insert(number);
                    workflows.entry(id).or_default().push_back(it);
                }
                Ok(Request::Event(json)) => events.push((number, json)),
                Err(error) => all.settle(number, Some(format!("the row is not valid: {error}"))),
            }
        }
        let jobs = join_all(sets.values().map(|operations| self.add_jobs(operations)));
        let workflows = self.tell_workflows(workflows, first_of_workflows.unwrap_or(1) - 1);
        let (jobs, workflows, events) = join3(jobs, workflows, self.send_events(&events)).await;
        for part in jobs.into_iter().chain([workflows, events]) {
            all.settled.extend(part.settled);
            all.obstacle = all.obstacle.or(part.obstacle);
        }
        all
    }

    /// The jobs of one set, in their order.
    async fn add_jobs(&self, operations: &[Operation]) -> Delivered {
        let mut delivered = Delivered::default();
        for chunk in chunks(operations, crate::jobs::OPERATIONS_MAX, Operation::encoded_len) {
            let outcomes = match self.change("jobs", chunk, operations[0].number - 1).await {
                Ok(outcomes) => outcomes,
                Err(error) => return delivered.blocked(error),
            };
            for (operation, outcome) in chunk.iter().zip(outcomes) {
                delivered.note(operation.number, outcome);
            }
        }
        delivered
    }

    /// A row waits until the workflow has answered the one before it, so that a signal cannot overtake its start.
    async fn tell_workflows(
        &self,
        workflows: BTreeMap<String, VecDeque<Operation>>,
        confirmed: u64,
    ) -> Delivered {
        let (mut delivered, end) = (Delivered::default(), Instant::now() + WORKFLOW_TIME);
        let mut lines = Vec::from_iter(workflows.into_values());
        while !lines.is_empty() && Instant::now() < end {
            lines.sort_by_key(|line| line[0].number);
            let firsts = Vec::from_iter(lines.iter().take(CALL_ROWS).map(|line| line[0].clone()));
            let chunk =
                chunks(&firsts, CALL_ROWS, Operation::encoded_len).next().unwrap_or_default();
            let outcomes = match self.change("workflows", chunk, confirmed).await {
                Ok(outcomes) => outcomes,
                Err(error) => return delivered.blocked(error),
            };
            let before = delivered.settled.len();
            for (line, outcome) in lines.iter_mut().zip(outcomes) {
                if delivered.note(line[0].number, with_workflow(&line[0], outcome)) {
                    line.pop_front();
                }
            }
            lines.retain(|line| !line.is_empty());
            if delivered.settled.len() == before {
                sleep(ANSWER_PAUSE).await;
            }
        }
        delivered
    }

    /// Each kind has a session of its own, because each has its own `confirmed`, and a job may be for the set of the workflows.
    async fn change(
        &self,
        kind: &str,
        operations: &[Operation],
        confirmed: u64,
    ) -> Result<Vec<Outcome>, WireError> {
        let batch = Batch {
            operations: operations.to_vec(),
            session: format!("{OWN_SESSION}outbox {} {kind}", self.outbox_id),
            confirmed,
            is_of_outbox: true,
            ..Batch::default()
        };
        let request =
            ChangeJobsRequest { namespace: self.namespace.to_owned(), batch: Some(batch) };
        Ok(call(self.frontend, request).await?.outcomes)
    }

    async fn send_events(&self, events: &[(u64, String)]) -> Delivered {
        let mut delivered = Delivered::default();
        let mut rest = VecDeque::from_iter(chunks(events, CALL_ROWS, |(_, json)| json.len()));
        while let Some(chunk) = rest.pop_front() {
            match (self.send(chunk, events[0].0 - 1).await, chunk) {
                (Ok(ids), _) => chunk.iter().zip(ids).for_each(|((number, _), id)| {
                    delivered.settle(*number, id.is_empty().then(|| NO_RECEIPT.to_owned()));
                }),
                (Err(error), _) if error.code != Code::InvalidArgument => {
                    return delivered.blocked(error);
                }
                (Err(error), [(number, _)]) => delivered.settle(*number, Some(error.message)),
                // One bad event refuses its whole call. A bisection finds it.
                (Err(_), _) => {
                    let (first, second) = chunk.split_at(chunk.len() / 2);
                    rest.push_front(second);
                    rest.push_front(first);
                }
            }
        }
        delivered
    }

    async fn send(
        &self,
        events: &[(u64, String)],
        confirmed: u64,
    ) -> Result<Vec<String>, WireError> {
        let (numbers, lines): (_, Vec<&str>) =
            events.iter().map(|(it, json)| (*it, &**json)).unzip();
        let request = SendEventsRequest {
            namespace: self.namespace.to_owned(),
            json: lines.join("\n"),
            outbox_rows: Some(OutboxRows { id: self.outbox_id.to_owned(), numbers, confirmed }),
            ..SendEventsRequest::default()
        };
        Ok(call(self.frontend, request).await?.ids)
    }
}

/// A workflow's refusal does not name it.
fn with_workflow(asked: &Operation, mut outcome: Outcome) -> Outcome {
    if let (Some(Kind::Relay(Relay { to: Some(to), .. })), Some(outcome::Kind::Refusal(refusal))) =
        (&asked.kind, &mut outcome.kind)
        && ![Refusal::AnswerFull, Refusal::Confirmed].iter().any(|own| *refusal == own.into())
    {
        refusal.message =
            format!("workflow {}: {}", text::cut(&to.workflow_id, 100), refusal.message);
    }
    outcome
}

/// Splits items into calls.
fn chunks<T>(
    mut items: &[T],
    count_max: usize,
    size_of: impl Fn(&T) -> usize,
) -> impl Iterator<Item = &[T]> {
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let fitting = items.iter().take(count_max).take_while(|item| {
            bytes += size_of(item);
            bytes <= CALL_BYTES
        });
        let count = fitting.count().max(1);
        items.split_off(..count)
    })
}
