//! Measures whether the cost of a step grows with the size of a workflow. It makes the same rounds on a new workflow,
//! on one with thousands of pending activities, and on one with a long history.
//!
//! Each round has the same calls, and the rounds follow each other. So the server's CPU per round can be compared.
//! Workflow tasks come from a sticky queue, as for the worker of an SDK.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use client::parts;
use proto::temporal::api::command::v1::Command;
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::PollWorkflowTaskQueueResponse;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::api::completion;
use crate::commands::{command, marker};
use crate::context::Context;
use crate::decide::Step;
use crate::error::Error;
use crate::meter::Phase;
use crate::script::Script;
use crate::stats::Latencies;

/// The default number of rounds.
const DEFAULT_ROUNDS: u64 = 500;
/// The default number of pending activities. It is the limit of Temporal's server.
const DEFAULT_PENDING: u64 = 2_000;
/// How many events one completion of a workflow task adds.
const MARKERS_AT_ONCE: u64 = 1_000;

/// Measures one workflow after the other.
pub(crate) async fn run(context: &Arc<Context>) -> Result<Vec<Phase>, Error> {
    let rounds = context.options.workflows.unwrap_or(DEFAULT_ROUNDS);
    let pending = context.options.size.unwrap_or(DEFAULT_PENDING);
    let events = context.options.events;
    let mut phases = Vec::new();
    for (name, pending, events) in [
        (String::from("fresh"), 1, 0),
        (format!("{pending} activities"), pending, 0),
        (format!("{events} events"), 1, events),
    ] {
        // Every workflow has its own task queue, so that its pollers get only its tasks.
        let mut workflow =
            MeasuredWorkflow::open(context, &format!("{}-{pending}-{events}", context.queue));
        workflow.set_up(pending, events).await?;
        let rounds = rounds.max(1);
        phases.push(workflow.measure(Round::Signal, &name, rounds).await?);
        phases.push(workflow.measure(Round::Activity, &name, rounds).await?);
    }
    Ok(phases)
}

/// The work of one round. Both kinds end with a workflow task, which is completed.
#[derive(Clone, Copy)]
enum Round {
    Signal,
    /// A worker takes and completes an activity, and the workflow task schedules another one.
    Activity,
}

/// One workflow, with the pollers of its task queues.
struct MeasuredWorkflow {
    context: Arc<Context>,
    workflow_id: String,
    queue: String,
    sticky: Option<TaskQueue>,
    tasks: mpsc::Receiver<PollWorkflowTaskQueueResponse>,
    pollers: Vec<JoinHandle<()>>,
    next_activity: u64,
    next_signal: u64,
}

impl MeasuredWorkflow {
    fn open(context: &Arc<Context>, queue: &str) -> Self {
        let (sender, tasks) = mpsc::channel(1);
        let sticky = parts::sticky_queue(&format!("{queue}-sticky"), queue);
        let pollers = [parts::queue(queue), sticky.clone()]
            .map(|queue| tokio::spawn(poll(Arc::clone(context), queue, sender.clone())));
        Self {
            context: Arc::clone(context),
            workflow_id: String::new(),
            queue: queue.to_owned(),
            sticky,
            tasks,
            pollers: pollers.into(),
            next_activity: 0,
            next_signal: 0,
        }
    }

    /// Starts the workflow, and gives it this many pending activities and events.
    async fn set_up(&mut self, pending: u64, events: u64) -> Result<(), Error> {
        let (workflow_id, plan) = self.context.new_workflow(Script::Open { timer: false });
        self.context.client.start(&self.queue, &workflow_id, &plan).await?;
        self.workflow_id = workflow_id;
        let mut left = events;
        while left > 0 {
            let count = left.min(MARKERS_AT_ONCE);
            let token = self.next_task().await?;
            self.complete(token, (0..count).map(|_| marker()).collect(), true).await?;
            left -= count;
        }
        let token = self.next_task().await?;
        let activities = (0..pending).map(|_| self.activity()).collect();
        self.complete(token, activities, false).await
    }

    async fn measure(&mut self, round: Round, name: &str, rounds: u64) -> Result<Phase, Error> {
        // The first rounds fill the caches and create the sticky queue.
        for _ in 0..rounds.div_ceil(10) {
            self.round(round).await?;
        }
        let meter = self.context.meter()?;
        let mut latencies = Latencies::default();
        for _ in 0..rounds {
            let begun = Instant::now();
            self.round(round).await?;
            latencies.record(begun.elapsed());
        }
        let what = match round {
            Round::Signal => "signal",
            Round::Activity => "activity",
        };
        self.context.finish(meter, format!("{name}: {what}"), "round", &latencies)
    }

    async fn round(&mut self, round: Round) -> Result<(), Error> {
        let client = &self.context.client;
        let commands = match round {
            Round::Signal => {
                client.signal(&self.workflow_id, self.next_signal).await?;
                self.next_signal += 1;
                vec![]
            }
            Round::Activity => {
                let task = client.poll_activity_task(&self.queue).await?;
                if task.task_token.is_empty() {
                    return Err(Error::Unusable(String::from("no activity task came")));
                }
                client.complete_activity_task(task.task_token, task.input).await?;
                vec![self.activity()]
            }
        };
        let token = self.next_task().await?;
        self.complete(token, commands, false).await
    }

    fn activity(&mut self) -> Command {
        let step = Step::Schedule(self.next_activity);
        self.next_activity += 1;
        command(&step, &self.queue, false)
    }

    async fn next_task(&mut self) -> Result<Bytes, Error> {
        let timeout = Duration::from_secs(self.context.options.result_timeout);
        let task = tokio::time::timeout(timeout, self.tasks.recv()).await;
        match task {
            Ok(Some(task)) => Ok(task.task_token),
            Ok(None) => Err(Error::Unusable(String::from("the pollers are gone"))),
            Err(_) => {
                let what = format!("a workflow task of {}", self.workflow_id);
                Err(Error::Timeout { what, waited: timeout })
            }
        }
    }

    async fn complete(
        &self,
        token: Bytes,
        commands: Vec<Command>,
        force_new_task: bool,
    ) -> Result<(), Error> {
        let mut request = completion(token, commands, self.sticky.clone());
        request.force_create_new_workflow_task = force_new_task;
        self.context.client.complete_workflow_task(request).await.map(drop)
    }
}

impl Drop for MeasuredWorkflow {
    fn drop(&mut self) {
        for poller in &self.pollers {
            poller.abort();
        }
    }
}

async fn poll(
    context: Arc<Context>,
    queue: Option<TaskQueue>,
    tasks: mpsc::Sender<PollWorkflowTaskQueueResponse>,
) {
    loop {
        match context.client.poll_workflow_task(queue.clone()).await {
            Ok(task) if task.task_token.is_empty() => {}
            Ok(task) => {
                if tasks.send(task).await.is_err() {
                    return;
                }
            }
            Err(error) => {
                context.ledger.worker_error(&error);
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}
