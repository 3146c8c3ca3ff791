//! Plays the scenarios (docs/internals/simulation.md#scenarios) in the simulated world.

use std::sync::Arc;

use tokio::task::JoinSet;
use workloads::scenarios::{Scenarios, Subject};

use crate::app_port::APP_URL;
use crate::chance;
use crate::cluster::{Cluster, NODES};
use crate::connection::Connection;
use crate::scheduler::{self, Millis, sleep};

/// Their clients and workers stay with one node until it fails, or call any.
pub(crate) fn new(cluster: &Arc<Cluster>, subjects: &[Subject], is_gentle: bool) -> Arc<Scenarios> {
    let connection =
        Connection::new(cluster, chance::percent(30).then(|| chance::index(NODES)), is_gentle);
    let scenarios = Scenarios::new(Arc::new(connection), subjects, APP_URL);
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
