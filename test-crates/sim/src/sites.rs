//! Two sites, the network between them, and their operator (docs/internals/simulation.md#two-sites).

use std::sync::Arc;
use std::time::Duration;

use crate::cluster::{Cluster, NODES};
use crate::database::Pair;
use crate::faults::{self, STORM};
use crate::network::Defect;
use crate::scheduler::{self, Millis, sleep};
use crate::{chance, trace};

pub(crate) struct Sites {
    /// The first one is active at first.
    pub(crate) clusters: [Arc<Cluster>; 2],
    pair: Pair,
}

impl Sites {
    /// Starts the nodes of both.
    pub(crate) fn start(guard: Option<Duration>) -> Self {
        let pair = Pair::start(guard);
        let clusters = pair.databases.clone().map(|database| Cluster::on(database, None));
        for cluster in &clusters {
            (0..NODES).for_each(|node| cluster.start(node));
        }
        Self { clusters, pair }
    }

    /// Delays and short cuts between the sites, until a time.
    pub(crate) async fn disturb(&self, until: Millis) {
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
        tokio::join!(
            operate,
            self.disturb(STORM),
            faults::cause(Arc::clone(&self.clusters[0]), STORM)
        );
        &self.clusters[count % 2]
    }

    /// The second site takes over at some moment, whatever the first one does.
    pub(crate) async fn lose_the_first(&self) {
        sleep(chance::within(3_000..STORM)).await;
        let [old, _] = &self.clusters;
        // Also shorter than the guard: the first site can then read the other's row.
        let span = chance::one_of(&[0, 2_000, 12_000, 20_000, 60_000]);
        let (pair, is_total) = (self.pair.clone(), chance::percent(70));
        tokio::spawn(async move {
            if is_total {
                pair.damage(Defect::Cut, span).await
            } else {
                pair.stall_replication(span).await
            }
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
