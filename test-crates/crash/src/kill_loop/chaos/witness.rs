//! A workflow that shows what a fault does to one shard: when it accepts changes again, and whether a node tells old news of it.

use std::sync::Arc;
use std::time::Duration;

use client::{Client, is_answer};
use proto::temporal::api::workflowservice::v1::{
    DescribeWorkflowExecutionRequest, TerminateWorkflowExecutionRequest,
};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;
use workloads::api;

use super::cluster::TIMEOUT;
use crate::error::Error;
use crate::kill_loop::context::Context;

/// Between two signals.
const PAUSE: Duration = Duration::from_millis(50);
/// The events of its start. No worker takes its task, so each signal adds one more.
const FIRST_EVENTS: i64 = 2;

pub(super) struct Witness {
    context: Arc<Context>,
    pub(super) id: String,
}

/// Signals a witness again and again, and reads it on each node after each signal.
pub(super) struct Watch {
    /// When each signal was acknowledged.
    progress: watch::Receiver<Vec<Instant>>,
    stop: watch::Sender<bool>,
    task: JoinSet<()>,
    witness: Arc<Witness>,
}

impl Witness {
    pub(super) async fn start(context: &Arc<Context>, id: String) -> Result<Arc<Self>, Error> {
        context.ask(api::start("witnesses", &id, None)).await?;
        Ok(Arc::new(Self { context: Arc::clone(context), id }))
    }

    /// Signals go to `writers` in turn. Reads go to all `readers`, also to one that is frozen: it answers when it wakes up.
    pub(super) fn watch(self: &Arc<Self>, writers: Vec<Client>, readers: Vec<Client>) -> Watch {
        let ((progressed, progress), (stop, stopped)) =
            (watch::channel(Vec::new()), watch::channel(false));
        let (witness, mut task) = (Arc::clone(self), JoinSet::new());
        task.spawn(async move {
            let (mut reads, mut events) = (JoinSet::new(), FIRST_EVENTS);
            let mut signal = api::signal(&witness.id, "seen", None);
            for writer in writers.iter().cycle().take_while(|_| !*stopped.borrow()) {
                match writer.call(signal.clone()).await {
                    Ok(_) => {
                        progressed.send_modify(|times| times.push(Instant::now()));
                        witness.context.summary.acknowledged("signals to witnesses");
                        (signal, events) = (api::signal(&witness.id, "seen", None), events + 1);
                        for (node, reader) in readers.iter().cloned().enumerate() {
                            reads.spawn(Arc::clone(&witness).read(node, reader, events));
                        }
                    }
                    Err(status) if is_answer(&status) => {
                        witness.finding(&format!("signal: {status}"))
                    }
                    Err(_) => {}
                }
                sleep(PAUSE).await;
            }
            reads.join_all().await;
        });
        Watch { progress, stop, task, witness: Arc::clone(self) }
    }

    /// The read begins after the history had this many `events`.
    async fn read(self: Arc<Self>, node: usize, client: Client, events: i64) {
        let request = DescribeWorkflowExecutionRequest {
            namespace: api::NAMESPACE.to_owned(),
            execution: api::execution(&self.id, ""),
        };
        match client.call(request).await {
            Ok(answer) => {
                self.context.summary.count("reads of witnesses");
                let length = answer.workflow_execution_info.unwrap_or_default().history_length;
                if length < events {
                    self.finding(&format!(
                        "node {node} shows {length} events after {events} were acknowledged"
                    ));
                }
            }
            Err(status) if is_answer(&status) => self.finding(&format!("node {node}: {status}")),
            Err(_) => {}
        }
    }

    fn finding(&self, text: &str) {
        self.context.summary.finding(format!("{}: {text}", self.id));
    }
}

impl Watch {
    /// Waits for the first acknowledged signal, and returns its time.
    pub(super) async fn progress(&mut self) -> Result<Instant, Error> {
        self.progress_after(None).await
    }

    /// Waits for a signal that is acknowledged from now on. Returns the longest time between two signals so far.
    pub(super) async fn longest_gap(&mut self) -> Result<Duration, Error> {
        self.progress_after(Some(Instant::now())).await?;
        let times = self.progress.borrow();
        Ok(times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default())
    }

    async fn progress_after(&mut self, time: Option<Instant>) -> Result<Instant, Error> {
        let first = |times: &Vec<Instant>| times.iter().copied().find(|at| Some(*at) > time);
        let waited = timeout(TIMEOUT, self.progress.wait_for(|times| first(times).is_some())).await;
        let at = waited.ok().and_then(|times| first(&*times.ok()?));
        at.ok_or_else(|| Error::Late(format!("a signal to {}", self.witness.id)))
    }

    /// Waits for the answers to all reads, and terminates the witness.
    pub(super) async fn end(self) -> Result<(), Error> {
        self.stop.send_replace(true);
        self.task.join_all().await;
        let request = TerminateWorkflowExecutionRequest {
            namespace: api::NAMESPACE.to_owned(),
            workflow_execution: api::execution(&self.witness.id, ""),
            ..Default::default()
        };
        match self.witness.context.ask(request).await {
            // An earlier try has got through.
            Err(Error::Call { status, .. }) if status.code() == Code::NotFound => Ok(()),
            answer => answer.map(drop),
        }
    }
}
