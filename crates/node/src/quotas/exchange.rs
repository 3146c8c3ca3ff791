//! Makes a quota hold for a whole cluster (docs/reference/cluster.md#quotas). Each node tells the others what its callers have used, and they
//! count that like their own calls. The response to such a request has the same from the other side.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::sync::{Mutex, lock};
use futures_util::future::join_all;
use store::Member;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::ledger::{Holder, Ledger};
use super::meter::Used;
pub(crate) use crate::schemas::cluster::Usage;
use peers::{Kind, PeerRequest, Peers};

/// How long a node collects calls before it tells the others, unless a call waits.
const COLLECT_FOR: Duration = Duration::from_millis(20);
/// How long a call waits for the other nodes. Then the node decides with what it knows.
const CALL_TIMEOUT: Duration = Duration::from_millis(250);
const PEER_TIMEOUT: Duration = Duration::from_secs(1);

impl PeerRequest for Usage {
    const KIND: Kind = Kind::QuotaUsage;
    type Response = Self;
}

pub(super) struct Exchange {
    peers: Arc<Peers>,
    outboxes: Mutex<Outboxes>,
    has_news: Notify,
    rounds: watch::Sender<Rounds>,
}

/// What each peer has not been told yet.
#[derive(Default)]
struct Outboxes {
    number: u64,
    by_peer: BTreeMap<Uuid, BTreeMap<String, Used>>,
}

#[derive(Default)]
struct Rounds {
    begun: u64,
    ended: u64,
    /// Whether a call waits for the next one.
    is_wanted: bool,
}

impl Exchange {
    pub(super) fn new(peers: Arc<Peers>) -> Self {
        let (outboxes, has_news, rounds) = Default::default();
        Self { peers, outboxes, has_news, rounds }
    }

    /// The ledger has counted something.
    pub(super) fn tell_soon(&self) {
        self.has_news.notify_one();
    }

    /// Waits until the ledger has all that the other nodes have counted so far. Callers that wait together share one round.
    pub(super) async fn catch_up(&self) {
        if self.peers.view().members.len() < 2 {
            return;
        }
        let (mut rounds, mut next) = (self.rounds.subscribe(), 0);
        self.rounds.send_modify(|rounds| (next, rounds.is_wanted) = (rounds.begun + 1, true));
        let _ = timeout(CALL_TIMEOUT, rounds.wait_for(|rounds| rounds.ended >= next)).await;
    }

    /// Never returns. `now` is the time of the ledger.
    pub(super) async fn run(&self, ledger: &Mutex<Ledger>, now: impl Fn() -> Duration) {
        let (mut changes, mut rounds) = (self.peers.changes(), self.rounds.subscribe());
        let mut known: Vec<Member> = Vec::new();
        loop {
            tokio::select! {
                biased;
                _ = rounds.wait_for(|rounds| rounds.is_wanted) => {}
                () = async { self.has_news.notified().await; sleep(COLLECT_FOR).await } => {}
                () = changes.next() => {}
            }
            let mut is_wanted = false;
            self.rounds.send_modify(|rounds| {
                rounds.begun += 1;
                is_wanted = std::mem::take(&mut rounds.is_wanted);
            });
            let others = self.peers.others();
            let is_gone = |id| !others.iter().any(|peer| peer.id == id);
            for gone in known.iter().filter(|peer| is_gone(peer.id)) {
                lock(ledger).forget(gone.id);
            }
            known = others;
            self.collect(ledger);
            join_all(known.iter().map(|peer| self.with(peer, is_wanted, ledger, &now))).await;
            self.rounds.send_modify(|rounds| rounds.ended = rounds.begun);
        }
    }

    async fn with(
        &self,
        peer: &Member,
        is_wanted: bool,
        ledger: &Mutex<Ledger>,
        now: impl Fn() -> Duration,
    ) {
        let told = self.take(peer.id);
        if told.used.is_empty() && !is_wanted {
            return;
        }
        if !self.peers.is_silent(peer.id)
            && let Ok(Ok(heard)) = timeout(PEER_TIMEOUT, self.peers.ask(peer, &told)).await
        {
            return hear(ledger, peer.id, heard, now());
        }
        // The lost response may have said that calls have ended.
        lock(ledger).forget(peer.id);
        // Calls that have passed would be old news, or count twice. But the peer must learn which ones are still in progress.
        lock(ledger).tell_again(told.used.keys().filter_map(|key| Holder::of_key(key)));
    }

    pub(super) fn answer(
        &self,
        ledger: &Mutex<Ledger>,
        from: Uuid,
        heard: Usage,
        now: Duration,
    ) -> Usage {
        hear(ledger, from, heard, now);
        self.collect(ledger);
        self.take(from)
    }

    /// Moves the news of the ledger into the outboxes.
    fn collect(&self, ledger: &Mutex<Ledger>) {
        let (others, mut outboxes) = (self.peers.others(), lock(&self.outboxes));
        outboxes.by_peer.retain(|id, _| others.iter().any(|peer| peer.id == *id));
        let news = lock(ledger).take_news();
        for (holder, used) in news {
            for peer in &others {
                let outbox = outboxes.by_peer.entry(peer.id).or_default();
                outbox.entry(holder.key()).or_default().append(used);
            }
        }
    }

    fn take(&self, peer: Uuid) -> Usage {
        let mut outboxes = lock(&self.outboxes);
        outboxes.number += 1;
        Usage { number: outboxes.number, used: outboxes.by_peer.remove(&peer).unwrap_or_default() }
    }
}

fn hear(ledger: &Mutex<Ledger>, from: Uuid, Usage { number, used }: Usage, now: Duration) {
    let mut ledger = lock(ledger);
    for (key, used) in used {
        if let Some(holder) = Holder::of_key(&key) {
            ledger.hear(&holder, (from, number), used, now);
        }
    }
}
