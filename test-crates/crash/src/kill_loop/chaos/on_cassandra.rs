//! The chaos test with three nodes on three Cassandra replicas.

use std::sync::Arc;
use std::time::Duration;

use client::is_answer;
use proto::temporal::api::workflowservice::v1::DescribeNamespaceRequest;
use steadfast::shard::slot_of;
use store::View;
use tokio::time::{Instant, sleep};
use tonic::Code;
use workloads::api;
use workloads::random::Random;

use super::cluster::{Node, clients};
use super::ring::{Ring, control};
use super::witness::Witness;
use super::{Fault, Pauses, Plan, await_moment, harm_nodes, repair_nodes};
use crate::error::Error;
use crate::kill_loop::context::Context;
use crate::kill_loop::load::Load;
use crate::kill_loop::{Options, Report, killer};

const SLOTS_OF_SHARD: u16 = 256;

/// As [`super::run`]. `tell` gets the URL of the keyspace, and a line for each fault.
pub async fn run(
    options: &Options,
    plan: &Plan,
    tell: fn(&str),
) -> Result<(Report, Pauses), Error> {
    let mut round = plan.kinds(&Fault::OF_CASSANDRA)?;
    if round.contains(&Fault::CutReplica) {
        // A ring without relays refuses this now, and not after minutes.
        control("heal 1").await?;
    }
    let mut chaos = Chaos::start(options, tell).await?;
    let context = Arc::clone(&chaos.context);
    let load = if plan.is_idle { None } else { Some(Load::start(&context, options).await?) };
    let (began, mut pauses, mut number) = (Instant::now(), Pauses::default(), 0);
    while number == 0 || began.elapsed() < plan.duration {
        round.sort_by_cached_key(|_| chaos.random.draw());
        for &fault in &round {
            number += 1;
            // Otherwise the fault comes while shards still move.
            if chaos.random.percent(70) {
                chaos.ring.settle().await?;
            }
            let witness = Witness::start(&context, format!("witness-{number}-{fault:?}")).await?;
            await_moment(&context, &mut chaos.random, plan.is_idle, options.life_max).await;
            let pause = if Fault::OF_NODES.contains(&fault) {
                chaos.disturb_nodes(fault, &witness).await?
            } else {
                chaos.disturb_replicas(fault, &witness).await?
            };
            pauses.0.entry(fault).or_default().push(pause);
        }
    }
    chaos.ring.settle().await?;
    if let Some(load) = load {
        load.end(options).await;
    }
    for node in &mut chaos.nodes {
        node.end(&context).await?;
    }
    let deleting = killer::note_problems(&context, chaos.ring.check().await?);
    Ok((killer::report(&context, deleting), pauses))
}

/// The seed determines how long its functions sleep. There are no conditions to wait for.
struct Chaos {
    context: Arc<Context>,
    ring: Ring,
    nodes: Vec<Node>,
    random: Random,
    tell: fn(&str),
}

impl Chaos {
    async fn start(options: &Options, tell: fn(&str)) -> Result<Self, Error> {
        let (ring, mut nodes) = (Ring::with_new_keyspace().await?, Vec::new());
        tell(&ring.url);
        for number in 0..3 {
            let log = options.folder.join(format!("node-{number}.log"));
            nodes.push(Node::on_store(&ring.url, &[], log).await?);
        }
        let context = Context::new(options.seed, options.rest, true);
        context.servers.send_replace(clients(&nodes, None));
        Ok(Self { context, ring, nodes, random: Random::new(options.seed), tell })
    }

    /// The number of the node that has the shard of a workflow.
    async fn owner(&self, workflow_id: &str) -> Result<usize, Error> {
        let request =
            DescribeNamespaceRequest { namespace: api::NAMESPACE.to_owned(), ..Default::default() };
        let namespace = self.context.ask(request).await?.namespace_info.unwrap_or_default();
        let find = |view: &View| {
            let slot = slot_of(namespace.id.parse().ok()?, workflow_id);
            let owner = view.owner(u32::from(slot / SLOTS_OF_SHARD))?;
            self.nodes.iter().position(|node| node.has_name(&owner.name))
        };
        self.ring.until("an owner", find).await
    }

    /// Causes a fault at the owner of the witness, and repairs it. Returns how long the witness accepted no change.
    async fn disturb_nodes(
        &mut self,
        fault: Fault,
        witness: &Arc<Witness>,
    ) -> Result<Duration, Error> {
        let victim = self.owner(&witness.id).await?;
        let Self { context, ring, nodes, random, tell } = self;
        let began = Instant::now();
        harm_nodes(context, nodes, victim, fault).await?;
        let mut watch = witness.watch(clients(nodes, Some(victim)), clients(nodes, None));
        match fault {
            Fault::Split if random.percent(25) => ring.gather().await?,
            Fault::Split => sleep(Duration::from_millis(1_000 + random.below(2_000))).await,
            _ => drop(watch.progress().await?),
        }
        sleep(Duration::from_millis(100 + random.below(400))).await;
        repair_nodes(context, nodes, victim, fault).await?;
        let pause = watch.progress().await? - began;
        watch.end().await?;
        tell(&format!("{fault:?} (node {victim}): a pause of {pause:.2?}"));
        Ok(pause)
    }

    /// Causes a fault and repairs it. Returns the longest time in which the witness accepted no change.
    async fn disturb_replicas(
        &mut self,
        fault: Fault,
        witness: &Arc<Witness>,
    ) -> Result<Duration, Error> {
        let commands = commands(fault, &mut self.random);
        let owners = self.ring.settle().await?;
        let mut watch = witness.watch(clients(&self.nodes, None), clients(&self.nodes, None));
        watch.progress().await?;
        for (harm, _) in &commands {
            control(harm).await?;
        }
        sleep(Duration::from_millis(3_000 + self.random.below(9_000))).await;
        let mut moved = 0;
        if fault == Fault::NoQuorum {
            self.expect_refusal(witness).await;
        } else {
            // Work must go on before the repair.
            watch.longest_gap().await?;
            moved = self.ring.moved(&owners).await?;
        }
        for (_, repair) in commands.iter().rev() {
            control(repair).await?;
        }
        let pause = watch.longest_gap().await?;
        watch.end().await?;
        moved = moved.max(self.ring.moved(&owners).await?);
        self.context.summary.count(match (fault, moved) {
            (Fault::NoQuorum, _) => "losses of the quorum",
            (_, 0) => "faults of one replica that moved no shard",
            _ => "faults of one replica that moved shards",
        });
        let harms = Vec::from_iter(commands.into_iter().map(|(harm, _)| harm)).join(", ");
        (self.tell)(&format!("{fault:?} ({harms}): a pause of {pause:.2?}, shards moved: {moved}"));
        Ok(pause)
    }

    async fn expect_refusal(&self, witness: &Witness) {
        let summary = &self.context.summary;
        match self.context.client().await.call(api::signal(&witness.id, "no quorum", None)).await {
            Err(status) if status.code() == Code::Unavailable => {
                summary.count("calls without a quorum that got UNAVAILABLE")
            }
            Err(status) if !is_answer(&status) => {
                summary.count("calls without a quorum that got no answer")
            }
            answer => summary.finding(format!("without a quorum, a signal got {answer:?}")),
        }
    }
}

/// The commands that cause a fault of replicas, each with the one that repairs it.
fn commands(fault: Fault, random: &mut Random) -> Vec<(String, String)> {
    let replica = 1 + random.below(3);
    let kill = (format!("kill {replica}"), format!("restart {replica}"));
    let freeze = |replica| (format!("freeze {replica}"), format!("thaw {replica}"));
    let side = ["", " replicas", " clients"][random.below(3) as usize];
    match fault {
        Fault::KillReplica => vec![kill],
        Fault::FreezeReplica => vec![freeze(replica)],
        Fault::CutReplica => vec![(format!("cut {replica}{side}"), format!("heal {replica}"))],
        Fault::NoQuorum => vec![kill, freeze(replica % 3 + 1)],
        _ => Vec::new(),
    }
}
