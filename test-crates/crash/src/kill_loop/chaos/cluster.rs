//! Three nodes and their database. Each node reaches the database, and is reached by its peers, over a [`Wire`].

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use client::Client;
use test_postgres::{Postgres, free_port};
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep};

use super::wire::Wire;
use crate::error::Error;
use crate::kill_loop::context::Context;
use crate::kill_loop::{killer, load};
use crate::process::{Server, Start};

/// How long the cluster may need for anything. A quiet machine needs a few seconds.
pub(super) const TIMEOUT: Duration = Duration::from_secs(90);

pub(super) struct Node {
    start: Start,
    pub(super) server: Server,
    /// It connects again by itself, and the node keeps its ports.
    pub(super) client: Client,
    pub(super) from_peers: Wire,
    /// The two hosts of its URL. At first, nothing is behind the second one. Cassandra's driver finds its hosts by itself, so it has none.
    to_hosts: Vec<Wire>,
    log: PathBuf,
}

impl Node {
    pub(super) async fn start(
        database: u16,
        flags: &[String],
        log: PathBuf,
    ) -> Result<Self, Error> {
        let to_hosts = [wire(database).await?, wire(free_port()).await?];
        let [first, second] = to_hosts.each_ref().map(|wire| wire.port);
        let url = format!("postgres://postgres@127.0.0.1:{first},127.0.0.1:{second}/postgres");
        Ok(Self { to_hosts: to_hosts.into(), ..Self::on_store(&url, flags, log).await? })
    }

    pub(super) async fn on_store(url: &str, flags: &[String], log: PathBuf) -> Result<Self, Error> {
        let ports = [(); 3].map(|()| free_port());
        let from_peers = wire(ports[2]).await?;
        let file = File::create(&log).map_err(Error::io("create a log"))?;
        let start = Start::on_store(url)?.log_to(file.into()).with([
            format!("--port={}", ports[0]),
            format!("--http-port={}", ports[1]),
            format!("--cluster-port={}", ports[2]),
            format!("--cluster-address=127.0.0.1:{}", from_peers.port),
            String::from("--log-level=info"),
        ]);
        let start = start.with(load::arguments()).with(flags);
        let server = start.serve().await?;
        let client = server.client().await?;
        Ok(Self { start, server, client, from_peers, to_hosts: Vec::new(), log })
    }

    /// Whether this is its name as a member.
    pub(super) fn has_name(&self, name: &str) -> bool {
        name.ends_with(&format!(":{})", self.from_peers.port))
    }

    pub(super) async fn start_again(&mut self) -> Result<(), Error> {
        self.server = self.start.serve().await?;
        Ok(())
    }

    pub(super) fn cut_from_database(&self, is_cut: bool) {
        self.to_hosts.iter().for_each(|wire| wire.cut(is_cut));
    }

    /// Kills the node, and looks for errors in its log.
    pub(super) async fn end(&mut self, context: &Context) -> Result<(), Error> {
        if !self.server.is_running() {
            let log = self.log.display();
            context.summary.finding(format!("a node has ended by itself; see {log}"));
        }
        self.server.kill().await?;
        let log = std::fs::read_to_string(&self.log).map_err(Error::io("read a log"))?;
        killer::check_log(context, &log);
        Ok(())
    }
}

async fn wire(port: u16) -> Result<Wire, Error> {
    Wire::to(port).await.map_err(Error::io("open a port"))
}

/// The clients of all nodes but this one.
pub(super) fn clients(nodes: &[Node], without: Option<usize>) -> Vec<Client> {
    let others = nodes.iter().enumerate().filter(|(number, _)| Some(*number) != without);
    others.map(|(_, node)| node.client.clone()).collect()
}

/// Repeats a query until `read` finds what it waits for in the result.
pub(super) async fn until<T>(
    database: &Postgres,
    what: &str,
    query: &str,
    read: impl Fn(&str) -> Option<T>,
) -> Result<T, Error> {
    let until = Instant::now() + TIMEOUT;
    loop {
        let found = block_in_place(|| database.sql(query));
        match read(&found) {
            Some(result) => return Ok(result),
            None if Instant::now() > until => return Err(Error::Late(format!("{what}: {found}"))),
            None => sleep(Duration::from_millis(100)).await,
        }
    }
}

/// Waits until the members have this many shards, in ascending order and with one line each.
pub(super) async fn await_shares(database: &Postgres, shares: &str) -> Result<(), Error> {
    const SHARES: &str = "SELECT count(shard) FROM steadfast.nodes LEFT JOIN steadfast.shards ON node = id \
        GROUP BY id ORDER BY 1";
    until(database, "equal shares", SHARES, |found| (found == shares).then_some(())).await
}

pub(super) struct Cluster {
    pub(super) nodes: Vec<Node>,
    pub(super) database: Postgres,
    /// Which host of the URLs leads to it.
    host: usize,
}

impl Cluster {
    /// The logs of the nodes go into `folder`.
    pub(super) async fn start(folder: &Path) -> Result<Self, Error> {
        let (database, mut nodes) = (block_in_place(Postgres::start), Vec::new());
        for number in 0..3 {
            let log = folder.join(format!("node-{number}.log"));
            nodes.push(Node::start(database.port(), &[], log).await?);
        }
        Ok(Self { nodes, database, host: 0 })
    }

    /// Waits until each node has a third of the shards.
    pub(super) async fn settle(&self) -> Result<(), Error> {
        await_shares(&self.database, "21\n21\n22").await
    }

    /// Waits until one node has all shards.
    pub(super) async fn gather(&self) -> Result<(), Error> {
        const OWNERS: &str = "SELECT count(DISTINCT node) FROM steadfast.shards";
        until(&self.database, "one owner", OWNERS, |found| (found == "1").then_some(())).await
    }

    /// The number of the node that has the shard of a workflow.
    pub(super) async fn owner(&self, workflow_id: &str) -> Result<usize, Error> {
        let query = format!(
            "SELECT name FROM steadfast.executions JOIN steadfast.shards ON shard = slot / 256 \
             JOIN steadfast.nodes ON id = node WHERE workflow_id = '{workflow_id}'"
        );
        until(&self.database, "an owner", &query, |name| {
            self.nodes.iter().position(|node| node.has_name(name))
        })
        .await
    }

    /// Starts a standby, and waits until each commit waits for it.
    pub(super) async fn add_standby(&self) -> Result<Postgres, Error> {
        let standby = block_in_place(|| {
            let standby = self.database.standby();
            self.database.sql("ALTER SYSTEM SET synchronous_standby_names = '*'");
            self.database.sql("SELECT pg_reload_conf()");
            standby
        });
        let state = "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming'";
        until(&self.database, "the standby", state, |found| (found == "sync").then_some(()))
            .await?;
        // Commits wait once the checkpointer has read the setting. After one of them, the standby has all earlier ones, too.
        block_in_place(|| {
            self.database.sql("CHECKPOINT");
            self.database.sql("COMMENT ON SCHEMA public IS 'replicated'");
        });
        Ok(standby)
    }

    /// Crashes the database, and lets its standby take its address.
    pub(super) fn fail_over(&mut self, standby: Postgres) {
        block_in_place(|| {
            self.database.crash();
            self.nodes.iter().for_each(|node| node.to_hosts[self.host].switch_to(standby.port()));
            standby.promote();
            self.database = standby;
        });
    }

    /// The same, but the standby is the other host of the URLs, and the old one falls silent and closes no connection.
    pub(super) fn fail_over_in_silence(&mut self, standby: Postgres) {
        self.nodes.iter().for_each(|node| node.to_hosts[self.host].cut(true));
        self.host = 1 - self.host;
        self.fail_over(standby);
    }
}
