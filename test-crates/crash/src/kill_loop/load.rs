//! The workers, the clients and the app of a run, and their final checks.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use bytes::Bytes;
use futures_util::FutureExt as _;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;
use workloads::api::NAMESPACE;
use workloads::scenarios::{SETTINGS, Scenarios, Subject};
use workloads::workflows::{Feature, Workflows};
use workloads::world::Caller;

use super::context::{Context, Options};
use super::schedules::Schedules;
use super::world::Processes;
use crate::error::Error;
use crate::power::Syncs;

/// How long the work may go on after the last fault. Its own timeouts are a few seconds.
const END_TIMEOUT: Duration = Duration::from_secs(180);
/// How many hubs run at a time: workflows with long histories.
const HUBS: u64 = 2;
/// How many scenarios of each subject are under way at a time.
const SCENARIOS: usize = 3;
/// Each has a client.
const FEATURES: [Feature; 8] = [
    Feature::Updates { count: 6 },
    Feature::Updates { count: 6 },
    Feature::Resets,
    Feature::Entities,
    Feature::Batches { targets: 12 },
    Feature::Nexus,
    Feature::StandaloneActivities,
    Feature::StandaloneActivities,
];

/// The arguments that each server needs.
pub(super) fn arguments() -> Vec<String> {
    SETTINGS.iter().map(|(name, value)| format!("--dynamic-config-value={name}={value}")).collect()
}

/// Its workers and clients end when it is dropped.
pub(super) struct Load {
    context: Arc<Context>,
    workers: JoinSet<()>,
    clients: JoinSet<()>,
    workflows: Workflows,
    schedules: Arc<Schedules>,
    scenarios: Arc<Scenarios>,
    began: Instant,
}

impl Load {
    pub(super) async fn start(context: &Arc<Context>, options: &Options) -> Result<Self, Error> {
        let port =
            TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(Error::io("open a port"))?;
        let url = format!("http://{}/", port.local_addr().map_err(Error::io("open a port"))?);
        // A run that ignores syncs must lose a workflow, and the first finding ends its kills.
        let subjects =
            if options.power_failures == Some(Syncs::Ignored) { &[][..] } else { &Subject::ALL };
        let world = Processes::new(context);
        let mut load = Self {
            context: Arc::clone(context),
            workers: JoinSet::new(),
            clients: JoinSet::new(),
            workflows: Workflows::new(world.clone(), NAMESPACE, options.seed),
            schedules: Schedules::new(Caller::new(world.clone())),
            scenarios: Scenarios::new(world, subjects, &url),
            began: Instant::now(),
        };
        load.start_workflows(options);
        load.start_scenarios(subjects, port);
        load.clients.spawn(Arc::clone(&load.schedules).play(context.stopping.subscribe()));
        Ok(load)
    }

    fn start_workflows(&mut self, options: &Options) {
        for number in 0..2 * options.workers {
            self.workers.spawn(self.workflows.clone().work(number % 2 == 1));
        }
        for _ in 0..options.concurrency {
            self.repeat("w", |workflows, id| async move { workflows.play(&id).await });
        }
        for _ in 0..HUBS {
            self.repeat("hub", |workflows, id| async move { workflows.play_hub(&id).await });
        }
        for feature in FEATURES {
            self.workers.spawn(self.workflows.clone().work_on(feature));
            self.repeat("f", move |workflows, mark| async move {
                workflows.play_feature(feature, &mark).await
            });
        }
    }

    /// Starts a client, which plays one id after the other.
    fn repeat<F>(&mut self, prefix: &str, play: impl Fn(Workflows, String) -> F + Send + 'static)
    where
        F: Future<Output = ()> + Send,
    {
        let name = format!("{prefix}{}", self.clients.len());
        let context = Arc::clone(&self.context);
        let workflows = self.workflows.clone();
        self.clients.spawn(async move {
            let mut number = 0;
            while context.goes_on().await {
                play(workflows.clone(), format!("{name}-{number}")).await;
                number += 1;
            }
        });
    }

    fn start_scenarios(&mut self, subjects: &[Subject], port: TcpListener) {
        self.workers.spawn(serve_app(port, Arc::clone(&self.scenarios)));
        self.workers.spawn(Arc::clone(&self.scenarios).work());
        // Large payloads cost much CPU and room.
        let count = |subject| if subject == Subject::Payloads { 1 } else { SCENARIOS };
        for subject in subjects.iter().flat_map(|subject| vec![*subject; count(*subject)]) {
            let context = Arc::clone(&self.context);
            let scenarios = Arc::clone(&self.scenarios);
            self.clients.spawn(async move {
                while context.goes_on().await && scenarios.play(subject).await {}
            });
        }
    }

    /// Waits until all work has ended, and compares it with what was acknowledged.
    pub(super) async fn end(self, options: &Options) {
        let Self { context, workers, clients, workflows, schedules, scenarios, began } = self;
        let summary = &context.summary;
        let is_reached =
            |(what, least): &(&str, u64)| summary.report().counts.get(what) >= Some(least);
        let mut acknowledged = summary.acknowledged.subscribe();
        let enough = acknowledged.wait_for(|_| options.counts_min.iter().all(is_reached));
        // The report shows what is missing.
        drop(timeout(END_TIMEOUT, enough).await);
        context.stopping.send_replace(true);
        if timeout(END_TIMEOUT, clients.join_all()).await.is_err() {
            summary
                .finding(format!("clients are still waiting {END_TIMEOUT:?} after the last kill"));
        }
        let finish = async { tokio::join!(workflows.finish(), scenarios.finish()) };
        if timeout(END_TIMEOUT, finish).await.is_err() {
            summary.finding(String::from("a permit has leaked, or some work does not end"));
        }
        for name in [workflows.unfinished(), scenarios.unfinished()].concat() {
            summary.finding(format!("{name}: it does not end"));
        }
        drop(workers);
        let verify = async { tokio::join!(workflows.verify(), scenarios.verify()).0 };
        // A longer run has more data to read.
        match timeout(END_TIMEOUT + 2 * began.elapsed(), verify).await {
            Ok(Some(histories)) => schedules.verify(&histories),
            _ => summary.finding(String::from("the data cannot be read")),
        }
    }
}

async fn serve_app(port: TcpListener, scenarios: Arc<Scenarios>) {
    let answer = move |head: http::request::Parts, body: Bytes| {
        Arc::clone(&scenarios)
            .answer(http::Request::from_parts(head, body))
            .map(|response| response.map(Body::from))
    };
    // It never ends.
    let _ = axum::serve(port, axum::Router::new().fallback(answer)).await;
}
