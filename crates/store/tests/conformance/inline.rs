//! Commits of the SQLite store on the thread of their caller.

use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::task::{Context, Wake};
use std::time::{Duration, Instant};

use rusqlite::Connection;
use steadfast_store::{
    ExecutionKey, InlineCommits, RedoPolicy, SqliteStore, Store, StoreError, Write,
};

use crate::support::*;

const PATIENCE: Duration = Duration::from_secs(60);

/// Commits a batch, and returns whether it was done on this thread, and the result.
fn commit(store: &SqliteStore, shard: &Shard<'_>, write: Write) -> (bool, Result<(), StoreError>) {
    let commits = store.inline_commits().unwrap();
    commits.hold();
    let answer = store.commit(shard.batch(vec![write]));
    let is_inline = commits.commit_held();
    commits.release();
    (is_inline, wait(answer))
}

/// Appends records until one is committed inline: the writer's thread may still be on its way to sleep. Returns that record's number.
fn append_inline(store: &SqliteStore, shard: &Shard<'_>, run: &ExecutionKey) -> u64 {
    let is_inline = |seq: &u64| {
        let (is_inline, result) = commit(store, shard, append(run, *seq));
        result.unwrap();
        is_inline
    };
    (2..100_000).find(is_inline).expect("no commit was inline")
}

#[test]
fn an_inline_commit_survives_a_crash_and_reads_see_it() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 1);
    let last = append_inline(&store, &shard, &a);
    assert_eq!(records_of(&folder.crashed().open(), &a) as u64, last);
    assert_eq!(records_of(&store, &a) as u64, last);
}

#[test]
fn an_inline_commit_is_refused_as_any_other() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 1);
    let last = append_inline(&store, &shard, &a);
    let refused = commit(&store, &shard, append(&a, last));
    assert!(matches!(refused, (true, Err(StoreError::Conflict { .. }))), "{refused:?}");
    assert_eq!(records_of(&store, &a) as u64, last);
}

#[test]
fn a_held_batch_goes_before_any_later_request() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let ((shard, a), commits) = (write_run(&store, 1), store.inline_commits().unwrap());
    commits.hold();
    let first = store.commit(shard.batch(vec![append(&a, 2)]));
    shard.commit(vec![append(&a, 3)]);
    wait(first).unwrap();
    let last = store.commit(shard.batch(vec![append(&a, 4)]));
    wait(store.close()).unwrap();
    wait(last).unwrap();
    let late = store.commit(shard.batch(vec![append(&a, 5)]));
    assert!(!commits.commit_held());
    assert!(matches!(wait(late), Err(StoreError::Closed)));
}

#[test]
fn a_caller_may_use_the_store_when_a_closed_store_refuses_its_held_batch() {
    struct Releases(InlineCommits, Sender<()>);

    impl Wake for Releases {
        fn wake(self: Arc<Self>) {
            self.0.release();
            self.1.send(()).unwrap();
        }
    }

    let folder = Folder::new();
    let store = folder.open_with_redo();
    let ((shard, a), commits) = (write_run(&store, 1), store.inline_commits().unwrap());
    wait(store.close()).unwrap();
    commits.hold();
    let (mut refused, (woken, is_woken)) =
        (store.commit(shard.batch(vec![append(&a, 2)])), channel());
    let passing_on = Arc::new(Releases(commits.clone(), woken)).into();
    assert!(refused.as_mut().poll(&mut Context::from_waker(&passing_on)).is_pending());
    std::thread::spawn(move || commits.commit_held());
    if is_woken.recv_timeout(PATIENCE).is_err() {
        // To drop the store would hang, too.
        std::mem::forget(store);
        panic!("a deadlock");
    }
}

#[test]
fn batches_keep_their_order_while_another_thread_commits_some_of_them() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let ((shard, a), commits) = (write_run(&store, 1), store.inline_commits().unwrap());
    let end = Instant::now() + PATIENCE;
    let committer = std::thread::spawn(move || {
        let turns = std::iter::repeat_with(|| {
            commits.hold();
            std::thread::yield_now();
            let is_inline = commits.commit_held();
            commits.release();
            is_inline
        });
        turns.take_while(|_| Instant::now() < end).filter(|is_inline| *is_inline).nth(50)
    });
    for first in (2..).step_by(3).take_while(|_| !committer.is_finished()) {
        let answers = [0u64, 1, 2].map(|at| {
            std::thread::yield_now();
            store.commit(shard.batch(vec![append(&a, first + at)]))
        });
        answers.into_iter().for_each(|answer| wait(answer).unwrap());
    }
    assert!(committer.join().unwrap().is_some(), "too few commits were inline");
}

#[test]
fn the_tables_get_inline_commits_without_a_further_request() {
    let folder = Folder::new();
    let policy = RedoPolicy { apply_after: Duration::from_millis(50), ..ALWAYS_REDO };
    let store = SqliteStore::open_with(&folder.file(), policy).unwrap();
    let (shard, a) = write_run(&store, 1);
    let last = append_inline(&store, &shard, &a);
    let conn = Connection::open(folder.file()).unwrap();
    let applied = || conn.query_row("SELECT count(*) FROM journal", (), |row| row.get::<_, i64>(0));
    let end = Instant::now() + PATIENCE;
    while applied().unwrap() < last as i64 {
        assert!(Instant::now() < end);
        std::thread::yield_now();
    }
    // Nothing would wake the writer's thread to apply this one.
    assert!(!commit(&store, &shard, append(&a, last + 1)).0);
}

#[test]
fn slow_commits_stay_with_the_thread_of_the_writer() {
    let folder = Folder::new();
    let store = folder.open_with_redo();
    let (shard, a) = write_run(&store, 1);
    append_inline(&store, &shard, &a);
    assert!(matches!(commit(&store, &shard, delete(&a)), (false, Ok(()))));

    let (folder, slow_disk) =
        (Folder::new(), RedoPolicy { inline_below: Duration::ZERO, ..ALWAYS_REDO });
    let store = SqliteStore::open_with(&folder.file(), slow_disk).unwrap();
    let (shard, a) = write_run(&store, 1);
    assert!((2..100).all(|seq| matches!(commit(&store, &shard, append(&a, seq)), (false, Ok(())))));
}
