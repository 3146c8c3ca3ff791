//! The task that deletes streams: it checks each one when its deadline has come, or when a caller has deleted its owner.

use std::sync::Arc;

use engine::Namespace;
use engine::execution::Kind;
use engine::jobs::api::{Outcome, operation, outcome};
use engine::streams::{Address, Input, Owner, job_key, queue_key};
use futures_util::{StreamExt as _, stream};
use store::{Column, Comparison, ExecutionKey, Filter, Value};
use tokio::sync::{Notify, Semaphore, mpsc};
use uuid::Uuid;

use super::hash_slot::slot_of;
use super::shards::Shards;
use super::streams::NO_ENTRIES;
use super::{CallError, NamespaceById};
use crate::formats::Formats;
use crate::visibility::{kind_is, text_is};

/// Further checks are dropped. Each stream has recorded its next one.
const WAITING_MAX: usize = 16 << 10;
const AT_A_TIME: usize = 8;
/// How many readers may read their jobs from the store at a time.
const JOB_WATCHES_MAX: usize = 4;
/// Readers that wait for different streams rarely share one of so many signals.
const CREATIONS: usize = 1024;

pub(super) enum StreamCheck {
    One(ExecutionKey),
    /// Those of a namespace's rows.
    All(Uuid, Box<Filter>),
}

pub(super) struct StreamChecks {
    /// The task ends with the shards, which have the other senders.
    to: mpsc::WeakSender<StreamCheck>,
    formats: Formats,
    creations: Vec<Notify>,
    pub(super) job_watches: Semaphore,
}

/// An operation that may remove jobs.
pub(super) enum Removal {
    Job(String),
    /// Its outcome has the ids.
    Some(String),
    Queue(String),
}

impl StreamChecks {
    pub(super) fn new(
        formats: Formats,
    ) -> (Self, mpsc::Sender<StreamCheck>, mpsc::Receiver<StreamCheck>) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        let creations = std::iter::repeat_with(Notify::new).take(CREATIONS).collect();
        let job_watches = Semaphore::new(JOB_WATCHES_MAX);
        (Self { to: sender.downgrade(), formats, creations, job_watches }, sender, receiver)
    }

    /// Tells those who wait that the stream with this id may have been created.
    pub(super) fn creation(&self, id: &str) -> &Notify {
        &self.creations[usize::from(slot_of(Uuid::nil(), id)) % CREATIONS]
    }

    /// A caller has deleted a run.
    pub(super) fn deleted(&self, namespace: Uuid, kind: Kind, id: &str) {
        if let Some(key) = Address::execution_key(kind, id) {
            self.check_all(namespace, text_is(Column::ParentWorkflowId, key));
        }
    }

    pub(super) fn removed(&self, namespace: Uuid, removal: Removal, outcome: &Outcome) {
        let Some(outcome::Kind::Changed(changed)) = &outcome.kind else { return };
        let filter = match removal {
            Removal::Job(key) => text_is(Column::ParentWorkflowId, key),
            Removal::Queue(key) => text_is(Column::RootWorkflowId, key),
            Removal::Some(queue) => {
                for ids in changed.ids.chunks(100) {
                    let values = ids.iter().map(|id| Value::Text(job_key(&queue, id))).collect();
                    self.check_all(namespace, Filter::In { column: Column::ParentWorkflowId, values });
                }
                return;
            }
        };
        self.check_all(namespace, filter);
    }

    fn check_all(&self, namespace: Uuid, filter: Filter) {
        // Until the formats are raised, there is no stream.
        if let Some(to) = self.to.upgrade().filter(|_| self.formats.is_raised()) {
            let filter = Filter::And(vec![kind_is(Kind::Stream), filter]);
            drop(to.try_send(StreamCheck::All(namespace, Box::new(filter))));
        }
    }
}

impl Removal {
    pub(super) fn of(queue: &str, operation: &operation::Kind) -> Option<Self> {
        match operation {
            operation::Kind::Remove(job) => Some(Self::Job(job_key(queue, &job.id))),
            operation::Kind::Clean(_) => Some(Self::Some(queue.to_owned())),
            operation::Kind::Obliterate(_) => Some(Self::Queue(queue_key(queue))),
            _ => None,
        }
    }
}

/// The index rows of the streams of an owner. Without `owner`, also those of others with its id.
pub(super) fn streams_of(address: &Address, owner: Option<&Owner>) -> Filter {
    let key = text_is(Column::ParentWorkflowId, address.owner_key().unwrap_or_default());
    let incarnation = owner.map(|owner| Filter::Compare {
        column: Column::ParentRunId,
        op: Comparison::Eq,
        value: Value::Uuid(owner.incarnation()),
    });
    Filter::And([kind_is(Kind::Stream), key].into_iter().chain(incarnation).collect())
}

impl Shards {
    pub(super) async fn check_streams(
        self,
        mut checks: mpsc::Receiver<StreamCheck>,
        namespaces: Arc<dyn NamespaceById>,
    ) {
        let (shards, namespaces) = (&self, &*namespaces);
        let checks = stream::poll_fn(move |context| checks.poll_recv(context));
        let carry_out = |check| async move {
            if let Err(error) = shards.carry_out_check(check, namespaces).await {
                tracing::debug!(%error, "a stream is checked later");
            }
        };
        checks.for_each_concurrent(AT_A_TIME, carry_out).await;
    }

    async fn carry_out_check(
        &self,
        check: StreamCheck,
        namespaces: &dyn NamespaceById,
    ) -> Result<(), CallError> {
        const PAGE: usize = 256;
        let (id, filter) = match check {
            StreamCheck::One(key) => return self.check_stream(&key, namespaces).await,
            StreamCheck::All(id, filter) => (id, filter),
        };
        let mut after = None;
        loop {
            let page = self.store().list(id, &filter, &[], after.as_deref(), PAGE).await?;
            // One after the other, so that other commits get between their deletions.
            for (key, _) in page.rows {
                self.check_stream(&key, namespaces).await?;
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    async fn check_stream(
        &self,
        key: &ExecutionKey,
        namespaces: &dyn NamespaceById,
    ) -> Result<(), CallError> {
        let known = || namespaces.namespace_by_id(key.namespace).known();
        let Some(namespace) = known() else { return Ok(()) };
        let Some(view) = self.view(&namespace, &key.id, Some(key.run_id), NO_ENTRIES).await? else {
            return Ok(());
        };
        // A deletion cannot be undone, so it waits while the clock is in doubt.
        let is_certain = |namespace: &Namespace| {
            let (time, expiry) = (self.clock().read(), view.expiry(namespace.retention));
            expiry.is_some_and(|it| time.certain_at(it.since, it.after, Default::default()) <= time.time())
        };
        if !is_certain(&namespace) {
            return self.settled(&namespace, Some(view), NO_ENTRIES).await.map(drop);
        }
        if view.follows_retention() {
            // Another node may have made the retention longer.
            namespaces.refresh().await?;
        }
        if let Some(namespace) = known().filter(|namespace| is_certain(namespace)) {
            self.step_stream(&namespace, &view, Input::Expire).await?;
        }
        Ok(())
    }
}
