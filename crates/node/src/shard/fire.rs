//! Fires the deadlines of the runs in memory, some in each round.

use std::time::Duration;

use engine::values::downtime::Downtime;
use engine::values::time::Timestamp;
use tokio::time::Instant;
use uuid::Uuid;

use super::shard::Shard;

/// Deadlines received in one round: far more than the shard fires, so that all namespaces soon take turns.
const DUE_RECEIVED_MAX: usize = 1024;
/// Deadlines fired in one round.
const DUE_MAX: usize = 16;
/// The time limit for firing deadlines in one round. At least one deadline fires, even if it takes longer.
const FIRE_MAX: Duration = Duration::from_micros(250);
/// The shard does not notice a smaller step of the wall clock.
const SET_BACK_MIN: Duration = Duration::from_secs(1);
/// If the first deadline fires so late, the process was frozen, or the machine slept.
const FROZEN_MIN: Duration = Duration::from_secs(5);

impl Shard {
    /// Fires some of the deadlines that have come, and sends messages again.
    pub(super) fn fire(&mut self, now: Timestamp, ahead: Duration) {
        if !self.is_at_work() {
            return;
        }
        if ahead > self.ahead + SET_BACK_MIN {
            self.clock_was_set_back(now);
        }
        self.ahead = ahead;
        let next = self.deadlines.first().filter(|at| *at > self.fired_at);
        if next.is_some_and(|at| now.since(at) > FROZEN_MIN) {
            self.server_came_back(now);
        }
        self.fired_at = now;
        let is_due = |at: Timestamp| at <= now;
        if !self.deadlines.first().is_some_and(is_due)
            && self.due.is_empty()
            && !self.resend.front().is_some_and(|(at, ..)| is_due(*at))
        {
            return;
        }
        for _ in 0..DUE_RECEIVED_MAX {
            let Some((at, run_id)) = self.deadlines.pop_due(now) else {
                break;
            };
            // If the run has left memory, `wake_ups` has its deadline.
            if let Some(cell) = self.cache.get_mut(run_id) {
                self.due.push(cell.key.namespace, (at, run_id));
            }
        }
        let began = Instant::now();
        self.pipeline.set_firing_deadlines(true);
        for _ in 0..DUE_MAX {
            if !self.pipeline.has_room_for_due() {
                break;
            }
            let Some((at, run_id)) = self.due.pop() else {
                break;
            };
            self.fire_deadline(at, run_id, now);
            if began.elapsed() > FIRE_MAX {
                break;
            }
        }
        self.pipeline.set_firing_deadlines(false);
        for _ in 0..DUE_MAX {
            if !self.pipeline.has_room_for_due()
                || self.resend.front().is_none_or(|(at, ..)| *at > now)
            {
                break;
            }
            self.send_first_again();
        }
    }

    /// Workers could not report while the process was frozen, just as while it was down.
    fn server_came_back(&mut self, now: Timestamp) {
        self.downtime = Downtime::restart(now);
        for state in self.cache.states_mut() {
            state.server_came_back(self.downtime);
        }
    }

    /// The wall clock was set back. A schedule may be due earlier than before, so the shard looks at everything in memory again,
    /// at some of it in each round.
    fn clock_was_set_back(&mut self, now: Timestamp) {
        let armed: Vec<Uuid> = self.cache.armed().map(|(_, run_id)| run_id).collect();
        for run_id in armed {
            if let Some(cell) = self.cache.get_mut(run_id) {
                cell.armed = Some(now);
                cell.clock_was_set_back = cell.state.is_open();
            }
        }
        self.deadlines.rebuild(self.cache.armed());
    }
}
