//! The thread that closes the solo task when a turn is stuck, and opens it again after a pause.
//!
//! A turn can be stuck in a long step or in a sync of the disk, or it can wait behind another task. Tokio's other threads may all sleep
//! then, so none of them would read the network or fire a timer.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::thread;
use std::time::Duration;

use tokio::runtime::Handle;

use super::Shared;
use crate::sync::lock;

/// The watchdog finds a stuck turn after one or two ticks.
const TICK: Duration = Duration::from_millis(10);
/// How long the solo task stays closed.
const PAUSE_TICKS: u32 = 3;

/// The thread ends with the solo task.
pub(super) fn start(shared: Arc<Shared>) -> io::Result<()> {
    let runtime = Handle::current();
    let builder = thread::Builder::new().name("solo-watchdog".into());
    builder.spawn(move || watch(&shared, &runtime)).map(drop)
}

fn watch(shared: &Shared, runtime: &Handle) {
    let (mut turns, mut closed_for) = (None, 0);
    loop {
        let mut state = lock(&shared.state);
        if state.has_ended {
            return;
        }
        let has_turned = turns.replace(state.turns) != Some(state.turns);
        if !has_turned && state.sleeper.is_none() {
            drop(state);
            shared.close();
            closed_for = 0;
            // This wakes another thread, which reads the network from then on.
            runtime.spawn(async {});
        } else if !shared.is_open.load(Ordering::Relaxed) {
            closed_for = (closed_for + 1) % PAUSE_TICKS;
            shared.is_open.store(closed_for == 0, Ordering::Relaxed);
            drop(state);
        } else if has_turned {
            drop(state);
        } else {
            // An idle server has no ticks.
            state.is_unwatched = true;
            let woken = shared.watchdog.wait_while(state, |state| state.is_unwatched);
            turns = Some(woken.unwrap_or_else(PoisonError::into_inner).turns);
        }
        #[expect(clippy::disallowed_methods, reason = "only time shows that a turn is stuck")]
        thread::sleep(TICK);
    }
}
