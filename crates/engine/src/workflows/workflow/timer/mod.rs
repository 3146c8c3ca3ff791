//! What happens to a run with time: one file for each thing that can become due. A deadline may fire early. Then
//! nothing is due and nothing happens.

mod activity;
mod first_task;
mod nexus;
mod run;
mod user_timer;
mod workflow_task;

use super::step::Step;
use super::time_skipping;
use crate::machine::Reply;
use crate::values::rejection::Rejection;

pub(crate) fn fire(step: &mut Step<'_>) -> Result<Reply, Rejection> {
    if step.state.is_open() && !run::time_out(step) {
        time_skipping::end_fast_forward(step);
        first_task::release(step);
        activity::fire_due(step);
        user_timer::fire_due(step);
        nexus::fire_operations(step);
        workflow_task::time_out(step);
    }
    nexus::fire_callbacks(step);
    Ok(Reply::Done)
}
