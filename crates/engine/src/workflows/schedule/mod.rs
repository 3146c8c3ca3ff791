//! Schedules: when to start which workflow, and what happens if the last one still runs (docs/reference/behaviour.md#schedules).
//!
//! A schedule is an execution like a run, but has no history.
//!
//! - [`spec`]: the times at which a schedule is due
//! - `policy.rs`: the overlap policies
//! - `due_times.rs`: times become buffered starts. `advance.rs`: backfills, and the buffered starts
//! - `apply.rs`: the fold. `restart.rs`: a short journal with the same fold
//! - `health.rs`, `history.rs`: what has become of each time. `earlier.rs` derives that for older data, and `work.rs` shows it
//! - `client/`: requests of clients
//! - `outbox.rs`, `message.rs`: messages to and from workflows
//!
//! No time is lost silently: it becomes an action, or is counted as missed, skipped or dropped. Each start has a
//! number, which the runs of the workflow keep. So a start that is delivered twice starts one workflow, and its end is
//! reported once.

mod advance;
mod apply;
mod client;
mod describe;
mod due_times;
mod earlier;
mod execution_state;
mod health;
mod history;
pub mod import;
mod index_row;
mod message;
mod outbox;
mod policy;
mod record;
mod restart;
pub mod spec;
pub mod state;
mod step;
mod work;

#[cfg(test)]
mod tests;

use proto::steadfast::api::v1::ChangeRecurringWorkRequest;
use proto::temporal::api::workflowservice::v1::{PatchScheduleRequest, UpdateScheduleRequest};

use crate::machine::{ActionClosed, ExecutionState, Machine, MessageAnswer, Reply};
use crate::values::ids::Now;
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;
pub(crate) use client::create::create;
pub use describe::{MatchingTimes, describe};
pub use index_row::{ATTENTION_TIME, list_info, shown_memo, shown_search_attributes};
use spec::Budget;
pub use state::State;
use step::Step;
pub use work::{listed_work, recurring_work};

/// The workflow id of a schedule is this prefix and the schedule's id.
pub const WORKFLOW_ID_PREFIX: &str = "temporal-sys-scheduler:";

/// The id that lists and the store use for a schedule.
pub fn workflow_id(schedule_id: &str) -> String {
    format!("{WORKFLOW_ID_PREFIX}{schedule_id}")
}

#[derive(Clone, Debug)]
pub enum Input {
    Update(Box<UpdateScheduleRequest>),
    Patch(Box<PatchScheduleRequest>),
    Change(Box<ChangeRecurringWorkRequest>),
    Delete,
    /// A deadline may have passed.
    Deadline,
    /// The workflow that an action started has closed, with all its runs.
    ActionClosed(Box<ActionClosed>),
    /// The answer to a message of this schedule.
    MessageAnswered(u64, MessageAnswer),
}

impl Machine for State {
    type Input = Input;
    type Budget = Budget;

    fn shown_status(&self) -> i32 {
        self.status() as i32
    }

    /// The wall clock, because specs contain times of day.
    fn own_time(&self, now: &Now) -> Timestamp {
        now.wall()
    }

    fn take(step: &mut Step<'_>, input: Input) -> Result<Reply, Rejection> {
        let last_message = step.state.core.last_message;
        let mut reply = Reply::Done;
        match input {
            Input::Update(request) => client::update::update(step, *request)?,
            Input::Patch(request) => client::patch::patch(step, *request)?,
            Input::Change(request) => client::change::change(step, *request)?,
            Input::Delete => client::delete::delete(step)?,
            Input::Deadline => advance::advance(step),
            Input::ActionClosed(closed) => {
                let answer = match closed.is_from_queue() && !step.state.is_open() {
                    true => MessageAnswer::NotFound(()),
                    false => MessageAnswer::Taken(()),
                };
                message::closed(step, *closed);
                reply = Reply::MessageAnswer(answer);
            }
            Input::MessageAnswered(seq, answer) => message::answered(step, seq, answer),
        }
        step.finish(last_message);
        Ok(reply)
    }
}
