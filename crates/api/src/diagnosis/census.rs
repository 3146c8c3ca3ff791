//! The open, stuck and failed workflows of all namespaces by type, and their jobs, for the metrics. Only the store can count them, so
//! scrapes share the latest count. Without scrapes, nothing is counted.
//!
//! In a cluster only one node counts, so that a sum over all nodes is right.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::hash::HashMap;
use base::sync::{Mutex, lock};
use engine::Namespace;
use engine::execution::Kind;
use engine::jobs::api::Queue;
use engine::search::search_attributes::PROBLEM;
use engine::values::time::Timestamp;
use futures_util::future::BoxFuture;
use node::visibility::{closed_recently, count_groups, kind_is, open, stuck};
use proto::temporal::api::enums::v1::WorkflowExecutionStatus as Status;
use rpc::error::WireError;
use store::{Column, Filter, SearchAttributeType, StoreError, Value};
use telemetry::metrics::{
    Exposition, Labels, OTHER, ROWS_MAX, expose_job_queues, expose_problems, names,
};
use tokio::time::{Instant, timeout};
use uuid::Uuid;

use super::gauges::Gauges;
use crate::Frontend;
use crate::storage::is_leader;

/// A count is fresh for this many times longer than it took. So scrapes use at most a fiftieth of a core for it.
const FRESH_FOR: u32 = 50;
/// No count is fresh for longer.
const FRESH_MAX: Duration = Duration::from_secs(5 * 60);
/// A scrape waits this long for a new count. Then it takes the last one, and the next scrape gets the new one.
const COUNT_TIMEOUT: Duration = Duration::from_secs(1);
/// The problem of workflows that wait for a worker, or whose worker is gone. The store has no value for it.
const NO_WORKER: &str = "NoWorker";
/// The same for those that wait for a job which is stuck.
const JOB_STUCK: &str = "JobStuck";

#[derive(Default)]
pub(crate) struct Census {
    latest: Mutex<Arc<Counted>>,
    /// The task that counts holds this lock.
    fresh_until: Arc<tokio::sync::Mutex<Option<Instant>>>,
}

/// The latest count of each namespace.
#[derive(Default)]
pub struct Counted(HashMap<Uuid, Arc<OfNamespace>>);

struct OfNamespace {
    at: Instant,
    /// At most [`ROWS_MAX`] types, and [`OTHER`].
    types: Vec<(String, OfType)>,
    /// With the time at which they were described.
    job_queues: (Vec<Queue>, Timestamp),
    functions: Functions,
    gauges: Gauges,
}

/// For each function, its open runs and those that have failed lately.
type Functions = BTreeMap<String, [u64; 2]>;

#[derive(Default)]
struct OfType {
    open: u64,
    /// By problem.
    stuck: BTreeMap<String, u64>,
    failed: u64,
}

impl Frontend {
    /// The latest count. Counts again if it is not fresh.
    pub fn census<'a>(
        self: &'a Arc<Self>,
        namespaces: &'a [Arc<Namespace>],
    ) -> BoxFuture<'a, Arc<Counted>> {
        Box::pin(async move {
            if !is_leader(&self.node) {
                return Arc::default();
            }
            if let Ok(mut fresh_until) = Arc::clone(&self.census.fresh_until).try_lock_owned()
                && fresh_until.is_none_or(|until| until <= Instant::now())
            {
                let frontend = Arc::clone(self);
                let namespaces = namespaces.to_vec();
                let counting = tokio::spawn(async move {
                    let began = Instant::now();
                    frontend.count_namespaces(&namespaces).await;
                    *fresh_until =
                        Some(Instant::now() + (began.elapsed() * FRESH_FOR).min(FRESH_MAX));
                });
                let _ = timeout(COUNT_TIMEOUT, counting).await;
            }
            Arc::clone(&lock(&self.census.latest))
        })
    }

    async fn count_namespaces(self: &Arc<Self>, namespaces: &[Arc<Namespace>]) {
        let before = Arc::clone(&lock(&self.census.latest));
        let mut all = HashMap::default();
        for namespace in namespaces {
            let counted = match self.count_namespace(namespace).await {
                Ok(counted) => Some(Arc::new(counted)),
                Err(error) => {
                    tracing::debug!(namespace = %namespace.name, error = error.message, "workflows and jobs are not counted");
                    // Its age shows that it is old. Without it, alerts would end although nothing is better.
                    before.0.get(&namespace.id).cloned()
                }
            };
            all.extend(counted.map(|counted| (namespace.id, counted)));
        }
        *lock(&self.census.latest) = Arc::new(Counted(all));
    }

    async fn count_namespace(
        self: &Arc<Self>,
        namespace: &Arc<Namespace>,
    ) -> Result<OfNamespace, WireError> {
        let types = self.count_types(namespace.id).await?;
        let now = self.node.clock.now();
        let job_queues = (self.node.shards.all_job_queues(namespace, now).await?, now);
        let functions = self.count_functions(namespace.id).await?;
        let gauges = Gauges::read(self, namespace.id).await?;
        Ok(OfNamespace { functions, gauges, ..OfNamespace::new(types, job_queues) })
    }

    async fn count_functions(&self, namespace: Uuid) -> Result<Functions, StoreError> {
        let mut functions = Functions::new();
        let filters = [open(), closed_recently(Status::Failed, self.node.clock.now())];
        for (index, filter) in filters.into_iter().enumerate() {
            let filter = Filter::And(vec![kind_is(Kind::FunctionRun), filter]);
            for (values, count) in self.groups(namespace, &filter, &[Column::WorkflowType]).await? {
                let has_room =
                    |id: &&str| functions.len() < ROWS_MAX || functions.contains_key(*id);
                let id = text(values.first()).filter(has_room).unwrap_or(OTHER);
                functions.entry(id.to_owned()).or_default()[index] += count;
            }
        }
        Ok(functions)
    }

    async fn count_types(
        self: &Arc<Self>,
        namespace: Uuid,
    ) -> Result<HashMap<String, OfType>, StoreError> {
        let mut types = HashMap::<String, OfType>::default();
        let by_type = [Column::WorkflowType];
        let name = |values: &[Value]| text(values.first()).unwrap_or(OTHER).to_owned();
        for (values, count) in self.groups(namespace, &open(), &by_type).await? {
            types.entry(name(&values)).or_default().open += count;
        }
        // For one status, the store has an index. For both together, it would read all runs that closed in this time.
        for status in [Status::Failed, Status::TimedOut] {
            let failed = closed_recently(status, self.node.clock.now());
            for (values, count) in self.groups(namespace, &failed, &by_type).await? {
                types.entry(name(&values)).or_default().failed += count;
            }
        }
        let problem = Column::Attribute(PROBLEM.into(), SearchAttributeType::Keyword);
        let by_problem = [Column::WorkflowType, problem];
        let (found, behind_jobs) = self.unserved(namespace).stuck_and_behind_jobs().await;
        let mut parts = vec![(found.filter.clone(), NO_WORKER)];
        if let Some(behind_jobs) = behind_jobs {
            let others =
                Filter::And(vec![found.filter.clone(), Filter::Not(Box::new(behind_jobs.clone()))]);
            parts = vec![(others, NO_WORKER), (behind_jobs, JOB_STUCK)];
        }
        let mut found_count = 0;
        for (filter, unstored) in parts {
            for (values, count) in self.groups(namespace, &filter, &by_problem).await? {
                let problem = text(values.get(1)).unwrap_or(unstored).to_owned();
                *types.entry(name(&values)).or_default().stuck.entry(problem).or_default() += count;
                found_count += count;
            }
        }
        // A filter names only some thousand workflows that wait for a worker. The types of the others are not known.
        let mut unnamed = 0;
        if found.for_count().is_err() {
            let failing = self.node.store.count(namespace, &stuck(), &[]).await?;
            let failing: u64 = failing.iter().map(|(_, count)| count).sum();
            let all = failing
                + self.unserved(namespace).count(&self.node.survey()).await.workflows as u64;
            let open = types.values().map(|of_type| of_type.open).sum();
            unnamed = all.min(open).saturating_sub(found_count);
        }
        let other = types.entry(OTHER.to_owned()).or_default();
        *other.stuck.entry(NO_WORKER.to_owned()).or_default() += unnamed;
        Ok(types)
    }

    /// Counts by the values of columns. If the store refuses this many groups, there is one group without values.
    async fn groups(
        &self,
        namespace: Uuid,
        filter: &Filter,
        columns: &[Column],
    ) -> Result<Vec<(Vec<Value>, u64)>, StoreError> {
        match count_groups(&*self.node.store, namespace, filter, columns).await? {
            Some(groups) => Ok(groups),
            None => self.node.store.count(namespace, filter, &[]).await,
        }
    }
}

fn text(value: Option<&Value>) -> Option<&str> {
    match value {
        Some(Value::Text(text)) => Some(text),
        _ => None,
    }
}

impl OfNamespace {
    /// If there are too many types, those with problems keep their names.
    fn new(mut types: HashMap<String, OfType>, job_queues: (Vec<Queue>, Timestamp)) -> Self {
        let mut other = types.remove(OTHER).unwrap_or_default();
        let mut types: Vec<_> = types.into_iter().collect();
        let rank = |it: &OfType| (it.stuck.values().sum::<u64>(), it.failed, it.open);
        types.sort_unstable_by(|a, b| rank(&b.1).cmp(&rank(&a.1)).then_with(|| a.0.cmp(&b.0)));
        for (_, of_type) in types.drain(ROWS_MAX.min(types.len())..) {
            other.open += of_type.open;
            other.failed += of_type.failed;
            for (problem, count) in of_type.stuck {
                *other.stuck.entry(problem).or_default() += count;
            }
        }
        types.push((OTHER.to_owned(), other));
        types.shrink_to_fit();
        Self {
            at: Instant::now(),
            types,
            job_queues,
            functions: Functions::new(),
            gauges: Gauges::default(),
        }
    }
}

impl Counted {
    pub fn expose(&self, namespace: &Namespace, out: &mut Exposition) {
        let Some(counted) = self.0.get(&namespace.id) else { return };
        let labels = Labels::namespace(&namespace.name);
        out.at_least(&names::WORKFLOW_COUNTS_AGE, &labels, counted.at.elapsed().as_secs_f64());
        expose_job_queues(&counted.job_queues.0, counted.job_queues.1, &labels, out);
        expose_problems(&counted.gauges.problems, &labels, out);
        counted.gauges.recurring.expose(&labels, out);
        out.count(&names::FUNCTION_RUNS_STUCK, &labels, counted.gauges.stuck_function_runs);
        for (id, [open, failed]) in &counted.functions {
            let labels = labels.with("function", id);
            out.count(&names::FUNCTION_RUNS_OPEN, &labels, *open);
            out.count(&names::FUNCTION_RUNS_FAILED, &labels, *failed);
        }
        for (name, of_type) in &counted.types {
            let labels = labels.with("workflowType", name);
            out.count(&names::WORKFLOWS_OPEN, &labels, of_type.open);
            out.count(&names::WORKFLOWS_FAILED, &labels, of_type.failed);
            for (problem, count) in &of_type.stuck {
                out.count(&names::WORKFLOWS_STUCK, &labels.with("problem", problem), *count);
            }
        }
    }
}
