//! The rules of [`crate::site`] on real databases (docs/internals/sites.md).

mod commands;
mod condition;
mod error;
mod gate;
pub mod lost;
mod reader;
pub(super) mod row;
pub mod survey;
mod take_over;
pub(super) mod watch;

pub use self::commands::Sites;
pub(super) use self::gate::Admission;
pub use self::gate::{NotJoined, SiteGate};
pub use self::reader::SiteReader;
pub use self::take_over::TakeOver;
