//! The event bus of a namespace (docs/internals/events-and-functions.md). It stores events, finds who gets them, and has the flow control
//! of all functions. All of that is [rows that it owns](crate::owned_rows).
//!
//! - [`state`]: takes requests, and says what to read, to write and to answer. [`transaction`]: one piece of work. [`keys`]: the rows.
//! - [`request`]: what callers and runs ask for. [`agenda`]: what is due, in the order of time.
//! - [`events`]: accepts events, and removes old ones. [`dispatch`]: passes one on. [`unheard`]: those without a listener.
//! - [`flow`]: whether an event starts a run. [`runs`]: starts and ends. [`gates`], [`grace`]: permits for calls. [`waits`]: runs that wait.
//! - [`windows`]: what counts for a time. [`singletons`]: one run at a time.
//! - [`pause`]: functions whose events wait. [`pins`]: the events that their runs will need.
//! - [`rerun`]: a run that repeats another one. [`kept_steps`]: its results. [`lineage`]: the state of an event's work.
//! - [`permits`]: the same gates for workflows and activities.
//! - [`crons`], [`cancellations`], [`review`], [`flush`]: work that goes on by timers. [`damage`]: rows that cannot be decoded.
//! - [`cron_health`]: how the runs of crons have ended. [`cron_list`]: shows that.
//! - [`read`]: what needs nothing but the store. [`search`]: lists of events.

mod agenda;
mod cancellations;
mod cron_health;
pub mod cron_list;
mod crons;
mod damage;
mod dispatch;
mod events;
mod flow;
mod flush;
mod gates;
mod grace;
pub mod kept_steps;
mod keys;
mod lineage;
pub mod lookup;
mod pause;
mod permits;
mod pins;
pub mod read;
mod request;
mod rerun;
mod review;
mod runs;
pub mod search;
mod singletons;
mod state;
#[cfg(test)]
mod tests;
mod transaction;
mod unheard;
mod waits;
mod windows;

pub use self::lineage::Work;
pub use self::read::is_sent_event;
pub use self::request::{Request, Response};
pub use self::rerun::Rerun;
pub use self::state::State;
pub(crate) use self::state::start;
pub use self::transaction::BusContext;
