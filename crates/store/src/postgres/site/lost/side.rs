//! One of the two databases, and whether they are a pair.

use tokio_postgres::Row;
use tokio_postgres::types::FromSqlOwned;

use super::CompareError;
use crate::postgres::address::PostgresAddress;
use crate::postgres::connection::{Connection, Purpose};
use crate::postgres::failure::Failure;
use crate::postgres::open::{self, PostgresError};
use crate::postgres::schema;
use crate::postgres::statement::Bound;

const NEXT_TRANSACTION: &str = "SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint";

pub(super) struct Side {
    connection: Connection,
    flag: &'static str,
    address: String,
    facts: Facts,
    /// The id of a transaction after all whose rows it reads. A row has only the last 32 bits of an id.
    next: i64,
}

#[derive(Debug, Clone, Default)]
struct Facts {
    /// The same for all addresses of one schema on one running server.
    place: String,
    cluster_id: Option<Vec<u8>>,
    /// 0 without sites. A site that has only heard of a later generation is still in the one before.
    generation: i64,
    /// Grows with each promotion. `None` if the database does not tell.
    timeline: Option<String>,
    /// Whether it gets the log of a primary.
    follows: bool,
}

impl Side {
    pub(super) async fn open(
        flag: &'static str,
        address: &PostgresAddress,
    ) -> Result<Self, CompareError> {
        let failed = |cause| CompareError::Database { flag, address: address.to_string(), cause };
        let mut connection = connect(address).await.map_err(failed)?;
        let found = schema::inspect(&mut connection, &address.schema).await;
        let found = found.map_err(|failure| failed(failure.into()))?;
        match open::version(found, &address.schema).map_err(failed)? {
            0 => return Err(CompareError::NoTables { flag, address: address.to_string() }),
            1 => return Err(failed(PostgresError::Older(1))),
            _ => {}
        }
        let mut side = Self {
            connection,
            flag,
            address: address.to_string(),
            facts: Facts::default(),
            next: 0,
        };
        side.facts = side.facts().await?;
        // Its site goes on while the comparison runs.
        side.next = side.one::<i64>(NEXT_TRANSACTION).await? + (1 << 30);
        Ok(side)
    }

    async fn facts(&mut self) -> Result<Facts, CompareError> {
        const PLACE: &str = "SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), \
            current_database(), current_schema())";
        const TIMELINE: &str = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)";
        const GENERATION: &str =
            "SELECT coalesce(max(generation - (phase = 'superseded')::integer), 0) FROM site";
        let has_sites: bool = self.one("SELECT to_regclass('site') IS NOT NULL").await?;
        Ok(Facts {
            place: self.one(PLACE).await?,
            cluster_id: self
                .one("SELECT (SELECT value FROM registry WHERE key = 'cluster/id')")
                .await?,
            generation: match has_sites {
                true => self.one(GENERATION).await?,
                false => 0,
            },
            // A standby refuses the first, and a managed database may refuse both.
            timeline: self.one(TIMELINE).await.ok(),
            follows: self
                .one("SELECT EXISTS (SELECT FROM pg_stat_wal_receiver)")
                .await
                .unwrap_or(false),
        })
    }

    pub(super) async fn begin_snapshot(&mut self) -> Result<(), CompareError> {
        self.connection.begin_snapshot().await.map_err(|failure| self.failed(failure))
    }

    /// An expression for the id of the transaction that has written a row.
    pub(super) fn writer(&self) -> String {
        format!("({0} - (({0} - xmin::text::bigint) & 4294967295))", self.next)
    }

    pub(super) async fn rows(
        &mut self,
        text: &str,
        bound: &[Bound<'_>],
    ) -> Result<Vec<Row>, CompareError> {
        self.connection.query(text, bound).await.map_err(|failure| self.failed(failure))
    }

    pub(super) fn read<T>(
        &self,
        rows: &[Row],
        read: impl Fn(&Row) -> Result<T, tokio_postgres::Error>,
    ) -> Result<Vec<T>, CompareError> {
        rows.iter().map(|row| read(row).map_err(|error| self.failed(error.into()))).collect()
    }

    pub(super) async fn query<T>(
        &mut self,
        text: &str,
        bound: &[Bound<'_>],
        read: impl Fn(&Row) -> Result<T, tokio_postgres::Error>,
    ) -> Result<Vec<T>, CompareError> {
        let rows = self.rows(text, bound).await?;
        self.read(&rows, read)
    }

    /// The only value of a query.
    pub(super) async fn one<T: FromSqlOwned>(&mut self, text: &str) -> Result<T, CompareError> {
        let value = self.query(text, &[], |row| row.try_get::<_, T>(0)).await?.pop();
        value.ok_or_else(|| self.failed(Failure::Other(format!("no answer to {text}"))))
    }

    fn failed(&self, failure: Failure) -> CompareError {
        CompareError::Database {
            flag: self.flag,
            address: self.address.clone(),
            cause: failure.into(),
        }
    }
}

/// Takes a host that is not in recovery, or else the first that answers.
async fn connect(address: &PostgresAddress) -> Result<Connection, PostgresError> {
    let (mut standby, mut causes) = (None, Vec::new());
    for index in Vec::from_iter(address.hosts().map(|(index, _)| index)) {
        match Connection::open_host(address, index, Purpose::List).await {
            Ok(mut connection) => {
                if !connection.query("SELECT WHERE NOT pg_is_in_recovery()", &[]).await?.is_empty()
                {
                    return Ok(connection);
                }
                standby.get_or_insert(connection);
            }
            Err(failure) => causes.push(failure.to_string()),
        }
    }
    standby.ok_or_else(|| PostgresError::Connect(causes.join("; ")))
}

pub(super) fn check_pair(new: &Side, old: &Side) -> Result<(), CompareError> {
    check(&new.facts, &old.facts)
}

fn check(new: &Facts, old: &Facts) -> Result<(), CompareError> {
    let is_as_late = old.generation == new.generation;
    let was_promoted_later = new.timeline.is_some() && old.timeline > new.timeline;
    if new.place == old.place {
        Err(CompareError::Same)
    } else if new.cluster_id != old.cluster_id {
        Err(CompareError::Unrelated)
    } else if old.generation > new.generation || is_as_late && was_promoted_later {
        Err(CompareError::Swapped)
    } else if is_as_late && old.follows {
        Err(CompareError::Rewound)
    } else {
        Ok(())
    }
}
