//! What workers report about themselves: the last heartbeat of each worker, in memory, until it is some minutes old.
//! Each namespace has its own room. When that is full, the worker that has been silent for the longest time is removed.
//!
//! - `gather`: adds the workers of the other nodes.
//!
//! May use `peers`.

mod gather;

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base::hash::HashMap;
use base::memory_limit::scaled;
use base::sync::{Mutex, lock};
use engine::values::time::Timestamp;
use prost::Message;
use proto::temporal::api::enums::v1::WorkerStatus;
use proto::temporal::api::worker::v1::WorkerHeartbeat;
use uuid::Uuid;

/// Workers report every minute. A worker that has been silent for this long is gone.
const KEPT: Duration = Duration::from_secs(5 * 60);
/// The shortest time between two searches for silent workers in all namespaces.
const SWEEP_EVERY: Duration = Duration::from_secs(60);
/// The most workers of one namespace.
const WORKERS_MAX: usize = 10_000;
/// The most bytes of all heartbeats of one namespace.
const BYTES_MAX: usize = 32 << 20;
/// The most heartbeats in one request. A process reports all of its workers together, and has hundreds at most.
const HEARTBEATS_MAX: usize = 1000;
/// The largest heartbeat, in bytes. Those of the official SDKs have less than 1 KiB.
const HEARTBEAT_SIZE_MAX: usize = 16 << 10;

/// Why the server refuses a request with heartbeats. It records none of them then.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TooMuch {
    #[error("a request may have at most {HEARTBEATS_MAX} worker heartbeats, not {0}")]
    Heartbeats(usize),
    #[error("a worker heartbeat may have at most {HEARTBEAT_SIZE_MAX} bytes, not {0}")]
    Bytes(usize),
}

/// # Errors
/// If the heartbeats of one request are too many or too large.
pub fn check(heartbeats: &[WorkerHeartbeat]) -> Result<(), TooMuch> {
    if heartbeats.len() > HEARTBEATS_MAX {
        return Err(TooMuch::Heartbeats(heartbeats.len()));
    }
    let mut sizes = heartbeats.iter().map(Message::encoded_len);
    sizes.find(|size| *size > HEARTBEAT_SIZE_MAX).map_or(Ok(()), |size| Err(TooMuch::Bytes(size)))
}

#[derive(Default)]
pub struct Workers {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    namespaces: HashMap<Uuid, OfNamespace>,
    swept_at: Option<Instant>,
}

#[derive(Default)]
struct OfNamespace {
    /// By instance key.
    workers: BTreeMap<Arc<str>, Worker>,
    /// Instance keys by turn. The worker that has been silent for the longest time is first.
    by_age: BTreeMap<u64, Arc<str>>,
    next_turn: u64,
    bytes: usize,
}

/// A heartbeat, and when it came, in nanoseconds since the epoch.
#[derive(Clone)]
struct Heard {
    heartbeat: Arc<WorkerHeartbeat>,
    at_ns: i64,
}

struct Worker {
    last: Heard,
    bytes: usize,
    turn: u64,
    heard_at: Instant,
}

impl Workers {
    /// Records the heartbeats of a namespace's workers that have come at `time`. Readers see no worker that has reported its
    /// shutdown.
    ///
    /// # Errors
    /// [`TooMuch`]: nothing was recorded.
    pub fn record(
        &self,
        namespace: Uuid,
        heartbeats: Vec<WorkerHeartbeat>,
        time: Timestamp,
    ) -> Result<(), TooMuch> {
        self.record_at(namespace, heartbeats, time, Instant::now())
    }

    fn record_at(
        &self,
        namespace: Uuid,
        heartbeats: Vec<WorkerHeartbeat>,
        time: Timestamp,
        now: Instant,
    ) -> Result<(), TooMuch> {
        check(&heartbeats)?;
        if heartbeats.is_empty() {
            return Ok(());
        }
        let mut state = lock(&self.state);
        state.sweep(now);
        let known = state.namespaces.entry(namespace).or_default();
        known.forget_silent(now);
        for mut heartbeat in heartbeats {
            known.remove(&heartbeat.worker_instance_key);
            // The shutdown stays, because it hides the older heartbeats that other nodes have.
            if heartbeat.status() == WorkerStatus::Shutdown {
                let WorkerHeartbeat { worker_instance_key, status, .. } = heartbeat;
                heartbeat = WorkerHeartbeat { worker_instance_key, status, ..Default::default() };
            }
            // JSON has no form for a time that is out of range.
            for time in [&mut heartbeat.start_time, &mut heartbeat.heartbeat_time] {
                *time = time.map(|time| Timestamp::from_proto(&time).to_proto());
            }
            let size = heartbeat.encoded_len();
            known.add(Heard { heartbeat: Arc::new(heartbeat), at_ns: time.0 }, size, now);
        }
        Ok(())
    }

    /// The workers of a namespace that have reported lately, sorted by instance key. If `after` is not empty, only
    /// those after this key.
    fn list(&self, namespace: Uuid, after: &str) -> Vec<Heard> {
        let now = Instant::now();
        let state = lock(&self.state);
        let Some(known) = state.namespaces.get(&namespace) else {
            return Vec::new();
        };
        let from = match after {
            "" => Bound::Unbounded,
            after => Bound::Excluded(after),
        };
        let workers = known.workers.range::<str, _>((from, Bound::Unbounded));
        let recent = workers.filter(|(_, worker)| worker.is_recent(now));
        recent.map(|(_, worker)| worker.last.clone()).collect()
    }

    /// When a worker that reports to this node has started: by its own clock, or by that of the node if this is earlier.
    pub(crate) fn started(&self, namespace: Uuid, worker_instance_key: &str) -> Option<Timestamp> {
        let Heard { heartbeat, at_ns } = self.get(namespace, worker_instance_key)?;
        let started = Timestamp::from_proto(heartbeat.start_time.as_ref()?);
        let age = Timestamp::from_proto(heartbeat.heartbeat_time.as_ref()?).since(started);
        Some(started.min(Timestamp(at_ns).before(age)))
    }

    /// The last heartbeat of a worker, if it is recent.
    fn get(&self, namespace: Uuid, worker_instance_key: &str) -> Option<Heard> {
        let now = Instant::now();
        let state = lock(&self.state);
        let known = state.namespaces.get(&namespace)?;
        let worker = known.workers.get(worker_instance_key)?;
        worker.is_recent(now).then(|| worker.last.clone())
    }
}

impl State {
    /// Forgets the silent workers of all namespaces, from time to time. Heartbeats trigger this, so that an idle server
    /// does nothing.
    fn sweep(&mut self, now: Instant) {
        let is_recent = |at: Instant| now.saturating_duration_since(at) < SWEEP_EVERY;
        if self.swept_at.is_some_and(is_recent) {
            return;
        }
        self.swept_at = Some(now);
        self.namespaces.retain(|_, known| {
            known.forget_silent(now);
            !known.workers.is_empty()
        });
    }
}

impl OfNamespace {
    fn add(&mut self, last: Heard, bytes: usize, now: Instant) {
        let key: Arc<str> = last.heartbeat.worker_instance_key.as_str().into();
        let turn = self.next_turn;
        self.next_turn += 1;
        self.bytes += bytes;
        self.by_age.insert(turn, Arc::clone(&key));
        let worker = Worker { last, bytes, turn, heard_at: now };
        self.workers.insert(key, worker);
        while self.workers.len() > WORKERS_MAX || self.bytes > scaled(BYTES_MAX) {
            self.forget_oldest();
        }
    }

    fn remove(&mut self, key: &str) {
        if let Some(worker) = self.workers.remove(key) {
            self.by_age.remove(&worker.turn);
            self.bytes -= worker.bytes;
        }
    }

    fn forget_oldest(&mut self) {
        if let Some((_, key)) = self.by_age.first_key_value() {
            let key = Arc::clone(key);
            self.remove(&key);
        }
    }

    fn forget_silent(&mut self, now: Instant) {
        while let Some((_, key)) = self.by_age.first_key_value()
            && !self.workers.get(key).is_some_and(|it| it.is_recent(now))
        {
            self.forget_oldest();
        }
    }
}

impl Worker {
    fn is_recent(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.heard_at) < KEPT
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    const HERE: Uuid = Uuid::from_u128(1);
    const NOW: Timestamp = Timestamp(0);
    const THERE: Uuid = Uuid::from_u128(2);

    fn worker(key: impl ToString, identity: &str) -> WorkerHeartbeat {
        WorkerHeartbeat {
            worker_instance_key: key.to_string(),
            worker_identity: identity.into(),
            ..Default::default()
        }
    }

    fn keys(workers: &Workers, namespace: Uuid) -> Vec<String> {
        let listed = workers.gather(None, namespace, "").now_or_never().unwrap().workers;
        let keys = listed.iter().map(|one| one.worker_instance_key.clone());
        keys.collect()
    }

    #[test]
    fn the_last_heartbeat_of_each_worker_is_kept() {
        let workers = Workers::default();
        let record = |namespace, heartbeats| workers.record(namespace, heartbeats, NOW).unwrap();
        record(HERE, vec![worker("a", "first"), worker("b", "")]);
        record(HERE, vec![worker("a", "second")]);
        record(THERE, vec![worker("a", "other")]);
        let shut_down =
            WorkerHeartbeat { status: WorkerStatus::Shutdown.into(), ..worker("b", "") };
        record(HERE, vec![shut_down]);
        assert_eq!(keys(&workers, HERE), ["a"]);
        assert_eq!(workers.get(HERE, "a").unwrap().heartbeat.worker_identity, "second");
        assert_eq!(workers.find(None, HERE, "b").now_or_never(), Some(None));
        assert_eq!(workers.gather(None, HERE, "a").now_or_never().unwrap().workers, []);
    }

    #[test]
    fn a_namespace_pushes_out_its_own_oldest_workers_only() {
        let workers = Workers::default();
        workers.record(THERE, vec![worker("a", "")], NOW).unwrap();
        for first in (0..=WORKERS_MAX).step_by(HEARTBEATS_MAX) {
            let some = (first..first + HEARTBEATS_MAX).map(|key| worker(key, ""));
            workers.record(HERE, some.collect(), NOW).unwrap();
            // This worker reports again and again, so it is never the oldest.
            workers.record(HERE, vec![worker("alive", "")], NOW).unwrap();
        }
        assert_eq!(keys(&workers, HERE).len(), WORKERS_MAX);
        assert!(workers.get(HERE, "alive").is_some());
        assert!(workers.get(HERE, "0").is_none());
        assert_eq!(keys(&workers, THERE), ["a"]);
    }

    #[test]
    fn large_heartbeats_have_room_for_fewer_workers() {
        let workers = Workers::default();
        let identity = "x".repeat(HEARTBEAT_SIZE_MAX - 100);
        for key in 0..2 * BYTES_MAX / HEARTBEAT_SIZE_MAX {
            workers.record(HERE, vec![worker(key, &identity)], NOW).unwrap();
        }
        let kept = workers.list(HERE, "");
        let bytes: usize = kept.iter().map(|worker| worker.heartbeat.encoded_len()).sum();
        assert!(bytes <= BYTES_MAX && bytes > BYTES_MAX - HEARTBEAT_SIZE_MAX);
    }

    #[test]
    fn too_much_at_once_is_refused_as_a_whole() {
        let workers = Workers::default();
        let many = vec![worker("a", ""); HEARTBEATS_MAX + 1];
        let refused = workers.record(HERE, many, NOW);
        assert_eq!(refused, Err(TooMuch::Heartbeats(HEARTBEATS_MAX + 1)));
        let large = worker("b", &"x".repeat(HEARTBEAT_SIZE_MAX));
        let refused = workers.record(HERE, vec![worker("a", ""), large], NOW);
        assert!(matches!(refused, Err(TooMuch::Bytes(_))));
        assert!(keys(&workers, HERE).is_empty());
    }

    #[test]
    fn silent_workers_are_forgotten_in_all_namespaces() {
        let workers = Workers::default();
        let start = Instant::now();
        let record = |namespace, key, at| {
            let heartbeats = vec![worker(key, "")];
            workers.record_at(namespace, heartbeats, NOW, at).unwrap();
        };
        record(HERE, "a", start);
        record(THERE, "b", start);
        record(THERE, "c", start + KEPT / 2);
        record(THERE, "d", start + KEPT);
        let state = lock(&workers.state);
        assert!(!state.namespaces.contains_key(&HERE));
        let left: Vec<&str> = state.namespaces[&THERE].workers.keys().map(|k| &**k).collect();
        assert_eq!(left, ["c", "d"]);
    }
}
