//! Two sites, the network between them, and their operator (docs/internals/simulation.md#two-sites).

use std::sync::Arc;
use std::time::Duration;

use crash::scenarios::Subject;

use crate::cluster::{Cluster, NODES};
use crate::database::Pair;
use crate::network::Defect;
use crate::scheduler::{self, Millis, sleep, timeout};
use crate::shared::Shared;
use crate::simulation::{RECOVERY_MAX, STORM, check_store};
use crate::workload::{Probe, Workload};
use crate::{chance, faults, scenarios, trace};

/// How long the old site goes on after a take-over, at most.
const AFTERMATH: Millis = 8_000;

pub(crate) struct Sites {
    /// The first one is active at first.
    pub(crate) clusters: [Arc<Cluster>; 2],
    pair: Pair,
}

impl Sites {
    /// Starts the nodes of both.
    pub(crate) fn start(guard: Option<Duration>) -> Self {
        let pair = Pair::start(guard);
        let clusters = pair.databases.clone().map(Cluster::on);
        for cluster in &clusters {
            (0..NODES).for_each(|node| cluster.start(node));
        }
        Self { clusters, pair }
    }

    /// Delays and short cuts between the sites, until a time.
    async fn disturb(&self, until: Millis) {
        while scheduler::now() < until {
            sleep(chance::within(0..4_000)).await;
            let defect = chance::one_of(&[Defect::Cut, Defect::Slow(300), Defect::Slow(1_500)]);
            self.pair.damage(defect, chance::within(1..3_000)).await;
        }
    }

    /// Hands over once, or there and back, while the first site and the network between both have faults. Returns the site that
    /// is active then.
    pub(crate) async fn hand_over_under_faults(&self) -> &Arc<Cluster> {
        let count = chance::within(1..3) as usize;
        let operate = async {
            for from in 0..count {
                sleep(chance::within(2_000..6_000)).await;
                self.pair.hand_over(from).await;
            }
        };
        tokio::join!(operate, self.disturb(STORM), faults::cause(Arc::clone(&self.clusters[0]), STORM));
        &self.clusters[count % 2]
    }

    /// The second site takes over at some moment, whatever the first one does.
    async fn lose_the_first(&self) {
        sleep(chance::within(3_000..STORM)).await;
        let [old, _] = &self.clusters;
        // Also shorter than the guard: the first site can then read the other's row.
        let span = chance::one_of(&[0, 2_000, 12_000, 20_000, 60_000]);
        let (pair, is_total) = (self.pair.clone(), chance::percent(70));
        tokio::spawn(async move {
            if is_total { pair.damage(Defect::Cut, span).await } else { pair.stall_replication(span).await }
        });
        sleep(chance::within(0..span.min(3_000) + 1)).await;
        // A node that wakes up has missed the end of its guard.
        if let Some(process) = old.process(chance::index(NODES)).filter(|_| chance::percent(40)) {
            let (network, span) = (old.network.clone(), chance::within(9_000..16_000));
            trace::outline(format_args!("{} is frozen for {span} ms", scheduler::name(process)));
            tokio::spawn(async move { network.freeze(process, span).await });
        }
        self.pair.take_over().await;
        old.forbid_work();
    }
}

/// A seed with a guarded take-over. The clients, workers and app of each site stay with it.
pub(crate) async fn take_over(subjects: &'static [Subject]) {
    let guard = store::site::GUARD_MIN;
    let sites = Sites::start(Some(guard));
    let [old, new] = &sites.clusters;
    let [old_work, new_work] = [old, new].map(|cluster| Workload::new(Arc::clone(cluster)));
    let (old_probes, new_probes) = (Shared::<Vec<Probe>>::default(), Shared::<Vec<Probe>>::default());
    // These never end, because their site stops. They are there to keep it busy with work of all kinds.
    let scenarios = scenarios::new(old, subjects, false);
    tokio::spawn(Arc::clone(&scenarios).work());
    tokio::spawn(scenarios::play(scenarios, subjects, 2 * STORM));
    tokio::spawn(Arc::clone(&old_work).probe("east", old_probes.clone()));
    tokio::spawn(faults::cause(Arc::clone(old), chance::one_of(&[0, STORM, 2 * STORM])));
    tokio::join!(sites.disturb(STORM / 2), sites.lose_the_first());

    timeout(AFTERMATH, Arc::clone(&new_work).probe("west", new_probes.clone())).await;
    let (old_probes, new_probes) = (old_probes.lock().clone(), new_probes.lock().clone());
    let finish = async { tokio::join!(new_work.finish_probes(old_probes), new_work.finish_probes(new_probes.clone())) };
    let Some((lost, lost_of_new)) = timeout(RECOVERY_MAX, finish).await else {
        return trace::problem("the workflows do not end on the new site");
    };
    if new_probes.is_empty() || !lost_of_new.is_empty() {
        trace::problem("the new site takes no work, or loses it");
    }
    check_losses(&lost, guard.as_millis() as Millis);
    if old_work.shares_attempts_with(&new_work) {
        trace::count("take-overs that repeat an attempt");
    }
    check_store(new);
}

fn check_losses(lost: &[Probe], guard: Millis) {
    let first = lost.iter().min_by_key(|probe| probe.acknowledged);
    let Some((first, last)) = first.zip(lost.iter().max_by_key(|probe| probe.sent)) else { return };
    trace::count("take-overs that lose work");
    if last.sent > first.acknowledged + guard {
        trace::problem(format_args!("{} and {} are lost, and are more than a guard apart", first.id, last.id));
    }
}
