//! The relay: it drains the transactional outbox in an application's database (docs/internals/outbox.md).
//!
//! - `relay`: keeps the lease, and polls. `round`: claims the rows of a lane, has them delivered, and deletes them.
//! - `request`: reads a row. `delivery`: makes the calls of this API for rows, so that each takes effect once.
//! - `problems`: what an operator should know.
//!
//! May use `store::outbox`, and calls the API as any client does.

mod delivery;
mod problems;
mod relay;
mod request;
mod round;

pub use self::problems::{Problems, REASONS, of_error as problem_of_error};
pub use self::relay::{Settings, drain};
