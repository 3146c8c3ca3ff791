//! The database, and each node's store over it. The store follows the PostgreSQL store step by step, and has the same parts.
//!
//! - [`tables`]: what the database keeps. [`closed_runs`]: what it checks when they move or expire.
//! - [`node`]: a node's row, and its commits.
//! - [`writer`]: the task that makes group commits.
//! - [`node_store`], [`node_packs`]: what the server calls.
//! - [`pair`], [`standing`]: the databases of two sites, and what their nodes do besides.
//! - [`ring`]: Cassandra instead, with the real store.

mod closed_runs;
mod node;
mod node_packs;
mod node_store;
mod pair;
mod ring;
mod standing;
mod tables;
mod writer;

use std::sync::Arc;

use cassandra::simulated::SimulatedTables;
use futures_util::FutureExt;
use steadfast::server::TransportError;
use store::site::SiteName;

pub(crate) use self::closed_runs::{ARCHIVED, BRIEF, ClosedRuns, RETENTION};
pub(crate) use self::node_store::NodeStore;
pub(crate) use self::pair::Pair;
use self::tables::Tables;
use crate::network::{Endpoint, Host, Network};
use crate::scheduler::{self, ClockError, Millis, ProcessId, sleep};
use crate::shared::Shared;
use crate::{chance, trace};

pub(crate) struct Database {
    /// Within its site.
    pub(crate) network: Network,
    of_site: Option<OfSite>,
    process: Shared<ProcessId>,
    tables: Shared<Tables>,
    /// How long a store repeats a commit. After that, the server hears that the outcome is unknown.
    timeout: Millis,
    /// With these replicas, the nodes do not use the tables.
    ring: Option<SimulatedTables>,
}

/// What the database of one of two sites has besides.
pub(crate) struct OfSite {
    name: SiteName,
    /// The network between the sites.
    link: Network,
    other: Shared<Option<Arc<Database>>>,
}

impl Database {
    pub(crate) fn start(of_site: Option<OfSite>) -> Arc<Self> {
        Arc::new(Self::model(of_site))
    }

    fn model(of_site: Option<OfSite>) -> Self {
        Self {
            network: Network::new(),
            of_site,
            process: Shared::new(start_process()),
            tables: Shared::default(),
            timeout: chance::one_of(&[0, 500, 5_000]),
            ring: None,
        }
    }

    /// For one site, which can [fail over](Self::fail_over).
    pub(crate) fn with_standby() -> Arc<Self> {
        let database = Self::start(None);
        database.tables.lock().has_standby = true;
        database
    }

    /// Kills the database, and later promotes a standby that was `lag` behind.
    pub(crate) async fn fail_over(&self, lag: Millis, after: Millis) {
        let lost = self.tables.lock().go_back(scheduler::now().saturating_sub(lag));
        trace::outline(format_args!(
            "the database dies; a standby without {lost} changes follows in {after} ms"
        ));
        trace::count(if lost > 0 {
            "failovers that lose commits"
        } else {
            "failovers that lose nothing"
        });
        self.restart(after).await;
    }

    pub(crate) fn site_name(&self) -> Option<&str> {
        self.of_site.as_ref().map(|it| it.name.as_str())
    }

    /// Kills the database, and starts it again later. It keeps all that it has committed.
    pub(crate) async fn restart(&self, after: Millis) {
        let process = *self.process.lock();
        scheduler::kill(process);
        sleep(after).await;
        // Another fault may have started it meanwhile.
        if *self.process.lock() == process {
            *self.process.lock() = start_process();
            self.tables.lock().started_at = Some(scheduler::now());
        }
    }

    /// Refuses all commits with data for some time.
    pub(crate) async fn fill_disk(&self, span: Millis) {
        self.tables.lock().is_full = true;
        sleep(span).await;
        self.tables.lock().is_full = false;
    }

    pub(crate) fn check(&self) -> Result<store::Check, store::StoreError> {
        self.tables.lock().data(|data| data.check())
    }

    /// For checks, which no fault reaches.
    pub(crate) fn data(&self) -> Arc<dyn store::Store> {
        self.tables.lock().data.clone()
    }

    pub(crate) fn has_stored_time(&self) -> bool {
        let stored = self.data().meta_get(clock::SystemClock::KEY).now_or_never();
        matches!(stored, Some(Ok(Some(_))))
    }

    pub(crate) fn closed_runs(&self) -> ClosedRuns {
        self.tables.lock().closed_runs.clone()
    }

    /// A connection is good as long as this process of the database lives.
    fn connect(&self) -> ProcessId {
        *self.process.lock()
    }

    async fn query<T: Send + 'static>(
        &self,
        from: Endpoint,
        connection: ProcessId,
        statement: impl FnOnce(&mut Tables) -> T + Send + 'static,
    ) -> Result<T, TransportError> {
        self.query_over(&self.network, from, connection, statement).await
    }

    async fn query_over<T: Send + 'static>(
        &self,
        network: &Network,
        from: Endpoint,
        connection: ProcessId,
        statement: impl FnOnce(&mut Tables) -> T + Send + 'static,
    ) -> Result<T, TransportError> {
        let (to, tables) =
            (Endpoint { host: Host::Database, process: connection }, self.tables.clone());
        network.exchange(from, to, async move { tables.lock().run(statement) }).await
    }

    /// A statement of the operator, which no fault reaches.
    fn run<T>(&self, statement: impl FnOnce(&mut Tables) -> T) -> T {
        self.tables.lock().run(statement)
    }
}

fn start_process() -> ProcessId {
    scheduler::start("database", ClockError::default())
}
