//! Tells other nodes what waits in the queues of this one, and hears the same from them. The rules are in
//! [`engine::routing::matching::WorkStealing`].

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::clock::Clock;
use engine::routing::deployment::Version;
use engine::routing::matching::Announcement;
use engine::values::time::Timestamp;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use proto::temporal::api::deployment::v1::WorkerDeploymentVersion;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use uuid::Uuid;

use super::queue::Queue;
use super::{Matching, QueueKey, QueueKind};
use crate::peers::{Kind, PeerRequest, Peers, id_of};

#[derive(Clone, PartialEq, prost::Message)]
pub struct Announcements {
    #[prost(message, repeated, tag = "1")]
    all: Vec<OfQueue>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct OfQueue {
    #[prost(bytes = "vec", tag = "1")]
    namespace: Vec<u8>,
    /// A `TaskQueueType`.
    #[prost(int32, tag = "2")]
    kind: i32,
    #[prost(string, tag = "3")]
    name: String,
    #[prost(message, optional, tag = "4")]
    version: Option<WorkerDeploymentVersion>,
    #[prost(bool, tag = "5")]
    sticky: bool,
    #[prost(message, required, tag = "6")]
    announcement: Announcement,
}

impl PeerRequest for Announcements {
    const KIND: Kind = Kind::Announcements;
    type Response = ();
}

/// A queue that may have something to announce at this time, in nanoseconds since the epoch.
type Due = (i64, Weak<Queue>);

/// The latest announcement of each queue that a peer has not got yet. A peer gets one request at a time, so that an old
/// announcement cannot overtake a new one.
#[derive(Default)]
struct Outbox {
    waiting: BTreeMap<QueueKey, OfQueue>,
    is_sending: bool,
}

/// Runs until matching is dropped.
pub(super) async fn run(
    mut changed: mpsc::UnboundedReceiver<Due>,
    peers: Arc<Peers>,
    clock: Arc<dyn Clock>,
) {
    let (mut times, mut count) = (BTreeMap::<(Instant, u64), Due>::new(), 0);
    let (mut outboxes, mut requests) = (BTreeMap::<Uuid, Outbox>::new(), FuturesUnordered::new());
    let mut due = Vec::new();
    loop {
        let first = times.first_key_value().map(|((at, _), _)| *at);
        tokio::select! {
            biased;
            Some(peer) = requests.next() => outboxes.entry(peer).or_default().is_sending = false,
            received = changed.recv_many(&mut due, 256) => if received == 0 { return },
            () = sleep_until(first.unwrap_or_else(Instant::now)), if first.is_some() => {}
        }
        let (now, time, others) = (Instant::now(), clock.now(), peers.others());
        let mut later = |times: &mut BTreeMap<_, _>, (at_ns, queue): Due| {
            count += 1;
            // The limit of a queue may hold a task back for years.
            let wait = Timestamp(at_ns).since(time).min(Duration::from_secs(3600));
            times.insert((now + wait, count), (at_ns, queue));
        };
        due.drain(..).for_each(|due| later(&mut times, due));
        let mut again = Vec::new();
        while let Some(entry) = times.first_entry().filter(|entry| entry.key().0 <= now) {
            let (at_ns, weak) = entry.remove();
            let Some(queue) = weak.upgrade() else { continue };
            let (announcement, next_ns) = queue.announce(at_ns);
            again.extend(next_ns.map(|next_ns| (next_ns, weak)));
            let Some(announcement) = announcement else { continue };
            for peer in &others {
                outboxes.entry(peer.id).or_default().add(&queue, announcement);
            }
        }
        again.into_iter().for_each(|due| later(&mut times, due));
        outboxes.retain(|id, _| others.iter().any(|peer| peer.id == *id));
        for peer in others {
            let outbox = outboxes.entry(peer.id).or_default();
            if outbox.is_sending || outbox.waiting.is_empty() {
                continue;
            }
            outbox.is_sending = true;
            let (request, peers) = (
                Announcements { all: std::mem::take(&mut outbox.waiting).into_values().collect() },
                &peers,
            );
            requests.push(async move {
                // A queue repeats what still matters.
                let _ = peers.ask(&peer, &request).await;
                peer.id
            });
        }
    }
}

impl Outbox {
    fn add(&mut self, queue: &Queue, mut announcement: Announcement) {
        let key = queue.key();
        if let Some(earlier) = self.waiting.get(&key) {
            announcement.replace(&earlier.announcement);
        }
        let of_queue = OfQueue {
            namespace: key.namespace.into(),
            kind: key.kind.task_queue_type().into(),
            name: key.name.to_string(),
            version: key.version.as_ref().map(Version::to_wire),
            sticky: queue.is_sticky(),
            announcement,
        };
        self.waiting.insert(key, of_queue);
    }
}

impl Matching {
    pub fn receive_announcements(&self, from: Uuid, announcements: Announcements) {
        let now_ns = self.now_ns();
        for OfQueue { namespace, kind, name, version, sticky, announcement } in announcements.all {
            let Some(kind) = QueueKind::of_number(kind) else { continue };
            let (namespace, name) = (id_of(&namespace), name.into());
            let version = Version::from_wire(version.as_ref());
            let queue = self.queue(namespace, &name, kind, version.as_ref(), sticky, now_ns);
            queue.receive(from, &announcement, now_ns);
            if announcement.has_new_rate {
                self.parts(namespace, &name, kind).iter().for_each(|part| part.release(now_ns));
            }
        }
        // A node without pollers of its own must drop unused queues, too.
        self.sweep(now_ns);
    }
}
