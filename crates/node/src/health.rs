//! The probes of orchestrators: does the node accept work, and should the process be restarted? Probes come every few
//! seconds, so each costs only one message to each shard and one transaction. They write to the disk every few seconds
//! at most.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::sync::{Mutex, lock};
use engine::values::time::Timestamp;
use store::Disk;
use tokio::time::{Instant, timeout_at};

use super::Node;
use crate::shard::{Check, ShardFault};

/// How long an answer may take. Probes wait for a second by default, and should receive the reason of a failure.
const READY_TIMEOUT: Duration = Duration::from_millis(800);
/// An explanation waits longer, so that it does not blame the server for one slow commit.
const DIAGNOSIS_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the disk may take to say how full it is. A network disk may hang.
const DISK_TIMEOUT: Duration = Duration::from_secs(1);
/// A shard that does not answer for this long is stuck. A shard that is only busy answers now and then.
const STUCK_AFTER: Duration = Duration::from_secs(30);

/// How long a successful write proves that the store accepts writes. Frequent probes must not keep the disk busy.
const WRITE_COUNTS_FOR: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    #[error("stopping")]
    Stopping,
    /// A task that the node cannot work without has ended.
    #[error("{0} has ended unexpectedly")]
    Ended(String),
    /// A shard does not answer, or cannot write.
    #[error(transparent)]
    Shard(#[from] ShardFault),
    #[error(transparent)]
    Store(#[from] store::StoreError),
    #[error("the store does not answer")]
    StoreSilent,
    #[error(
        "this node is cut off from other nodes; check --cluster-address, --cluster-port and the firewall"
    )]
    Apart,
}

impl Node {
    /// Whether the node accepts work.
    ///
    /// # Errors
    /// The first reason why not.
    pub async fn ready(&self) -> Result<(), Fault> {
        self.ready_within(READY_TIMEOUT).await
    }

    /// As [`Self::ready`], but a busy node gets more time, unless its fault has lasted already.
    ///
    /// # Errors
    /// The first reason why the node accepts no work.
    pub async fn ready_soon(&self) -> Result<(), Fault> {
        let noticed = *lock(&self.fault_noticed);
        let has_lasted = noticed.is_some_and(|at| self.clock.now().since(at) > DIAGNOSIS_TIMEOUT);
        self.ready_within(if has_lasted { READY_TIMEOUT } else { DIAGNOSIS_TIMEOUT }).await
    }

    async fn ready_within(&self, time_max: Duration) -> Result<(), Fault> {
        let found = self.find_fault(time_max).await;
        let mut noticed = lock(&self.fault_noticed);
        match &found {
            Ok(()) => *noticed = None,
            Err(_) => *noticed = noticed.or_else(|| Some(self.clock.now())),
        }
        found
    }

    async fn find_fault(&self, time_max: Duration) -> Result<(), Fault> {
        self.all_run()?;
        if self.peers.as_ref().is_some_and(|peers| peers.is_leaving()) {
            return Err(Fault::Stopping);
        }
        // Peers also refuse a node that has lost its database, once they have fenced it.
        if self
            .peers
            .as_ref()
            .is_some_and(|it| it.reaches_few_shards() && it.membership.holds_lease())
        {
            return Err(Fault::Apart);
        }
        let until = Instant::now() + time_max;
        let check = self.shards.check();
        let (shards, written) = tokio::join!(check.answered(until), self.store_writes(until));
        match shards {
            // A node without shards passes its calls on.
            Err(ShardFault::NoneHere) if self.peers.is_some() => {}
            shards => shards?,
        }
        written?;
        self.store.read_fault().map_or(Ok(()), |error| Err(error.into()))
    }

    /// The disk of the store. `None` if there is none, or if it does not answer.
    pub async fn disk(&self) -> Option<Disk> {
        let store = Arc::clone(&self.store);
        let until = Instant::now() + DISK_TIMEOUT;
        // Nothing can end a call that hangs, so there is only one at a time.
        let turn = timeout_at(until, Arc::clone(&self.asking_disk).lock_owned()).await.ok()?;
        let disk = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            store.disk()
        });
        timeout_at(until, disk).await.ok()?.ok()?
    }

    /// Since when there is a fault. Called when there is one.
    pub fn fault_since(&self) -> Timestamp {
        let noticed = lock(&self.fault_noticed).unwrap_or_else(|| self.clock.now());
        self.shards.counters().failing_since().map_or(noticed, |failing| failing.min(noticed))
    }

    /// Whether the store accepts writes. An empty transaction shows that the store's writer answers and that its files
    /// exist, but only a real one shows that the disk has room, and that the file is sound where commits write.
    async fn store_writes(&self, until: Instant) -> Result<(), Fault> {
        let failed = self.store.stats().failed;
        let has_failed = failed != self.store_failed.load(Ordering::Relaxed);
        // Each renewal of the lease is a commit, so probes need no query of their own. But it also succeeds on a full disk.
        if !has_failed && self.peers.as_ref().is_some_and(|peers| peers.membership.holds_lease()) {
            return Ok(());
        }
        let now = self.clock.now();
        let is_fresh = |at: Timestamp| at <= now && now.since(at) < WRITE_COUNTS_FOR;
        let is_real = has_failed || !lock(&self.store_wrote).is_some_and(is_fresh);
        let written = if is_real { self.store.probe() } else { self.store.meta_put(Vec::new()) };
        let written = timeout_at(until, written).await;
        let written = written.map_err(|_| Fault::StoreSilent)?;
        if written.is_err() {
            *lock(&self.store_wrote) = None;
        } else if is_real {
            *lock(&self.store_wrote) = Some(now);
            self.store_failed.store(failed, Ordering::Relaxed);
        }
        Ok(written?)
    }

    /// Whether the process should keep running. An unavailable store is no reason to restart the process: that does not
    /// bring the store back, and the node continues by itself when the store is back.
    ///
    /// # Errors
    /// Why the process should be restarted.
    pub fn alive(&self) -> Result<(), Fault> {
        self.all_run()?;
        Ok(self.liveness.probe(Instant::now(), || self.shards.check())?)
    }

    fn all_run(&self) -> Result<(), Fault> {
        match self.vital.ended() {
            None => Ok(()),
            Some(name) => Err(Fault::Ended(name)),
        }
    }
}

/// The last check of the shards by a liveness probe, and when it began. A check stays open over several probes: a busy
/// shard may answer late, and a stuck shard fails every probe until the process is restarted.
#[derive(Debug, Default)]
pub(crate) struct Liveness(Mutex<Option<(Instant, Check)>>);

impl Liveness {
    /// Reads the answers to the last check, and starts a new one if all shards have answered. Does not wait.
    fn probe(&self, now: Instant, ask: impl FnOnce() -> Check) -> Result<(), ShardFault> {
        let mut last = lock(&self.0);
        if let Some((asked_at, check)) = &mut *last
            && let Some(shard) = check.silent()
        {
            return match now < *asked_at + STUCK_AFTER {
                true => Ok(()),
                false => Err(ShardFault::Silent(shard)),
            };
        }
        *last = Some((now, ask()));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[test]
    fn a_stuck_shard_fails_every_probe_until_it_answers() {
        let (asked, questions) = std::sync::mpsc::channel();
        let ask = || {
            let shards = (0..2).map(|_| oneshot::channel());
            let (shards, answers): (Vec<_>, Vec<_>) = shards.unzip();
            asked.send(shards).unwrap();
            Check::new((0..).zip(answers))
        };
        let liveness = Liveness::default();
        let began = Instant::now();
        let probe = |after| liveness.probe(began + after, ask);
        assert_eq!(probe(Duration::ZERO), Ok(()));
        let mut shards = questions.recv().unwrap();
        shards.remove(0).send(Ok(())).unwrap();
        // The other one may be busy.
        assert_eq!(probe(STUCK_AFTER / 2), Ok(()));
        for probes in 1..5 {
            assert_eq!(probe(STUCK_AFTER * probes), Err(ShardFault::Silent(1)));
        }
        shards.remove(0).send(Ok(())).unwrap();
        assert_eq!(probe(STUCK_AFTER * 5), Ok(()));
        assert!(questions.try_recv().is_ok(), "the shards are asked again");
    }
}
