//! Each node asks each other one twice a second how it is. This costs no query, so an idle cluster need not look at its store
//! to notice that a node has died.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use node::peers::{Break, Peers, TransportError};
use tokio::time::{Instant, sleep_until, timeout};
use uuid::Uuid;

const PING_EVERY: Duration = Duration::from_millis(500);
/// A peer that takes longer counts as silent. That alone has no effect on its shards.
const PING_TIME: Duration = Duration::from_secs(1);
/// A silent peer is usually replaced before the log reports it.
const WARN_AFTER: Duration = Duration::from_secs(8);
/// A link is broken if pings fail for so long. The lease of a peer that has died ends earlier.
const BROKEN_AFTER: Duration = Duration::from_secs(5);
/// See [`Break::lasts`].
const LASTS_AFTER: Duration = Duration::from_secs(10);

pub(super) async fn run(peers: Arc<Peers>) {
    let (mut known, mut pings, mut changes) =
        (BTreeSet::new(), FuturesUnordered::new(), peers.changes());
    loop {
        peers.note_departures();
        let new = peers.others().into_iter().filter(|peer| known.insert(peer.id));
        pings.extend(new.map(|peer| ping(&peers, peer.id)));
        tokio::select! {
            biased;
            Some(gone) = pings.next() => drop(known.remove(&gone)),
            () = changes.next() => {}
        }
    }
}

/// Pings a peer as long as it is a member. Returns its id.
async fn ping(peers: &Peers, id: Uuid) -> Uuid {
    let (mut answered, mut has_warned) = (Instant::now(), false);
    let (mut outage, mut before) = (Outage::default(), (Instant::now(), false));
    while let Some(peer) = peers.view().member(id) {
        let (began, holds_lease) = (Instant::now(), peers.membership.holds_lease());
        let (last_began, held_lease) = std::mem::replace(&mut before, (began, holds_lease));
        let was_silent = peers.is_silent(id);
        outage.add(Round {
            // The time in which this node was frozen does not count.
            time: PING_TIME.min(began - last_began),
            has_answered: !was_silent,
            has_pinged: peers.take_ping(id),
            commits: peer.commits,
            holds_lease: began < peer.promise_end,
            is_view_old: !(held_lease && holds_lease),
        });
        // A member without a contact is a tool, which pings nobody.
        if !peer.contact.is_empty() {
            peers.set_break(id, outage.broken);
        }
        let status = timeout(PING_TIME, peers.ask(peer, &peers.status())).await;
        let status =
            status.unwrap_or_else(|_| Err(TransportError::Broken("it does not answer".to_owned())));
        peers.heard(id, status.as_ref().ok().copied());
        match status {
            Ok(_) => (answered, has_warned) = (began, false),
            // It may have left, or this node may have been fenced.
            Err(_) if !was_silent => drop(peers.membership.heartbeat()),
            Err(error) if began - answered > WARN_AFTER && holds_lease && !has_warned => {
                has_warned = true;
                let node = &peer.name;
                tracing::warn!(node, %error, "a node cannot be reached; check its --cluster-address and the firewall");
            }
            Err(_) => {}
        }
        sleep_until(began + PING_EVERY).await;
    }
    peers.take_ping(id);
    id
}

/// What a node has seen of a peer between two of its pings.
#[derive(Clone, Copy)]
struct Round {
    time: Duration,
    has_answered: bool,
    has_pinged: bool,
    commits: u64,
    holds_lease: bool,
    /// This node has been without its database.
    is_view_old: bool,
}

/// Tells a broken link from a peer that has died.
#[derive(Default)]
struct Outage {
    without_answer: Duration,
    without_ping: Duration,
    /// The peer's commits when the outage began.
    commits: u64,
    broken: Break,
}

impl Outage {
    fn add(&mut self, round: Round) {
        let go_on = |time, is_over| if is_over { Duration::ZERO } else { time + round.time };
        self.without_answer = go_on(self.without_answer, round.has_answered);
        self.without_ping = go_on(self.without_ping, round.has_pinged);
        // After the database was away, even a dead peer has a lease, and commits that this node had not seen.
        if round.has_answered || round.is_view_old {
            self.commits = round.commits;
        }
        let works = round.has_answered || round.holds_lease && round.commits != self.commits;
        if works || self.broken != Break::default() {
            self.broken = Break {
                to_peer: self.without_answer >= BROKEN_AFTER,
                from_peer: self.without_ping >= BROKEN_AFTER,
                lasts: self.without_answer.max(self.without_ping) >= LASTS_AFTER,
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WELL: Round = Round {
        time: Duration::from_secs(1),
        has_answered: true,
        has_pinged: true,
        commits: 1,
        holds_lease: true,
        is_view_old: false,
    };
    const GONE: Round = Round { has_answered: false, has_pinged: false, ..WELL };

    /// After so many rounds of each kind: whether the link is broken to the peer, from it, and for long.
    fn after(rounds: &[(usize, Round)]) -> [bool; 3] {
        let mut outage = Outage::default();
        outage.add(WELL);
        rounds.iter().for_each(|(count, round)| (0..*count).for_each(|_| outage.add(*round)));
        [outage.broken.to_peer, outage.broken.from_peer, outage.broken.lasts]
    }

    #[test]
    fn a_link_breaks_in_each_direction_and_heals() {
        let commits = Round { commits: 2, ..GONE };
        assert_eq!(after(&[(4, commits)]), [false; 3]);
        assert_eq!(after(&[(5, commits)]), [true, true, false]);
        assert_eq!(after(&[(5, Round { has_pinged: true, ..commits })]), [true, false, false]);
        assert_eq!(after(&[(10, Round { has_pinged: false, ..WELL })]), [false, true, true]);
        // An idle node sees the peer's next lease only with its own next heartbeat.
        assert_eq!(after(&[(9, commits), (1, Round { holds_lease: false, ..commits })]), [true; 3]);
        assert_eq!(after(&[(10, commits), (1, WELL)]), [false; 3]);
    }

    #[test]
    fn a_peer_that_has_died_is_no_broken_link() {
        let last = Round { commits: 2, ..GONE };
        assert_eq!(after(&[(4, last), (9, Round { holds_lease: false, ..last })]), [false; 3]);
        // It has died together with the database.
        assert_eq!(after(&[(9, Round { is_view_old: true, ..last }), (9, last)]), [false; 3]);
    }
}
