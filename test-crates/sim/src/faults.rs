//! What goes wrong, and when (docs/internals/simulation.md#faults).

use std::sync::Arc;

use futures_util::future::join_all;

use crate::cluster::{Cluster, NODES};
use crate::network::{Defect, Host, Route};
use crate::scheduler::{self, Millis, sleep};
use crate::{ambush, chance, trace};

/// How long clients begin requests and faults begin.
pub(crate) const STORM: Millis = 12_000;

#[derive(Debug, Clone, Copy)]
enum Fault {
    Crash,
    PowerLoss,
    Freeze,
    Stop,
    CutFromDatabase,
    CutFromPeers,
    Delays,
    LostMessages,
    LostCommits,
    DatabaseRestart,
    FullDisk,
    ClockJump,
}

const FREEZE: (Fault, &str) = (Fault::Freeze, "fault: freeze");
const FAULTS: [(Fault, &str); 12] = [
    (Fault::Crash, "fault: crash"),
    (Fault::PowerLoss, "fault: power loss"),
    FREEZE,
    (Fault::Stop, "fault: graceful stop"),
    (Fault::CutFromDatabase, "fault: cut from the database"),
    (Fault::CutFromPeers, "fault: cut from peers"),
    (Fault::Delays, "fault: delays"),
    (Fault::LostMessages, "fault: lost messages"),
    (Fault::LostCommits, "fault: lost commits"),
    (Fault::DatabaseRestart, "fault: database restart"),
    (Fault::FullDisk, "fault: full disk"),
    (Fault::ClockJump, "fault: clock jump"),
];

/// Begins faults until a time, and returns when the last one is over.
pub(crate) async fn cause(cluster: Arc<Cluster>, until: Millis) {
    // A seed with few kinds has many faults of each, and no other kind hides their effects.
    let count = chance::one_of(&[1, 2, 3, 12]);
    let mut kinds = Vec::from_iter((0..count).map(|_| chance::one_of(&FAULTS)));
    // Only a zombie can give a stale answer.
    kinds.extend(chance::percent(30).then_some(FREEZE));
    let one_after_another = || async {
        loop {
            sleep(chance::within(0..3_000)).await;
            if scheduler::now() >= until {
                return;
            }
            let (fault, name) = chance::one_of(&kinds);
            let node = chance::index(NODES);
            // Shorter than any lease, longer than that of a busy node, or longer than all.
            let (least, most) = chance::one_of(&[(1, 500), (500, 3_000), (3_000, 7_000)]);
            let span = chance::within(least..most);
            trace::count(name);
            happen(&cluster, fault, node, span).await;
        }
    };
    let faults = join_all((0..chance::within(1..4)).map(|_| one_after_another()));
    futures_util::future::join(faults, cluster.database.disturb_replicas(until)).await;
    trace::outline("the faults are over");
}

/// Kills nodes at the steps in the life of a pack until a time, if the cluster has a cold store.
pub(crate) async fn kill_at_steps(cluster: &Arc<Cluster>, until: Millis) {
    while cluster.cold_store.is_some() && scheduler::now() < until {
        if let Some(node) = ambush::catch().await {
            happen(cluster, Fault::Crash, node, chance::within(1..1_000)).await;
            sleep(chance::within(0..3_000)).await;
        }
    }
}

/// Restarts one node after the other until a time, and does no other harm.
pub(crate) async fn restart_in_turn(cluster: Arc<Cluster>, until: Millis) {
    trace::count("rolling restarts");
    let restart = async {
        for node in (0..NODES).cycle().take_while(|_| scheduler::now() < until) {
            sleep(chance::within(200..1_000)).await;
            happen(&cluster, Fault::Stop, node, chance::within(1..200)).await;
        }
    };
    // So a node can leave while its requests to others are still on their way.
    let hosts = || (0..NODES).map(Host::Node);
    let routes = Vec::from_iter(hosts().flat_map(|from| hosts().map(move |to| (from, to))));
    tokio::join!(restart, cluster.network.damage(&routes, Defect::Slow(100), until));
}

async fn happen(cluster: &Arc<Cluster>, fault: Fault, node: usize, span: Millis) {
    let Some(process) = cluster.process(node) else { return };
    *cluster.has_had_fault.lock() = true;
    let tell = |what: &str| trace::outline(format_args!("{what} for {span} ms"));
    let damage = async |routes: Vec<Route>, defect: Defect| {
        tell(&format!("{routes:?} are {defect:?}"));
        cluster.network.damage(&routes, defect, span).await;
    };
    let peers = Vec::from_iter((0..NODES).filter(|peer| *peer != node).map(Host::Node));
    let all = [&peers[..], &[Host::Database, Host::Clients]].concat();
    let both_ways = |others: &[Host]| {
        Vec::from_iter(
            others
                .iter()
                .flat_map(|other| [(Host::Node(node), *other), (*other, Host::Node(node))]),
        )
    };
    let either_way = |others: &[Host]| match chance::percent(70) {
        true => both_ways(others),
        false => both_ways(others).into_iter().skip(chance::index(2)).step_by(2).collect(),
    };
    match fault {
        Fault::Crash => {
            tell(&format!("node {node} is killed"));
            cluster.kill(node);
            sleep(span).await;
            cluster.start(node);
        }
        Fault::PowerLoss => {
            tell(&format!("node {node} has no power"));
            cluster.kill(node);
            cluster.network.damage(&both_ways(&all), Defect::Cut, span).await;
            cluster.start(node);
        }
        Fault::Freeze => {
            tell(&format!("node {node} is frozen"));
            cluster.network.freeze(process, span).await;
        }
        Fault::Stop => {
            tell(&format!("node {node} stops, and is away"));
            cluster.stop(node).await;
            sleep(span).await;
            cluster.start(node);
        }
        Fault::CutFromDatabase => {
            let others = if chance::percent(70) { &[Host::Database] } else { &all[..NODES] };
            damage(either_way(others), Defect::Cut).await;
        }
        Fault::CutFromPeers => damage(either_way(&peers[chance::index(2)..]), Defect::Cut).await,
        Fault::Delays => {
            let others = chance::one_of(&[&all[..], &peers, &[Host::Database]]);
            damage(either_way(others), Defect::Slow(chance::one_of(&[50, 300, 1_500]))).await;
        }
        Fault::LostMessages => {
            damage(either_way(&all), Defect::Lossy(chance::one_of(&[5, 30]))).await
        }
        Fault::LostCommits => {
            damage(either_way(&[Host::Database]), Defect::Lossy(chance::one_of(&[20, 50]))).await;
        }
        Fault::DatabaseRestart => {
            tell("the database is down");
            cluster.database.restart(span).await;
        }
        Fault::FullDisk => {
            tell("the disk of the database is full");
            cluster.database.fill_disk(span).await;
        }
        Fault::ClockJump => {
            let offset = chance::within(0..6_000).cast_signed() - 3_000;
            tell(&format!("the clock of node {node} is {offset} ms ahead"));
            scheduler::set_clock_offset(process, offset);
            sleep(span).await;
            scheduler::set_clock_offset(process, 0);
        }
    }
}
