//! When recurring work is due (docs/reference/cron.md). This crate reads no clock. May use `proto` and `text`.
//!
//! Each way to write times becomes a schedule's [spec] in its stored form, also a [cron] expression. So there is one [search],
//! and one set of [options], [words] and [warnings()].

// Clients still send `exclude_calendar`.
#![allow(deprecated)]

pub mod cron;
pub mod duration;
mod error;
pub mod options;
pub mod search;
pub mod spec;
mod surprises;
pub mod words;
pub mod zone;

pub use self::error::SpecError;
pub use self::surprises::warnings;
