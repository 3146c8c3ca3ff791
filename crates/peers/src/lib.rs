//! How a node reaches the other nodes of its cluster (docs/operate/cluster.md).
//!
//! This crate knows no request but the two about the nodes themselves, and the reads between their stores. All others are defined beside the code that sends them,
//! and `cluster/serve.rs` passes each to the code that answers it.
//!
//! - [`request`]: the kinds of requests, and their frame.
//! - [`piggyback`]: messages that travel with requests and responses, and need no call of their own.
//! - [`transport`]: what carries them. [`network`]: the transport over TCP. [`keys`]: its mutual TLS.
//!
//! May use `net` and all below it.

mod departures;
mod isolation;
mod keys;
mod network;
mod piggyback;
mod request;
mod store_reads;
mod transport;

/// Generated from the schemas in `proto/`.
#[allow(clippy::all, rustdoc::all, unreachable_pub)]
mod schemas {
    include!(concat!(env!("OUT_DIR"), "/formats.rs"));
    pub use self::steadfast::*;
}

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::sync::{Mutex, lock};
use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use store::{Member, Membership, StoreError, View};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use uuid::Uuid;

use self::departures::Departures;
pub use self::network::{AUTH, Contact, Endpoint};
pub use self::piggyback::Piggyback;
use self::piggyback::PiggybackTransport;
pub use self::request::{Kind, PeerRequest, Received, Refresh, Refreshed, Status, id_of, refusal};
pub use self::transport::{PeerHandler, Transport, TransportError};

/// Requests to a peer that has been silent for this long are given up.
const GIVE_UP_AFTER: Duration = Duration::from_secs(5);
/// The same if the link is broken. A ping needs this time to show that it has healed.
const GIVE_UP_IF_BROKEN: Duration = Duration::from_secs(1);
/// How long a node that stops waits for its calls before it leaves, and how long its peers then wait for its last answers.
const LAST_CALLS_TIME: Duration = Duration::from_secs(1);
/// How long a node waits for each peer when it asks all of them.
const ALL_WITHIN: Duration = Duration::from_secs(3);
/// The pause before a peer that has not read a change is told again.
const TELL_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// The owner of this shard does what only one node may do.
pub const LEADER_SHARD: u32 = 0;

/// What this node knows of a peer from the peer itself.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Link {
    /// Since when it does not answer.
    pub silent_since: Option<Instant>,
    /// Since when it says that its lease does not hold.
    pub late_since: Option<Instant>,
    pub is_leaving: bool,
    /// It says that it gives its shards away, because it has lost other nodes.
    pub is_cut_off: bool,
    pub broken: Break,
}

/// Which pings have failed for several seconds, although both nodes work.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Break {
    pub to_peer: bool,
    pub from_peer: bool,
    /// They have failed for so long that a peer which is cut off from all others would have no shards any more.
    pub lasts: bool,
}

/// By the id of the peer. A peer that was never asked has none.
pub type Links = BTreeMap<Uuid, Link>;

pub struct Peers {
    pub id: Uuid,
    pub membership: Arc<dyn Membership>,
    pub transport: Arc<dyn Transport>,
    views: watch::Receiver<Arc<View>>,
    departures: Mutex<Departures>,
    links: watch::Sender<Links>,
    is_leaving: AtomicBool,
    is_cut_off: AtomicBool,
    /// See [`Self::take_ping`].
    pinged_by: Mutex<BTreeSet<Uuid>>,
    /// Each call in progress has a receiver.
    calls: watch::Sender<()>,
    clients_away: Notify,
    piggyback: Arc<OnceLock<Box<dyn Piggyback>>>,
    /// How many requests this node has sent, by the number of their kind.
    made: [AtomicU64; request::KINDS_MAX],
}

/// Follows the view and the links.
pub struct Changes {
    views: watch::Receiver<Arc<View>>,
    links: watch::Receiver<Links>,
}

impl Changes {
    /// Waits until either has changed since the last call, or since [`Peers::changes`].
    pub async fn next(&mut self) {
        tokio::select! {
            biased;
            Ok(()) = self.views.changed() => {}
            Ok(()) = self.links.changed() => {}
            else => std::future::pending().await,
        }
    }
}

impl Peers {
    pub fn new(membership: Arc<dyn Membership>, transport: Arc<dyn Transport>) -> Arc<Self> {
        let piggyback = Arc::default();
        let peers = Arc::new(Self {
            id: membership.id(),
            views: membership.views(),
            departures: Mutex::default(),
            membership,
            transport: Arc::new(PiggybackTransport {
                transport,
                piggyback: Arc::clone(&piggyback),
            }),
            links: watch::Sender::default(),
            is_leaving: AtomicBool::new(false),
            is_cut_off: AtomicBool::new(false),
            pinged_by: Mutex::default(),
            calls: watch::Sender::new(()),
            clients_away: Notify::new(),
            piggyback,
            made: std::array::from_fn(|_| AtomicU64::new(0)),
        });
        store_reads::connect(&peers);
        peers
    }

    /// Only the first call has an effect.
    pub fn set_piggyback(&self, piggyback: impl Piggyback + 'static) {
        self.piggyback.get_or_init(|| Box::new(piggyback));
    }

    /// How many calls of each kind this node has made.
    pub fn calls_made(&self) -> impl Iterator<Item = (&'static str, u64)> {
        (0_i32..).zip(&self.made).filter_map(|(number, count)| {
            Some((Kind::try_from(number).ok()?.label(), count.load(Ordering::Relaxed)))
        })
    }

    pub fn view(&self) -> Arc<View> {
        Arc::clone(&self.views.borrow())
    }

    /// All members but this node.
    pub fn others(&self) -> Vec<Member> {
        self.view().members.iter().filter(|member| member.id != self.id).cloned().collect()
    }

    /// When this node last noticed that another one has left or was fenced.
    pub fn last_departure(&self) -> Option<Instant> {
        lock(&self.departures).update(&self.view())
    }

    /// Call this for each new view, so that [`Self::last_departure`] misses none.
    pub fn note_departures(&self) {
        self.last_departure();
    }

    pub fn links(&self) -> Links {
        self.links.borrow().clone()
    }

    pub fn is_silent(&self, peer: Uuid) -> bool {
        self.silent_since(peer).is_some()
    }

    fn silent_since(&self, peer: Uuid) -> Option<Instant> {
        self.links.borrow().get(&peer)?.silent_since
    }

    pub fn changes(&self) -> Changes {
        let mut views = self.views.clone();
        views.mark_unchanged();
        Changes { views, links: self.links.subscribe() }
    }

    /// Returns when all that this node has read from memory so far is known to have been up to date
    /// (docs/reference/cluster.md#ownership). That is at once, unless its commits are late.
    ///
    /// # Errors
    /// The store is unavailable, or other nodes have taken this one's place.
    pub async fn confirm(&self) -> Result<(), StoreError> {
        if self.membership.holds_lease() { Ok(()) } else { self.membership.heartbeat().await }
    }

    pub fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::Relaxed)
    }

    /// From now on, this node gives its shards away and gets no new ones.
    pub fn begin_to_leave(&self) {
        self.is_leaving.store(true, Ordering::Relaxed);
        self.links.send_modify(|_| {});
    }

    /// Counts a call of the API until the result is dropped.
    pub fn count_call(&self) -> impl Drop + use<> {
        self.calls.subscribe()
    }

    /// Waits a moment for the calls in progress. Peers close their connections to a node that has left, which would lose a task
    /// on its way to a worker.
    pub async fn finish_calls(&self) {
        let _ = timeout(LAST_CALLS_TIME, self.calls.closed()).await;
    }

    /// Whether this node gives its shards away, because it has lost other nodes (docs/reference/cluster.md#network-partitions).
    pub fn is_cut_off(&self) -> bool {
        self.is_cut_off.load(Ordering::Relaxed)
    }

    /// Returns whether that is new.
    pub fn set_cut_off(&self, is_cut_off: bool) -> bool {
        self.links
            .send_if_modified(|_| self.is_cut_off.swap(is_cut_off, Ordering::Relaxed) != is_cut_off)
    }

    /// Notes that a peer has reached this node.
    pub fn pinged_by(&self, peer: Uuid) {
        lock(&self.pinged_by).insert(peer);
    }

    /// Whether the peer has pinged this node since the last call.
    pub fn take_ping(&self, peer: Uuid) -> bool {
        lock(&self.pinged_by).remove(&peer)
    }

    pub fn set_break(&self, peer: Uuid, broken: Break) {
        self.links.send_if_modified(|links| {
            let link = links.get_mut(&peer);
            link.is_some_and(|link| std::mem::replace(&mut link.broken, broken) != broken)
        });
    }

    /// Whether clients should use other nodes, because most shards or their tasks are out of this one's reach.
    pub fn reaches_few_shards(&self) -> bool {
        let (view, now) = (self.view(), Instant::now());
        let is_near = |owner: Uuid| {
            let is_lost = self.silent_since(owner).is_some_and(|since| since + GIVE_UP_AFTER < now);
            owner == self.id || !(is_lost || self.is_cut_off())
        };
        let far = view.owners.values().filter(|owner| !is_near(**owner)).count();
        2 * far > view.owners.len()
    }

    /// Asks the present clients to connect again, so that a load balancer can give them another node.
    pub fn send_clients_away(&self) {
        self.clients_away.notify_waiters();
    }

    /// Waits for the next [`Self::send_clients_away`].
    pub async fn clients_sent_away(&self) {
        self.clients_away.notified().await;
    }

    pub fn status(&self) -> Status {
        Status {
            holds_lease: self.membership.holds_lease(),
            is_leaving: self.is_leaving(),
            is_cut_off: self.is_cut_off(),
        }
    }

    /// Notes a peer's answer to a ping, or that it has given none.
    pub fn heard(&self, peer: Uuid, status: Option<Status>) {
        let (now, view) = (Instant::now(), self.view());
        self.links.send_if_modified(|links| {
            links.retain(|id, _| view.member(*id).is_some());
            let before = links.get(&peer).copied();
            let mut link = before.unwrap_or_default();
            link.silent_since = status.is_none().then(|| link.silent_since.unwrap_or(now));
            if let Some(Status { holds_lease, is_leaving, is_cut_off }) = status {
                link.late_since = (!holds_lease).then(|| link.late_since.unwrap_or(now));
                link.is_leaving |= is_leaving;
                link.is_cut_off = is_cut_off;
            }
            links.insert(peer, link) != Some(link)
        });
    }

    /// Sends a request, and waits for the response as long as the peer is a member and answers pings. If the future is dropped,
    /// the peer drops the request.
    ///
    /// # Errors
    /// Whether the peer may have got the request.
    pub async fn ask<R: PeerRequest>(
        &self,
        peer: &Member,
        request: &R,
    ) -> Result<R::Response, TransportError> {
        request::read_response(self.send(peer, R::KIND, request::frame(self.id, request)).await?)
    }

    async fn send(&self, peer: &Member, kind: Kind, frame: Bytes) -> Result<Bytes, TransportError> {
        self.made[kind as usize].fetch_add(1, Ordering::Relaxed);
        tokio::select! {
            biased;
            response = self.transport.send(peer, frame) => response,
            why = self.lost(peer.id) => Err(TransportError::Broken(why.to_owned())),
        }
    }

    async fn lost(&self, peer: Uuid) -> &'static str {
        let (asked, mut changes) = (Instant::now(), self.changes());
        let mut is_leaving = false;
        while self.view().member(peer).is_some() {
            is_leaving |= self.links.borrow().get(&peer).is_some_and(|link| link.is_leaving);
            let Some(since) = self.silent_since(peer) else {
                changes.next().await;
                continue;
            };
            let is_broken = self.links.borrow().get(&peer).is_some_and(|link| link.broken.to_peer);
            let give_up_after = if is_broken { GIVE_UP_IF_BROKEN } else { GIVE_UP_AFTER };
            tokio::select! {
                biased;
                () = changes.next() => {}
                () = sleep_until(since.max(asked) + give_up_after) => return "it does not answer",
            }
        }
        // The database may be faster than the peer's last answers.
        if is_leaving {
            sleep(LAST_CALLS_TIME).await;
        }
        "it has left the cluster"
    }

    /// Sends a request to all other members, and waits a few seconds at most.
    pub async fn ask_all<R: PeerRequest>(
        &self,
        request: &R,
    ) -> Vec<(Member, Result<R::Response, TransportError>)> {
        let ask = async |peer: Member| {
            let response = timeout(ALL_WITHIN, self.ask(&peer, request)).await;
            let late = |_| Err(TransportError::Broken("it does not answer".to_owned()));
            (peer, response.unwrap_or_else(late))
        };
        join_all(self.others().into_iter().map(ask)).await
    }

    /// As [`Self::ask_all`], for a caller that can do without some responses. It does not wait for peers that are silent.
    pub async fn ask_reachable<R: PeerRequest>(&self, request: &R) -> Vec<(Member, R::Response)> {
        let responses = self.send_to_reachable(R::KIND, request::frame(self.id, request)).await;
        let read = |(peer, response)| Some((peer, request::read_response(response).ok()?));
        responses.into_iter().filter_map(read).collect()
    }

    fn send_to_reachable(&self, kind: Kind, frame: Bytes) -> BoxFuture<'_, Vec<(Member, Bytes)>> {
        Box::pin(async move {
            let send = async |peer: Member| {
                let response =
                    timeout(ALL_WITHIN, self.send(&peer, kind, frame.clone())).await.ok()?.ok()?;
                Some((peer, response))
            };
            let reachable = self.others().into_iter().filter(|peer| !self.is_silent(peer.id));
            join_all(reachable.map(send)).await.into_iter().flatten().collect()
        })
    }

    /// Tells all other members that the members or the owners have changed, and waits until they have read it. One
    /// that cannot be reached finds the change with its next heartbeat, within a few seconds.
    pub fn announce_change(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            for (peer, response) in self.ask_all(&Refresh {}).await {
                if let Err(error) = response {
                    tracing::debug!(peer = peer.name, %error, "a node has not heard of a change");
                }
            }
        })
    }

    /// Tells all other members that the registry has changed. The caller relies on the change, such as a new limit or a revoked key, so
    /// each is told until it has read it, has left or is silent, for a few seconds at most.
    pub fn announce_registry_change(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let tell = async |peer: Member| {
                while !matches!(
                    self.ask(&peer, &Refresh {}).await,
                    Ok(Refreshed { has_failed: false })
                ) && self.view().member(peer.id).is_some()
                    && !self.is_silent(peer.id)
                {
                    sleep(TELL_AGAIN_AFTER).await;
                }
            };
            if timeout(ALL_WITHIN, join_all(self.others().into_iter().map(tell))).await.is_err() {
                tracing::warn!(
                    "a node has not confirmed a change of the registry; it reads the change by itself within seconds"
                );
            }
        })
    }
}
