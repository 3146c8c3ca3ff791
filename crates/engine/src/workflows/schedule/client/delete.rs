//! DeleteSchedule. Running actions continue.

use crate::machine::ExecutionState;
use crate::values::rejection::Rejection;
use crate::workflows::schedule::record::ChangeKind;
use crate::workflows::schedule::step::Step;

pub(in crate::workflows::schedule) fn delete(step: &mut Step<'_>) -> Result<(), Rejection> {
    if !step.state.is_open() {
        return Err(Rejection::AlreadyCompleted);
    }
    step.change(ChangeKind::Ended(true));
    Ok(())
}
