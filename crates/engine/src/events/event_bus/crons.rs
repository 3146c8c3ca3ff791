//! Functions that a cron expression triggers. Each expression has a row and a timer, until its function no longer has it.

use bytes::Bytes;
use serde_json::json;

use super::keys;
use super::keys::Table;
use super::transaction::{Decided, Transaction, later};
use crate::events::functions::config::CronTrigger;
use crate::events::functions::event::TIMER;
use crate::events::functions::{Event, Function};
use crate::values::formats::event_bus::Cron;
use crate::values::time::Timestamp;

/// A time in whole seconds, such as `2026-01-01T09:00:00Z`.
fn text(time: i64) -> String {
    format!("{:.0}", jiff::Timestamp::from_nanosecond(time.into()).unwrap_or_default())
}

impl Transaction<'_> {
    /// Sets the timers that a function does not have yet.
    pub(super) fn add_crons(&mut self, function: &Function) -> Decided {
        for trigger in &function.crons {
            let key = Table::Crons.row(keys::digest(&[&function.id, &trigger.text]));
            if self.get::<Cron>(&key)?.is_none() {
                self.plan(key, &function.id, trigger, self.now.wall().0);
            }
        }
        Ok(())
    }

    /// A cron names times of day, so `after` and `next` are times of the wall clock.
    fn plan(&mut self, key: Bytes, function_id: &str, trigger: &CronTrigger, after: i64) {
        let Some(next) = trigger.cron.next_after(after) else { return self.remove(key) };
        let jitter = trigger.jitter.mul_f64(self.now.fraction());
        self.set_timer(later(later(next, jitter), self.now.ahead), &key);
        let (function_id, cron) = (function_id.to_owned(), trigger.text.clone());
        self.put(key, &Cron { function_id, cron, next, jitter: later(0, jitter) });
    }

    /// Of the times that have passed while the server was down, only the first gets a run.
    pub(super) fn fire_cron(&mut self, key: &Bytes) -> Decided {
        let Some(Cron { function_id, cron, next, jitter }) = self.get(key)? else { return Ok(()) };
        let around = self.around;
        let function = around.catalog.function(&function_id);
        let Some(trigger) = function
            .and_then(|function| function.crons.iter().find(|trigger| trigger.text == cron))
        else {
            self.remove(key.clone());
            return Ok(());
        };
        let fire_at = next.saturating_add(jitter);
        let data = json!({"cron": cron, "scheduledAt": text(next), "fireAt": text(fire_at)});
        let event =
            Event::internal(TIMER, data.to_string().as_bytes(), Timestamp(fire_at), self.now);
        // Each try of this transaction draws another id. To look for a repeat of it would miss rows for ever.
        self.store(Event { function_id: function_id.clone(), ..event })?;
        self.plan(key.clone(), &function_id, trigger, next.max(self.now.wall().0));
        Ok(())
    }
}
