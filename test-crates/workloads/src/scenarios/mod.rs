//! Jobs, events, functions, limit rules, streams and large payloads under faults: clients, workers, an app, and the checks of what they have seen
//! (docs/internals/simulation.md#scenarios). The simulation and the kill loop play the same scenarios, each in its own [`World`].
//!
//! A scenario makes a few requests, waits for their end, and records what must be true from then on.
//!
//! - [`jobs`], [`functions`], [`limits`], [`streams`], [`payloads`]: the scenarios of each [`Subject`].
//! - [`permits`]: the check of a concurrency limit.

mod functions;
mod jobs;
mod limits;
mod payloads;
mod permits;
mod streams;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use client::parts::millis_of;
use futures_util::future::join_all;
use proto::temporal::api::workflowservice::v1::RegisterNamespaceRequest;
use tokio::sync::watch;
use tonic::Code;

use self::functions::Functions;
use self::jobs::Jobs;
use self::limits::Limits;
use self::payloads::LargePayloads;
use self::streams::Streams;
use crate::world::{Caller, World, lock};

/// The scenarios have a namespace of their own, so that no other check meets their workflows.
const NAMESPACE: &str = "scenarios";

/// The settings that a server needs for the scenarios, as names and JSON values.
pub const SETTINGS: [(&str, &str); 3] = [
    ("system.enableActivityEagerExecution", "true"),
    // Each broken call is a failed attempt, and the usual backoffs between attempts grow to hours.
    ("functions.retryInterval", r#""300ms""#),
    // So short chains of events are slowed down, too.
    ("functions.eventChainMax", "2"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    Jobs,
    /// Also events, and the rules by which they reach workflows.
    Functions,
    /// Limit rules for workflows and activities.
    Limits,
    /// Function runs are among their owners if [`Self::Functions`] is played, too.
    Streams,
    /// Large ones, which are stored as chunks.
    Payloads,
}

impl Subject {
    pub const ALL: [Self; 5] =
        [Self::Jobs, Self::Functions, Self::Limits, Self::Streams, Self::Payloads];
}

pub struct Scenarios {
    caller: Caller,
    subjects: Vec<Subject>,
    jobs: Arc<Jobs>,
    functions: Functions,
    limits: Arc<Limits>,
    streams: Streams,
    payloads: LargePayloads,
    /// Whether the server has the namespace, the app and the rules.
    is_prepared: watch::Sender<bool>,
    /// The marks of the scenarios that are under way.
    unfinished: Mutex<BTreeSet<String>>,
}

impl Scenarios {
    /// The test must pass the requests for `app_url` to [`Self::answer`].
    pub fn new(world: Arc<dyn World>, subjects: &[Subject], app_url: &str) -> Arc<Self> {
        let caller = Caller::new(world);
        Arc::new(Self {
            subjects: subjects.to_vec(),
            jobs: Jobs::new(caller.clone()),
            functions: Functions::new(caller.clone(), app_url),
            limits: Limits::new(caller.clone()),
            streams: Streams::new(caller.clone()),
            payloads: LargePayloads::new(caller.clone()),
            caller,
            is_prepared: watch::Sender::new(false),
            unfinished: Mutex::default(),
        })
    }

    /// Prepares the server, and then runs the workers until the future is dropped.
    pub async fn work(self: Arc<Self>) {
        if self.subjects.is_empty() || self.prepare().await.is_none() {
            return;
        }
        self.is_prepared.send_replace(true);
        let work = self.subjects.iter().map(|subject| self.work_on(*subject));
        join_all(Vec::from_iter(work)).await;
    }

    /// The app's answer to a call. If the server hangs up, the app goes on.
    pub async fn answer(self: Arc<Self>, request: http::Request<Bytes>) -> http::Response<Bytes> {
        let app = Arc::clone(&self.functions.app);
        tokio::spawn(async move { app.answer(request).await }).await.unwrap_or_default()
    }

    /// Plays a random scenario to its end. Returns false if a problem has stopped it.
    pub async fn play(&self, subject: Subject) -> bool {
        let mark = self.begin("s").await;
        let played = match subject {
            Subject::Jobs => self.jobs.play(&mark).await,
            Subject::Functions => self.functions.play(&mark).await,
            Subject::Limits => self.limits.play(&mark).await,
            Subject::Streams => {
                let has_app = self.subjects.contains(&Subject::Functions);
                self.streams.play(&mark, has_app.then_some(&self.functions)).await
            }
            Subject::Payloads => self.payloads.play(&mark).await,
        };
        lock(&self.unfinished).remove(&mark);
        played.is_some()
    }

    /// Waits for all work, and takes all permits at once. That never ends if one has leaked. Call it after the last fault and the last
    /// scenario.
    pub async fn finish(&self) {
        for subject in &self.subjects {
            let mark = self.begin(&format!("last-of-{subject:?}")).await;
            match subject {
                Subject::Jobs => self.jobs.finish(&mark).await,
                Subject::Functions => self.functions.finish(&mark).await,
                Subject::Limits => self.limits.finish(&mark).await,
                Subject::Streams | Subject::Payloads => Some(()),
            };
            lock(&self.unfinished).remove(&mark);
        }
    }

    /// Compares the server's data with all that was recorded. It needs no workers.
    pub async fn verify(&self) {
        for subject in &self.subjects {
            match subject {
                Subject::Jobs => self.jobs.verify().await,
                Subject::Functions => self.functions.verify().await,
                Subject::Limits => self.limits.verify().await,
                Subject::Streams => self.streams.verify().await,
                Subject::Payloads => self.payloads.verify().await,
            };
        }
    }

    /// The marks of the scenarios that have not ended. All names that a scenario makes begin with its mark.
    pub fn unfinished(&self) -> Vec<String> {
        lock(&self.unfinished).iter().cloned().collect()
    }

    async fn begin(&self, prefix: &str) -> String {
        let mark = self.caller.mark(prefix);
        lock(&self.unfinished).insert(mark.clone());
        // This cannot fail: the sender belongs to `self`.
        let _ = self.is_prepared.subscribe().wait_for(|is_prepared| *is_prepared).await;
        mark
    }

    async fn prepare(&self) -> Option<()> {
        let request = RegisterNamespaceRequest {
            namespace: NAMESPACE.to_owned(),
            workflow_execution_retention_period: millis_of(7 * 24 * 3_600_000),
            ..Default::default()
        };
        self.caller.may(NAMESPACE, &request, Code::AlreadyExists).await?;
        for subject in &self.subjects {
            match subject {
                Subject::Jobs => self.jobs.prepare().await?,
                Subject::Functions => self.functions.prepare().await?,
                Subject::Limits => self.limits.prepare().await?,
                Subject::Streams | Subject::Payloads => {}
            }
        }
        Some(())
    }

    async fn work_on(&self, subject: Subject) {
        match subject {
            Subject::Jobs => self.jobs.work().await,
            Subject::Functions => self.functions.work().await,
            // The owners of streams have no workers.
            Subject::Streams => {}
            Subject::Limits => self.limits.work().await,
            Subject::Payloads => self.payloads.work().await,
        }
    }
}
