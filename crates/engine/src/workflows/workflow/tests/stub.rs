//! Whenever a story or a random world gives something to a run that could be cold, the run's stub must answer alike.

use std::fmt::Debug;

use bytes::Bytes;
use uuid::Uuid;

use super::world::Broken;
use crate::Env;
use crate::machine::{ExecutionState as _, Message};
use crate::values::ids::Now;
use crate::workflows::workflow::{self, Input, StartInput, State, stub};

/// `None` if the run must stay in the database.
fn encoded(whole: &State) -> Option<Bytes> {
    let is_done = !whole.has_messages() && !whole.is_deleting() && whole.wake_at().is_none();
    stub::encode(whole).filter(|_| is_done)
}

fn loaded(whole: &State, stub: Bytes, later: Option<Bytes>) -> Result<State, Broken> {
    let id = whole.workflow_id.clone();
    stub::load(id, whole.run_id, stub, later).map_err(|error| error.to_string())
}

fn alike<T: Debug>(of_whole: &T, of_stub: &T) -> Result<(), Broken> {
    let (of_whole, of_stub) = (format!("{of_whole:?}"), format!("{of_stub:?}"));
    if of_whole == of_stub {
        return Ok(());
    }
    Err(format!("the whole state gives {of_whole}\nbut its stub gives {of_stub}"))
}

pub(super) fn steps_alike(
    whole: &State,
    input: &Input,
    now: &Now,
    env: Env<'_>,
) -> Result<(), Broken> {
    let Some(bytes) = encoded(whole) else { return Ok(()) };
    let (mut whole, mut stub) = (whole.clone(), loaded(whole, bytes.clone(), None)?);
    let step = |run: &mut State| workflow::handle(run, input.clone(), &mut now.clone(), env);
    let outcome = step(&mut whole);
    alike(&outcome, &step(&mut stub))?;
    let Ok(transition) = outcome else { return Ok(()) };
    if transition.row_changed || !transition.effects.is_empty() || whole.wake_at().is_some() {
        return Err(format!("a run that could be cold has work again: {transition:?}"));
    }
    // The record folds on the stub as it does on the whole state.
    let folded = loaded(&whole, bytes, transition.record.as_ref().map(workflow::Record::encode))?;
    alike(&stub::encode(&whole), &stub::encode(&folded))
}

pub(super) fn starts_alike(
    current: Option<&State>,
    input: &StartInput,
    now: &Now,
    env: Env<'_>,
) -> Result<(), Broken> {
    let Some((whole, bytes)) = current.zip(current.and_then(encoded)) else { return Ok(()) };
    let start =
        |mut run: State| workflow::start(Some(&mut run), input.clone(), &mut now.clone(), env);
    alike(&start(whole.clone()), &start(loaded(whole, bytes, None)?))
}

/// The run that gets a message instead of this one.
pub(super) fn forwards_alike(whole: &State, message: &Message) -> Result<Option<Uuid>, Broken> {
    let to = whole.forwards(message);
    if let Some(bytes) = encoded(whole) {
        alike(&to, &loaded(whole, bytes, None)?.forwards(message))?;
    }
    Ok(to)
}
