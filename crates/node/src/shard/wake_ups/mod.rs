//! Wake-ups: executions that are not in memory are loaded when they have work.
//!
//! One task does this for all shards that serve here, since the store has one index for all. When a shard opens, the task loads
//! every run of it that the index shows to be due. Later it reads the index in pages, an hour ahead, and only when there is
//! something in it. It asks only for the slots of this node. A shard tells the task of each run that leaves memory with a
//! deadline. Closed runs that only wait for the end of their retention are left to [`expiry`](crate::shard::expiry).
//!
//! After the wall clock was set back, a schedule may be due before its time in the index. So the task
//! then loads all schedules.

mod times;

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use clock::{Clock, Waits};
use engine::execution::Kind;
use engine::values::time::Timestamp;
use store::expiry::{DeadlinePage, DeadlineQuery};
use store::{ExecutionKey, Store, StoreError, WakeCursor};
use tokio::sync::{Semaphore, mpsc};
use uuid::Uuid;

use self::times::WakeTimes;
use super::hash_slot::{SHARD_COUNT, shard_of};
use super::inbox::Inboxes;
use super::inbox::call::{Recovering, WakeUp, WakeUpPermit};

/// How far ahead the index is read.
const WINDOW: Duration = Duration::from_secs(3600);
/// Runs on one page of the index.
const PAGE: usize = if cfg!(test) { 16 } else { 512 };
/// A page also ends after this many entries, because most may be expiries. Deadlines in memory wait for a page.
const EXAMINED_MAX: usize = 16 * PAGE;
/// A pass that meets a backlog of expiries goes on this long before the present, and reads the rest beside that.
const RECENT: Duration = Duration::from_secs(60);
/// How many runs shards may be loading.
const WAKING_MAX: usize = 1024;
/// How long the task waits after the store has failed.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The wall clock may jump, and a sleep does not notice that.
pub(super) const SLEEP_MAX: Duration = Duration::from_secs(30);
/// A smaller step back of the wall clock is not worth a read of the whole index.
const SET_BACK_MIN: Duration = Duration::from_secs(60);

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
    /// The parts of passes that have a backlog of expiries.
    put_off: VecDeque<Pass>,
    /// How far the server's time was ahead of the wall clock in the last turn.
    ahead: Duration,
    /// The next page of a search for all schedules.
    schedule_search: Option<DeadlineQuery>,
    waking: Arc<Semaphore>,
}

#[derive(Clone)]
struct Pass {
    /// Before this time, only the runs of the unread shards are new.
    known_to: Timestamp,
    /// Shards for which everything in it is new.
    unread: BTreeSet<u32>,
    recovering: Option<Arc<Recovering>>,
    horizon: Timestamp,
    /// Set while the pass reads up to this time for the unread shards alone. Then it reads on for all shards.
    catches_up_to: Option<Timestamp>,
    /// For a part that was put off: its end.
    put_off_to: Option<Timestamp>,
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
            put_off: VecDeque::new(),
            ahead: Duration::ZERO,
            schedule_search: None,
            waking: Arc::new(Semaphore::new(WAKING_MAX)),
        }
    }

    async fn run(mut self, mut notes: mpsc::UnboundedReceiver<Note>) {
        loop {
            while let Ok(note) = notes.try_recv() {
                if !self.take(note) {
                    return;
                }
            }
            let time = self.clock.read();
            let now = time.time();
            self.wake_due(now).await;
            self.follow_clock(time.ahead());
            self.begin_pass(now);
            if self.pass.is_some() || !self.put_off.is_empty() || self.schedule_search.is_some() {
                self.clock.turned(SHARD_COUNT, &mut || Waits::Busy);
                self.read_pages(now).await;
                continue;
            }
            self.clock.turned(SHARD_COUNT, &mut || Waits::Idle { at_work: 0, next: None });
            let next = self.times.first();
            // Time has passed since `now` if the task had to wait for permits.
            let rest = next.map(|at| at.since(self.clock.now()).min(SLEEP_MAX));
            let note = tokio::select! {
                note = notes.recv() => note,
                () = tokio::time::sleep(rest.unwrap_or_default()), if rest.is_some() => continue,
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
            Note::Sleeps { wake, stored, key } => self.times.put(wake, stored, key),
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
    }

    /// Has a run loaded as soon as there is a permit.
    async fn wake(&self, key: ExecutionKey, recovering: Option<Arc<Recovering>>) {
        // The semaphore is never closed.
        if let Ok(permit) = Arc::clone(&self.waking).acquire_owned().await {
            let permit = WakeUpPermit { _permit: permit, _recovering: recovering };
            self.inboxes.wake(WakeUp { key, permit });
        }
    }

    /// Begins a search for schedules if the clock was set back just now, or before a shard opened.
    fn follow_clock(&mut self, ahead: Duration) {
        let known = if self.unread.is_empty() { self.ahead } else { Duration::ZERO };
        self.ahead = ahead;
        if ahead > known + SET_BACK_MIN {
            self.schedule_search = Some(DeadlineQuery {
                slots: self.inboxes.slots(|_| true),
                before: i64::MAX,
                after: None,
                limit: PAGE,
                examined_max: EXAMINED_MAX,
            });
        }
    }

    /// Wakes the schedules on a page. Returns the query for the next one.
    async fn wake_schedules(&self, query: DeadlineQuery) -> Option<DeadlineQuery> {
        let page = match self.deadlines(query.clone()).await {
            Ok(page) => page,
            Err(StoreError::Closed) => return None,
            Err(_) => return Some(query),
        };
        for wake in page.wakes {
            if wake.key.kind == Kind::Schedule.number() {
                self.wake(wake.key, None).await;
            }
        }
        Some(DeadlineQuery { after: Some(page.next?), ..query })
    }

    /// After a failure it pauses, unless the server stops. So the caller can try again at once.
    async fn deadlines(&self, query: DeadlineQuery) -> Result<DeadlinePage, StoreError> {
        let page = self.store.deadlines(query).await;
        if let Err(error) = &page
            && *error != StoreError::Closed
        {
            tracing::warn!(%error, "the index of deadlines cannot be read");
            tokio::time::sleep(RETRY_AFTER).await;
        }
        page
    }

    fn begin_pass(&mut self, now: Timestamp) {
        if self.pass.is_some() || self.unread.is_empty() && !self.times.must_read(now) {
            return;
        }
        let horizon = now.after(WINDOW);
        let known_to = self.times.begin_reading(horizon);
        let catches_up = !self.unread.is_empty() && known_to > Timestamp::MIN;
        let recovering = std::mem::take(&mut self.recovering);
        self.pass = Some(Pass {
            known_to,
            unread: std::mem::take(&mut self.unread),
            recovering: (!recovering.is_empty()).then(|| Arc::new(recovering)),
            horizon,
            catches_up_to: catches_up.then(|| known_to.min(horizon)),
            put_off_to: None,
            after: (!catches_up && known_to > Timestamp::MIN).then(|| before(known_to)),
        });
    }

    /// The slots that the next page of a pass is for. If a shard opens here later, its part of the index is read then.
    fn slots(&self, pass: &Pass) -> Vec<Range<u16>> {
        self.inboxes.slots(|shard| pass.catches_up_to.is_none() || pass.unread.contains(&shard))
    }

    /// Reads a page of the pass, one of what was put off, and one of the search for schedules.
    async fn read_pages(&mut self, now: Timestamp) {
        if let Some(pass) = self.pass.take() {
            self.pass = self.read_page(pass, now).await;
        }
        if let Some(part) = self.put_off.pop_front() {
            let rest = self.read_page(part, now).await;
            self.put_off.extend(rest);
        }
        if let Some(query) = self.schedule_search.take() {
            self.schedule_search = self.wake_schedules(query).await;
        }
    }

    /// Reads a page. Returns the pass unless it is over.
    async fn read_page(&mut self, mut pass: Pass, now: Timestamp) -> Option<Pass> {
        let end = pass.put_off_to.or(pass.catches_up_to).unwrap_or(pass.horizon);
        let query = DeadlineQuery {
            slots: self.slots(&pass),
            before: end.0,
            after: pass.after,
            limit: PAGE,
            examined_max: EXAMINED_MAX,
        };
        let DeadlinePage { wakes, next } = match self.deadlines(query).await {
            Ok(page) => page,
            Err(StoreError::Closed) => return None,
            Err(_) => return Some(pass),
        };
        let is_among_expiries = wakes.len() < PAGE && next.is_some_and(|next| next.wake_at > 0);
        for wake in wakes {
            let shard = shard_of(wake.key.slot);
            let is_new = pass.unread.contains(&shard)
                || pass.catches_up_to.is_none() && wake.wake_at >= pass.known_to.0;
            if !is_new || !self.inboxes.serves(shard) {
                continue;
            }
            if wake.wake_at <= now.0 {
                self.wake(wake.key, pass.recovering.clone()).await;
            } else {
                self.times.remember(Timestamp(wake.wake_at), wake.key);
            }
        }
        pass.after = next;
        if pass.put_off_to.is_some() {
            return next.map(|_| pass);
        }
        let Some(last) = next else { return self.end_part(pass, end).await };
        if self.times.is_full() && last.wake_at >= pass.known_to.0 {
            self.times.stop_reading(Timestamp(last.wake_at));
            return None;
        }
        if is_among_expiries {
            // Neither workers nor timers must wait for these. The runs with ready tasks came first.
            pass.recovering = None;
            let recent = now.before(RECENT).min(end);
            if last.wake_at < recent.0 {
                self.put_off.push_back(Pass { put_off_to: Some(recent), ..pass.clone() });
                pass.after = Some(before(recent));
            }
        }
        Some(pass)
    }

    /// A pass has read all up to `end`. Returns it unless it is over.
    async fn end_part(&mut self, mut pass: Pass, end: Timestamp) -> Option<Pass> {
        if pass.catches_up_to.take().is_some() {
            pass.after = Some(before(end));
            return Some(pass);
        }
        let beyond = self.store.wakes_of(&self.slots(&pass), i64::MAX, Some(before(end)), 1);
        // If the store fails, the task asks again at the horizon.
        let beyond = beyond
            .await
            .map_or(Some(pass.horizon), |wakes| wakes.first().map(|wake| Timestamp(wake.wake_at)));
        self.times.expect_beyond(beyond);
        None
    }
}

/// The cursor before everything of a time.
fn before(at: Timestamp) -> WakeCursor {
    WakeCursor { wake_at: at.0.saturating_sub(1), run_id: Uuid::max() }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use bytes::Bytes;
    use clock::SystemClock;
    use store::{Batch, MemoryStore, NewRecord, Row, Write};
    use tokio::sync::Notify;
    use tokio::time::timeout;

    use super::*;
    use crate::shard::hash_slot::SLOT_COUNT;
    use crate::shard::inbox::call::InboxEntry;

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
        store_run(store, key(shard, shard.into()), now.after(Duration::from_secs(60)), None).await
    }

    async fn store_run(
        store: &dyn Store,
        key: ExecutionKey,
        wake: Timestamp,
        close_time: Option<i64>,
    ) -> ExecutionKey {
        let shard = shard_of(key.slot);
        let mut write = Write::new(key.clone());
        write.record = Some(NewRecord { seq: 1, bytes: Bytes::from_static(b"r") });
        write.wake_at = Some(Some(wake.0));
        write.row = Some(Row {
            current: true,
            status: 1,
            workflow_type: "t".into(),
            task_queue: "q".into(),
            start_time: 0,
            execution_time: 0,
            close_time,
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
        const TIMEOUT: Duration = Duration::from_secs(20);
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
            wake_ups.tell(Note::Sleeps { wake, stored, key });
        }
        let mut loading = Vec::new();
        while loading.len() < WAKING_MAX {
            loading.push(entries.recv().await);
        }
        clock.now.store(later.0, Ordering::SeqCst);
        drop(loading);
        for run in [last - 1, last] {
            let woken = timeout(TIMEOUT, entries.recv()).await.unwrap();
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
    async fn a_recent_deadline_does_not_wait_behind_a_backlog_of_expiries() {
        let (store, inboxes) = (Arc::new(MemoryStore::new()), Inboxes::new());
        let hour = |number| Timestamp(0).after(WINDOW * number);
        for run in 0..4 * EXAMINED_MAX as u128 {
            store_run(&*store, key(1, 10 + run), hour(1), Some(0)).await;
        }
        let old = store_run(&*store, key(1, 1), hour(2), None).await;
        let recent = store_run(&*store, key(1, 2), hour(24), None).await;
        let (inbox, mut entries) = mpsc::unbounded_channel();
        inboxes.set(1, Some(inbox));
        let mut task = Task::new(store, Arc::new(TestClock::default()), inboxes);
        task.take(Note::Opened(1, None));
        task.begin_pass(hour(24));
        while task.pass.is_some() || !task.put_off.is_empty() {
            task.read_pages(hour(24)).await;
        }
        let woken = std::iter::from_fn(|| match entries.try_recv() {
            Ok(InboxEntry::WakeUp(woken)) => Some(woken.key),
            _ => None,
        });
        assert_eq!(Vec::from_iter(woken), [recent, old]);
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
