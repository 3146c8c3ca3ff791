//! The load and the checks of the kill loop, with three nodes on PostgreSQL and the faults of a cluster. Each call goes to
//! another node.
//!
//! - [`cluster`]: the processes. [`wire`]: the network between them.
//! - [`witness`]: measures how long a fault stops a shard, and looks for stale answers.
//! - [`hand_overs`]: two sites that hand the work to each other.
//! - [`on_cassandra`]: the same on the replicas of a [`ring`].

mod cluster;
pub mod hand_overs;
pub mod on_cassandra;
mod ring;
mod wire;
mod witness;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};
use workloads::random::Random;

use self::cluster::{Cluster, Node, clients};
use self::witness::Witness;
use super::context::Context;
use super::load::Load;
use super::{Options, Report, killer};
use crate::error::Error;

/// After this time without a write, a node takes its long lease.
const IDLE_AFTER: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Fault {
    /// `kill -9` of a node.
    Kill,
    /// SIGSTOP of a node, until others have taken its shards.
    Freeze,
    /// SIGTERM of a node.
    Stop,
    /// No other node reaches a node, until it has given its shards away.
    Unreachable,
    /// No node reaches another one for a few seconds. Its pause is about as long as the fault.
    Split,
    /// A node loses the database, until others have taken its shards.
    NoDatabase,
    /// The database crashes and starts again.
    Restart,
    /// The database crashes, and its synchronous standby is promoted.
    Failover,
    /// The database falls silent, and its synchronous standby is promoted at another address.
    SilentPrimary,
    /// `kill -9` of a Cassandra replica.
    KillReplica,
    /// SIGSTOP of a replica.
    FreezeReplica,
    /// A replica loses the other replicas, the nodes, or both.
    CutReplica,
    /// One replica is killed, and another one is frozen.
    NoQuorum,
}

impl Fault {
    const OF_NODES: [Self; 5] =
        [Self::Kill, Self::Freeze, Self::Stop, Self::Unreachable, Self::Split];
    const OF_POSTGRES: [Self; 4] =
        [Self::NoDatabase, Self::Restart, Self::Failover, Self::SilentPrimary];
    const OF_CASSANDRA: [Self; 4] =
        [Self::KillReplica, Self::FreezeReplica, Self::CutReplica, Self::NoQuorum];
}

/// What happens to the cluster.
#[derive(Debug, Clone)]
pub struct Plan {
    /// New rounds of faults begin for this long. Each round has each fault once.
    pub duration: Duration,
    /// Empty for all of them.
    pub faults: Vec<Fault>,
    /// Whether there is no load.
    pub is_idle: bool,
}

impl Plan {
    /// The faults of one round.
    fn kinds(&self, of_database: &[Fault]) -> Result<Vec<Fault>, Error> {
        let all = [&Fault::OF_NODES, of_database].concat();
        match self.faults.iter().find(|fault| !all.contains(fault)) {
            Some(fault) => Err(Error::NoSuchFault(format!("{fault:?}"))),
            None if self.faults.is_empty() => Ok(all),
            None => Ok(self.faults.clone()),
        }
    }
}

/// The times from each fault to the first acknowledged change on a shard that it has hit. For a fault of replicas, it is the
/// longest time between two changes.
#[derive(Debug, Default)]
pub struct Pauses(BTreeMap<Fault, Vec<Duration>>);

impl fmt::Display for Pauses {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(to, "seconds from a fault to the first progress on a shard that it has hit")?;
        writeln!(to, "{:<14} {:>6} {:>6} {:>6} {:>6}", "fault", "times", "median", "p99", "max")?;
        for (fault, pauses) in &self.0 {
            let mut sorted = pauses.clone();
            sorted.sort_unstable();
            let [median, p99, max] = [50, 99, 100]
                .map(|percent| sorted[(sorted.len() * percent).div_ceil(100) - 1].as_secs_f64());
            let (name, times) = (format!("{fault:?}"), sorted.len());
            writeln!(to, "{name:<14} {times:>6} {median:>6.2} {p99:>6.2} {max:>6.2}")?;
        }
        Ok(())
    }
}

/// Uses the seed, the load, the time between faults and the folder of `options`. The runtime must have several threads.
pub async fn run(options: &Options, plan: &Plan) -> Result<(Report, Pauses), Error> {
    let kinds = plan.kinds(&Fault::OF_POSTGRES)?;
    let context = Context::new(options.seed, options.rest, true);
    let cluster = Cluster::start(&options.folder).await?;
    context.servers.send_replace(clients(&cluster.nodes, None));
    let load = if plan.is_idle { None } else { Some(Load::start(&context, options).await?) };
    let random = Random::new(options.seed);
    let mut chaos =
        Chaos { context, cluster, random, is_idle: plan.is_idle, life_max: options.life_max };
    let (began, mut pauses, mut number) = (Instant::now(), Pauses::default(), 0);
    while number == 0 || began.elapsed() < plan.duration {
        let mut round = kinds.clone();
        round.sort_by_cached_key(|_| chaos.random.draw());
        for fault in round {
            number += 1;
            let pause = chaos.cause(fault, format!("witness-{number}-{fault:?}")).await?;
            pauses.0.entry(fault).or_default().push(pause);
        }
    }
    let Chaos { context, mut cluster, .. } = chaos;
    cluster.settle().await?;
    if let Some(load) = load {
        load.end(options).await;
    }
    for node in &mut cluster.nodes {
        node.end(&context).await?;
    }
    let deleting = killer::check_postgres(&context, &cluster.database.url()).await?;
    Ok((killer::report(&context, deleting), pauses))
}

struct Chaos {
    context: Arc<Context>,
    cluster: Cluster,
    random: Random,
    is_idle: bool,
    life_max: u64,
}

impl Chaos {
    /// Causes a fault at the owner of a new witness, and repairs it. Returns how long the witness accepted no change.
    async fn cause(&mut self, fault: Fault, witness: String) -> Result<Duration, Error> {
        let Self { context, cluster, random, .. } = self;
        let promotes = matches!(fault, Fault::Failover | Fault::SilentPrimary);
        let standby = if promotes { Some(cluster.add_standby().await?) } else { None };
        // Otherwise the fault comes while shards still move.
        if random.percent(70) {
            cluster.settle().await?;
        }
        let witness = Witness::start(context, witness).await?;
        // The seed determines the times in this function. There are no conditions to wait for.
        await_moment(context, random, self.is_idle, self.life_max).await;
        let victim = cluster.owner(&witness.id).await?;
        let (others, all) = (clients(&cluster.nodes, Some(victim)), clients(&cluster.nodes, None));
        let began = Instant::now();
        match fault {
            Fault::Restart => block_in_place(|| cluster.database.crash()),
            Fault::Failover => standby.into_iter().for_each(|standby| cluster.fail_over(standby)),
            Fault::SilentPrimary => {
                standby.into_iter().for_each(|it| cluster.fail_over_in_silence(it))
            }
            _ => harm_nodes(context, &mut cluster.nodes, victim, fault).await?,
        }
        let mut watch = witness.watch(others, all);
        match fault {
            // One in four lasts until the shards gather on one node.
            Fault::Split if random.percent(25) => cluster.gather().await?,
            Fault::Split => sleep(Duration::from_millis(1_000 + random.below(2_000))).await,
            Fault::Restart => block_in_place(|| cluster.database.start_again()),
            _ => drop(watch.progress().await?),
        }
        sleep(Duration::from_millis(100 + random.below(400))).await;
        repair_nodes(context, &mut cluster.nodes, victim, fault).await?;
        let pause = watch.progress().await? - began;
        watch.end().await?;
        Ok(pause)
    }
}

/// Waits for the moment of the next fault.
async fn await_moment(context: &Context, random: &mut Random, is_idle: bool, life_max: u64) {
    if is_idle {
        sleep(IDLE_AFTER + Duration::from_millis(random.below(4_000))).await;
    } else {
        killer::run_for_a_while(context, random, life_max).await;
    }
}

async fn harm_nodes(
    context: &Context,
    nodes: &mut [Node],
    victim: usize,
    fault: Fault,
) -> Result<(), Error> {
    // A balancer soon avoids a node that is dead. One that is only cut off gets calls all the time.
    if matches!(fault, Fault::Kill | Fault::Freeze) {
        context.servers.send_replace(clients(nodes, Some(victim)));
    }
    let node = &mut nodes[victim];
    match fault {
        Fault::Kill => node.server.kill().await?,
        Fault::Freeze => node.server.pause()?,
        Fault::Stop => node.server.terminate()?,
        Fault::Unreachable => node.from_peers.cut(true),
        Fault::Split => nodes.iter().for_each(|node| node.from_peers.cut(true)),
        Fault::NoDatabase => node.cut_from_database(true),
        _ => return Err(Error::NoSuchFault(format!("{fault:?}"))),
    }
    Ok(())
}

async fn repair_nodes(
    context: &Context,
    nodes: &mut [Node],
    victim: usize,
    fault: Fault,
) -> Result<(), Error> {
    for node in &*nodes {
        node.from_peers.cut(false);
        node.cut_from_database(false);
    }
    let node = &mut nodes[victim];
    match fault {
        Fault::Kill => node.start_again().await?,
        Fault::Freeze => node.server.resume()?,
        Fault::Stop => {
            let (status, _) = node.server.ended().await?;
            if !status.success() {
                context
                    .summary
                    .finding(format!("after SIGTERM, node {victim} ended with {status}"));
            }
            node.start_again().await?;
        }
        _ => {}
    }
    context.servers.send_replace(clients(nodes, None));
    Ok(())
}
