//! Cancels many runs of a function. Run ids sort by time, so this goes through a range of rows, a page at a time.
//!
//! The runs of a backlog do not exist yet. Each of them looks at the cancellations when it starts.

use bytes::Bytes;
use proto::steadfast::api::v1 as api;
use serde_json::Value;
use ulid::Ulid;

use super::keys::Table;
use super::transaction::{Decided, PAGE, Transaction, decode, later};
use crate::events::functions::{Expression, Variables};
use crate::owned_rows::key::after;
use crate::values::formats::event_bus::{Cancellation, Run};
use crate::values::formats::functions::{Cancel, news};
use crate::values::time::Timestamp;

fn id_at(millis: i64, random: u128) -> String {
    Ulid::from_parts(millis.max(0).cast_unsigned(), random).to_string()
}

/// The first key of the runs of a millisecond.
fn runs_from(millis: i64) -> Bytes {
    Table::Runs.row(id_at(millis, 0))
}

fn millis(time: Option<&proto::Timestamp>) -> i64 {
    time.map_or(0, |time| Timestamp::from_proto(time).millis())
}

fn cancel_by(cancellation: &api::Cancellation) -> Cancel {
    Cancel { reason: format!("by the cancellation {}", cancellation.id), ..Cancel::default() }
}

impl Transaction<'_> {
    pub(super) fn begin_cancellation(&mut self, asked: api::Cancellation) -> api::Cancellation {
        let now = Timestamp(self.time());
        let before =
            asked.created_before.as_ref().map_or(now, |time| Timestamp::from_proto(time).min(now));
        let cancellation = api::Cancellation {
            id: id_at(now.millis(), self.now.run_id().as_u128()),
            created_before: Some(before.to_proto()),
            ..asked
        };
        let (key, next) = (
            Table::Cancellations.row(&cancellation.id),
            runs_from(millis(cancellation.created_after.as_ref())),
        );
        self.set_timer(now.0, &key);
        self.put(key, &Cancellation { cancellation: cancellation.clone(), next });
        cancellation
    }

    /// What cancels a late run, if a cancellation covers its nominal start and its first event.
    pub(super) fn missed_cancellation(
        &mut self,
        function_id: &str,
        nominal_start: i64,
        parsed: &Value,
    ) -> Decided<Option<Cancel>> {
        if nominal_start == 0 {
            return Ok(None);
        }
        let started = Timestamp(nominal_start).millis();
        // A cancellation covers nothing after the time in its id.
        let first = Table::Cancellations.row(id_at(started, 0));
        let mut range = first..Table::Cancellations.key().range().end;
        loop {
            let rows = self.rows.scan(range.clone(), 16 * PAGE)?;
            let Some((last, _)) = rows.last() else { return Ok(None) };
            range.start = after(last);
            for (key, row) in rows {
                let it = decode::<Cancellation>(&key, row)?.cancellation;
                let times = millis(it.created_after.as_ref())..=millis(it.created_before.as_ref());
                if it.function_id == function_id
                    && times.contains(&started)
                    && self.meets_condition(&it.condition, parsed)
                {
                    return Ok(Some(cancel_by(&it)));
                }
            }
        }
    }

    fn meets_condition(&mut self, condition: &str, parsed: &Value) -> bool {
        Expression::optional(condition, Variables::Event).is_ok_and(|test| {
            test.is_none_or(|test| self.evaluate(|work| test.matches(parsed, work)) == Ok(true))
        })
    }

    pub(super) fn go_on_cancelling(&mut self, key: &Bytes) -> Decided {
        let Some(Cancellation { cancellation, next }) = self.get(key)? else { return Ok(()) };
        if next.is_empty() {
            return self.remove_unless_behind(key.clone(), &cancellation.function_id);
        }
        let runs = self
            .rows
            .scan(next..runs_from(millis(cancellation.created_before.as_ref()) + 1), 4 * PAGE)?;
        for (key, row) in &runs {
            let run: Run = decode(key, row.clone())?;
            if run.function_id == cancellation.function_id && !run.is_closed {
                let condition = cancellation.condition.clone();
                let cancel = Cancel { condition, ..cancel_by(&cancellation) };
                self.tell(&String::from_utf8_lossy(&key[1..]), news::Kind::Cancel(cancel));
            }
        }
        let next = runs.last().map(|(last, _)| after(last)).unwrap_or_default();
        self.set_timer(
            if next.is_empty() { later(self.time(), self.context.retention) } else { self.time() },
            key,
        );
        self.put(key.clone(), &Cancellation { cancellation, next });
        Ok(())
    }
}
