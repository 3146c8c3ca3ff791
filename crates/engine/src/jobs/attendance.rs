//! `attend` and `clients`: the workers and readers that a set knows. They are only in its memory.

use prost::Message as _;
use proto::steadfast::jobs::v1::operation::Kind;
use proto::steadfast::jobs::v1::{Batch, Client, Clients, Events, Operation, outcome};

use super::operations::{event_id, text_of};
use super::set::State;
use crate::values::formats::queue_set::EventId;

/// How long a client counts after `attend`, and how many clients a set remembers.
const ATTENDANCE_MS: i64 = 30_000;
const CLIENTS_MAX: usize = 50_000;
/// The size of the answer to `clients`.
const CLIENTS_BYTES_MAX: usize = 1 << 20;

impl State {
    pub(super) fn attend(&mut self, queue: &str, client: Client, leaves: bool, now: i64) {
        // Readers see the ids of workers, and must not replace a worker by using its id.
        let key = (queue.to_owned(), client.id.clone(), client.is_worker);
        let until = now + ATTENDANCE_MS;
        if self.clients.remove(&key).is_none() && self.clients.len().is_multiple_of(64) {
            self.clients.retain(|_, (until, _)| now < *until);
        }
        // Readers must leave room for workers.
        let max = if client.is_worker { CLIENTS_MAX } else { CLIENTS_MAX / 2 };
        if leaves && !client.is_worker {
            self.listeners.remove(queue, &client.id);
        }
        if !leaves && self.clients.len() < max {
            self.clients.insert(key, (until, client));
            self.attended_until = Some(until);
        }
    }

    /// A listener has read all events up to its `after`. It may never get the answer, so the events in that do not count.
    ///
    /// Clients of earlier releases name no listener, so the session stands in for it.
    pub(super) fn note_listener(&mut self, batch: &Batch, found: &mut Events, now: i64) {
        let [Operation { queue, kind: Some(Kind::Events(list)), .. }] = &batch.operations[..]
        else {
            return;
        };
        let of_session = (list.wait_ms > 0 && !batch.session.is_empty()).then_some(&batch.session);
        let Some(id) = list.listener.as_ref().or(of_session) else { return };
        let Ok(after) = event_id(list.after.as_ref().unwrap_or(&found.last_id)) else { return };
        if let Some(last) = self.listeners.obliterated_at(queue, id)
            && list.listener.is_some()
            && after.time <= last.time
            && after.number < last.number
        {
            let missed = Some(last.number - after.number);
            let last_id = text_of(EventId { number: 0, ..last });
            *found = Events { events: Vec::new(), last_id, missed };
        }
        self.listeners.note(queue, id, after, now);
    }

    pub(super) fn clients_of(&self, queue: &str, now: i64) -> outcome::Kind {
        let from = self.clients.range((queue.to_owned(), String::new(), false)..);
        let of_queue = from.take_while(|((name, ..), _)| name == queue);
        let present =
            of_queue.filter(|(_, (until, _))| now < *until).map(|(_, (_, client))| client);
        // Readers must not push workers out of the answer.
        let (workers, readers): (Vec<_>, Vec<_>) = present.partition(|client| client.is_worker);
        let mut bytes = 0;
        let shown = workers.into_iter().chain(readers).take_while(|client| {
            bytes += client.encoded_len();
            bytes <= CLIENTS_BYTES_MAX
        });
        outcome::Kind::Clients(Clients {
            clients: shown.cloned().collect(),
            waiting_takes: self.waits.count_takers(queue) as u64,
        })
    }
}
