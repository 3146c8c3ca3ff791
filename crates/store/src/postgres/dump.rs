//! Reads or empties a whole schema, without joining its cluster.

use std::collections::VecDeque;
use std::time::Duration;

use tokio_postgres::Row;
use uuid::Uuid;

use super::PostgresStore;
use super::address::PostgresAddress;
use super::connection::{Connection, Purpose, within};
use super::encoding::escape_owned;
use super::failure::Failure;
use super::open::{self, PostgresError};
use super::row::{COLUMN_COUNT, COLUMNS, bytes, read, text, unsigned};
use super::schema::{self, VERSION};
use super::statement::Parameters;
use super::view::Views;
use crate::audit::AuditEntry;
use crate::dump::{Dumped, Part, Sink, Stop, TABLES};
use crate::membership::View;
use crate::model::{NewRecord, Snapshot};

/// A page has at most this many rows, and ends with the row that passes this many bytes.
const PAGE_ROWS: usize = 1024;
const PAGE_BYTES: usize = 4 << 20;
/// How long a dump waits for the end of its transaction.
const END_TIME: Duration = Duration::from_secs(5);

impl PostgresStore {
    /// Gives all that the schema has at one moment to `sink`. Returns false if it has no tables.
    ///
    /// # Errors
    /// Why the database cannot be used.
    pub async fn dump(address: &PostgresAddress, sink: Sink<'_>) -> Result<bool, PostgresError> {
        let Some(mut connection) = visit(address).await? else { return Ok(false) };
        connection.begin_snapshot().await?;
        Stop::failure(parts(&mut connection, sink).await)?;
        // Otherwise a pooler would give its backend up. The dump is complete even if this fails.
        drop(within(END_TIME, connection.commit()).await);
        Ok(true)
    }

    /// The members of the cluster, and their shards.
    ///
    /// # Errors
    /// Why the database cannot be used.
    pub async fn view(address: &PostgresAddress) -> Result<View, PostgresError> {
        let Some(mut connection) = visit(address).await? else { return Ok(View::default()) };
        Ok(Views::default().query(&mut connection).await?)
    }

    /// Deletes all data in the schema, except the note `kept`. The epochs stay. No server may use the schema.
    ///
    /// # Errors
    /// Why the database cannot be used.
    pub async fn clear(address: &PostgresAddress, kept: &str) -> Result<(), PostgresError> {
        let Some(mut connection) = visit(address).await? else { return Ok(()) };
        connection.begin().await?;
        let has_packs = schema::has_packs(&mut connection).await?;
        let tables = Vec::from_iter(TABLES.into_iter().chain(has_packs.then_some("packs")));
        let truncate = format!("SET LOCAL statement_timeout = 0; TRUNCATE {}", tables.join(", "));
        connection.execute(&truncate).await?;
        let mut parameters = Parameters::default();
        let others =
            format!("DELETE FROM meta WHERE key <> {}", parameters.bind(escape_owned(kept)));
        connection.query(&others, &parameters.bound()).await?;
        Ok(connection.commit().await?)
    }
}

/// `None` if the schema has no tables.
async fn visit(address: &PostgresAddress) -> Result<Option<Connection>, PostgresError> {
    let opened = Connection::open_first(address, Purpose::Point).await;
    let mut connection = opened.map_err(|failure| PostgresError::Connect(failure.to_string()))?;
    match open::version(schema::inspect(&mut connection, &address.schema).await?, &address.schema)?
    {
        0 => Ok(None),
        VERSION => Ok(Some(connection)),
        older => Err(PostgresError::Older(older)),
    }
}

impl<E: Into<Failure>> From<E> for Stop<Failure> {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

async fn parts(connection: &mut Connection, sink: Sink<'_>) -> Result<(), Stop<Failure>> {
    type Read = fn(&Row) -> Result<Part, tokio_postgres::Error>;
    let tables: [(Pages, Read); 4] = [
        (Pages::new(super::own_notes::OTHERS, &[KEY], "length(value)"), |row| {
            Ok(Part::Note(text(row, 0)?, bytes(row, 1)?))
        }),
        (Pages::new("SELECT shard, epoch FROM shards", &[("shard", "bigint")], "0"), |row| {
            Ok(Part::Epoch(unsigned(row, 0)?.try_into().unwrap_or(u32::MAX), unsigned(row, 1)?))
        }),
        (
            Pages::new(
                "SELECT key, value FROM registry WHERE value IS NOT NULL",
                &[KEY],
                "length(value)",
            ),
            |row| Ok(Part::Entry(text(row, 0)?, bytes(row, 1)?)),
        ),
        (
            Pages::new(
                "SELECT time, namespace, refusal, principal, action, subject, rest, seat FROM audit",
                &[("time", "bigint"), ("seat", "smallint")],
                "length(rest)",
            ),
            audit,
        ),
    ];
    for (mut pages, read) in tables {
        while let Some(row) = pages.next_if(connection, |_| true).await? {
            Stop::give(sink, read(&row)?)?;
        }
    }
    let mut executions = Pages::new(
        &format!(
            "SELECT {COLUMNS}, s.seq, s.bytes FROM executions AS e LEFT JOIN snapshots AS s ON s.run_id = e.run_id"
        ),
        &[RUN],
        "length(memo) + length(search_attributes) + coalesce(length(bytes), 0)",
    );
    let mut journal = Pages::new(
        "SELECT run_id, seq, bytes FROM journal",
        &[RUN, ("seq", "bigint")],
        "length(bytes)",
    );
    let mut owned_rows = Pages::new(
        "SELECT run_id, key, value FROM owned_rows",
        &[RUN, ("key", "bytea")],
        "length(value)",
    );
    let run_of = |row: &Row| row.try_get::<_, Uuid>(0).unwrap_or_default();
    while let Some(found) = executions.next_if(connection, |_| true).await? {
        let (key, row, wake_at) = read(&found)?;
        let run_id = key.run_id;
        let snapshot =
            unsigned(&found, COLUMN_COUNT).ok().zip(bytes(&found, COLUMN_COUNT + 1).ok());
        let snapshot = snapshot.map(|(seq, bytes)| Snapshot { seq, bytes });
        Stop::give(sink, Part::Execution(Box::new(Dumped { key, row, wake_at, snapshot })))?;
        while let Some(row) = journal.next_if(connection, |row| run_of(row) <= run_id).await? {
            // Records of no execution are left behind.
            if run_of(&row) == run_id {
                let record = NewRecord { seq: unsigned(&row, 1)?, bytes: bytes(&row, 2)? };
                Stop::give(sink, Part::Record(record))?;
            }
        }
        while let Some(row) = owned_rows.next_if(connection, |row| run_of(row) <= run_id).await? {
            if run_of(&row) == run_id {
                Stop::give(sink, Part::OwnedRow(bytes(&row, 1)?, bytes(&row, 2)?))?;
            }
        }
    }
    Ok(())
}

fn audit(row: &Row) -> Result<Part, tokio_postgres::Error> {
    Ok(Part::Audit(AuditEntry {
        time: row.try_get(0)?,
        namespace: row.try_get(1)?,
        is_refusal: row.try_get(2)?,
        principal: text(row, 3)?.into(),
        action: text(row, 4)?.into(),
        subject: text(row, 5)?,
        rest: bytes(row, 6)?,
    }))
}

/// The name and the type of a column.
type Column = (&'static str, &'static str);

const KEY: Column = ("key", "text");
const RUN: Column = ("run_id", "uuid");

/// The rows of a query in the order of a key. A cursor of the database could not limit the bytes of a page.
struct Pages {
    first: String,
    /// Its parameter is the key of the last row, as an array of texts.
    later: String,
    after: Option<Vec<String>>,
    rows: VecDeque<Row>,
    is_done: bool,
}

impl Pages {
    /// `size` is an expression for the bytes of a row.
    fn new(query: &str, key: &[Column], size: &str) -> Self {
        let list = |item: &dyn Fn(usize, &Column) -> String| {
            Vec::from_iter((1..).zip(key).map(|(place, column)| item(place, column))).join(", ")
        };
        let order = list(&|_, (name, _)| (*name).to_owned());
        let texts = list(&|_, (name, _)| format!("{name}::text"));
        let after = list(&|place, (_, of_type)| format!("($1::text[])[{place}]::{of_type}"));
        let page = |condition: &str| {
            format!(
                "SELECT *, ARRAY[{texts}] AS place FROM (SELECT *, sum({size}) OVER (ORDER BY {order}) - ({size}) AS before \
                 FROM (SELECT * FROM ({query}) AS all_rows WHERE {condition} ORDER BY {order} LIMIT {PAGE_ROWS}) AS page) \
                 AS sized WHERE before < {PAGE_BYTES} ORDER BY {order}"
            )
        };
        Self {
            first: page("true"),
            later: page(&format!("({order}) > ({after})")),
            after: None,
            rows: VecDeque::new(),
            is_done: false,
        }
    }

    async fn next_if(
        &mut self,
        connection: &mut Connection,
        is_wanted: impl Fn(&Row) -> bool,
    ) -> Result<Option<Row>, Failure> {
        if self.rows.is_empty() && !self.is_done {
            let rows = match &self.after {
                None => connection.query(&self.first, &[]).await?,
                Some(after) => {
                    let after = (after as _, tokio_postgres::types::Type::TEXT_ARRAY);
                    connection.query(&self.later, &[after]).await?
                }
            };
            self.after = rows.last().map(|row| row.try_get("place")).transpose()?;
            (self.is_done, self.rows) = (rows.is_empty(), rows.into());
        }
        Ok(self.rows.front().is_some_and(is_wanted).then(|| self.rows.pop_front()).flatten())
    }
}
