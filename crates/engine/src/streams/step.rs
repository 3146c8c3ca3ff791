//! Gives each input to its rule.

use proto::temporal::api::enums::v1::WorkflowExecutionStatus;

use super::record::ChangeKind;
use super::state::{Input, State};
use super::{append, life};
use crate::machine::{ExecutionState, Machine, Reply, Step};
use crate::values::rejection::Rejection;

impl Machine for State {
    type Input = Input;
    type Budget = ();

    fn shown_status(&self) -> i32 {
        use WorkflowExecutionStatus::{Running, Terminated};
        if self.is_open() { Running.into() } else { Terminated.into() }
    }

    fn take(step: &mut Step<'_, Self>, input: Input) -> Result<Reply, Rejection> {
        if !step.state.is_open() {
            return Err(step.state.outline.address().no_stream());
        }
        match input {
            Input::Append(request, work) => {
                return append::append(step, *request, &work)
                    .map(|it| Reply::Appended(Box::new(it)));
            }
            Input::Undo(undo) => return Ok(append::mark_next(step, &undo)),
            Input::Read => life::read(step),
            Input::Owner(owner, changes) => life::owner_seen(step, owner, changes),
            Input::OwnerGone => life::owner_gone(step),
            Input::Expire => life::expire(step),
            Input::Deadline => life::deadline(step),
            Input::Delete => step.change(ChangeKind::Deleted(())),
        }
        Ok(Reply::Done)
    }
}
