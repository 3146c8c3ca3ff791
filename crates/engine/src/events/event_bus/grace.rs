//! A resume puts all runs of a pause into their queues at once. That wait must not count against `timeouts.start`
//! (docs/reference/flow-control.md#after-a-pause).
//!
//! So a gate has a *grace*: the greatest lateness in its queue. It moves the deadlines of all runs behind that one by the same time.

use super::keys::Table;
use super::transaction::{Decided, Transaction, later};
use crate::events::functions::Function;
use crate::values::formats::event_bus::{Gate, GateUse, Run};

/// A grace of one minute falls to zero in this many minutes. A queue that is loaded by up to 90% catches up faster than that, and one that
/// never catches up gets its timeout back.
const DECAY: i64 = 10;

/// How long a new run may wait for its first call, in nanoseconds. 0 is for ever.
pub(super) fn start_timeout(
    function: &Function,
    gates: &[GateUse],
    lateness: i64,
    grace: i64,
) -> i64 {
    // Without a gate, a backlog waits for the calls of its node, which the bus cannot see.
    if function.start_timeout.is_zero() || lateness > 0 && gates.is_empty() {
        return 0;
    }
    later((grace - lateness).max(0), function.start_timeout)
}

impl Transaction<'_> {
    /// The greatest grace of these gates, in nanoseconds. A function without timeouts needs none.
    pub(super) fn grace(&mut self, function: &Function, gates: &[GateUse]) -> Decided<i64> {
        if function.start_timeout.is_zero() && function.finish_timeout.is_zero() {
            return Ok(0);
        }
        let gates = self.get_all::<Gate>(gates.iter().map(|used| Table::Gates.row(&used.gate)))?;
        let ends = gates.iter().map(|gate| gate.grace_ends).max().unwrap_or_default();
        Ok((ends - self.time()).max(0) / DECAY)
    }

    /// A run has made its first reservation. If it is on time, it ends the grace of the gates that have no queue.
    pub(super) fn update_grace(&mut self, run: &Run) -> Decided {
        let own_end = self.time().saturating_add(run.lateness.saturating_mul(DECAY));
        for key in run.gates.iter().map(|used| Table::Gates.row(&used.gate)) {
            let Some(gate) = self.get::<Gate>(&key)? else { continue };
            let grace_ends = match run.lateness > 0 {
                true => gate.grace_ends.max(own_end),
                false if gate.waiting == 0 => 0,
                false => gate.grace_ends,
            };
            if grace_ends != gate.grace_ends {
                self.put(key, &Gate { grace_ends, ..gate });
            }
        }
        Ok(())
    }
}
