//! Whether and when an event starts a run: idempotency, rate limit, batch and debounce, in this order (docs/functions.md#flow-control).
//!
//! All of them count from the time of the event, not from the present. So a backlog or a restart changes no result.

use std::time::Duration;

use bytes::Bytes;
use proto::steadfast::api::v1::event_outcome::Kind as OutcomeKind;
use serde_json::Value;

use super::keys::{self, Table};
use super::transaction::{Decided, Transaction, later};
use crate::formats::event_bus::{Held, Window};
use crate::functions::config::{Batch, Debounce};
use crate::functions::event::SIZE_MAX;
use crate::functions::{Event, Expression, Function};
use crate::machine::error::cut;

const IDEMPOTENCY_TIME: Duration = Duration::from_secs(24 * 3600);

fn for_key(key: &str) -> String {
    if key.is_empty() { String::new() } else { format!(" for the key {}", cut(key, 100)) }
}

impl Transaction<'_> {
    pub(super) fn trigger(
        &mut self,
        function: &Function,
        event: &Event,
        parsed: &Value,
    ) -> Decided {
        // Without a key, all such events would count as one.
        let once = Some(self.key_of(&function.idempotency, parsed)).filter(|key| !key.is_empty());
        let once = once.map(|key| {
            (Table::Windows.row(keys::digest(&["idempotency", &function.id, &key])), key)
        });
        if let Some((row, key)) = &once
            && self.get::<Window>(row)?.is_some()
        {
            self.drop_event(
                &function.id,
                event,
                OutcomeKind::Skipped,
                &format!("idempotency: it has had an event{} within 24 hours", for_key(key)),
            );
            return Ok(());
        }
        if let Some(rate) = &function.rate_limit {
            let key = self.key_of(&rate.key, parsed);
            let row = Table::Windows.row(keys::digest(&["rate limit", &function.id, &key]));
            let Window { count } = self.get(&row)?.unwrap_or_default();
            if count >= rate.limit {
                self.drop_event(
                    &function.id,
                    event,
                    OutcomeKind::Skipped,
                    &format!("the rate limit is reached{}", for_key(&key)),
                );
                return Ok(());
            }
            self.count_in(row, count, later(event.time, rate.period));
        }
        if let Some((row, _)) = once {
            self.count_in(row, 0, later(event.time, IDEMPOTENCY_TIME));
        }
        let is_batched = |batch: &&Batch| {
            let matches = |test: &Expression| self.evaluate(|work| test.matches(parsed, work));
            batch.condition.as_ref().map_or(Ok(true), matches) == Ok(true)
        };
        match (function.batch.as_ref().filter(is_batched), &function.debounce) {
            (Some(batch), _) => self.batch(function, batch, event, parsed),
            (None, Some(debounce)) => self.debounce(function, debounce, event, parsed),
            (None, None) => self.start_run(function, vec![event.clone()], parsed).map(drop),
        }
    }

    /// Counts a run in a window, which begins with its first one.
    fn count_in(&mut self, row: Bytes, count: u32, ends: i64) {
        if count == 0 {
            self.set_timer(ends, &row);
        }
        self.put(row, &Window { count: count + 1 });
    }

    fn batch(
        &mut self,
        function: &Function,
        batch: &Batch,
        event: &Event,
        parsed: &Value,
    ) -> Decided {
        let key = self.key_of(&batch.key, parsed);
        let row = Table::Held.row(keys::digest(&["batch", &function.id, &key]));
        let new = Held {
            function_id: function.id.clone(),
            due: later(event.time, batch.timeout),
            is_batch: true,
            ..Held::default()
        };
        let mut held = self.get(&row)?.unwrap_or_else(|| new.clone());
        // A batch may be as large as one event.
        if held.count > 0 && held.size as usize + event.json.len() > SIZE_MAX {
            self.release_held(&row)?;
            held = new;
        }
        if held.count == 0 {
            self.set_timer(held.due, &row);
        }
        self.put(keys::held_event(&row, held.count), event);
        (held.count, held.size) = (held.count + 1, held.size + event.json.len() as u64);
        self.put(row.clone(), &held);
        self.change_counts(&function.id, |counts| counts.batched += 1)?;
        self.note_function(
            &function.id,
            event,
            OutcomeKind::Held,
            "",
            &format!("it waits in a batch{}", for_key(&key)),
        );
        if held.count >= batch.size_max { self.release_held(&row) } else { Ok(()) }
    }

    fn debounce(
        &mut self,
        function: &Function,
        debounce: &Debounce,
        event: &Event,
        parsed: &Value,
    ) -> Decided {
        let key = self.key_of(&debounce.key, parsed);
        let row = Table::Held.row(keys::digest(&["debounce", &function.id, &key]));
        let (held, earlier) =
            (self.get::<Held>(&row), self.get::<Event>(&keys::held_event(&row, 0)));
        let deadline = match held?.zip(earlier?) {
            Some((held, earlier)) => {
                self.clear_timer(held.due, &row);
                self.drop_event(
                    &function.id,
                    &earlier,
                    OutcomeKind::Skipped,
                    &format!("debounce: the event {} has replaced it", event.id),
                );
                held.deadline
            }
            None => {
                self.change_counts(&function.id, |counts| counts.debounced += 1)?;
                debounce.timeout.map_or(i64::MAX, |timeout| later(event.time, timeout))
            }
        };
        let due = later(event.time, debounce.period).min(deadline);
        self.set_timer(due, &row);
        self.put(keys::held_event(&row, 0), event);
        self.put(
            row,
            &Held { function_id: function.id.clone(), count: 1, due, deadline, ..Held::default() },
        );
        self.note_function(
            &function.id,
            event,
            OutcomeKind::Held,
            "",
            &format!("it is debounced{}", for_key(&key)),
        );
        Ok(())
    }

    /// Starts the run of a batch or a debounce.
    pub(super) fn release_held(&mut self, row: &Bytes) -> Decided {
        let Some(held) = self.get::<Held>(row)? else { return Ok(()) };
        let keys = Vec::from_iter((0..held.count).map(|index| keys::held_event(row, index)));
        let events: Vec<Event> = self.get_all(keys.clone())?;
        keys.into_iter().chain([row.clone()]).for_each(|key| self.remove(key));
        self.clear_timer(held.due, row);
        self.change_counts(&held.function_id, |counts| {
            *(if held.is_batch { &mut counts.batched } else { &mut counts.debounced }) -=
                i64::from(held.count);
        })?;
        let around = self.around;
        match (around.catalog.function(&held.function_id), events.first().map(Event::parsed)) {
            (Some(function), Some(parsed)) => self.start_run(function, events, &parsed).map(drop),
            _ => {
                events.iter().for_each(|event| {
                    self.drop_event(
                        &held.function_id,
                        event,
                        OutcomeKind::Failed,
                        "the app no longer has this function",
                    )
                });
                Ok(())
            }
        }
    }
}
