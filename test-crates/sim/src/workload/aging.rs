//! Runs that close at once, in namespaces of their own, and then expire, move or are deleted
//! (docs/internals/simulation.md#cold-runs-and-expiry).

use std::sync::Arc;

use client::{parts, payload};
use proto::steadfast::api::v1::{CreateStreamRequest, StreamAddress};
use proto::temporal::api::common::v1::Payloads;
use proto::temporal::api::enums::v1::ArchivalState;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::workflowservice::v1::*;
use tokio::task::JoinSet;
use tonic::Code;

use super::sdk::{Sdk, unexpected};
use super::{create, long_pause};
use crate::cluster::Cluster;
use crate::database::{ARCHIVED, BRIEF, RETENTION};
use crate::scheduler::{self, Millis, sleep, timeout};
use crate::shared::Shared;
use crate::{chance, trace};

/// The namespace whose runs stay, unless a client deletes them.
pub(super) const LASTING: &str = "lasting";
/// How the ids of those runs begin.
pub(super) const ERASED: &str = "erased";
/// After the last fault. A commit that was very late is only seen by the mover's last cursor.
pub(super) const SETTLING_MAX: Millis = 200_000;

pub(crate) struct Aging {
    pub(super) cluster: Arc<Cluster>,
    /// The ids of the runs that stay, and have a large input.
    large: Shared<Vec<String>>,
}

impl Aging {
    pub(crate) fn new(cluster: &Arc<Cluster>) -> Arc<Self> {
        Arc::new(Self { cluster: Arc::clone(cluster), large: Shared::default() })
    }

    /// Begins requests until a time. Returns when all have their answers.
    pub(crate) async fn run(self: Arc<Self>, until: Millis) {
        let mut kinds = vec![(BRIEF, BRIEF)];
        let mut clients = JoinSet::new();
        self.register(BRIEF, RETENTION).await;
        if self.cluster.cold_store.is_some() {
            tokio::join!(self.register(ARCHIVED, RETENTION), self.register(LASTING, 86_400_000));
            kinds.extend([(ARCHIVED, ARCHIVED), (LASTING, LASTING), (LASTING, ERASED)]);
            clients.spawn(Arc::clone(&self).operate(until));
        }
        self.outwait_first_starts(until).await;
        // Its run would expire during the checks of a cold store.
        if self.cluster.cold_store.is_none() {
            let sdk = self.client(BRIEF);
            clients.spawn(async move {
                long_pause::play(&sdk).await;
            });
        }
        for number in (0_u64..).take_while(|_| scheduler::now() < until) {
            let ((namespace, prefix), aging) = (chance::one_of(&kinds), Arc::clone(&self));
            clients.spawn(async move {
                let id = format!("{prefix}-{number}");
                let is_large = prefix == LASTING && chance::percent(25);
                aging.large.lock().extend(is_large.then(|| id.clone()));
                aging
                    .start(namespace, &id, if is_large { large_input(&id) } else { input(&id) })
                    .await;
                if namespace != LASTING && chance::percent(10) {
                    aging.create_stream(namespace, &id).await;
                }
                aging.terminate(namespace, &id).await;
                if prefix == ERASED {
                    sleep(chance::within(0..3_000)).await;
                    aging.delete(namespace, &id).await;
                }
            });
            // Some close together, so that they expire in one group.
            sleep(chance::one_of(&[0, 20, 300, 700])).await;
        }
        while clients.join_next().await.is_some() {}
    }

    /// A node that finds no stored time doubts all time before its start, and keeps what has closed then for an hour. So runs
    /// close only after a time is stored, and after the starts that may have missed it. No model sees Cassandra's stored time.
    async fn outwait_first_starts(&self, until: Millis) {
        let database = &self.cluster.database;
        while !database.is_cassandra() && !database.has_stored_time() && scheduler::now() < until {
            sleep(50).await;
        }
        while self.cluster.has_starting_node() && scheduler::now() < until {
            sleep(50).await;
        }
        sleep(2 * scheduler::clock_offset_max()).await;
    }

    /// The checks that need the nodes which have had the faults: a start would make up for what they have missed.
    pub(crate) async fn settle(&self) {
        if self.cluster.database.is_cassandra() {
            return self.await_none("have not expired", SETTLING_MAX, || self.listed()).await;
        }
        self.await_none("have not expired", SETTLING_MAX, || async { self.unexpired() }).await;
        let streams = || async {
            let streams = self.cluster.database.closed_runs().streams;
            streams.iter().map(|key| key.id.to_string()).collect()
        };
        self.await_none("streams have outlived their owners", SETTLING_MAX, streams).await;
        if self.cluster.cold_store.is_some() {
            self.settle_cold_runs().await;
        }
    }

    /// The checks with a new node, which has nothing in memory.
    pub(crate) async fn verify(&self) {
        if let Some(cold_store) = &self.cluster.cold_store {
            self.work_without(cold_store).await;
            self.compare_histories(cold_store).await;
            self.in_time("reading cold runs", SETTLING_MAX, self.compare_large_inputs()).await;
            self.settle_uploads().await;
        }
    }

    async fn compare_large_inputs(&self) {
        let ids = self.large.lock().clone();
        for id in ids {
            let events = self.client(LASTING).history(LASTING, &id, "").await.unwrap_or_default();
            match events.into_iter().next().and_then(|event| event.attributes) {
                Some(Attributes::WorkflowExecutionStartedEventAttributes(started))
                    if started.input == Some(large_input(&id)) =>
                {
                    trace::count("cold runs with chunks");
                }
                _ => trace::problem(format_args!("{id} has another input")),
            }
        }
    }

    /// The runs with a short retention that a list has. No model sees the commits of the real store.
    async fn listed(&self) -> Vec<String> {
        let request =
            ListWorkflowExecutionsRequest { namespace: BRIEF.to_owned(), ..Default::default() };
        let page = self.client(BRIEF).must(BRIEF, &request).await;
        let runs = page.into_iter().flat_map(|page| page.executions);
        runs.filter_map(|run| Some(run.execution?.workflow_id)).collect()
    }

    pub(super) fn unexpired(&self) -> Vec<String> {
        let runs = self.cluster.database.closed_runs();
        let existing = runs.journals.keys().filter(|key| !runs.archived.contains_key(key));
        let ids = existing.map(|key| key.id.to_string());
        ids.filter(|id| [BRIEF, ARCHIVED, ERASED].iter().any(|it| id.starts_with(it))).collect()
    }

    /// It is a problem if `find` still finds something after this time.
    pub(super) async fn await_none<F: Future<Output = Vec<String>>>(
        &self,
        what: &str,
        time: Millis,
        find: impl Fn() -> F,
    ) {
        let end = scheduler::now() + time;
        while let found @ [_, ..] = &find().await[..] {
            if scheduler::now() > end {
                return trace::problem(format_args!("these {what}: {found:?}"));
            }
            sleep(250).await;
        }
    }

    pub(super) async fn in_time(&self, what: &str, time: Millis, work: impl Future<Output = ()>) {
        if timeout(time, work).await.is_none() {
            trace::problem(format_args!("{what} takes more than {time} ms"));
        }
    }

    pub(super) fn client(&self, namespace: &str) -> Sdk {
        Sdk::new(&self.cluster, namespace)
    }

    async fn register(&self, namespace: &str, retention: Millis) {
        let archival =
            if namespace == ARCHIVED { ArchivalState::Enabled } else { ArchivalState::Unspecified };
        let request = RegisterNamespaceRequest {
            namespace: namespace.to_owned(),
            workflow_execution_retention_period: parts::millis_of(retention),
            history_archival_state: archival.into(),
            ..Default::default()
        };
        create(&self.client(namespace), namespace, &request).await;
    }

    /// Starts a run, and terminates it.
    pub(super) async fn close_one(&self, namespace: &str, id: &str) {
        self.start(namespace, id, input(id)).await;
        self.terminate(namespace, id).await;
    }

    async fn start(&self, namespace: &str, id: &str, input: Payloads) {
        let start = StartWorkflowExecutionRequest {
            namespace: namespace.to_owned(),
            ..workloads::api::start("unserved", id, Some(input))
        };
        self.client(namespace).must(id, &start).await;
    }

    async fn create_stream(&self, namespace: &str, id: &str) {
        let (workflow_id, name) = (id.to_owned(), String::from("output"));
        let request = CreateStreamRequest {
            namespace: namespace.to_owned(),
            stream: Some(StreamAddress { workflow_id, name, ..Default::default() }),
            ..Default::default()
        };
        self.client(namespace).must(id, &request).await;
        trace::count("streams of runs that expire");
    }

    async fn terminate(&self, namespace: &str, id: &str) {
        let end = TerminateWorkflowExecutionRequest {
            namespace: namespace.to_owned(),
            workflow_execution: parts::execution(id, ""),
            ..Default::default()
        };
        finish(&self.client(namespace), id, &end).await;
    }

    async fn delete(&self, namespace: &str, id: &str) {
        let request = DeleteWorkflowExecutionRequest {
            namespace: namespace.to_owned(),
            workflow_execution: parts::execution(id, ""),
        };
        finish(&self.client(namespace), id, &request).await;
    }
}

fn input(id: &str) -> Payloads {
    payload::of_bytes(id.repeat(chance::index(100)).into())
}

fn large_input(id: &str) -> Payloads {
    payload::of_bytes(id.repeat(chunks::LARGE / id.len() + 1).into())
}

/// An earlier attempt may have ended the run.
async fn finish<R: proto::Request>(sdk: &Sdk, id: &str, request: &R) {
    if let Some(status) = sdk.call(id, request).await.err().filter(|it| it.code() != Code::NotFound)
    {
        unexpected::<R>(id, &status);
    }
}
