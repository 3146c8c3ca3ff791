//! What asks [`stream_checker`](super::stream_checker) for a check, and what the readers and writers of a node share.

use std::collections::BTreeMap;

use base::sync::{Mutex, lock};
use engine::execution::Kind;
use engine::jobs::api::{Outcome, operation, outcome};
use engine::streams::{Address, Owner, job_key, queue_key};
use store::{Column, Comparison, ExecutionKey, Filter, Value};
use tokio::sync::{Notify, Semaphore, mpsc};
use uuid::Uuid;

use super::hash_slot::slot_of;
use crate::formats::Formats;
use crate::visibility::{kind_is, text_is};

/// Further checks are dropped. Each stream has recorded its next one.
const WAITING_MAX: usize = 16 << 10;
/// How many readers may read their jobs from the store at a time.
const JOB_WATCHES_MAX: usize = 4;
/// Readers that wait for different streams rarely share one of so many signals.
const CREATIONS: usize = 1024;
/// How many readers may read pages from the store at a time. Each holds whole appends, however little it wants of them.
const STORE_READS_MAX: usize = 8;
const ALLOWANCES_MAX: usize = 1024;

/// The namespace, the key and the incarnation of an owner.
type OwnerKey = (Uuid, Option<String>, Uuid);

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
    pub(super) store_reads: Semaphore,
    /// How many streams each owner may create before they are counted again.
    allowances: Mutex<BTreeMap<OwnerKey, u64>>,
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
        let checks = Self {
            to: sender.downgrade(),
            formats,
            creations,
            job_watches: Semaphore::new(JOB_WATCHES_MAX),
            store_reads: Semaphore::new(STORE_READS_MAX),
            allowances: Mutex::default(),
        };
        (checks, sender, receiver)
    }

    pub(super) fn allow(&self, owner: OwnerKey, creations: u64) {
        let mut allowances = lock(&self.allowances);
        if allowances.len() >= ALLOWANCES_MAX {
            allowances.clear();
        }
        allowances.extend((creations > 0).then_some((owner, creations)));
    }

    /// Whether an owner may create one more stream without a count.
    pub(super) fn take_allowance(&self, owner: &OwnerKey) -> bool {
        let mut allowances = lock(&self.allowances);
        let Some(left) = allowances.get_mut(owner).filter(|left| **left > 0) else { return false };
        *left -= 1;
        true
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
                    self.check_all(
                        namespace,
                        Filter::In { column: Column::ParentWorkflowId, values },
                    );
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
