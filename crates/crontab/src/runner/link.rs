//! Operations on the crontab's queue. They are repeated until the server answers, and take effect once
//! (docs/reference/job-protocol.md#sessions).

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use proto::steadfast::api::v1::{
    ChangeJobsRequest, JobsResponse, PollJobsRequest, ProcessJobsRequest, ReadJobsRequest,
};
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Batch, Operation, outcome};
use proto::temporal::api::workflowservice::v1::{
    DescribeNamespaceRequest, DescribeScheduleRequest,
};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};
use uuid::Uuid;

use crate::server::{COMMENTED_OUT, Server};

pub(super) const RETRY: Duration = Duration::from_millis(500);
const WARN_EVERY: Duration = Duration::from_secs(60);
const BATCH_OPERATIONS: usize = 200;
const BATCH_BYTES: usize = 256 << 10;

/// A session with one open call at a time.
pub(super) struct Link {
    pub server: Server,
    pub queue: String,
    session: String,
    /// That of the last operation.
    number: u64,
    /// All links of a runner share it.
    warned_at: Arc<Mutex<Option<Instant>>>,
}

pub(super) struct Answer {
    pub outcome: Option<outcome::Kind>,
    /// When the call began that has brought it.
    pub asked_at: Instant,
}

/// What the schedule of a job says about its line.
pub(super) enum LineState {
    /// Also if the server does not answer.
    Present,
    CommentedOut,
    Deleted,
}

impl Link {
    pub(super) fn new(server: Server, queue: String) -> Self {
        let session = Uuid::new_v4().to_string();
        Self { server, queue, session, number: 0, warned_at: Arc::default() }
    }

    pub(super) fn another(&self) -> Self {
        let warned_at = Arc::clone(&self.warned_at);
        Self { warned_at, ..Self::new(self.server.clone(), self.queue.clone()) }
    }

    /// Tells the queue from its namesakes on other servers, whatever address leads to it.
    pub(super) async fn queue_id(&self) -> String {
        loop {
            let namespace = self.server.namespace();
            let request = DescribeNamespaceRequest { namespace, ..Default::default() };
            match self.server.call(request).await {
                Ok(answer) => return answer.namespace_info.unwrap_or_default().id + &self.queue,
                Err(status) => self.wait_after(&status).await,
            }
        }
    }

    pub(super) async fn line_state(&self, schedule_id: String) -> LineState {
        let request = DescribeScheduleRequest { namespace: self.server.namespace(), schedule_id };
        match self.server.call(request).await.map(|it| it.schedule?.state) {
            Ok(Some(state)) if state.paused && state.notes == COMMENTED_OUT => {
                LineState::CommentedOut
            }
            Err(status) if status.code() == Code::NotFound => LineState::Deleted,
            _ => LineState::Present,
        }
    }

    pub(super) async fn call(&mut self, kind: Kind) -> Option<outcome::Kind> {
        self.call_all(vec![kind]).await.pop()?.outcome
    }

    async fn call_all(&mut self, kinds: Vec<Kind>) -> Vec<Answer> {
        let mut batch =
            Batch { session: self.session.clone(), confirmed: self.number, ..Batch::default() };
        for kind in kinds {
            self.number += 1;
            let (queue, number) = (self.queue.clone(), self.number);
            batch.operations.push(Operation { queue, number, is_repeat: false, kind: Some(kind) });
        }
        loop {
            let asked_at = Instant::now();
            match self.send(batch.clone()).await {
                Ok(JobsResponse { outcomes }) => {
                    let outcomes = outcomes.into_iter();
                    return outcomes.map(|it| Answer { outcome: it.kind, asked_at }).collect();
                }
                Err(status) => self.wait_after(&status).await,
            }
            batch.operations.iter_mut().for_each(|operation| operation.is_repeat = true);
        }
    }

    async fn send(&self, batch: Batch) -> Result<JobsResponse, Status> {
        let (server, namespace) = (&self.server, self.server.namespace());
        match batch.operations.first().and_then(|operation| operation.kind.as_ref()) {
            Some(Kind::Take(_)) => {
                server.call(PollJobsRequest { namespace, batch: Some(batch) }).await
            }
            Some(Kind::Attend(_) | Kind::Clients(_) | Kind::Get(_) | Kind::List(_)) => {
                server.call(ReadJobsRequest { namespace, batch: Some(batch) }).await
            }
            Some(Kind::Terminate(_)) => {
                server.call(ChangeJobsRequest { namespace, batch: Some(batch) }).await
            }
            _ => server.call(ProcessJobsRequest { namespace, batch: Some(batch) }).await,
        }
    }

    async fn wait_after(&self, status: &Status) {
        if self.is_time_to_warn() {
            tracing::warn!(
                "a call of the runner has failed, and is repeated: {}",
                status.message()
            );
        }
        sleep(RETRY).await;
    }

    fn is_time_to_warn(&self) -> bool {
        let mut last = self.warned_at.lock().unwrap_or_else(PoisonError::into_inner);
        let is_time = last.is_none_or(|at| at.elapsed() >= WARN_EVERY);
        if is_time {
            *last = Some(Instant::now());
        }
        is_time
    }
}

type Request = (Kind, oneshot::Sender<Answer>);

/// A link for many tasks. The operations that come during one call share the next one, in their order.
pub(super) struct Batcher(mpsc::UnboundedSender<Request>);

impl Batcher {
    pub(super) fn start(link: Link, background: &mut JoinSet<()>) -> Self {
        let (sender, requests) = mpsc::unbounded_channel();
        background.spawn(send_batches(link, requests));
        Self(sender)
    }

    /// The answer only fails to come if the runner has ended.
    pub(super) fn send(&self, kind: Kind) -> oneshot::Receiver<Answer> {
        let (caller, answer) = oneshot::channel();
        let _ = self.0.send((kind, caller));
        answer
    }
}

async fn send_batches(mut link: Link, mut requests: mpsc::UnboundedReceiver<Request>) {
    while let Some(first) = requests.recv().await {
        let (mut bytes, mut batch) = (first.0.encoded_len(), vec![first]);
        while batch.len() < BATCH_OPERATIONS
            && bytes < BATCH_BYTES
            && let Ok(next) = requests.try_recv()
        {
            bytes += next.0.encoded_len();
            batch.push(next);
        }
        let (kinds, callers): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
        let answers = link.call_all(kinds).await;
        for (caller, answer) in callers.into_iter().zip(answers) {
            let _ = caller.send(answer);
        }
    }
}
