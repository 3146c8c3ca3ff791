//! One run of a function (docs/reference/functions.md). The server calls the app with the results of all steps so far, and the app answers with
//! what to do next. Whatever concerns other runs, such as events and permits, the run requests from the [event bus](crate::events::event_bus).
//!
//! - [`state`]: the fold. [`execution_state`]: what the shard asks. [`describe`]: what people see.
//! - [`input`]: the inputs, and what follows each of them. [`calls`]: when the app is called, and again.
//! - [`request`]: the body of a call. [`answer`]: what the app says. [`steps`]: what its operations do. [`sdk`]: how SDKs differ.
//! - [`attempts`]: those that have failed. [`listed`]: what lists show, and whether it is stuck.
//! - [`mod@start`], [`close`]: the two ends of a run. [`timeouts`]: when it takes too long. [`stub`]: what stays of a cold one.
//! - [`defer`]: functions that start after it. [`annotations`]: its metadata and spans. [`prices`]: what its models cost.
//! - [`endpoint`]: a run that an HTTP request has started. [`stream`]: what its client reads.

pub mod annotations;
pub mod answer;
mod attempts;
mod calls;
mod close;
mod defer;
mod describe;
pub mod endpoint;
mod execution_state;
mod input;
mod lateness;
pub mod listed;
mod prices;
mod replies;
mod request;
mod sdk;
mod start;
mod state;
mod steps;
mod stream;
mod stub;
mod timeouts;

pub use self::calls::CALL_TIME_MAX;
pub use self::input::Input;
pub use self::sdk::Sdk;
pub(crate) use self::start::{start, start_endpoint};
pub use self::state::State;
pub(crate) use self::state::{CallPhase, DISCOVERY};
pub use crate::values::formats::function_run::StreamPart;
