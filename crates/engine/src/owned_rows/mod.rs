//! What executions share whose state is rows in the store and not the fold of a journal: queue sets and event buses
//! (docs/internals/row-owners.md).
//!
//! Memory is only a cache of the rows. Each operation is a transaction on that cache. If it needs a row that is not there, it is undone,
//! the server reads the row, and the operation begins again.
//!
//! - [`driver`]: what all owners do alike. [`rules`]: what each kind adds.
//! - [`cache`]: the rows in memory. [`key`]: their keys. [`outbox`]: messages that are rows. [`order`]: their order.
//!
//! May use `machine` and `values`.

pub(crate) mod cache;
pub(crate) mod driver;
pub(crate) mod key;
mod order;
pub(crate) mod outbox;
pub(crate) mod rules;

use bytes::Bytes;

pub use self::cache::{FoundRows, RowQuery};
use crate::machine::{AddressedMessage, MessageAnswer, Observation};
use crate::values::time::Timestamp;

/// The number of a request at its row owner. Earlier requests have smaller ones.
pub type Ticket = u64;

/// What a shard can ask each row owner, whatever its kind.
pub trait RowOwner {
    /// Whether it has work that waits for nothing but the store.
    fn has_tasks(&self) -> bool;

    /// Whether it has something to do, now that the commits up to `durable` are.
    fn can_advance(&self, durable: u64) -> bool;

    /// The requests that have partly taken effect.
    fn begun(&self) -> Vec<Ticket>;

    /// Takes the results of [`Advanced::reads`], in their order.
    fn rows_read(&mut self, results: Vec<FoundRows>);

    /// Turns what has become due into work.
    fn wake(&mut self, now: Timestamp);

    /// Begins to remove all its rows. Then it closes.
    fn delete(&mut self, now: Timestamp);

    fn message_answered(&mut self, seq: u64, answer: MessageAnswer);

    /// The receiver could not take a message. The owner sends it again after a deadline.
    fn message_failed(&mut self, seq: u64, now: Timestamp);

    /// Moves that deadline to `now`.
    fn resend_now(&mut self, now: Timestamp);
}

/// What the shard must do after a row owner has advanced. `A` is the answer to a request.
#[derive(Debug)]
pub struct Advanced<A> {
    /// Rows to write with the next commit. `None` removes a row.
    pub writes: Vec<(Bytes, Option<Bytes>)>,
    /// The requests that may have caused them. A ticket can occur more than once.
    pub writers: Vec<Ticket>,
    /// For the callers, when all writes so far are durable.
    pub answers: Vec<(Ticket, A)>,
    /// To send when all writes so far are durable.
    pub messages: Vec<AddressedMessage>,
    /// To count when all writes so far are durable.
    pub observations: Vec<Observation>,
    /// Rows to read. Their results go to [`RowOwner::rows_read`].
    pub reads: Option<Vec<RowQuery>>,
}

impl<A> Default for Advanced<A> {
    fn default() -> Self {
        let (writes, writers, answers, messages, observations, reads) = Default::default();
        Self { writes, writers, answers, messages, observations, reads }
    }
}

impl<A> Advanced<A> {
    pub(crate) fn map<B>(self, convert: impl Fn(A) -> B) -> Advanced<B> {
        let Self { writes, writers, answers, messages, observations, reads } = self;
        let answers =
            answers.into_iter().map(|(ticket, answer)| (ticket, convert(answer))).collect();
        Advanced { writes, writers, answers, messages, observations, reads }
    }
}
