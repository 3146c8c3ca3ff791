//! Plays the scenarios (docs/internals/simulation.md#scenarios) in the simulated world.

use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;
use client::Method;
use crash::scenarios::{Scenarios, Subject, World};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::task::JoinSet;
use tonic::Status;

use crate::app_port::APP_URL;
use crate::cluster::{Cluster, NODES};
use crate::connection::{Connection, POLL_TIME};
use crate::scheduler::{self, Millis, sleep};
use crate::{chance, trace};

struct Simulated {
    connection: Connection,
    is_gentle: bool,
}

/// Their clients and workers stay with one node until it fails, or call any.
pub(crate) fn new(cluster: &Arc<Cluster>, subjects: &[Subject], is_gentle: bool) -> Arc<Scenarios> {
    let connection = Connection::new(cluster, chance::percent(30).then(|| chance::index(NODES)));
    let scenarios =
        Scenarios::new(Arc::new(Simulated { connection, is_gentle }), subjects, APP_URL);
    *cluster.app.lock().lock() = Some(Arc::clone(&scenarios));
    scenarios
}

/// Begins scenarios until a time. Returns when all have ended.
pub(crate) async fn play(scenarios: Arc<Scenarios>, subjects: &'static [Subject], until: Millis) {
    // These have a pace of their own, so that they take no turns from the others.
    let (slow, usual): (Vec<Subject>, Vec<Subject>) =
        subjects.iter().copied().partition(|it| matches!(it, Subject::Streams | Subject::Payloads));
    let pause_max = chance::one_of(&[1_200, 2_000, 3_000]);
    tokio::join!(
        play_at(&scenarios, &usual, pause_max, until),
        play_at(&scenarios, &slow, 2 * pause_max, until)
    );
}

async fn play_at(
    scenarios: &Arc<Scenarios>,
    subjects: &[Subject],
    pause_max: Millis,
    until: Millis,
) {
    let mut clients = JoinSet::new();
    while !subjects.is_empty() && scheduler::now() < until {
        let (scenarios, subject) = (Arc::clone(scenarios), chance::one_of(subjects));
        clients.spawn(async move { scenarios.play(subject).await });
        sleep(chance::within(0..pause_max)).await;
    }
    while clients.join_next().await.is_some() {}
}

impl World for Simulated {
    fn send<'w>(
        &'w self,
        method: Method,
        about: &'w str,
        request: Bytes,
    ) -> BoxFuture<'w, Result<Bytes, Status>> {
        self.connection.send(method, about, request).boxed()
    }

    fn sleep(&self, span: Millis) -> BoxFuture<'static, ()> {
        sleep(span).boxed()
    }

    fn now(&self) -> Millis {
        scheduler::now()
    }

    fn below(&self, end: u64) -> u64 {
        chance::within(0..end)
    }

    fn poll_time(&self) -> Millis {
        POLL_TIME - 10_000
    }

    fn clock_error(&self) -> Millis {
        scheduler::clock_error()
    }

    fn clocks_agree(&self) -> bool {
        scheduler::clock_offset_max() == 0
    }

    fn is_gentle(&self) -> bool {
        self.is_gentle
    }

    fn problem(&self, text: String) {
        trace::problem(text);
    }

    fn count(&self, what: &'static str) {
        trace::count(what);
    }

    fn note(&self, text: &dyn Display) {
        trace::detail(text);
    }
}
