//! Which connections are closed, which messages wait, and what is counted.

use clock::SystemClock;
use futures_util::FutureExt;
use hyper::rt::Executor as _;

use super::closing::{Buffered, Usage, least_used, stalled_to_close};
use super::frames::Frames;
use super::resets::Resets;
use super::*;

const MB: u64 = 1 << 20;

#[test]
fn a_client_that_goes_on_is_not_stalled() {
    let mut buffered = Buffered::default();
    buffered.add(64 * MB, 1000);
    assert!(!buffered.is_stalled(5_999));
    assert!(buffered.is_stalled(6_000));
    // This is too little.
    buffered.moved(3 * MB, 5_000);
    assert!(buffered.is_stalled(6_000));
    buffered.moved(MB, 5_500);
    assert!(!buffered.is_stalled(10_000));
    // A new message does not count as old, though the others are old.
    buffered.add(192 * MB, 11_500);
    assert!(!buffered.is_stalled(14_000));
    assert!(buffered.is_stalled(16_000));
    buffered.remove(256 * MB);
    assert!(!buffered.is_stalled(99_000));
}

#[test]
fn connections_that_hold_most_go_first_and_no_more_than_needed() {
    assert_eq!(stalled_to_close(&[3, 9, 5], 20, 10), [1, 2]);
    assert!(stalled_to_close(&[3, 9, 5], 10, 10).is_empty());
}

#[test]
fn the_least_used_connections_leave_their_places() {
    let usage = |calls, used_at, id| Usage { calls, used_at, id };
    let usages = vec![usage(3, 0, 1), usage(0, 9, 2), usage(0, 4, 3), usage(1, 0, 4)];
    assert!(least_used(usages.clone(), 5).is_empty());
    assert_eq!(least_used(usages.clone(), 4), [3]);
    assert_eq!(least_used(usages, 2), [3, 2, 4]);
}

#[test]
fn a_new_connection_always_gets_a_place() {
    let connections = Connections::new(6, Arc::new(SystemClock::default()));
    let guards: Vec<ConnectionGuard> = (0..5).map(|_| connections.open(Port::Http)).collect();
    assert_eq!(guards.iter().filter(|guard| is_closing(guard)).count(), 3);
    assert!(!is_closing(&guards[4]));
    // The other port has its own limit.
    let worker = connections.open(Port::Grpc);
    assert!(!is_closing(&worker));
    drop(guards);
    assert!(lock(&connections.http.open).is_empty());
}

#[test]
fn only_the_first_request_of_a_connection_needs_no_turn() {
    let connections = Connections::new(6, Arc::new(SystemClock::default()));
    let guard = connections.open(Port::Grpc);
    let connection = guard.connection();
    let _taken = connections.turns.try_acquire().unwrap();
    let _first = connection.call();
    assert!(connection.turn().now_or_never().is_some());
    let _second = connection.call();
    let mut turn = std::pin::pin!(connection.turn());
    // It would only give way to other tasks once if it did not wait.
    assert!((0..3).all(|_| turn.as_mut().now_or_never().is_none()));
}

#[test]
fn a_worker_that_stops_cancels_all_its_polls() {
    let mut resets = Resets::default();
    let polls = 50_000;
    // The server sees all cancellations before the first call has ended.
    assert!(!resets.count(polls, polls, 60_000));
    (0..polls).for_each(|_| resets.forgive(50_000));
    assert!(!resets.count(9_000, 0, 60_001));
}

#[test]
fn calls_that_are_cancelled_at_once_add_up() {
    let mut resets = Resets::default();
    let cut_off = (1..).find(|second| {
        let many = resets.count(5_000, 10, second * 1000);
        (0..5_000).for_each(|_| resets.forgive(2));
        many
    });
    assert_eq!(cut_off, Some(3));
    // A client may have calls that time out now and then.
    let mut resets = Resets::default();
    assert!((1..1000).all(|second| !resets.count(900, 10, second * 1000)));
}

#[test]
fn resets_are_found_among_frames() {
    let frame = |kind: u8, length: u8| {
        let mut frame = vec![0, 0, length, kind, 0, 0, 0, 0, 1];
        // The content of the frames looks like resets.
        frame.resize(9 + usize::from(length), 3);
        frame
    };
    let mut sent = vec![3; 24];
    for (kind, length) in [(4, 0), (1, 50), (3, 4), (0, 200), (3, 4), (3, 4), (6, 8)] {
        sent.extend(frame(kind, length));
    }
    for size in [1, 2, 8, 9, 10, 33, sent.len()] {
        let mut frames = Frames::new();
        let found: u64 = sent.chunks(size).map(|part| frames.resets(part)).sum();
        // The second frame has incomplete headers.
        assert_eq!((found, frames.headers), (3, 50), "{size}");
    }
}

#[tokio::test]
async fn requests_wait_for_room_and_small_ones_have_their_own() {
    let guard = Connections::new(9, Arc::new(SystemClock::default())).open(Port::Grpc);
    let connection = guard.connection();
    let large = 4 << 20;
    let mut held = Vec::new();
    for _ in 0..LARGE_ROOM / large {
        held.push(connection.reserve(large, Priority::New).await.unwrap());
    }
    assert!(connection.reserve(100, Priority::New).await.is_ok());
    let mut waiting: Vec<_> =
        (0..=WAITING_MAX).map(|_| Box::pin(connection.reserve(large, Priority::New))).collect();
    let refused = waiting.pop().unwrap();
    for one in &mut waiting {
        assert!(one.now_or_never().is_none());
    }
    assert_eq!(refused.await.err(), Some(NoRoom));
    // As soon as one request has arrived, the next one gets room: the first call may depend on it.
    held[0].arrived(large);
    assert!(waiting.remove(0).await.is_ok());
}

#[tokio::test]
async fn nothing_waits_for_room_for_ever() {
    let guard = Connections::new(9, Arc::new(SystemClock::default())).open(Port::Grpc);
    let connection = guard.connection();
    let _request = connection.reserve(LARGE_ROOM, Priority::New).await.unwrap();
    let _answer = connection.answer(LARGE_ROOM).await.unwrap();
    assert_eq!(connection.reserve(1 << 20, Priority::New).await.err(), Some(NoRoom));
    assert_eq!(connection.answer(1 << 20).await.err(), Some(NoRoom));
}

#[tokio::test]
async fn requests_that_wait_for_calls_leave_room_for_their_reports() {
    let guard = Connections::new(9, Arc::new(SystemClock::default())).open(Port::Grpc);
    let connection = guard.connection();
    let large = 2 << 20;
    let mut calls = Vec::new();
    while let Some(received) = connection.reserve(large, Priority::New).now_or_never() {
        let mut call = received.unwrap();
        call.arrived(large);
        calls.push(call);
    }
    let mut waiting: Vec<_> =
        (0..WAITING_MAX).map(|_| Box::pin(connection.reserve(large, Priority::New))).collect();
    assert!(waiting.iter_mut().all(|one| one.now_or_never().is_none()));
    assert!(connection.reserve(large, Priority::New).await.is_err());
    // The worker of these calls shares their connection. One of its reports takes a while.
    let report = |bytes| Box::pin(connection.reserve(bytes, Priority::Awaited));
    let first = report(LARGE_ROOM).now_or_never();
    assert!(matches!(first, Some(Ok(_))));
    let mut second = report(large);
    assert!(second.as_mut().now_or_never().is_none());
    drop(first);
    assert!(matches!(second.now_or_never(), Some(Ok(_))));
    calls.clear();
    assert!(waiting.remove(0).await.is_ok());
}

#[tokio::test]
async fn calls_in_progress_do_not_keep_reports_waiting() {
    let connections = Connections::new(9, Arc::new(SystemClock::default()));
    let clients: Vec<ConnectionGuard> = (0..5).map(|_| connections.open(Port::Grpc)).collect();
    let mut calls = Vec::new();
    for client in &clients {
        let mut call = client.connection().hold(None, 60 << 20);
        call.arrived(60 << 20);
        calls.push(call);
    }
    let worker = clients[0].connection();
    let newcomer = connections.open(Port::Grpc);
    let mut start = Box::pin(newcomer.connection().reserve(1 << 20, Priority::New));
    assert!(start.as_mut().now_or_never().is_none());
    assert!(worker.reserve(1 << 20, Priority::Awaited).await.is_ok());
    assert!(worker.try_answer(1 << 20).is_some());
    calls.pop();
    assert!(start.await.is_ok());
}

fn is_closing(guard: &ConnectionGuard) -> bool {
    lock(&guard.connection().state).closing
}

#[tokio::test]
async fn only_clients_that_do_not_go_on_are_closed() {
    let connections = Connections::new(99, Arc::new(SystemClock::default()));
    let clients: Vec<ConnectionGuard> = (0..10).map(|_| connections.open(Port::Grpc)).collect();
    // Tasks for workers are sent even if there is no room.
    let hold = |client: &ConnectionGuard| client.connection().hold(None, 40 << 20);
    let mut tasks: Vec<Held> = clients.iter().map(hold).collect();
    let newcomer = connections.open(Port::Grpc);
    let mut start = Box::pin(newcomer.connection().reserve(1 << 20, Priority::New));
    assert!(start.as_mut().now_or_never().is_none());
    assert!(!clients.iter().any(is_closing));
    let later = connections.now() + 20_000;
    for client in &clients[5..] {
        let mut state = lock(&client.connection().state);
        state.buffered.moved(3 * MB, later - 1000);
    }
    connections.close_stalled(later);
    assert!(clients[..5].iter().all(is_closing));
    assert!(!clients[5..].iter().any(is_closing));
    tasks.drain(..5);
    assert!(start.await.is_ok());
}

#[tokio::test]
async fn requests_that_wait_for_room_count() {
    let connections = Connections::new(99, Arc::new(SystemClock::default()));
    let clients: Vec<ConnectionGuard> = (0..40).map(|_| connections.open(Port::Grpc)).collect();
    let full = clients[0].connection().hold(None, 300 << 20);
    let mut waiting = Vec::new();
    for client in &clients[1..] {
        for _ in 0..WAITING_MAX {
            let mut request = Box::pin(client.connection().reserve(1 << 20, Priority::New));
            assert!(request.as_mut().now_or_never().is_none());
            waiting.push(request);
        }
    }
    drop(full);
    // What these clients have sent is in memory, though the server has not read it.
    connections.close_stalled(connections.now() + 20_000);
    let closing = clients.iter().filter(|client| is_closing(client)).count();
    assert!((30..39).contains(&closing), "{closing}");
}

#[tokio::test]
async fn a_connection_leaves_room_for_those_that_have_little() {
    let connections = Connections::new(99, Arc::new(SystemClock::default()));
    let clients: Vec<ConnectionGuard> = (0..6).map(|_| connections.open(Port::Grpc)).collect();
    let mut held = Vec::new();
    for client in &clients {
        let more = || {
            let request = client.connection().reserve(4 << 20, Priority::New);
            request.now_or_never()?.ok()
        };
        held.extend(std::iter::from_fn(more));
    }
    let newcomer = connections.open(Port::Grpc);
    let start = newcomer.connection().reserve(2 << 20, Priority::New);
    assert!(start.now_or_never().is_some());
}

#[tokio::test]
async fn an_answer_counts_until_its_last_byte_is_gone() {
    let connections = Connections::new(9, Arc::new(SystemClock::default()));
    let guard = connections.open(Port::Grpc);
    let connection = guard.connection();
    let counted = || connections.moving_bytes.load(Ordering::Relaxed);
    let room = connection.try_answer(60 << 20).unwrap();
    let mut answer = room.keep(Bytes::from(vec![0; 60 << 20]));
    let piece = answer.split_to(10);
    drop(answer);
    assert_eq!(counted(), 60 * MB);
    assert!(connection.try_answer(5 << 20).is_none());
    drop(piece);
    assert_eq!(counted(), 0);
    assert!(connection.try_answer(5 << 20).is_some());
}

/// Connections whose requests are all here already.
#[tokio::test]
async fn many_busy_connections_let_others_run() {
    let connections = Connections::new(300, Arc::new(SystemClock::default()));
    let begun = Arc::new(AtomicU64::new(0));
    for _ in 0..100 {
        let (guard, begun) = (connections.open(Port::Http), Arc::clone(&begun));
        tokio::spawn(async move {
            let _earlier = [guard.connection().call(), guard.connection().call()];
            loop {
                guard.connection().turn().await;
                begun.fetch_add(1, Ordering::Relaxed);
            }
        });
    }
    for _ in 0..1000 {
        let before = begun.load(Ordering::Relaxed);
        tokio::task::yield_now().await;
        let meanwhile = begun.load(Ordering::Relaxed) - before;
        assert!(meanwhile <= 4, "{meanwhile} requests began before another task had its turn");
    }
    assert!(begun.load(Ordering::Relaxed) > 0);
}

#[tokio::test]
async fn a_client_that_the_server_sent_away_may_come_back() {
    let clock = Arc::new(SystemClock::default());
    let connections = Connections::new(99, clock.clone());
    let ended_now = |client: &ClientConnection| client.end().ended_ns(clock.now().0).is_some();
    let end = async |retired: bool, killed: bool| {
        let guard = connections.open(Port::Grpc);
        let connection = guard.connection().clone();
        if retired {
            connection.client().retire();
        }
        let serve = async |executor: CallExecutor| {
            if killed {
                executor.execute(std::future::pending::<()>());
                tokio::task::yield_now().await;
            }
        };
        with_calls(connection.clone(), serve).await;
        assert!(!ended_now(connection.client()));
        drop(guard);
        connection.client().clone()
    };
    assert!(ended_now(&end(false, false).await));
    assert!(ended_now(&end(true, true).await));
    assert!(!ended_now(&end(true, false).await));
}

#[tokio::test]
async fn the_end_of_a_connection_frees_the_calls_that_have_not_begun() {
    let guard = Connections::new(99, Arc::new(SystemClock::default())).open(Port::Grpc);
    let request = Arc::new(());
    let serve = async |executor: CallExecutor| {
        // As in hyper, the call has an executor.
        executor.execute(std::future::ready((executor.clone(), Arc::clone(&request))));
    };
    with_calls(guard.connection().clone(), serve).await;
    assert_eq!(Arc::strong_count(&request), 1);
}
