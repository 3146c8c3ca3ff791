//! The runs of a workflow's stream: where it begins, and whether an offset is still part of it.

use std::sync::Arc;

use engine::Namespace;
use engine::streams::{Reason, refusal};
use engine::values::ids::EventId;
use engine::workflows::workflow_stream::{Head, Offset};
use node::shard::{HistoryCursor, HistoryPage, HistoryRequest};
use prost::Message as _;
use proto::steadfast::api::v1 as own;
use proto::temporal::api::history::v1::{History, HistoryEvent};
use tonic::Code;
use uuid::Uuid;

use crate::{Frontend, WireError, validate};

/// How many resets in a row a reader follows.
const RESETS_MAX: usize = 100;

#[derive(Clone)]
pub(super) struct Chain {
    pub(super) frontend: Arc<Frontend>,
    pub(super) namespace: Arc<Namespace>,
    pub(super) workflow_id: Arc<str>,
    /// The run that the address names.
    named: Option<Uuid>,
}

impl Chain {
    pub(super) fn new(
        frontend: &Arc<Frontend>,
        namespace: &Arc<Namespace>,
        address: &own::StreamAddress,
    ) -> Result<Self, WireError> {
        Ok(Self {
            frontend: Arc::clone(frontend),
            namespace: Arc::clone(namespace),
            workflow_id: address.workflow_id.as_str().into(),
            named: validate::run_id(&address.run_id, "Invalid RunId.")?,
        })
    }

    /// `None` if there is no such run.
    pub(super) async fn head(&self, run_id: Option<Uuid>) -> Result<Option<Head>, WireError> {
        let (shards, id) = (&self.frontend.node.shards, Arc::clone(&self.workflow_id));
        match shards.read(&self.namespace, id, run_id, Head::of).await.map_err(WireError::from) {
            Err(error) if error.code == Code::NotFound => Ok(None),
            head => head.map(Some),
        }
    }

    /// The run that the address names, or else the current one.
    pub(super) async fn addressed(&self) -> Result<Head, WireError> {
        self.head(self.named).await?.ok_or_else(|| {
            let run = self.named.map(|run| format!(" with the run {run}")).unwrap_or_default();
            let message = format!("there is no workflow {:?}{run}", self.workflow_id);
            refusal(Reason::NoOwner, message).into()
        })
    }

    /// Where a read from the beginning starts. If the first run has expired, the current one has what the library has kept.
    pub(super) async fn first(&self) -> Result<Head, WireError> {
        let addressed = self.addressed().await?;
        if self.named.is_some() || addressed.first_run == addressed.run.id {
            return Ok(addressed);
        }
        Ok(self.enter(addressed.first_run).await?.unwrap_or(addressed))
    }

    /// The run that has the end of the stream.
    pub(super) async fn last(&self) -> Result<Head, WireError> {
        let addressed = self.addressed().await?;
        if self.named.is_none() || addressed.successor.is_none() {
            return Ok(addressed);
        }
        let current = self.head(None).await?;
        Ok(current.filter(|current| current.first_run == addressed.first_run).unwrap_or(addressed))
    }

    /// The run that follows on another one.
    pub(super) async fn next(&self, run_id: Uuid) -> Result<Head, WireError> {
        let expired = || gone(format!("the run {run_id}, which has the next messages, is deleted"));
        self.enter(run_id).await?.ok_or_else(expired)
    }

    /// This run, or the one that resets have opened in its place.
    async fn enter(&self, run_id: Uuid) -> Result<Option<Head>, WireError> {
        let mut head = self.head(Some(run_id)).await?;
        for _ in 0..RESETS_MAX {
            let Some(replacement) = head.and_then(|head| head.reset_to) else { break };
            head = self.head(Some(replacement)).await?;
        }
        Ok(head)
    }

    /// The run of an offset, if that is one of this stream.
    pub(super) async fn of(&self, offset: &Offset) -> Result<Head, WireError> {
        let (addressed, run_id) = (self.addressed().await?, offset.run.id);
        let head = match addressed.run.id == run_id {
            true => Some(addressed),
            false => self.head(Some(run_id)).await?,
        };
        match head.filter(|head| head.run == offset.run) {
            Some(head) if head.first_run == addressed.first_run => Ok(head),
            Some(_) => Err(gone(format!(
                "the offset is one of another workflow with this id; to read on in that one, name its run {run_id}"
            ))),
            None => Err(gone("the run of the offset is deleted, or is one of another workflow")),
        }
    }

    /// Whether an open run is part of the stream for sure. It is the current one, so no other run must be read.
    pub(super) fn surely_has(&self, head: &Head) -> bool {
        head.is_open
            && self.named.is_none_or(|named| named == head.run.id || named == head.first_run)
    }

    /// Refuses a run that a reset has taken out of the stream, unless the address names it.
    pub(super) fn check_reset(&self, head: &Head) -> Result<(), WireError> {
        if !head.is_replaced || self.named == Some(head.run.id) {
            return Ok(());
        }
        Err(gone(format!(
            "the workflow has been reset, and the run {} is no longer part of its stream; read from the beginning, or name a run",
            head.run.id
        )))
    }

    /// A page of a run's history from this record and event on, without the large inputs of activities.
    pub(super) async fn history(
        &self,
        run_id: Uuid,
        (seq, event_id): (u64, EventId),
        page_size: usize,
    ) -> Result<Events, WireError> {
        let from = Some(HistoryCursor { run_id, seq, event_id });
        let request = HistoryRequest { from, page_size, lean: true, ..HistoryRequest::default() };
        let (shards, id) = (&self.frontend.node.shards, Arc::clone(&self.workflow_id));
        let HistoryPage { fragments, next, more, .. } =
            shards.history(&self.namespace, id, request).await?;
        let mut history = History::default();
        for fragment in fragments {
            let damaged = |error| WireError::internal(format!("stored history: {error}"));
            history.merge(fragment).map_err(damaged)?;
        }
        Ok(Events { events: history.events, next: more.then_some((next.seq, next.event_id)) })
    }
}

pub(super) struct Events {
    pub(super) events: Vec<HistoryEvent>,
    /// Where the next page begins, if there is one.
    pub(super) next: Option<(u64, EventId)>,
}

fn gone(message: impl Into<String>) -> WireError {
    refusal(Reason::OffsetGone, message).into()
}
