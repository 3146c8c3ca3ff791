//! The outbox in a schema of a PostgreSQL database. `outbox.sql` has its tables.
//!
//! Each statement is a transaction of its own. So it works behind a pooler, and a node that freezes holds no lock.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio_postgres::types::Type;

use super::address::PostgresAddress;
use super::connection::{Connection, Purpose};
use super::failure::Failure;
use super::primary;
use super::statement::Bound;
use crate::outbox::{Holder, Lane, Lease, Outbox, OutboxError, OutboxFuture, Row, Settled, Survey};

/// A holder whose lease has ended may still claim rows. Such a claim changes `last_number`, and then no takeover with an earlier
/// snapshot succeeds, so a takeover sees all claims. A lease that ends too far ahead is from before the clock was set back.
const LEASE: &str = "\
    WITH before AS (SELECT *, $4 * interval '1 millisecond' AS length FROM outbox_lease), \
    taken AS (UPDATE outbox_lease AS it SET holder = $1, namespace_id = $2, namespace = $3, ends_at = clock_timestamp() + length \
        FROM before WHERE it.last_number = before.last_number \
        AND (it.holder = $1 OR it.ends_at NOT BETWEEN statement_timestamp() AND clock_timestamp() + 2 * length) RETURNING it.id), \
    orphans AS (UPDATE outbox SET number = NULL, \
        error = 'another server has claimed this row for its namespace ' || before.namespace || ', and may have accepted it' \
        FROM before, taken WHERE number IS NOT NULL AND before.namespace_id <> $2) \
    SELECT EXISTS (SELECT FROM taken), id::text, contested_at BETWEEN clock_timestamp() - 2 * length AND clock_timestamp(), \
        coalesce(holder, id) FROM before";

const CONTEST: &str = "UPDATE outbox_lease SET contested_at = clock_timestamp()";

const WAITING: &str = "\
    SELECT ARRAY(SELECT wanted FROM generate_series(0, 2) AS wanted \
        WHERE (SELECT id FROM outbox WHERE error IS NULL AND lane = wanted ORDER BY id LIMIT 1) IS NOT NULL)";

/// `coalesce` keeps the planner to the indexes that go by id.
///
/// The lock on the row of the lease makes numbers visible in their order. A locked row is waited for, because to skip it would
/// change the order. A lane has at most 1,000 claimed rows, and a claim adds about 4 MiB to at most 8.
const CLAIM: &str = "\
    WITH claimed AS (SELECT count(*) AS count, coalesce(sum(size), 0) AS size FROM outbox WHERE number IS NOT NULL AND lane = $2), \
    free AS (SELECT id, size FROM outbox WHERE error IS NULL AND lane = $2 AND coalesce(number, 0) = 0 ORDER BY id \
        LIMIT (SELECT CASE WHEN size < 8388608 THEN greatest(1000 - count, 0) ELSE 0 END FROM claimed)), \
    next AS (SELECT id, row_number() OVER by_id AS place, sum(size) OVER by_id - size AS before FROM free WINDOW by_id AS (ORDER BY id)), \
    lease AS (UPDATE outbox_lease SET last_number = greatest(last_number, $3) + (SELECT count(*) FROM free) \
        WHERE holder = $1 AND EXISTS (SELECT FROM free) RETURNING last_number - (SELECT count(*) FROM free) AS base) \
    UPDATE outbox SET number = (SELECT base FROM lease) + place FROM next \
    WHERE outbox.id = next.id AND coalesce(number, 0) = 0 AND coalesce(error, '') = '' AND before < 4194304 AND EXISTS (SELECT FROM lease)";

/// Texts are read as bytes, because one that is no UTF-8 would fail the statement.
const CLAIMED: &str = "\
    SELECT number, convert_to(request::text, encoding), convert_to(data::text, encoding), \
        extract(epoch FROM clock_timestamp() - created_at)::float8 \
    FROM outbox, (SELECT CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END::name AS encoding) AS wanted \
    WHERE number IS NOT NULL AND lane = $2 AND EXISTS (SELECT FROM outbox_lease WHERE namespace_id = $1) ORDER BY number";

const SETTLE: &str = "\
    WITH accepted AS (DELETE FROM outbox WHERE number = ANY ($1)) \
    UPDATE outbox SET number = NULL, error = refused.error FROM unnest($2, $3) AS refused (number, error) \
    WHERE outbox.number = refused.number";

const SURVEY: &str = "\
    SELECT row_security_active('outbox') OR row_security_active('outbox_lease'), \
        (SELECT extract(epoch FROM clock_timestamp() - min(created_at))::float8 FROM generate_series(0, 2) AS wanted, \
            LATERAL (SELECT created_at FROM outbox WHERE error IS NULL AND lane = wanted ORDER BY id LIMIT 1) AS oldest), \
        (SELECT count(*) FROM outbox WHERE error IS NOT NULL), first.id, first.error \
    FROM (SELECT) AS one LEFT JOIN (SELECT id, error FROM outbox WHERE error IS NOT NULL ORDER BY id LIMIT 1) AS first ON true";

const HIDDEN_ROWS: &str =
    "row-level security may hide rows from this role; let it own the tables, or give it BYPASSRLS";

/// Whether a URL can name this schema.
pub fn is_schema_name(name: &str) -> bool {
    PostgresAddress::is_schema_name(name.as_bytes())
}

/// The SQL that gives an application's database the outbox. `schema` must pass [`is_schema_name`].
pub fn migration(schema: &str) -> String {
    include_str!("outbox.sql").replace("@schema@", &format!("\"{schema}\""))
}

pub struct PostgresOutbox {
    address: PostgresAddress,
    connection: Mutex<Option<Connection>>,
}

impl PostgresOutbox {
    /// It connects with its first call, and again after each failure.
    pub fn new(address: PostgresAddress) -> Self {
        Self { address, connection: Mutex::new(None) }
    }

    async fn query(
        &self,
        text: &str,
        bound: &[Bound<'_>],
    ) -> Result<Vec<tokio_postgres::Row>, Failure> {
        let mut kept = self.connection.lock().await;
        let mut connection = match kept.take() {
            Some(connection) => connection,
            None => primary::connect(&self.address, Purpose::Write).await?,
        };
        let rows = connection.query(text, bound).await;
        match &rows {
            Err(failure) if !failure.is_refusal() => connection.cancel(),
            _ => *kept = Some(connection),
        }
        rows
    }

    async fn query_one(
        &self,
        text: &str,
        bound: &[Bound<'_>],
    ) -> Result<tokio_postgres::Row, OutboxError> {
        let row = self.query(text, bound).await?.pop();
        row.ok_or_else(|| {
            OutboxError::Missing("this role sees no row in the table outbox_lease".to_owned())
        })
    }
}

impl Outbox for PostgresOutbox {
    fn place(&self) -> String {
        self.address.to_string()
    }

    fn lease<'a>(&'a self, holder: &'a Holder, time: Duration) -> OutboxFuture<'a, Lease> {
        Box::pin(async move {
            let millis = time.as_secs_f64() * 1000.0;
            let bound: [Bound<'_>; 4] = [
                (&holder.id, Type::UUID),
                (&holder.namespace_id, Type::UUID),
                (&holder.namespace, Type::TEXT),
                (&millis, Type::FLOAT8),
            ];
            let row = self.query_one(LEASE, &bound).await?;
            Ok(match row.try_get(0)? {
                true => Lease::Held { outbox_id: row.try_get(1)?, is_contested: row.try_get(2)? },
                false => Lease::OfOther(row.try_get(3)?),
            })
        })
    }

    fn contest(&self) -> OutboxFuture<'_, ()> {
        Box::pin(async move { Ok(self.query(CONTEST, &[]).await.map(drop)?) })
    }

    fn waiting(&self) -> OutboxFuture<'_, Vec<Lane>> {
        Box::pin(async move {
            let numbers: Vec<i32> = self.query_one(WAITING, &[]).await?.try_get(0)?;
            Ok(Lane::ALL.into_iter().filter(|lane| numbers.contains(&(*lane as i32))).collect())
        })
    }

    fn claim<'a>(
        &'a self,
        holder: &'a Holder,
        lane: Lane,
        floor: u64,
    ) -> OutboxFuture<'a, Vec<Row>> {
        Box::pin(async move {
            let (lane, floor) = (lane as i32, floor.cast_signed());
            self.query(
                CLAIM,
                &[(&holder.id, Type::UUID), (&lane, Type::INT4), (&floor, Type::INT8)],
            )
            .await?;
            let rows = self
                .query(CLAIMED, &[(&holder.namespace_id, Type::UUID), (&lane, Type::INT4)])
                .await?;
            let read = |row: &tokio_postgres::Row| {
                let (number, age) =
                    (row.try_get::<_, i64>(0)?.cast_unsigned(), age(row.try_get(3)?));
                Ok(Row { number, request: row.try_get(1)?, data: row.try_get(2)?, age })
            };
            rows.iter().map(read).collect()
        })
    }

    fn settle<'a>(&'a self, rows: &'a [Settled]) -> OutboxFuture<'a, ()> {
        Box::pin(async move {
            let (mut accepted, mut refused, mut errors) = (Vec::new(), Vec::new(), Vec::new());
            for Settled { number, error } in rows {
                if error.is_none() { &mut accepted } else { &mut refused }
                    .push(number.cast_signed());
                // PostgreSQL has no text with this character.
                errors.extend(error.as_ref().map(|error| error.replace('\0', " ")));
            }
            let bound: [Bound<'_>; 3] = [
                (&accepted, Type::INT8_ARRAY),
                (&refused, Type::INT8_ARRAY),
                (&errors, Type::TEXT_ARRAY),
            ];
            self.query(SETTLE, &bound).await?;
            Ok(())
        })
    }

    fn survey(&self) -> OutboxFuture<'_, Survey> {
        Box::pin(async move {
            let row = self.query_one(SURVEY, &[]).await?;
            if row.try_get(0)? {
                return Err(OutboxError::Other(HIDDEN_ROWS.to_owned()));
            }
            Ok(Survey {
                oldest_age: row.try_get::<_, Option<f64>>(1)?.map(age),
                refused: row.try_get::<_, i64>(2)?.cast_unsigned(),
                first_refused: row.try_get::<_, Option<_>>(3)?.zip(row.try_get::<_, Option<_>>(4)?),
            })
        })
    }
}

/// The clock of the database may have gone back.
fn age(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or_default()
}

impl From<Failure> for OutboxError {
    fn from(failure: Failure) -> Self {
        let kind = if failure.is_of_missing_table() { Self::Missing } else { Self::Other };
        kind(failure.to_string())
    }
}

impl From<tokio_postgres::Error> for OutboxError {
    fn from(error: tokio_postgres::Error) -> Self {
        Failure::from(error).into()
    }
}
