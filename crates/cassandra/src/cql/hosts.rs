//! Asks each host for its settings: at the start, and then regularly, because a host may come back with other ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use scylla::client::session::Session;
use scylla::cluster::Node;
use scylla::statement::Statement;
use store::StoreError;
use store::distributed::Host;
use tokio::time::sleep;

use super::schema::Placement;
use super::session::{only, rows};
use crate::error::CassandraError::{self, Setting};
use crate::error::{Result, cause_of, unavailable};
use crate::sync::lock;

const INTERVAL: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(5);
const SELECT: &str = "SELECT name, value FROM system_views.settings \
    WHERE name IN ('commitlog_sync', 'commit_failure_policy', 'disk_failure_policy', 'paxos_variant')";
const SELECT_VERSION: &str = "SELECT release_version FROM system.local";
/// Earlier versions of 5.0 never sync a commit log that they write with direct I/O (CASSANDRA-20692), and their settings do not show
/// whether they do. Version 4 lacks the compaction strategy.
const VERSION_MIN: [u32; 3] = [5, 0, 5];

struct Surveyed {
    node: Arc<Node>,
    version: Option<String>,
    settings: Result<BTreeMap<String, Option<String>>>,
}

impl Surveyed {
    async fn ask(session: &Session, node: Arc<Node>) -> Self {
        let at_host = |text| {
            let mut select = Statement::new(text);
            select.set_load_balancing_policy(Some(only(&node)));
            select.set_request_timeout(Some(TIMEOUT));
            select
        };
        let (version, settings) = tokio::join!(
            rows::<(String,)>(session, at_host(SELECT_VERSION)),
            rows(session, at_host(SELECT))
        );
        match version {
            Ok(mut versions) => {
                let version = versions.pop().map(|(version,)| version);
                Self { node, version, settings: settings.map(BTreeMap::from_iter) }
            }
            // Settings prove nothing without the version, so the host counts as down until it tells both.
            Err(error) => Self { node, version: None, settings: Err(error) },
        }
    }

    fn setting(&self, name: &str) -> Option<&str> {
        self.settings.as_ref().ok()?.get(name)?.as_deref()
    }

    fn unsafe_setting(&self) -> Option<String> {
        if let Some(version) = self.version.as_deref().filter(|version| is_too_old(version)) {
            return Some(format!(
                "has version {version}, which may acknowledge writes that are not on disk; upgrade it to Apache Cassandra 5.0.5 or later"
            ));
        }
        self.settings.as_ref().ok()?;
        let (name, remedy) = if !matches!(self.setting("commitlog_sync"), Some("batch" | "group")) {
            ("commitlog_sync", "set it to batch and remove commitlog_sync_period")
        } else if self.setting("commit_failure_policy") == Some("ignore") {
            ("commit_failure_policy", "set it to stop")
        } else if self.setting("disk_failure_policy") == Some("best_effort") {
            ("disk_failure_policy", "set it to stop")
        } else {
            return None;
        };
        let value = self.setting(name).unwrap_or("unknown");
        Some(format!(
            "has {name}: {value}, so it may acknowledge writes that are not on disk; in its cassandra.yaml, {remedy}, and restart it"
        ))
    }

    fn host(&self) -> Host {
        Host {
            address: self.node.address.to_string(),
            is_up: self.settings.is_ok(),
            unsafe_setting: self.unsafe_setting(),
        }
    }
}

/// Vendors add their own parts, as in `5.0.6-SNAPSHOT`.
fn is_too_old(version: &str) -> bool {
    let numbers = version.split(['.', '-']).map_while(|part| part.parse::<u32>().ok());
    numbers.lt(VERSION_MIN)
}

/// The hosts of the keyspace's data centre.
pub(super) struct Hosts {
    session: Arc<Session>,
    datacenter: String,
    last: Mutex<Vec<Surveyed>>,
}

impl Hosts {
    /// Surveys them until the result is dropped. A host that is down keeps no node from starting.
    pub(super) async fn watch(
        session: &Arc<Session>,
        placement: &Placement,
    ) -> Result<Arc<Self>, CassandraError> {
        let hosts = Arc::new(Self {
            session: Arc::clone(session),
            datacenter: placement.datacenter.clone(),
            last: Mutex::default(),
        });
        hosts.survey().await;
        hosts.check(placement.replicas)?;
        tokio::spawn(keep_surveying(Arc::downgrade(&hosts)));
        Ok(hosts)
    }

    async fn survey(&self) {
        let mut nodes = self.session.get_cluster_state().get_nodes_info().to_vec();
        nodes.retain(|node| node.datacenter.as_ref() == Some(&self.datacenter));
        nodes.sort_by_key(|node| node.address.ip());
        let surveyed =
            join_all(nodes.into_iter().map(|node| Surveyed::ask(&self.session, node))).await;
        *lock(&self.last) = surveyed;
    }

    fn check(&self, replicas: usize) -> Result<(), CassandraError> {
        let all = lock(&self.last);
        if let Some((host, setting)) =
            all.iter().find_map(|it| Some((it.node.address, it.unsafe_setting()?)))
        {
            return Err(Setting(format!("the host {host} {setting}")));
        }
        if all.len() < replicas {
            let (datacenter, hosts) = (&self.datacenter, text::counted(all.len(), "host"));
            return Err(Setting(format!(
                "the data centre {datacenter} has {hosts}, but {replicas} replicas need {replicas}; add hosts"
            )));
        }
        match &all[0].settings {
            Err(error) if all.iter().all(|host| host.settings.is_err()) => Err(Setting(format!(
                "no host tells its settings ({}); this needs Apache Cassandra 5.0.5 or later, and GRANT SELECT ON system_views.settings",
                cause_of(error)
            ))),
            _ => Ok(()),
        }
    }

    pub(super) fn all(&self) -> Vec<Host> {
        lock(&self.last).iter().map(Surveyed::host).collect()
    }

    /// The driver only tells of the last host that it has tried.
    pub(super) fn explain(&self, error: StoreError) -> StoreError {
        let all = lock(&self.last);
        let down = all.iter().filter(|host| host.settings.is_err() || !host.node.is_connected());
        match Vec::from_iter(down.map(|host| host.node.address.to_string())) {
            down if down.len() < 2 => error,
            down => unavailable(format!(
                "the hosts {} are down, which may leave no quorum ({})",
                down.join(", "),
                cause_of(&error)
            )),
        }
    }

    pub(super) fn advice(&self) -> Vec<(String, &'static str)> {
        let all = lock(&self.last);
        let mut advice = Vec::new();
        if let Some(host) =
            all.iter().find(|host| host.setting("paxos_variant").is_some_and(|it| it != "v2"))
        {
            let text = format!("The host {} does not have paxos_variant: v2.", host.node.address);
            advice.push((text, "Set it on all hosts. Takeovers are only tested with it."));
        }
        let racks = BTreeSet::from_iter(all.iter().map(|host| &host.node.rack)).len();
        if racks < 3 {
            let text = format!("The hosts are in {}.", text::counted(racks, "rack"));
            advice.push((
                text,
                "Only with three racks does work go on when a whole rack or zone fails.",
            ));
        }
        advice
    }
}

async fn keep_surveying(hosts: Weak<Hosts>) {
    loop {
        sleep(INTERVAL).await;
        let Some(hosts) = hosts.upgrade() else { return };
        let before = hosts.all();
        hosts.survey().await;
        for Host { address, is_up, unsafe_setting } in
            hosts.all().into_iter().filter(|it| !before.contains(it))
        {
            match unsafe_setting {
                Some(setting) => tracing::error!(host = address, "a Cassandra host {setting}"),
                None if is_up => tracing::info!(host = address, "a Cassandra host answers"),
                None => tracing::warn!(host = address, "a Cassandra host does not answer"),
            }
        }
    }
}

#[test]
fn versions_compare_by_their_numbers() {
    assert!(["3.0.8", "4.1.10", "5.0.4", "5.0-rc1", ""].into_iter().all(is_too_old));
    assert!(!["5.0.5", "5.0.10-SNAPSHOT", "5.1", "6.0-alpha1"].into_iter().any(is_too_old));
}
