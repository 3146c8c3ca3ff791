//! The transactional outbox in an application's database (docs/internals/outbox.md). It is no part of a [`Store`](crate::Store), and
//! only shares the way to connect.
//!
//! The ids of rows commit out of order. So a relay first *claims* a row: it gives the row a number that is higher than all before.

use std::pin::Pin;
use std::time::Duration;

use uuid::Uuid;

pub type OutboxFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, OutboxError>> + Send + 'a>>;

pub trait Outbox: Send + Sync {
    /// Where it is, for people. It has no password.
    fn place(&self) -> String;

    /// Takes or renews the lease, unless another holder has it. Rows that were claimed for another namespace get an error, because
    /// their receipts are there.
    fn lease<'a>(&'a self, holder: &'a Holder, time: Duration) -> OutboxFuture<'a, Lease>;

    /// Tells the holder of the lease that a server with another store wants it, too.
    fn contest(&self) -> OutboxFuture<'_, ()>;

    /// The lanes that have rows without an error. It writes nothing.
    fn waiting(&self) -> OutboxFuture<'_, Vec<Lane>>;

    /// Claims further rows of a lane, if the holder has the lease. Their numbers are above `floor`, and above all earlier ones.
    ///
    /// Returns all rows of the lane that are claimed for the holder's namespace at one moment, in the order of their numbers. The
    /// claims are durable.
    fn claim<'a>(
        &'a self,
        holder: &'a Holder,
        lane: Lane,
        floor: u64,
    ) -> OutboxFuture<'a, Vec<Row>>;

    /// Deletes rows, or gives them their error and takes their number away.
    fn settle<'a>(&'a self, rows: &'a [Settled]) -> OutboxFuture<'a, ()>;

    fn survey(&self) -> OutboxFuture<'_, Survey>;
}

/// Each lane is claimed and delivered by itself, so that a backlog in one does not delay the others. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Also the rows of an unknown kind.
    Jobs = 0,
    Events = 1,
    Workflows = 2,
}

impl Lane {
    pub const ALL: [Self; 3] = [Self::Jobs, Self::Events, Self::Workflows];
}

/// One relay.
#[derive(Clone)]
pub struct Holder {
    /// That of its node.
    pub id: Uuid,
    pub namespace_id: Uuid,
    /// Its name.
    pub namespace: String,
}

pub enum Lease {
    Held {
        outbox_id: String,
        is_contested: bool,
    },
    /// With the id of the holder.
    OfOther(Uuid),
}

#[derive(Clone)]
pub struct Row {
    /// From 1.
    pub number: u64,
    /// Both are JSON. A database with the encoding SQL_ASCII does not ensure that they are UTF-8.
    pub request: Vec<u8>,
    pub data: Vec<u8>,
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

#[derive(Clone, Debug, thiserror::Error)]
pub enum OutboxError {
    /// The database lacks the tables.
    #[error("{0}")]
    Missing(String),
    #[error("{0}")]
    Other(String),
}
