//! The stream of a queue's events. An id is a time and a number, as in a stream of Redis: `1767225600000-42`.

use proto::steadfast::jobs::v1::{Changed, Event, Events, Publish, Settings};

use crate::jobs::keys;
use crate::jobs::refusal::Refusal;
use crate::jobs::transaction::{Decided, PAGE, Transaction, decode, event};
use crate::values::formats::queue_set::{EventBatch, EventId};

/// One answer has the events of further commits only while it has fewer.
const LISTED: usize = 5 * PAGE;

pub(in crate::jobs) fn events_max(settings: &Settings) -> u64 {
    settings.events_max.unwrap_or(10_000)
}

/// An id without a number is the beginning of its millisecond.
pub(in crate::jobs) fn event_id(text: &str) -> Result<EventId, Refusal> {
    let (time, number) = text.split_once('-').unwrap_or((text, "0"));
    let id =
        time.parse().ok().zip(number.parse().ok()).map(|(time, number)| EventId { time, number });
    id.ok_or_else(|| {
        Refusal::invalid("`after` must be the id of an event, such as 1767225600000-42, or a time")
    })
}

fn text_of(id: EventId) -> String {
    format!("{}-{}", id.time, id.number)
}

impl Transaction<'_> {
    pub(super) fn publish(&mut self, publish: &Publish) -> Decided<Events> {
        let queue = self.queue_or_new(&self.operation.queue)?;
        self.emit(queue, &Event { data: publish.data.clone(), ..event(&publish.event) });
        Ok(Events { events: Vec::new(), last_id: text_of(self[queue].last_event) })
    }

    /// Without `after`, it only says where the stream ends.
    pub(super) fn list_events(&mut self, after: Option<&str>) -> Decided<Events> {
        let queue = self.queue(&self.operation.queue)?;
        let end = queue.map(|queue| self[queue].last_event).unwrap_or_default();
        let mut last = after.map(event_id).transpose()?.unwrap_or(end);
        let mut events = Vec::new();
        if let Some(queue) = queue.filter(|_| (last.time, last.number) < (end.time, end.number)) {
            let (keys, after) = (self.keys(queue), last);
            let all = keys.events().range();
            for (key, value) in
                self.rows.scan(keys::after(&keys.events_to(after))..all.end, PAGE)?
            {
                last = EventId {
                    time: keys::signed_at(&key, all.start.len()),
                    number: keys::number_at(&key, all.start.len() + 8),
                };
                let batch: EventBatch = decode(value)?;
                let numbers = (last.number + 1).saturating_sub(batch.events.len() as u64)..;
                for (number, encoded) in numbers.zip(batch.events) {
                    if (last.time, number) > (after.time, after.number) {
                        events.push(Event {
                            id: text_of(EventId { number, ..last }),
                            ..decode(encoded)?
                        });
                    }
                }
                if events.len() >= LISTED {
                    break;
                }
            }
        }
        Ok(Events { events, last_id: text_of(last) })
    }

    /// Removes the oldest events, those of whole commits only. With a cursor in the outcome, the caller sends it again as it was.
    pub(super) fn trim_events(&mut self, keep: u64) -> Decided<Changed> {
        let Some(queue) = self.queue(&self.operation.queue)? else { return Ok(Changed::default()) };
        let (all, before) = (self.keys(queue).events().range(), self[queue].events);
        let number_at = all.start.len() + 8;
        let rows = self.rows.scan(all, PAGE)?;
        let mut has_more = !rows.is_empty();
        for (key, _) in rows {
            let later =
                self[queue].last_event.number.saturating_sub(keys::number_at(&key, number_at));
            has_more = later > keep;
            if later < keep {
                break;
            }
            self.remove(key);
            self[queue].events = later;
        }
        Ok(Changed {
            count: before.saturating_sub(self[queue].events),
            cursor: has_more.then(String::new),
            ..Changed::default()
        })
    }
}
