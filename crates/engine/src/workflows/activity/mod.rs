//! Standalone activities, the job queue. They have no workflow. The rules of retries, timeouts, heartbeats and
//! cancellation are those of activities in workflows (docs/reference/behaviour.md#activities,
//! docs/reference/behaviour.md#standalone-activities).
//!
//! An activity that succeeds has three records: created, started, closed. It has no history. Its durable state is one
//! protobuf message ([`state::Core`]), which is also its snapshot. `apply.rs` alone changes the state.
//!
//! There is one file for each verb: in `client/` for requests of clients, in `worker/` for reports of workers.
//! `timer.rs` has the timeouts.

mod apply;
pub(crate) mod attempts;
mod callback;
mod client;
mod describe;
mod execution_state;
mod index_row;
mod input;
mod observe;
mod outbox;
mod outcome;
mod record;
mod start;
mod state;
mod step;
mod stub;
mod timer;
mod worker;

#[cfg(test)]
mod tests;

use crate::machine;
use crate::machine::Reply;
use crate::values::rejection::Rejection;
pub use describe::{Include, describe};
pub use input::Input;
pub use outcome::outcome;
pub(crate) use start::start;
pub use state::State;
use step::Step;

impl machine::Machine for State {
    type Input = Input;
    type Budget = ();

    fn shown_status(&self) -> i32 {
        self.status().shown() as i32
    }

    fn take(step: &mut Step<'_>, input: Input) -> Result<Reply, Rejection> {
        match input {
            Input::StartActivityTask(claim) => worker::task_started::start(step, claim),
            Input::Heartbeat(target, details, identity) => {
                worker::heartbeat::heartbeat(step, &target, details, identity)
            }
            Input::Completed(target, result, identity) => {
                worker::completed::complete(step, &target, result, identity)
            }
            Input::Failed(target, failed) => worker::failed::fail(step, &target, *failed),
            Input::Canceled(target, details, _) => worker::canceled::cancel(step, &target, details),
            Input::RequestCancel(request) => client::request_cancel::request_cancel(step, *request),
            Input::Terminate(request) => client::terminate::terminate(step, request),
            Input::Delete => client::delete::delete(step),
            Input::Pause(request) => client::pause::pause(step, *request),
            Input::Unpause(request) => client::unpause::unpause(step, &request),
            Input::Reset(request) => client::reset::reset(step, &request),
            Input::Retry(request) => client::reset::retry(step, &request),
            Input::UpdateOptions(request) => client::update_options::update(step, &request),
            Input::CallbackAnswered(index, attempt, answer) => {
                callback::called(step, index, attempt, answer)
            }
            Input::MessageAnswered(index, answer) => callback::delivered(step, index, answer),
            Input::Deadline => timer::fire(step),
        }
    }
}
