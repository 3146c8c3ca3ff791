//! The audit log: who changed what, and what access control refused (docs/operate/audit-log.md).
//!
//! - [`event`]: what an entry says, and its stored form. [`action`]: the actions that are no RPCs.
//! - [`text`]: bounds texts that callers have chosen, and makes them harmless.
//! - [`pending`]: the entry of a call, on its way to the commit of the call's change.
//! - [`refusals`]: decides which refusals get an entry of their own, and folds the others.
//! - [`log`]: writes the entries that no change carries, and reads entries.
//! - [`retention`]: deletes old entries.
//!
//! May use the store.

pub mod action;
mod event;
mod log;
mod pending;
mod refusals;
mod retention;
mod text;

pub use self::event::{Event, shown};
pub use self::log::AuditLog;
pub use self::pending::PendingEntry;
pub use self::refusals::VARIOUS;
pub use self::text::Detail;
