//! The metrics of one server (docs/reference/metrics.md). Names and labels are those of Temporal's server wherever they mean the same.
//!
//! Counting takes a lock of the namespace and adds to a few numbers. Nothing runs between two scrapes. What the server
//! knows anyway, such as a backlog, is not counted here: `http-port/metrics.rs` reads it at each scrape.
//!
//! - [`calls`], [`executions`], [`queues`]: what is counted in each namespace.
//! - [`table`]: counts by names that callers choose, with a limit. [`histogram`]: durations.
//! - [`process`]: what the operating system knows about the process.
//! - [`names`]: all metrics. [`exposition`]: the text format of Prometheus.
//!
//! To add a metric, give it a line in [`names`] and a row in docs/reference/metrics.md. Then count it in the module of its
//! subject, or read its value in `http-port/metrics.rs`.
//!
//! May use the engine's values.

mod calls;
mod executions;
mod exposition;
mod histogram;
mod job_queues;
pub mod names;
mod problems;
pub mod process;
mod queues;
mod recurring;
mod table;

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use base::hash::HashMap;
use base::sync::{Mutex, lock};
use clock::wall_time;
use engine::Namespace;
use engine::execution::Observation;
use engine::values::time::Timestamp;
use proto::temporal::api::enums::v1::TaskQueueType;
use tokio::time::Instant;
use uuid::Uuid;

use self::calls::Calls;
pub use self::calls::{CountedCall, Operation};
use self::executions::Executions;
pub use self::exposition::{Exposition, Labels};
pub use self::histogram::Histogram;
pub use self::job_queues::expose_job_queues;
pub use self::problems::expose_problems;
use self::queues::Queues;
pub use self::queues::queue_labels;
pub use self::recurring::RecurringGauges;
pub use self::table::{OTHER, ROWS_MAX};

/// The label of calls without a namespace, or with one that does not exist.
const UNKNOWN: &str = "_unknown_";

pub struct Metrics {
    namespaces: RwLock<HashMap<Uuid, Arc<Counts>>>,
    unknown: Arc<Counts>,
    started: Timestamp,
}

/// What is counted in one namespace. Those who count often keep it, which saves the lookup.
#[derive(Default)]
pub struct Counts {
    calls: Mutex<Calls>,
    executions: Mutex<Executions>,
    queues: Mutex<Queues>,
    /// By service and method.
    http_calls: Mutex<BTreeMap<(&'static str, &'static str), u64>>,
}

impl Metrics {
    pub fn new() -> Arc<Self> {
        let (namespaces, unknown) = Default::default();
        Arc::new(Self { namespaces, unknown, started: wall_time() })
    }

    /// Counts what a step has done. The step must be durable.
    pub fn observe(&self, namespace: Uuid, observation: &Observation) {
        self.count_in(Some(namespace), |counts| lock(&counts.executions).observe(observation));
    }

    pub fn of(&self, namespace: Uuid) -> Arc<Counts> {
        self.count_in(Some(namespace), Arc::clone)
    }

    /// The JSON API has called this service and method.
    pub fn http_call(&self, namespace: Option<Uuid>, names: (&'static str, &'static str)) {
        self.count_in(namespace, |counts| *lock(&counts.http_calls).entry(names).or_default() += 1);
    }

    /// How many calls have ended in all namespaces, and how many of them the server has failed.
    pub fn calls_and_failures(&self) -> (u64, u64) {
        let namespaces = self.namespaces.read().unwrap_or_else(PoisonError::into_inner);
        namespaces.values().chain([&self.unknown]).fold((0, 0), |sum, counts| {
            lock(&counts.calls).totals().fold(sum, |sum, its| (sum.0 + its.0, sum.1 + its.1))
        })
    }

    pub fn remove_namespace(&self, namespace: Uuid) {
        self.namespaces.write().unwrap_or_else(PoisonError::into_inner).remove(&namespace);
    }

    /// Adds what is counted in these namespaces, and the figures of the process. It reads files, so do not call it on a
    /// thread that serves requests.
    pub fn expose(&self, namespaces: &[Arc<Namespace>], out: &mut Exposition) {
        let now = Instant::now();
        self.unknown.expose_calls(&Labels::namespace(UNKNOWN), out);
        for namespace in namespaces {
            let labels = Labels::namespace(&namespace.name);
            // A namespace without counts has its zeros: Prometheus sees no increase in a counter that begins with 1.
            let counts = self.find(namespace.id).unwrap_or_default();
            counts.expose_calls(&labels, out);
            // The copies keep the locks short.
            let executions = lock(&counts.executions).swept(now);
            executions.expose(&labels, out);
            let queues = lock(&counts.queues).swept(now);
            queues.expose(&labels, out);
        }
        process::expose(self.started, out);
    }

    fn find(&self, namespace: Uuid) -> Option<Arc<Counts>> {
        self.namespaces.read().unwrap_or_else(PoisonError::into_inner).get(&namespace).cloned()
    }

    /// `count` runs under the lock of all namespaces, which saves a copy of the `Arc`. So nobody may take that lock while it
    /// holds one of [`Counts`].
    fn count_in<R>(&self, namespace: Option<Uuid>, count: impl FnOnce(&Arc<Counts>) -> R) -> R {
        let Some(namespace) = namespace else { return count(&self.unknown) };
        let all = self.namespaces.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(counts) = all.get(&namespace) {
            return count(counts);
        }
        drop(all);
        count(&self.add_namespace(namespace))
    }

    #[cold]
    fn add_namespace(&self, namespace: Uuid) -> Arc<Counts> {
        let mut all = self.namespaces.write().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(all.entry(namespace).or_default())
    }
}

impl Counts {
    /// A task has come to a queue.
    pub fn task_added(&self, queue: (TaskQueueType, &str), polled: bool) {
        lock(&self.queues).task_added(queue, polled);
    }

    /// A poll has got a task. `waited` is the time since the task was ready, if it belongs to an execution.
    pub fn poll_succeeded(&self, queue: (TaskQueueType, &str), waited: Option<Duration>) {
        lock(&self.queues).poll_succeeded(queue, waited);
    }

    /// A poll has ended without a task.
    pub fn poll_timed_out(&self, queue: (TaskQueueType, &str)) {
        lock(&self.queues).poll_timed_out(queue);
    }

    fn expose_calls(&self, namespace: &Labels, out: &mut Exposition) {
        let calls = lock(&self.calls).clone();
        calls.expose(namespace, out);
        for ((service, method), count) in lock(&self.http_calls).iter() {
            let labels = namespace.of("frontend", &format!("/{service}/{method}"));
            out.count(&names::HTTP_SERVICE_REQUESTS, &labels, *count);
        }
    }
}
