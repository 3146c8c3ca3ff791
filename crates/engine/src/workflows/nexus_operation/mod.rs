//! Standalone Nexus operations. They have no workflow (docs/reference/behaviour.md#standalone-nexus-operations). The rules of
//! requests, retries, timeouts and cancellation are those of a workflow's operations ([`crate::workflows::nexus`]).
//!
//! An operation has two records (created, closed), or three if its result comes later. It has no history. `apply.rs`
//! alone changes the state.
//!
//! - `client/`: requests of clients
//! - `requests.rs`: requests to the handler; `answered.rs`: its answers; `completed.rs`: results that come later
//! - `timer.rs`: timeouts, and requests that are due

mod answered;
mod apply;
mod client;
mod completed;
mod describe;
mod execution_state;
mod index_row;
mod input;
mod record;
mod requests;
mod start;
mod state;
mod step;
mod stub;
mod timer;

#[cfg(test)]
mod tests;

use crate::machine::{Machine, MessageAnswer, Reply};
use crate::values::rejection::Rejection;
pub use describe::{Include, describe, outcome, poll};
pub use index_row::Listed;
pub use input::Input;
pub use start::Start;
pub(crate) use start::start;
pub use state::State;
use step::Step;

impl Machine for State {
    type Input = Input;
    type Budget = ();

    fn shown_status(&self) -> i32 {
        self.core.status
    }

    fn take(step: &mut Step<'_>, input: Input) -> Result<Reply, Rejection> {
        match input {
            Input::StartAnswered(attempt, answer) => {
                answered::start_answered(step, attempt, *answer);
            }
            Input::CancelAnswered(attempt, answer) => {
                answered::cancel_answered(step, attempt, *answer);
            }
            Input::Completed(completion) => {
                completed::completed(step, *completion)?;
                return Ok(Reply::MessageAnswer(MessageAnswer::Taken(())));
            }
            Input::RequestCancel(request) => {
                client::request_cancel::request_cancel(step, *request)?;
            }
            Input::Terminate(request) => client::terminate::terminate(step, request)?,
            Input::Delete => client::delete::delete(step)?,
            Input::Deadline => timer::fire(step),
        }
        Ok(Reply::Done)
    }
}
