//! Streams: messages that writers append and readers follow (docs/internals/streams.md). The journal is the stream: each append is a
//! record, and an offset is a place in the journal.
//!
//! - `address`: what names a stream. `validate`: the checks of requests.
//! - `record`, `state`: the changes, their fold, and what the shard asks of it. `outline`: the part of it that callers see.
//! - `step`: gives each input to its rule. `create`, `append`: the rules for writers.
//! - `verdict`: what a producer's append is. It asks `producer`: what was written, `work`: what the owner runs, and `replays`.
//! - `undo`: which producers the server marks after a reset or a retry of a workflow.
//! - `offset`, `page`, `tail`: reading.
//! - `life`: the owner, the TTL, and when the stream is deleted.
//!
//! May use `machine` and all below it.

mod address;
mod append;
mod create;
mod life;
mod offset;
mod outline;
mod page;
mod producer;
mod record;
mod replays;
mod state;
mod step;
mod tail;
#[cfg(test)]
mod tests;
mod undo;
mod validate;
mod verdict;
mod work;

pub use proto::steadfast::api::v1::stream_refusal::Reason;

pub use self::address::{Address, home_of, job_key, path, queue_key};
pub use self::create::Create;
pub(crate) use self::create::create;
pub use self::life::Expiry;
pub use self::offset::{Position, Start};
pub use self::outline::Outline;
pub use self::page::{Page, View};
pub(crate) use self::producer::hash_of;
pub use self::state::{Input, State};
pub use self::undo::{Run, Undo};
pub use self::validate::{check_append, check_create, check_messages, is_json};
pub use self::work::Work;
pub use crate::values::formats::streams::{Dispatch, Owner};
use crate::values::rejection::Rejection;

/// A refusal that does not need the state of a stream.
pub fn refusal(reason: Reason, message: impl Into<String>) -> Rejection {
    Rejection::of_stream(reason, message)
}
