use std::sync::atomic::AtomicUsize;
use std::sync::mpsc::channel;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use futures_util::task::{ArcWake, waker};
use store::{Batch, RedoPolicy, SqliteStore, Store};
use tokio::sync::{mpsc, oneshot};
use tokio::task::{self, yield_now};

use super::*;
use crate::clock::SystemClock;
use crate::connections::{Connections, Port};
use crate::test_folder::Folder;

/// A test that fails would otherwise hang.
const PATIENCE: Duration = Duration::from_secs(60);

fn shared(solo: &Solo) -> &Arc<Shared> {
    &solo.0.as_ref().unwrap().shared
}

fn runs_in(solo: &Solo) -> impl Fn() -> bool + use<> {
    let id = solo.0.as_ref().unwrap().task.id();
    move || task::id() == id
}

/// Returns in a poll by the solo task.
async fn enter(is_in_solo: impl Fn() -> bool) {
    while !is_in_solo() {
        yield_now().await;
    }
}

/// Nothing closes it from outside, and nothing opens it again.
fn without_watchdog() -> Solo {
    Solo::spawn(Arc::new(Shared::new(None)))
}

async fn in_time<T>(work: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, work).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_guest_that_ends_or_panics_in_the_solo_task_ends_its_own_task() {
    let solo = Solo::start(None);
    let is_in_solo = runs_in(&solo);
    let panics = solo.guest(async move {
        enter(is_in_solo).await;
        panic!("as asked");
    });
    assert!(in_time(tokio::spawn(panics)).await.unwrap_err().is_panic());
    in_time(tokio::spawn(solo.guest(enter(runs_in(&solo))))).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cancelled_guest_is_dropped_although_it_holds_its_waker() {
    let (solo, (alive, dropped)) = (Solo::start(None), oneshot::channel::<()>());
    let (waiting, waits) = oneshot::channel();
    let task = tokio::spawn(solo.guest(async move {
        let (_alive, (_sender, never)) = (alive, oneshot::channel::<()>());
        waiting.send(()).unwrap();
        never.await.unwrap();
    }));
    waits.await.unwrap();
    task.abort();
    in_time(dropped).await.unwrap_err();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stuck_guest_stops_neither_due_guests_nor_timers() {
    let (solo, (go, goes), (done, is_done)) = (Solo::start(None), oneshot::channel(), channel());
    tokio::spawn(solo.guest(async move {
        goes.await.unwrap();
        tokio::time::sleep(Duration::from_millis(1)).await;
        done.send(()).unwrap();
    }));
    let is_in_solo = runs_in(&solo);
    let stuck = solo.guest(async move {
        enter(is_in_solo).await;
        go.send(()).unwrap();
        // If the solo task has closed meanwhile, only this thread could run the task that it has woken last.
        tokio::spawn(async {});
        is_done.recv_timeout(PATIENCE).unwrap();
    });
    tokio::spawn(stuck).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guests_go_on_while_the_solo_task_waits_behind_a_stuck_task() {
    let (solo, (go, goes), (done, is_done)) = (Solo::start(None), oneshot::channel(), channel());
    tokio::spawn(solo.guest(async move {
        goes.await.unwrap();
        done.send(()).unwrap();
    }));
    // The watchdog of an idle server must wake up for this.
    in_time(async {
        while !lock(&shared(&solo).state).is_unwatched {
            yield_now().await;
        }
    })
    .await;
    // No other thread can take the task that this one has woken last.
    let stuck = async move {
        go.send(()).unwrap();
        is_done.recv_timeout(PATIENCE).unwrap();
    };
    tokio::spawn(stuck).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_burst_goes_to_all_threads_and_the_solo_task_takes_over_afterwards() {
    let (solo, in_solo) = (Solo::start(None), Arc::<AtomicUsize>::default());
    let (mut starts, mut guests) = (Vec::new(), Vec::new());
    for _ in 0..4 * GUESTS_DUE_MAX {
        let ((start, started), (waiting, waits)) = (oneshot::channel(), oneshot::channel());
        let (is_in_solo, in_solo) = (runs_in(&solo), Arc::clone(&in_solo));
        guests.push(tokio::spawn(solo.guest(async move {
            waiting.send(()).unwrap();
            started.await.unwrap();
            in_solo.fetch_add(is_in_solo().into(), Ordering::Relaxed);
        })));
        waits.await.unwrap();
        starts.push(start);
    }
    let is_in_solo = runs_in(&solo);
    tokio::spawn(solo.guest(async move {
        enter(is_in_solo).await;
        starts.into_iter().for_each(|start| start.send(()).unwrap());
    }));
    in_time(join_all(guests)).await.into_iter().for_each(Result::unwrap);
    assert!(in_solo.load(Ordering::Relaxed) < 4 * GUESTS_DUE_MAX);
    in_time(tokio::spawn(solo.guest(enter(runs_in(&solo))))).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn no_wake_up_is_lost_while_the_solo_task_opens_and_closes() {
    let solo = Solo::start(None);
    let pairs = [(); 3].map(|()| {
        let ((ping, mut pings), (pong, mut pongs)) = (mpsc::channel(1), mpsc::channel(1));
        tokio::spawn(solo.guest(async move {
            while pings.recv().await.is_some() {
                pong.send(()).await.unwrap();
            }
        }));
        let shared = Arc::clone(shared(&solo));
        tokio::spawn(solo.guest(async move {
            for round in 0..20_000 {
                if round % 7 == 0 {
                    let _state = lock(&shared.state);
                    shared.is_open.store(true, Ordering::Relaxed);
                } else if round % 31 == 0 {
                    shared.close();
                }
                ping.send(()).await.unwrap();
                pongs.recv().await.unwrap();
            }
        }))
    });
    in_time(join_all(pairs)).await.into_iter().for_each(Result::unwrap);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guests_outlive_the_solo_task_and_its_watchdog_does_not() {
    let (solo, (go, goes)) = (Solo::start(None), oneshot::channel());
    let guest = tokio::spawn(solo.guest(async { goes.await.unwrap() }));
    let shared = Arc::downgrade(shared(&solo));
    drop(solo);
    go.send(()).unwrap();
    in_time(guest).await.unwrap();
    in_time(async {
        while shared.strong_count() > 0 {
            yield_now().await;
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_guest_that_yields_for_ever_closes_the_solo_task() {
    let solo = without_watchdog();
    let shared = Arc::clone(shared(&solo));
    let guest = solo.guest(async move {
        while shared.is_open.load(Ordering::Relaxed) {
            yield_to_ready().await;
        }
    });
    in_time(tokio::spawn(guest)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_takes_its_turn_within_one_turn_of_the_solo_task() {
    let solo = Solo::start(None);
    let (is_in_solo, shared) = (runs_in(&solo), Arc::clone(shared(&solo)));
    let guard = Connections::new(6, Arc::new(SystemClock::default())).open(Port::Http);
    let guest = solo.guest(async move {
        // The first request needs no turn.
        let _calls = [guard.connection().call(), guard.connection().call()];
        loop {
            enter(&is_in_solo).await;
            let turns = lock(&shared.state).turns;
            guard.connection().turn().await;
            if is_in_solo() && lock(&shared.state).turns == turns {
                break;
            }
        }
    });
    in_time(tokio::spawn(guest)).await.unwrap();
}

/// Commits an empty batch, and returns whether the solo task has answered it.
async fn commit(store: &dyn Store, epoch: u64, solo: task::Id) -> bool {
    struct Answered(mpsc::UnboundedSender<Option<task::Id>>);

    impl ArcWake for Answered {
        fn wake_by_ref(this: &Arc<Self>) {
            _ = this.0.send(task::try_id());
        }
    }

    let (answered, mut by) = mpsc::unbounded_channel();
    let mut answer = store.commit(Batch { shard: 0, epoch, writes: Vec::new(), audit: Vec::new() });
    let waker = waker(Arc::new(Answered(answered)));
    answer.poll_unpin(&mut Context::from_waker(&waker)).is_pending()
        && by.recv().await == Some(Some(solo))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_solo_task_commits_unless_a_task_has_yielded_and_it_keeps_no_batch_of_others() {
    let folder = Folder::new();
    let policy =
        RedoPolicy { bypass_after_start: 0, inline_below: Duration::MAX, ..RedoPolicy::default() };
    let store = SqliteStore::open_with(&folder.file(), policy).unwrap();
    let (solo, epoch) =
        (Solo::start(store.inline_commits()), store.open_epoch(0, None).await.unwrap());
    let (store, id) = (Arc::new(store), solo.0.as_ref().unwrap().task.id());
    let own = Arc::clone(&store);
    let guest = solo.guest(async move {
        while !commit(&*own, epoch, id).await {}
        let mut yielding = Box::pin(yield_to_network());
        assert!(futures_util::future::poll_immediate(&mut yielding).await.is_none());
        for _ in 0..100 {
            enter(|| task::id() == id).await;
            assert!(!commit(&*own, epoch, id).await);
        }
    });
    in_time(tokio::spawn(guest)).await.unwrap();
    in_time(commit(&*store, epoch, id)).await;
}
