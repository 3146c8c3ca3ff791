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
use crate::kill_loop::scenarios;
use crate::process::{Server, Start};

/// How long the cluster may need for anything. A quiet machine needs a few seconds.
pub(super) const PATIENCE: Duration = Duration::from_secs(90);

pub(super) struct Node {
    start: Start,
    pub(super) server: Server,
    /// It connects again by itself, and the node keeps its ports.
    pub(super) client: Client,
    pub(super) from_peers: Wire,
    pub(super) to_database: Wire,
    pub(super) log: PathBuf,
}

impl Node {
    async fn start(database: u16, log: PathBuf) -> Result<Self, Error> {
        let wire = async |port| Wire::to(port).await.map_err(Error::io("open a port"));
        let ports = [(); 3].map(|()| free_port());
        let (from_peers, to_database) = (wire(ports[2]).await?, wire(database).await?);
        let file = File::create(&log).map_err(Error::io("create a log"))?;
        let url = format!("postgres://postgres@127.0.0.1:{}/postgres", to_database.port);
        let start = Start::on_postgres(&url)?.log_to(file.into()).with([
            format!("--port={}", ports[0]),
            format!("--http-port={}", ports[1]),
            format!("--cluster-port={}", ports[2]),
            format!("--cluster-address=127.0.0.1:{}", from_peers.port),
            String::from("--log-level=info"),
        ]);
        let start = start.with(scenarios::arguments());
        let server = start.serve().await?;
        let client = server.client().await?;
        Ok(Self { start, server, client, from_peers, to_database, log })
    }

    pub(super) async fn start_again(&mut self) -> Result<(), Error> {
        self.server = self.start.serve().await?;
        Ok(())
    }
}

pub(super) struct Cluster {
    pub(super) nodes: Vec<Node>,
    pub(super) database: Postgres,
}

impl Cluster {
    /// The logs of the nodes go into `folder`.
    pub(super) async fn start(folder: &Path) -> Result<Self, Error> {
        let (database, mut nodes) = (block_in_place(Postgres::start), Vec::new());
        for number in 0..3 {
            let log = folder.join(format!("node-{number}.log"));
            nodes.push(Node::start(database.port(), log).await?);
        }
        Ok(Self { nodes, database })
    }

    /// The clients of all nodes but this one.
    pub(super) fn clients(&self, without: Option<usize>) -> Vec<Client> {
        let others = self.nodes.iter().enumerate().filter(|(number, _)| Some(*number) != without);
        others.map(|(_, node)| node.client.clone()).collect()
    }

    /// Repeats a query until `read` finds what it waits for in the result.
    async fn until<T>(
        &self,
        what: &str,
        query: &str,
        read: impl Fn(&str) -> Option<T>,
    ) -> Result<T, Error> {
        let until = Instant::now() + PATIENCE;
        loop {
            let found = block_in_place(|| self.database.sql(query));
            match read(&found) {
                Some(result) => return Ok(result),
                None if Instant::now() > until => {
                    return Err(Error::Late(format!("{what}: {found}")));
                }
                None => sleep(Duration::from_millis(100)).await,
            }
        }
    }

    /// Waits until each node has a third of the shards.
    pub(super) async fn settle(&self) -> Result<(), Error> {
        const SHARES: &str = "SELECT count(shard) FROM steadfast.nodes LEFT JOIN steadfast.shards ON node = id \
            GROUP BY id ORDER BY 1";
        self.until("equal shares", SHARES, |found| (found == "21\n21\n22").then_some(())).await
    }

    /// Waits until one node has all shards.
    pub(super) async fn gather(&self) -> Result<(), Error> {
        const OWNERS: &str = "SELECT count(DISTINCT node) FROM steadfast.shards";
        self.until("one owner", OWNERS, |found| (found == "1").then_some(())).await
    }

    /// The number of the node that has the shard of a workflow.
    pub(super) async fn owner(&self, workflow_id: &str) -> Result<usize, Error> {
        let query = format!(
            "SELECT name FROM steadfast.executions JOIN steadfast.shards ON shard = slot / 256 \
             JOIN steadfast.nodes ON id = node WHERE workflow_id = '{workflow_id}'"
        );
        let has = |name: &str, node: &Node| name.ends_with(&format!(":{})", node.from_peers.port));
        self.until("an owner", &query, |name| self.nodes.iter().position(|node| has(name, node)))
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
        self.until("the standby", state, |found| (found == "sync").then_some(())).await?;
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
            self.nodes.iter().for_each(|node| node.to_database.switch_to(standby.port()));
            standby.promote();
            self.database = standby;
        });
    }
}
