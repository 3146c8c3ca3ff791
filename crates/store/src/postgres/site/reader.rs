//! Reads what the database of a site shows, whether it is a primary or a standby.

use std::time::Duration;

use tokio::task::JoinSet;

use super::row;
use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::{Connection, Purpose, within};
use crate::postgres::failure::Failure;
use crate::postgres::schema::{self, Found};
use crate::postgres::view::{self, Views};
use crate::site::{Database, SiteName};

const LAST_COMMIT_AGE: &str = "(SELECT (extract(epoch FROM clock_timestamp() \
    - greatest(max(at), pg_last_xact_replay_timestamp())) * 1000)::bigint FROM nodes)";

/// After this time without an answer, a connection that was kept is replaced. A short break of the network must not use a guard up.
const KEPT_TIME: Duration = Duration::from_secs(2);

/// Reads the database of one site. It keeps a connection to each host, so it belongs to one runtime.
pub struct SiteReader {
    address: PostgresAddress,
    hosts: Vec<Option<Host>>,
    /// The beginning of each statement.
    comment: String,
    /// The column with [`Database::waiting`].
    waiting: String,
}

struct Host {
    connection: Connection,
    has_sites: bool,
}

impl SiteReader {
    pub fn new(address: &PostgresAddress) -> Self {
        // A standby takes no writes, so a node that waits there can only be known by the text of its last statement.
        let pattern = format!(r"^/\* site ([\w.-]+) waits in {} \*/", address.schema);
        let waiting = format!(
            "ARRAY(SELECT DISTINCT name FROM pg_stat_activity, substring(query, $p${pattern}$p$) AS name \
             WHERE name IS NOT NULL AND datname = current_database() AND state_change > now() - interval '10 s')"
        );
        Self { waiting, ..Self::of_node(address, None) }
    }

    /// A node does not ask who waits. It says so if it `waits` itself.
    pub(super) fn of_node(address: &PostgresAddress, waits: Option<&SiteName>) -> Self {
        let comment = waits.map(|name| format!("/* site {name} waits in {} */ ", address.schema));
        Self {
            address: address.clone(),
            hosts: address.hosts().map(|_| None).collect(),
            comment: comment.unwrap_or_default(),
            waiting: "ARRAY[]::text[]".to_owned(),
        }
    }

    /// Of several hosts, it returns the one with the highest generation, and then a primary.
    ///
    /// # Errors
    /// Why no host can be read.
    pub async fn read(&mut self) -> Result<Database, String> {
        foremost(&self.read_all(None).await)
    }

    /// Reads all hosts at once. Without a `limit`, each has its time to connect.
    pub(super) async fn read_all(
        &mut self,
        limit: Option<Duration>,
    ) -> Vec<Result<Database, String>> {
        let (mut reading, mut all) = (JoinSet::new(), Vec::new());
        for (index, kept) in self.hosts.iter_mut().enumerate() {
            let (address, kept) = (self.address.clone(), kept.take());
            let (comment, waiting) = (self.comment.clone(), self.waiting.clone());
            let limit = limit.unwrap_or_else(|| address.connect_timeout(index));
            reading.spawn(async move {
                (index, within(limit, read_host(&address, index, kept, &comment, &waiting)).await)
            });
            all.push(Err("the reading was cancelled".to_owned()));
        }
        while let Some(joined) = reading.join_next().await {
            let Ok((index, read)) = joined else { continue };
            all[index] = match read {
                Ok((host, database)) => {
                    self.hosts[index] = Some(host);
                    Ok(database)
                }
                Err(failure) => Err(format!("{}: {failure}", self.address.host_name(index))),
            };
        }
        all
    }

    pub(super) fn disconnect(&mut self) {
        self.hosts.iter_mut().filter_map(Option::take).for_each(|host| host.connection.close());
    }
}

/// The host that speaks for a site.
pub(super) fn foremost(all: &[Result<Database, String>]) -> Result<Database, String> {
    let rank = |it: &&Database| {
        let site = it.site.as_ref();
        (site.map(|site| site.generation), !it.is_standby, site.map(|site| site.revision))
    };
    all.iter().flatten().max_by_key(rank).cloned().ok_or_else(|| {
        Vec::from_iter(all.iter().filter_map(|read| read.as_ref().err().cloned())).join("; ")
    })
}

async fn read_host(
    address: &PostgresAddress,
    index: usize,
    kept: Option<Host>,
    comment: &str,
    waiting: &str,
) -> Result<(Host, Database), Failure> {
    // The database may have restarted since the last reading.
    if let Some(mut host) = kept
        && let Ok(database) = within(KEPT_TIME, host.read(&address.schema, comment, waiting)).await
    {
        return Ok((host, database));
    }
    let connection = Connection::open_host(address, index, Purpose::Point).await?;
    let mut host = Host { connection, has_sites: false };
    let database = host.read(&address.schema, comment, waiting).await?;
    Ok((host, database))
}

impl Host {
    async fn read(
        &mut self,
        schema: &str,
        comment: &str,
        waiting: &str,
    ) -> Result<Database, Failure> {
        let mut has_tables = self.has_sites;
        if !has_tables && let Found::Ours(_) = schema::inspect(&mut self.connection, schema).await?
        {
            (has_tables, self.has_sites) = (true, schema::has_sites(&mut self.connection).await?);
        }
        let site = if self.has_sites { row::SITE } else { "NULL::text[]" };
        let columns = match has_tables {
            true => format!("{}, {site}, {LAST_COMMIT_AGE}, {waiting}", view::results()),
            false => String::new(),
        };
        // One statement: what it shows was there while the database was in recovery, if it says so.
        let text = format!("{comment}SELECT pg_is_in_recovery(){columns}");
        let mut database = Database::default();
        for found in self.connection.query(&text, &[]).await? {
            database.is_standby = found.try_get(0)?;
            if has_tables {
                let age: Option<i64> = found.try_get(view::END + 1)?;
                let names: Vec<&str> = found.try_get(view::END + 2)?;
                database.members = Views::default().read(&found)?.members;
                database.site = row::parse(&found, view::END)?;
                database.last_commit_age =
                    age.map(|age| Duration::from_millis(age.max(0).cast_unsigned()));
                database.waiting = names.into_iter().flat_map(str::parse).collect();
            }
        }
        Ok(database)
    }
}
