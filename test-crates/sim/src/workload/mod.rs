//! Plays the workflows of the crate `workloads`, and adds the clients that only the simulation has
//! (docs/internals/simulation.md#the-workload).
//!
//! - [`sdk`]: makes calls as an SDK does.
//! - [`shared_ids`]: requests that compete for a few workflow ids. [`probes`]: starts that show what a take-over loses.
//! - [`aging`]: runs that expire. [`long_pause`]: events that must not. [`cold_runs`]: the operator of a cold store, and its checks.
//! - [`accounts`], [`caching_worker`]: the workflows and workers of seeds with failovers.
//! - [`schedules`]: schedules, their operator and their checks. [`scheduled_work`]: their workers.
//! - [`outbox`]: an application that commits work to its outbox.

mod accounts;
mod aging;
mod caching_worker;
mod cold_runs;
mod long_pause;
mod outbox;
mod probes;
mod scheduled_work;
mod schedules;
mod sdk;
mod shared_ids;

use std::collections::BTreeSet;
use std::sync::Arc;

use client::parts;
use proto::temporal::api::enums::v1::EventType;
use proto::temporal::api::workflowservice::v1::*;
use tokio::task::JoinSet;
use tonic::Code;
use workloads::api::NAMESPACE;
use workloads::workflows::{Feature, Workflows};

pub(crate) use self::accounts::Accounts;
pub(crate) use self::aging::Aging;
pub(crate) use self::outbox::Application;
pub(crate) use self::probes::Probe;
pub(crate) use self::schedules::Scheduled;
use self::sdk::Sdk;
use self::shared_ids::{Calls, Client};
use crate::cluster::{Cluster, NODES};
use crate::connection::Connection;
use crate::scheduler::{self, Millis, sleep};
use crate::shared::Shared;
use crate::{chance, trace};

/// Each seed uses one of these.
const FEATURES: [Feature; 5] = [
    Feature::Updates { count: 2 },
    Feature::Resets,
    Feature::Batches { targets: 2 },
    Feature::Nexus,
    Feature::StandaloneActivities,
];

pub(crate) struct Workload {
    cluster: Arc<Cluster>,
    is_gentle: bool,
    /// Those of the default namespace.
    workflows: Workflows,
    other_namespaces: Shared<Vec<Workflows>>,
    calls: Shared<Calls>,
    /// What clients are waiting for.
    unfinished: Shared<BTreeSet<String>>,
    pollers: Shared<JoinSet<()>>,
}

impl Workload {
    /// `is_gentle` says that no fault can lose a task.
    pub(crate) fn new(cluster: Arc<Cluster>, is_gentle: bool) -> Arc<Self> {
        Arc::new(Self {
            workflows: workflows_in(&cluster, NAMESPACE, is_gentle),
            cluster,
            is_gentle,
            other_namespaces: Shared::default(),
            calls: Shared::default(),
            unfinished: Shared::default(),
            pollers: Shared::default(),
        })
    }

    /// Begins requests until a time. Returns when all have their answers, and all workflows have ended.
    pub(crate) async fn run(self: Arc<Self>, until: Millis, is_busy: bool) {
        let workers = if is_busy { chance::within(1..4) } else { 1 };
        (0..workers).for_each(|_| self.start_worker(&self.workflows));
        let feature = chance::one_of(&FEATURES);
        self.pollers.lock().spawn(self.workflows.clone().work_on(feature));
        let shared_ids = chance::within(1..5);
        // Long pauses let the nodes become idle.
        let pause_max = if is_busy { chance::one_of(&[150, 250, 400]) } else { 2_500 };
        let mut clients = JoinSet::new();
        clients.spawn(Arc::clone(&self).play_entity(until));
        while scheduler::now() < until {
            let mark = format!("m{}", clients.len());
            clients.spawn(Arc::clone(&self).request(mark, feature, shared_ids));
            sleep(chance::within(0..pause_max)).await;
        }
        while clients.join_next().await.is_some() {}
        let others = self.other_namespaces.lock().clone();
        self.unfinished.lock().insert(String::from("open or deleted workflows"));
        for workflows in others.iter().chain([&self.workflows]) {
            workflows.finish().await;
        }
        self.unfinished.lock().clear();
    }

    async fn request(self: Arc<Self>, mark: String, feature: Feature, shared_ids: u64) {
        self.unfinished.lock().insert(mark.clone());
        match chance::within(0..100) {
            0 => self.use_new_namespace(&mark).await,
            1..7 => self.workflows.play(&mark).await,
            7..10 => self.workflows.play_feature(feature, &mark).await,
            _ => {
                let client = Client {
                    sdk: self.client(NAMESPACE),
                    calls: self.calls.clone(),
                    workflow_id: format!("shared-{}", chance::within(0..shared_ids)),
                    mark: mark.clone(),
                };
                client.send_any().await;
            }
        }
        self.unfinished.lock().remove(&mark);
    }

    /// Each seed has one, at any time before `until`.
    async fn play_entity(self: Arc<Self>, until: Millis) {
        const MARK: &str = "entity";
        self.unfinished.lock().insert(MARK.to_owned());
        sleep(chance::within(0..until.saturating_sub(scheduler::now()).max(1))).await;
        self.workflows.play_feature(Feature::Entities, "0").await;
        self.unfinished.lock().remove(MARK);
    }

    /// The marks of the requests that [`Self::run`] waits for.
    pub(crate) fn unfinished(&self) -> Vec<String> {
        self.unfinished.lock().iter().cloned().collect()
    }

    pub(crate) fn stop_workers(&self) {
        self.pollers.lock().abort_all();
    }

    /// Reads all histories, and reports what contradicts the answers.
    pub(crate) async fn verify(&self) {
        let others = self.other_namespaces.lock().clone();
        for workflows in others {
            workflows.verify().await;
        }
        if let Some(histories) = self.workflows.verify().await {
            shared_ids::verify(&self.calls.lock(), &histories);
        }
    }

    fn client(&self, namespace: &str) -> Sdk {
        Sdk::new(&self.cluster, namespace)
    }

    fn start_worker(&self, workflows: &Workflows) {
        let node = chance::percent(70).then(|| chance::index(NODES));
        let connection = Arc::new(Connection::new(&self.cluster, node, self.is_gentle));
        self.pollers.lock().spawn(workflows.through(connection).work(chance::percent(70)));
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
            let workflows = workflows_in(&self.cluster, &request.namespace, self.is_gentle);
            self.other_namespaces.lock().push(workflows.clone());
            self.start_worker(&workflows);
            workflows.play(mark).await;
        }
    }
}

fn workflows_in(cluster: &Arc<Cluster>, namespace: &str, is_gentle: bool) -> Workflows {
    let connection = Arc::new(Connection::new(cluster, None, is_gentle));
    Workflows::new(connection, namespace, chance::within(0..u64::MAX))
}

/// Returns whether the thing exists now. An earlier attempt may have created it.
async fn create<R: proto::Request>(sdk: &Sdk, about: &str, request: &R) -> bool {
    sdk.may(about, request, Code::AlreadyExists).await.is_some()
}

/// Waits until an id has no open run.
async fn await_end(sdk: &Sdk, id: &str) {
    let mut request = GetWorkflowExecutionHistoryRequest {
        namespace: sdk.namespace.clone(),
        ..workloads::api::await_close(id, "", &bytes::Bytes::new())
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
