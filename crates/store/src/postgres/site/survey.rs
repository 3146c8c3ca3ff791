//! All that the hosts of one site show to an operator.

pub use super::condition::{CommitObstacle, Condition, ReplayObstacle};
use super::reader::{SiteReader, foremost, waiting_nodes};
use crate::lease::Member;
use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::Connection;
use crate::postgres::failure::Failure;
use crate::postgres::{schema, withheld};
use crate::site::{Database, SiteName};

/// One reading of each host of a URL.
#[derive(Debug)]
pub struct Survey {
    /// Without the password.
    pub address: String,
    /// As [`SiteReader::read`].
    pub database: Result<Database, String>,
    /// Its members whose lease held at the reading. That may have ended since, because another host was slow.
    pub leased: Vec<Member>,
    /// Those that could be read.
    pub hosts: Vec<Host>,
    /// For each other host, its name and the cause.
    pub unread: Vec<String>,
}

#[derive(Debug, Default)]
pub struct Host {
    pub name: String,
    pub database: Database,
    pub condition: Condition,
    /// The name of the cluster. This and the following are only read if it has sites.
    pub cluster: Option<String>,
    pub has_cold_runs: bool,
    /// The site of each node that waits, and what it has [announced](super::SiteGate::announce).
    pub waiting: Vec<(SiteName, Option<String>)>,
}

impl Survey {
    pub async fn of(address: &PostgresAddress) -> Self {
        let mut reader = SiteReader::new(address);
        let all = reader.read_all(None).await;
        let database = foremost(&all);
        let members = database.iter().flat_map(|database| &database.members);
        let leased = members.filter(|member| reader.has_seen_lease_of(member)).cloned().collect();
        let mut unread = Vec::from_iter(all.iter().filter_map(|read| read.clone().err()));
        let mut hosts = Vec::new();
        for (index, read) in all.into_iter().enumerate() {
            let (Ok(database), Some(connection)) = (read, reader.connection(index)) else {
                continue;
            };
            let mut host = Host { name: address.host_name(index), database, ..Host::default() };
            match host.complete(connection, &address.schema).await {
                Ok(()) => hosts.push(host),
                Err(failure) => unread.push(format!("{}: {failure}", host.name)),
            }
        }
        reader.disconnect();
        Self { address: address.to_string(), database, leased, hosts, unread }
    }

    /// Whether the host that speaks for the site is in recovery.
    pub fn is_standby(&self) -> bool {
        self.database.as_ref().is_ok_and(|database| database.is_standby)
    }
}

impl Host {
    async fn complete(&mut self, connection: &mut Connection, schema: &str) -> Result<(), Failure> {
        self.condition = Condition::read(connection).await?;
        if self.database.site.is_none() {
            return Ok(());
        }
        self.cluster = withheld::value(connection, "(SELECT cluster FROM steadfast)").await?;
        self.has_cold_runs = schema::has_packs(connection).await?
            && !connection.query("SELECT FROM pointers LIMIT 1", &[]).await?.is_empty();
        for row in withheld::rows(connection, &waiting_nodes(schema)).await?.unwrap_or_default() {
            let (site, notice): (&str, _) = (row.try_get(0)?, row.try_get(1)?);
            self.waiting.extend(site.parse().ok().map(|site| (site, notice)));
        }
        Ok(())
    }
}
