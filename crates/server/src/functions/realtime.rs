//! The subscribers of channels on this node (docs/functions.md#realtime). Nothing is stored: a subscriber gets what is published while it is
//! connected.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::functions::json::quoted;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use uuid::Uuid;

use crate::sync::{Mutex, lock};

/// A subscriber is disconnected when so many bytes wait for it.
const BACKLOG_MAX: usize = 8 << 20;
/// What a message that waits takes besides its text.
const MESSAGE_BYTES: usize = 128;

/// A namespace, a channel and a topic.
pub(crate) type Topic = (Uuid, String, String);
/// `None` says that the subscriber is too slow.
type Delivery = Option<(Arc<str>, OwnedSemaphorePermit)>;

#[derive(Default)]
pub(crate) struct Realtime(Arc<Mutex<Subscribers>>);

#[derive(Default)]
struct Subscribers {
    by_topic: BTreeMap<Topic, BTreeMap<u64, Subscriber>>,
    last_id: u64,
}

#[derive(Clone)]
struct Subscriber {
    sender: mpsc::UnboundedSender<Delivery>,
    room: Arc<Semaphore>,
}

pub(crate) struct Subscription {
    all: Arc<Mutex<Subscribers>>,
    id: u64,
    topics: Vec<Topic>,
    receiver: mpsc::UnboundedReceiver<Delivery>,
}

impl Realtime {
    pub(crate) fn subscribe(&self, topics: Vec<Topic>) -> Subscription {
        let (sender, receiver) = mpsc::unbounded_channel();
        let subscriber = Subscriber { sender, room: Arc::new(Semaphore::new(BACKLOG_MAX)) };
        let mut all = lock(&self.0);
        all.last_id += 1;
        let id = all.last_id;
        for topic in &topics {
            all.by_topic.entry(topic.clone()).or_default().insert(id, subscriber.clone());
        }
        Subscription { all: Arc::clone(&self.0), id, topics, receiver }
    }

    /// `message` is a JSON object with at least one field. Returns false if the topic has no subscriber that keeps up.
    pub(crate) fn publish(&self, topic: &Topic, message: &str) -> bool {
        let all = lock(&self.0);
        let subscribers = all.by_topic.get(topic).into_iter().flat_map(BTreeMap::values);
        let mut subscribers = subscribers.filter(|it| !it.room.is_closed()).peekable();
        if subscribers.peek().is_none() {
            return false;
        }
        let fields = message.trim_end().strip_suffix('}').unwrap_or_default();
        let text: Arc<str> =
            format!(r#"{fields},"channel":{},"topic":{}}}"#, quoted(&topic.1), quoted(&topic.2))
                .into();
        let size = u32::try_from(text.len() + MESSAGE_BYTES).unwrap_or(u32::MAX);
        for Subscriber { sender, room } in subscribers {
            let permit =
                Arc::clone(room).try_acquire_many_owned(size).inspect_err(|_| room.close());
            // The subscriber may have disconnected.
            let _ = sender.send(permit.ok().map(|permit| (Arc::clone(&text), permit)));
        }
        true
    }
}

impl Subscription {
    /// `None` if the subscriber has missed a message.
    pub(crate) async fn next(&mut self) -> Option<Arc<str>> {
        self.receiver.recv().await.flatten().map(|(text, _)| text)
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        let mut all = lock(&self.all);
        for topic in &self.topics {
            if all
                .by_topic
                .get_mut(topic)
                .is_some_and(|others| others.remove(&self.id).is_some() && others.is_empty())
            {
                all.by_topic.remove(topic);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_publisher_can_stop_when_no_subscriber_keeps_up() {
        let (realtime, topic) =
            (Realtime::default(), (Uuid::nil(), "c".repeat(1 << 20), "t".to_owned()));
        assert!(!realtime.publish(&topic, r#"{"a":1}"#));
        let _subscription = realtime.subscribe(vec![topic.clone()]);
        assert_eq!((0..100).take_while(|_| realtime.publish(&topic, r#"{"a":1}"#)).count(), 8);
    }
}
