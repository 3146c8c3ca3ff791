//! The relay: it drains the transactional outbox in an application's database (docs/internals/outbox.md).
//!
//! - `relay`: the loop, which claims rows, has them delivered, and deletes them.
//! - `request`: reads a row. `delivery`: makes the calls of this API for rows, so that each takes effect once.
//! - `problems`: what an operator should know.
//!
//! May use `store::outbox`, and calls the API as any client does.

mod delivery;
mod problems;
mod relay;
mod request;

pub use self::problems::{Problems, REASONS};
pub use self::relay::{Settings, drain};
