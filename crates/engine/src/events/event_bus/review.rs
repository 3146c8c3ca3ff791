//! After a registration, a function may have higher limits, or none. So the bus goes through all gates, and lets their queues move.

use bytes::Bytes;
use proto::steadfast::api::v1::HeldBack;

use super::keys::Table;
use super::transaction::{Decided, PAGE, Transaction, decode};
use crate::owned_rows::key::after;
use crate::values::formats::event_bus::Gate;

impl Transaction<'_> {
    /// Begins a review if calls of this function wait at a gate.
    pub(super) fn review_gates_of(&mut self, function_id: &str) -> Decided {
        let counts = self.get::<HeldBack>(&Table::Counts.row(function_id))?;
        if counts.is_some_and(|counts| counts.waiting > 0) {
            self.plan_review(&Bytes::new());
        }
        Ok(())
    }

    fn plan_review(&mut self, last_gate: &Bytes) {
        let key = Table::Review.row([]);
        self.set_timer(self.time(), &key);
        self.put(key, last_gate);
    }

    /// Looks at the next gates. Each queue gets a timer, which keeps the transactions short.
    pub(super) fn go_on_reviewing(&mut self, key: &Bytes) -> Decided {
        let Some(last_gate) = self.get::<Bytes>(key)? else { return Ok(()) };
        let all = Table::Gates.key().range();
        let gates = self.rows.scan(all.start.max(after(&last_gate))..all.end, PAGE)?;
        match gates.get(PAGE - 1) {
            Some((last, _)) => self.plan_review(last),
            None => self.remove(key.clone()),
        }
        for (key, row) in gates {
            let gate: Gate = decode(&key, row)?;
            if gate.waiting > 0 {
                self.save_gate(key, gate, Some(self.time()));
            }
        }
        Ok(())
    }
}
