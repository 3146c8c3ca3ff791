//! Wake-ups: executions that are not in memory are loaded when they have work.
//!
//! One task does this for all shards that serve here, since the store has one index for all. When a shard opens, the task loads
//! every run of it that the index shows to be due. Later it reads the index in pages, an hour ahead, and only when there is
//! something in it. It asks only for the slots of this node. A shard tells the task of each run that leaves memory with a
//! deadline.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use base::clock::{Clock, Waits};
use engine::values::time::Timestamp;
use store::{ExecutionKey, Store, StoreError, Wake, WakeCursor};
use tokio::sync::{Semaphore, mpsc};
use uuid::Uuid;

use super::call::{Recovering, WakeUp, WakeUpPermit};
use super::hash_slot::{SHARD_COUNT, shard_of, slots_of};
use super::inboxes::Inboxes;
use super::wake_times::{Reading, WakeTimes, expires};

/// How far ahead the index is read.
const WINDOW: Duration = Duration::from_secs(3600);
/// Runs on one page of the index.
const PAGE: usize = if cfg!(test) { 16 } else { 512 };
/// How many open runs shards may be loading.
const WAKING_MAX: usize = 1024;
/// The same for closed runs whose retention is over. Their deletion is not urgent.
const EXPIRING_MAX: usize = 256;
/// How long the task waits after the store has failed.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The wall clock may jump, and a sleep does not notice that.
const SLEEP_MAX: Duration = Duration::from_secs(30);

/// What shards tell the task.
pub(super) enum Note {
    /// A shard serves, and has nothing in memory. The sender is dropped when it has offered all tasks that were ready.
    Opened(u32, Option<mpsc::Sender<()>>),
    /// A shard has ended.
    Closed,
    /// A run leaves memory.
    Sleeps {
        /// Its next deadline.
        wake: Timestamp,
        /// The time in the store's index, which is never later.
        stored: Option<i64>,
        key: ExecutionKey,
        is_closed: bool,
    },
    ClockJumped,
    Stop,
}

/// How shards reach the task.
#[derive(Clone)]
pub(super) struct WakeUps(mpsc::UnboundedSender<Note>);

impl WakeUps {
    /// Returns the task to run, too.
    pub(super) fn new(
        store: Arc<dyn Store>,
        clock: Arc<dyn Clock>,
        inboxes: Inboxes,
    ) -> (Self, impl Future<Output = ()> + Send + 'static) {
        let (notes, receiver) = mpsc::unbounded_channel();
        (Self(notes), Task::new(store, clock, inboxes).run(receiver))
    }

    pub(super) fn tell(&self, note: Note) {
        // The task ends with the server, and the next one reads the index.
        let _ = self.0.send(note);
    }
}

struct Task {
    store: Arc<dyn Store>,
    inboxes: Inboxes,
    clock: Arc<dyn Clock>,
    times: WakeTimes,
    /// Shards whose part of the index must be read from its beginning.
    unread: BTreeSet<u32>,
    recovering: Recovering,
    pass: Option<Pass>,
    waking: Arc<Semaphore>,
    expiring: Arc<Semaphore>,
}

struct Pass {
    reading: Reading,
    /// Shards for which everything in it is new.
    unread: BTreeSet<u32>,
    recovering: Option<Arc<Recovering>>,
    horizon: Timestamp,
    /// Set while the pass reads up to this time for the unread shards alone. Then it reads on for all shards.
    catches_up_to: Option<Timestamp>,
    after: Option<WakeCursor>,
}

impl Task {
    fn new(store: Arc<dyn Store>, clock: Arc<dyn Clock>, inboxes: Inboxes) -> Self {
        Self {
            store,
            inboxes,
            clock,
            times: WakeTimes::new(),
            unread: BTreeSet::new(),
            recovering: Vec::new(),
            pass: None,
            waking: Arc::new(Semaphore::new(WAKING_MAX)),
            expiring: Arc::new(Semaphore::new(EXPIRING_MAX)),
        }
    }

    async fn run(mut self, mut notes: mpsc::UnboundedReceiver<Note>) {
        loop {
            while let Ok(note) = notes.try_recv() {
                if !self.take(note) {
                    return;
                }
            }
            let now = self.clock.now();
            self.wake_due(now).await;
            self.begin_pass(now);
            if let Some(pass) = self.pass.take() {
                self.clock.turned(SHARD_COUNT, &mut || Waits::Busy);
                self.pass = self.read_page(pass, now).await;
                continue;
            }
            self.clock.turned(SHARD_COUNT, &mut || Waits::Idle { at_work: 0, next: None });
            let has_permit = self.expiring.available_permits() > 0;
            let next = self.times.first(has_permit);
            // Time has passed since `now` if the task had to wait for permits.
            let rest = next.map(|at| at.since(self.clock.now()).min(SLEEP_MAX));
            let note = tokio::select! {
                note = notes.recv() => note,
                () = tokio::time::sleep(rest.unwrap_or_default()), if rest.is_some() => continue,
                _ = self.expiring.acquire(), if !has_permit => continue,
            };
            if !note.is_some_and(|note| self.take(note)) {
                return;
            }
        }
    }

    /// Returns false when the task must end.
    fn take(&mut self, note: Note) -> bool {
        match note {
            Note::Opened(shard, recovering) => {
                self.unread.insert(shard);
                self.recovering.extend(recovering);
            }
            // The shard may be open again. Then its part of the index is read again, too.
            Note::Closed => self.times.retain(|key| self.inboxes.serves(shard_of(key.slot))),
            Note::Sleeps { wake, stored, key, is_closed } => {
                self.times.put(wake, stored, key, is_closed);
            }
            Note::ClockJumped => {}
            Note::Stop => return false,
        }
        true
    }

    /// Asks the shards to load the runs that are due.
    async fn wake_due(&mut self, now: Timestamp) {
        while let Some(key) = self.times.pop_due(now) {
            self.wake(key, None).await;
        }
        while let Ok(permit) = Arc::clone(&self.expiring).try_acquire_owned()
            && let Some(key) = self.times.pop_closed(now)
        {
            let permit = WakeUpPermit { _permit: permit, _recovering: None };
            self.inboxes.wake(WakeUp { key, expires: true, permit });
        }
    }

    /// Has an open run loaded, or one that has messages to deliver, as soon as there is a permit.
    async fn wake(&self, key: ExecutionKey, recovering: Option<Arc<Recovering>>) {
        // The semaphore is never closed.
        if let Ok(permit) = Arc::clone(&self.waking).acquire_owned().await {
            let permit = WakeUpPermit { _permit: permit, _recovering: recovering };
            self.inboxes.wake(WakeUp { key, expires: false, permit });
        }
    }

    fn begin_pass(&mut self, now: Timestamp) {
        if self.pass.is_some() || self.unread.is_empty() && !self.times.must_read(now) {
            return;
        }
        let horizon = now.after(WINDOW);
        let reading = self.times.begin_reading(horizon);
        let catches_up = !self.unread.is_empty() && reading.from > Timestamp::MIN;
        let recovering = std::mem::take(&mut self.recovering);
        self.pass = Some(Pass {
            reading,
            unread: std::mem::take(&mut self.unread),
            recovering: (!recovering.is_empty()).then(|| Arc::new(recovering)),
            horizon,
            catches_up_to: catches_up.then(|| reading.from.min(horizon)),
            after: (!catches_up && reading.from > Timestamp::MIN).then(|| before(reading.from)),
        });
    }

    /// The slots that the next page of a pass is for. If a shard opens here later, its part of the index is read then.
    fn slots(&self, pass: &Pass) -> Vec<Range<u16>> {
        let is_wanted = |shard: &u32| {
            self.inboxes.serves(*shard)
                && (pass.catches_up_to.is_none() || pass.unread.contains(shard))
        };
        let mut ranges: Vec<Range<u16>> = Vec::new();
        for slots in (0..SHARD_COUNT).filter(is_wanted).map(slots_of) {
            match ranges.last_mut() {
                Some(last) if last.end == slots.start => last.end = slots.end,
                _ => ranges.push(slots),
            }
        }
        ranges
    }

    /// Reads a page. Returns the pass unless it is over.
    async fn read_page(&mut self, mut pass: Pass, now: Timestamp) -> Option<Pass> {
        let (slots, end) = (self.slots(&pass), pass.catches_up_to.unwrap_or(pass.horizon));
        let page = self.store.wakes_of(&slots, end.0, pass.after, PAGE).await;
        let wakes = match page {
            Ok(wakes) => wakes,
            // The server stops.
            Err(StoreError::Closed) => return None,
            Err(error) => {
                tracing::warn!(%error, "the index of deadlines cannot be read");
                tokio::time::sleep(RETRY_AFTER).await;
                return Some(pass);
            }
        };
        let last = wakes.last().map(Wake::cursor).filter(|_| wakes.len() >= PAGE);
        for wake in wakes {
            let shard = shard_of(wake.key.slot);
            let is_new = pass.unread.contains(&shard)
                || pass.catches_up_to.is_none() && pass.reading.is_new(&wake);
            if !is_new || !self.inboxes.serves(shard) {
                continue;
            }
            if expires(&wake) {
                self.times.remember_closed(Timestamp(wake.wake_at), wake.key);
            } else if wake.wake_at <= now.0 {
                self.wake(wake.key, pass.recovering.clone()).await;
            } else {
                self.times.remember(Timestamp(wake.wake_at), wake.key);
            }
        }
        let Some(last) = last else {
            if pass.catches_up_to.take().is_some() {
                pass.after = Some(before(end));
                return Some(pass);
            }
            let beyond = self.store.wakes_of(&slots, i64::MAX, Some(before(end)), 1);
            // If the store fails, the task asks again at the horizon.
            let beyond = beyond.await.map_or(Some(pass.horizon), |wakes| {
                wakes.first().map(|wake| Timestamp(wake.wake_at))
            });
            self.times.expect_beyond(beyond);
            return None;
        };
        if self.times.is_full() && last.wake_at >= pass.reading.known_to.0 {
            self.times.stop_reading(Timestamp(last.wake_at));
            return None;
        }
        pass.after = Some(last);
        Some(pass)
    }
}

/// The cursor before everything of a time.
fn before(at: Timestamp) -> WakeCursor {
    WakeCursor { wake_at: at.0.saturating_sub(1), run_id: Uuid::max() }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use base::clock::SystemClock;
    use bytes::Bytes;
    use store::{Batch, MemoryStore, NewRecord, Row, Write};
    use tokio::sync::Notify;
    use tokio::time::timeout;

    use super::*;
    use crate::shard::call::InboxEntry;
    use crate::shard::hash_slot::SLOT_COUNT;

    fn key(shard: u32, run: u128) -> ExecutionKey {
        ExecutionKey {
            slot: (0..SLOT_COUNT).find(|slot| shard_of(*slot) == shard).unwrap(),
            namespace: Uuid::nil(),
            kind: 0,
            id: "w".into(),
            run_id: Uuid::from_u128(run),
        }
    }

    /// Stores an execution that has work in a minute.
    async fn store_sleeper(store: &dyn Store, shard: u32, now: Timestamp) -> ExecutionKey {
        let key = key(shard, shard.into());
        let mut write = Write::new(key.clone());
        write.record = Some(NewRecord { seq: 1, bytes: Bytes::from_static(b"r") });
        write.wake_at = Some(Some(now.after(Duration::from_secs(60)).0));
        write.row = Some(Row {
            current: true,
            status: 1,
            workflow_type: "t".into(),
            task_queue: "q".into(),
            start_time: now.0,
            execution_time: now.0,
            close_time: None,
            history_length: 1,
            history_size: 1,
            state_transition_count: 1,
            parent: None,
            root: ("w".into(), key.run_id),
            memo: Bytes::new(),
            search_attributes: Bytes::new(),
            attributes: Vec::new(),
            division: None,
        });
        let epoch = store.open_epoch(shard, None).await.unwrap();
        store.commit(Batch { shard, epoch, writes: vec![write], audit: Vec::new() }).await.unwrap();
        key
    }

    /// A clock that only the test moves. It says when the task has nothing to do.
    #[derive(Default)]
    struct TestClock {
        now: AtomicI64,
        idle: Notify,
    }

    impl Clock for TestClock {
        fn now(&self) -> Timestamp {
            Timestamp(self.now.load(Ordering::SeqCst))
        }

        fn turned(&self, _: u32, waits: &mut dyn FnMut() -> Waits) {
            if waits() != Waits::Busy {
                self.idle.notify_one();
            }
        }
    }

    #[tokio::test]
    async fn a_deadline_that_comes_while_the_shards_are_busy_is_not_late() {
        const PATIENCE: Duration = Duration::from_secs(20);
        let clock = Arc::new(TestClock::default());
        let (inbox, mut entries) = mpsc::unbounded_channel();
        let inboxes = Inboxes::new();
        inboxes.set(1, Some(inbox));
        let (wake_ups, task) = WakeUps::new(Arc::new(MemoryStore::new()), clock.clone(), inboxes);
        let task = tokio::spawn(task);
        clock.idle.notified().await;
        // One more is due than the shards may be loading.
        let last = WAKING_MAX as u128 + 1;
        let later = Timestamp(0).after(2 * SLEEP_MAX);
        for run in 0..=last {
            let wake = if run == last { later } else { Timestamp(0) };
            let (key, stored) = (key(1, run), None);
            wake_ups.tell(Note::Sleeps { wake, stored, key, is_closed: false });
        }
        let mut loading = Vec::new();
        while loading.len() < WAKING_MAX {
            loading.push(entries.recv().await);
        }
        clock.now.store(later.0, Ordering::SeqCst);
        drop(loading);
        for run in [last - 1, last] {
            let woken = timeout(PATIENCE, entries.recv()).await.unwrap();
            let Some(InboxEntry::WakeUp(woken)) = woken else { panic!("no wake-up") };
            assert_eq!(woken.key.run_id.as_u128(), run);
        }
        wake_ups.tell(Note::Stop);
        task.await.unwrap();
    }

    #[tokio::test]
    async fn a_shard_that_opens_has_only_its_own_slots_read_again() {
        let inboxes = Inboxes::new();
        let (store, clock) = (Arc::new(MemoryStore::new()), Arc::new(TestClock::default()));
        let mut task = Task::new(store, clock, inboxes.clone());
        let (inbox, _entries) = mpsc::unbounded_channel();
        let mut asked = Vec::new();
        for shards in [vec![0, 1, 3], vec![2, 63]] {
            for shard in shards {
                inboxes.set(shard, Some(inbox.clone()));
                task.take(Note::Opened(shard, None));
            }
            task.begin_pass(Timestamp(0));
            while let Some(pass) = task.pass.take() {
                asked.push((task.slots(&pass), pass.after.is_none()));
                task.pass = task.read_page(pass, Timestamp(0)).await;
            }
        }
        let expected = [
            (vec![0..512, 768..1024], true),
            (vec![512..768, 16_128..SLOT_COUNT], true),
            (vec![0..1024, 16_128..SLOT_COUNT], false),
        ];
        assert_eq!(asked, expected);
    }

    #[tokio::test]
    async fn only_wake_times_of_shards_that_serve_here_are_in_memory() {
        let store = Arc::new(MemoryStore::new());
        let clock = Arc::new(SystemClock::open(store.as_ref()).await.unwrap());
        let now = clock.now();
        let [first, second] =
            [store_sleeper(&*store, 1, now).await, store_sleeper(&*store, 2, now).await];
        let inboxes = Inboxes::new();
        let mut task = Task::new(store, clock, inboxes.clone());
        let known = async |task: &mut Task| {
            task.begin_pass(now);
            while let Some(pass) = task.pass.take() {
                task.pass = task.read_page(pass, now).await;
            }
            let known = std::cell::RefCell::new(Vec::new());
            task.times.retain(|key| {
                known.borrow_mut().push(key.clone());
                true
            });
            known.into_inner()
        };
        assert_eq!(known(&mut task).await, []);
        let (inbox, _entries) = mpsc::unbounded_channel();
        for (shard, expected) in [(1, vec![first]), (2, vec![second])] {
            inboxes.set(shard, Some(inbox.clone()));
            task.take(Note::Opened(shard, None));
            assert_eq!(known(&mut task).await, expected);
            inboxes.set(shard, None);
            task.take(Note::Closed);
            assert_eq!(known(&mut task).await, []);
        }
    }
}
