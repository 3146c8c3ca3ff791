//! Values and small rules that all layers share. May use no other layer.
//!
//! - [`time`], [`ids`], [`rejection`], [`limits`], [`spelling`], [`json_tree`]: plain values.
//! - [`retry`], [`cron`]: when something happens again. [`steady_time`]: keeps time steady when the wall clock is set.
//! - [`recurring`]: when recurring work of any kind needs attention. [`crontab`], [`removed_work`]: the records of crontabs, and of work that is gone.
//! - `formats`: what is stored and sent, generated from schemas. [`level`]: which versions understand it.
//! - [`causes`]: limits chains of causes in all messages from outside.
//! - `earlier_starts`: recognises starts that are repeated after the id was used again.
//! - [`downtime`]: timeouts of attempts whose worker could not report.

pub mod causes;
pub mod crontab;
pub mod downtime;
pub(crate) mod earlier_starts;
pub(crate) mod formats;
pub mod ids;
pub mod json_tree;
pub mod level;
pub mod limits;
pub mod recurring;
pub mod rejection;
pub mod removed_work;
pub mod retry;
pub mod spelling;
pub mod steady_time;
pub mod time;

pub use due_times::{cron, zone};
