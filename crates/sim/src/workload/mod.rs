//! Clients and workers (docs/internals/simulation.md#the-workload).
//!
//! - [`sdk`]: calls. [`worker`]: tasks. [`plan`]: the code of the workflows.
//! - [`shared_ids`]: requests that compete for a few workflow ids. [`probes`]: starts that show what a take-over loses.
//! - [`ledger`]: what all of them have heard. [`verify`] compares it with the histories.
//! - [`aging`]: runs that expire. [`long_pause`]: events that must not. [`cold_runs`]: the operator of a cold store, and its checks.
//! - [`accounts`], [`caching_worker`]: the workflows and workers of seeds with failovers.

mod accounts;
mod aging;
mod caching_worker;
mod cold_runs;
mod ledger;
mod long_pause;
mod plan;
mod probes;
mod sdk;
mod shared_ids;
mod verify;
mod worker;

use std::sync::Arc;

use client::parts;
use crash::api::NAMESPACE;
use proto::temporal::api::enums::v1::{EventType, WorkflowIdReusePolicy};
use proto::temporal::api::workflowservice::v1::*;
use tokio::task::JoinSet;
use tonic::Code;

pub(crate) use self::accounts::Accounts;
pub(crate) use self::aging::Aging;
use self::ledger::Ledger;
pub(crate) use self::probes::Probe;
use self::sdk::{Sdk, unexpected};
use self::shared_ids::Caller;
use crate::cluster::{Cluster, NODES};
use crate::scheduler::{self, Millis, sleep};
use crate::shared::Shared;
use crate::{chance, trace};

pub(crate) struct Workload {
    cluster: Arc<Cluster>,
    ledger: Shared<Ledger>,
    pollers: Shared<JoinSet<()>>,
}

impl Workload {
    pub(crate) fn new(cluster: Arc<Cluster>) -> Arc<Self> {
        Arc::new(Self { cluster, ledger: Shared::default(), pollers: Shared::default() })
    }

    /// Begins requests until a time. Returns when all have their answers, and all workflows have ended.
    pub(crate) async fn run(self: Arc<Self>, until: Millis, is_busy: bool) {
        let workers = if is_busy { chance::within(1..4) } else { 1 };
        (0..workers).for_each(|_| self.start_worker(NAMESPACE));
        let shared_ids = chance::within(1..5);
        // Long pauses let the nodes become idle.
        let pause_max = if is_busy { chance::one_of(&[150, 250, 400]) } else { 2_500 };
        let mut clients = JoinSet::new();
        while scheduler::now() < until {
            let mark = self.ledger.lock().mark("m");
            let (workload, workflow_id) =
                (Arc::clone(&self), format!("shared-{}", chance::within(0..shared_ids)));
            clients.spawn(async move {
                workload.ledger.lock().unfinished.insert(mark.clone());
                match chance::within(0..100) {
                    0 => workload.use_new_namespace(&mark).await,
                    1..9 => workload.run_workflow(NAMESPACE, &mark).await,
                    _ => {
                        let (sdk, ledger) = (workload.client(NAMESPACE), workload.ledger.clone());
                        Caller { sdk, ledger, workflow_id, mark: mark.clone() }.send_any().await;
                    }
                }
                workload.ledger.lock().unfinished.remove(&mark);
            });
            sleep(chance::within(0..pause_max)).await;
        }
        while clients.join_next().await.is_some() {}
        let ids = Vec::from_iter(self.ledger.lock().calls.keys().cloned());
        for id in ids {
            self.ledger.lock().unfinished.insert(id.clone());
            await_end(&self.client(NAMESPACE), &id).await;
            self.ledger.lock().unfinished.remove(&id);
        }
    }

    /// The marks of the requests and the ids of the workflows that [`Self::run`] waits for.
    pub(crate) fn unfinished(&self) -> Vec<String> {
        self.ledger.lock().unfinished.iter().cloned().collect()
    }

    pub(crate) fn stop_workers(&self) {
        self.pollers.lock().abort_all();
    }

    /// Reads all histories, and reports what contradicts the ledger. `is_gentle` says that no fault could lose a task.
    pub(crate) async fn verify(&self, is_gentle: bool) {
        let mut runs = verify::Runs::new();
        let namespaces = self.ledger.lock().namespaces.clone();
        for namespace in namespaces {
            verify::read_runs(&self.client(&namespace), &mut runs).await;
        }
        verify::check(&self.ledger.lock(), &runs);
        if is_gentle {
            verify::check_no_task_is_lost(&runs);
        }
    }

    fn client(&self, namespace: &str) -> Sdk {
        Sdk::new(&self.cluster, namespace, None)
    }

    fn start_worker(&self, namespace: &str) {
        self.ledger.lock().namespaces.insert(namespace.to_owned());
        let sdk =
            Sdk::new(&self.cluster, namespace, chance::percent(70).then(|| chance::index(NODES)));
        worker::start(sdk, self.ledger.clone(), &mut self.pollers.lock());
    }

    /// Registers a namespace on one node, and uses it on the others at once.
    async fn use_new_namespace(&self, mark: &str) {
        let request = RegisterNamespaceRequest {
            namespace: format!("namespace-{mark}"),
            workflow_execution_retention_period: parts::millis_of(24 * 3_600_000),
            ..Default::default()
        };
        if create(&self.client(NAMESPACE), mark, &request).await {
            trace::count("namespaces");
            self.start_worker(&request.namespace);
            self.run_workflow(&request.namespace, mark).await;
        }
    }

    async fn run_workflow(&self, namespace: &str, id: &str) {
        let (sdk, plan) = (self.client(namespace), plan::random(id, true));
        let request = StartWorkflowExecutionRequest {
            workflow_id_reuse_policy: WorkflowIdReusePolicy::RejectDuplicate.into(),
            ..plan::start(namespace, id, &plan)
        };
        if create(&sdk, id, &request).await {
            self.ledger.lock().plans.insert(id.to_owned(), plan);
            await_end(&sdk, id).await;
        }
    }
}

/// Returns whether the thing exists now. An earlier attempt may have created it.
async fn create<R: proto::Request>(sdk: &Sdk, about: &str, request: &R) -> bool {
    let refusal =
        sdk.call(about, request).await.err().filter(|it| it.code() != Code::AlreadyExists);
    refusal.inspect(|status| unexpected::<R>(about, status)).is_none()
}

/// Waits until an id has no open run.
async fn await_end(sdk: &Sdk, id: &str) {
    let mut request = GetWorkflowExecutionHistoryRequest {
        namespace: sdk.namespace.clone(),
        ..crash::api::await_close(id, "", &bytes::Bytes::new())
    };
    // If the id has no run at all, the checks decide whether it should.
    while let Ok(response) = sdk.call(id, &request).await {
        let last = response.history.and_then(|mut history| history.events.pop());
        if last.is_some_and(|last| last.event_type() != EventType::WorkflowExecutionContinuedAsNew)
        {
            return;
        }
        request.next_page_token = response.next_page_token;
    }
}
