//! The transactional outbox in an application's database (docs/internals/outbox.md). It is no part of a [`Store`](crate::Store), and
//! only shares the way to connect.
//!
//! The ids of rows commit out of order. So a relay first *claims* a row: it gives the row a number that is higher than all before.

use std::pin::Pin;
use std::time::Duration;

use uuid::Uuid;

pub use crate::postgres::outbox::{PostgresOutbox, is_schema_name, migration};

pub type OutboxFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, OutboxError>> + Send + 'a>>;

pub trait Outbox: Send + Sync {
    /// Where it is, for people. It has no password.
    fn place(&self) -> String;

    /// Takes or renews the lease, unless another holder has it. Rows that were claimed for another namespace get an error, because
    /// their receipts are there.
    fn lease<'a>(&'a self, holder: &'a Holder, time: Duration) -> OutboxFuture<'a, Lease>;

    /// Claims further rows, if the holder has the lease. Returns all rows that are claimed for its namespace at one moment, in the
    /// order of their numbers. The claims are durable, and no row will get a lower number than these.
    fn claim<'a>(&'a self, holder: &'a Holder) -> OutboxFuture<'a, Vec<Row>>;

    /// Deletes rows, or gives them their error and takes their number away.
    fn settle<'a>(&'a self, rows: &'a [Settled]) -> OutboxFuture<'a, ()>;

    fn survey(&self) -> OutboxFuture<'_, Survey>;
}

/// One relay.
pub struct Holder {
    pub id: Uuid,
    pub namespace_id: Uuid,
    /// Its name.
    pub namespace: String,
}

pub enum Lease {
    Held {
        outbox_id: String,
    },
    OfOtherNode,
    /// With its name.
    OfOtherNamespace(String),
}

#[derive(Clone)]
pub struct Row {
    /// From 1.
    pub number: u64,
    /// Both are JSON.
    pub request: String,
    pub data: String,
    /// By the clock of the database.
    pub age: Duration,
}

pub struct Settled {
    pub number: u64,
    /// `None` if the work is accepted.
    pub error: Option<String>,
}

#[derive(Default)]
pub struct Survey {
    /// Of the first row without an error.
    pub oldest_age: Option<Duration>,
    pub refused: u64,
    /// Its id and its error.
    pub first_refused: Option<(i64, String)>,
}

#[derive(Debug, thiserror::Error)]
pub enum OutboxError {
    /// The database lacks the tables.
    #[error("{0}")]
    Missing(String),
    #[error("{0}")]
    Other(String),
}
