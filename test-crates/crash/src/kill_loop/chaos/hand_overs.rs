//! Two sites hand the work to each other, as an operator would have them do. Calls go to the nodes of both sites in turn.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use test_postgres::Postgres;
use tokio::task::block_in_place;
use workloads::random::Random;

use super::cluster::{Node, await_shares};
use super::witness::Witness;
use crate::error::Error;
use crate::kill_loop::context::Context;
use crate::kill_loop::load::Load;
use crate::kill_loop::{Options, Report, killer};
use crate::process::command;

/// How long one hand-over has stopped the work.
#[derive(Debug, Clone, Copy)]
pub struct Gap {
    /// The site that has taken the work.
    pub to: &'static str,
    /// The longest time in which a workflow accepted no signal.
    pub time: Duration,
    /// The part of it that PostgreSQL has needed.
    pub promotion: Duration,
}

impl fmt::Display for Gap {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { to, time, promotion } = self;
        write!(
            formatter,
            "hand-over to {to}: a gap of {time:.2?}, with {promotion:.2?} for the promotion"
        )
    }
}

struct Site {
    name: &'static str,
    database: Postgres,
    nodes: Vec<Node>,
}

impl Site {
    async fn start_nodes(&mut self, other: &Self, folder: &Path) -> Result<(), Error> {
        let flags =
            [format!("--site={}", self.name), format!("--other-site={}", other.database.url())];
        for number in 0..2 {
            let log = folder.join(format!("{}-{number}.log", self.name));
            self.nodes.push(Node::start(self.database.port(), &flags, log).await?);
        }
        Ok(())
    }

    /// Runs `steadfast site` with these words.
    async fn command(&self, words: &[&str], other: &Self) -> Result<(), Error> {
        let (own, other) = (self.database.url(), other.database.url());
        let flags = ["--site", self.name, "--store", &own, "--other-site", &other];
        command(&[&["site"], words, &flags].concat()).await
    }
}

/// Hands the work over and back in each of the `rounds`. `tell` gets each gap. The runtime must have several threads.
pub async fn run(options: &Options, rounds: u64, tell: impl Fn(Gap)) -> Result<Report, Error> {
    let context = Context::new(options.seed, options.rest, true);
    let [mut active, mut standby] = start(&options.folder).await?;
    let nodes = active.nodes.iter().chain(&standby.nodes);
    context.servers.send_replace(nodes.map(|node| node.client.clone()).collect());
    let load = Load::start(&context, options).await?;
    let mut random = Random::new(options.seed);
    for number in 0..2 * rounds {
        killer::run_for_a_while(&context, &mut random, options.life_max).await;
        tell(hand_over(&context, &active, &standby, number).await?);
        context.summary.count("hand-overs");
        std::mem::swap(&mut active, &mut standby);
    }
    context.servers.send_replace(active.nodes.iter().map(|node| node.client.clone()).collect());
    load.end(options).await;
    for node in active.nodes.iter_mut().chain(&mut standby.nodes) {
        node.end(&context).await?;
    }
    let deleting = killer::check_postgres(&context, &active.database.url()).await?;
    Ok(killer::report(&context, deleting))
}

async fn start(folder: &Path) -> Result<[Site; 2], Error> {
    let primary = block_in_place(Postgres::start);
    let standby = block_in_place(|| primary.standby());
    let mut east = Site { name: "east", database: primary, nodes: Vec::new() };
    let mut west = Site { name: "west", database: standby, nodes: Vec::new() };
    east.start_nodes(&west, folder).await?;
    east.command(&["init"], &west).await?;
    west.start_nodes(&east, folder).await?;
    Ok([east, west])
}

/// Afterwards, the database of `from` is a standby of the other one.
async fn hand_over(
    context: &Arc<Context>,
    from: &Site,
    to: &Site,
    number: u64,
) -> Result<Gap, Error> {
    let witness = Witness::start(context, format!("witness-{number}")).await?;
    let all = context.servers.borrow().clone();
    let mut watch = witness.watch(all.clone(), all);
    watch.progress().await?;
    from.command(&["hand-over", to.name], to).await?;
    let began = Instant::now();
    block_in_place(|| to.database.promote());
    let promotion = began.elapsed();
    watch.longest_gap().await?;
    // The shard may move once more, when the second node joins.
    await_shares(&to.database, "32\n32").await?;
    let gap = Gap { to: to.name, time: watch.longest_gap().await?, promotion };
    watch.end().await?;
    block_in_place(|| from.database.rewind(&to.database));
    Ok(gap)
}
