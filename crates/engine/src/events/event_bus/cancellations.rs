//! Cancels many runs of a function. Run ids sort by time, so this goes through a range of rows, a page at a time.

use bytes::Bytes;
use proto::steadfast::api::v1 as api;
use ulid::Ulid;

use super::keys::Table;
use super::transaction::{Decided, PAGE, Transaction, decode, later};
use crate::events::functions::new_id;
use crate::owned_rows::key::after;
use crate::values::formats::event_bus::{Cancellation, Run};
use crate::values::formats::functions::{Cancel, news};
use crate::values::time::Timestamp;

/// The first key of the runs of a millisecond.
fn runs_from(millis: i64) -> Bytes {
    Table::Runs.row(Ulid::from_parts(millis.max(0).cast_unsigned(), 0).to_string())
}

fn millis(time: Option<&proto::Timestamp>) -> i64 {
    time.map_or(0, |time| Timestamp::from_proto(time).millis())
}

impl Transaction<'_> {
    pub(super) fn begin_cancellation(&mut self, asked: api::Cancellation) -> api::Cancellation {
        let now = Timestamp(self.time());
        let before =
            asked.created_before.as_ref().map_or(now, |time| Timestamp::from_proto(time).min(now));
        let cancellation = api::Cancellation {
            id: new_id(self.now),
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

    pub(super) fn go_on_cancelling(&mut self, key: &Bytes) -> Decided {
        let Some(Cancellation { cancellation, next }) =
            self.get(key)?.filter(|it: &Cancellation| !it.next.is_empty())
        else {
            self.remove(key.clone());
            return Ok(());
        };
        let runs = self
            .rows
            .scan(next..runs_from(millis(cancellation.created_before.as_ref()) + 1), 4 * PAGE)?;
        for (key, row) in &runs {
            let run: Run = decode(key, row.clone())?;
            if run.function_id == cancellation.function_id && !run.is_closed {
                let cancel = Cancel {
                    reason: format!("by the cancellation {}", cancellation.id),
                    condition: cancellation.condition.clone(),
                };
                self.tell(&String::from_utf8_lossy(&key[1..]), news::Kind::Cancel(cancel));
            }
        }
        let next = runs.last().map(|(last, _)| after(last)).unwrap_or_default();
        self.set_timer(
            if next.is_empty() { later(self.time(), self.around.retention) } else { self.time() },
            key,
        );
        self.put(key.clone(), &Cancellation { cancellation, next });
        Ok(())
    }
}
