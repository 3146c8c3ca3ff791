//! One run of a function (docs/functions.md). The server calls the app with the results of all steps so far, and the app answers with
//! what to do next. Whatever concerns other runs, such as events and slots, the run requests from the [event bus](crate::event_bus).
//!
//! - [`state`]: the fold. [`execution_state`]: what the shard asks. [`describe`]: what people see.
//! - [`input`]: the inputs, and what follows each of them. [`calls`]: when the app is called, and again.
//! - [`request`]: the body of a call. [`answer`]: what the app says. [`steps`]: what its operations do.
//! - [`start`], [`close`]: the two ends of a run.

pub mod answer;
mod calls;
mod close;
mod describe;
mod execution_state;
mod input;
mod request;
mod start;
mod state;
mod steps;

pub use self::calls::CALL_TIME_MAX;
pub use self::input::Input;
pub(crate) use self::start::start;
pub use self::state::State;
pub(crate) use self::state::{CallPhase, DISCOVERY};
