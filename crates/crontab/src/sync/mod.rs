//! Keeps the schedules on the server equal to the lines of the file (docs/internals/crontabs.md).
//!
//! - `identity` decides which crontab the file belongs to, and `plan` which schedule each line has. `cut` finds a file that was cut off. These are pure.
//! - `roster`, `record`, `schedules` and `jobs` call the server. `round` puts them together.

mod cut;
mod identity;
#[cfg(test)]
mod identity_tests;
mod jobs;
mod place;
mod plan;
mod record;
mod retirement;
mod roster;
mod round;
mod schedules;

pub(crate) use self::cut::is_cut_edit;
pub use self::place::parse_name;
pub use self::retirement::retire;
pub(crate) use self::round::{Assignment, Syncer};
