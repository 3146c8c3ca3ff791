//! Checkpoints: copy pages from SQLite's write-ahead log (WAL) into the database file, without delaying commits.
//!
//! A thread with its own connection copies most of the WAL and waits for the disk, while commits continue. But the WAL
//! can only start again from the beginning when all of it has been copied, and under steady load there is always a
//! little more. So the thread then asks the applier, which copies the small rest between two transactions.
//!
//! The WAL is long on purpose: a page that many commits changed is copied once.
//!
//! While a read is running, no part of the WAL that is newer than its start can be removed. Lists that overlap could
//! let the WAL grow forever, so they pause when it has become too long.

use std::io::{Write as _, stderr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use rusqlite::Connection;
use rusqlite::ffi::SQLITE_IOERR_FSYNC;

use super::open::{PAGE_SIZE, Purpose, connect};
use super::queue::ApplierRequest;
use super::reader::Lists;

/// The length of the WAL at which a checkpoint is due. After a crash, about this much must be read, plus what was
/// written during a checkpoint.
const WAL_BYTES: u32 = 16 << 20;

const WAL_PAGES: u32 = WAL_BYTES / PAGE_SIZE;

/// The length of the WAL at which lists must pause for a checkpoint.
const LONG_WAL_PAGES: u32 = 4 * WAL_PAGES;

/// The length of the WAL at which the operator gets a warning, and again each time it has doubled.
const HUGE_WAL_PAGES: u32 = 16 * WAL_PAGES;

/// How long the process waits for stderr before it ends without its message.
const MESSAGE_WAIT: Duration = Duration::from_secs(1);

/// The side of the connection that writes.
pub(super) struct Checkpointer {
    /// The number of pages in the WAL after the last commit.
    wal_pages: Arc<AtomicU32>,
    /// The number of pages with which the next checkpoint starts.
    due_at: u32,
    /// The number of pages with which the next warning comes.
    warns_at: u32,
    running: bool,
    /// Set when the thread has copied its part.
    copied: Arc<AtomicBool>,
    lists: Lists,
    wake: Sender<()>,
    thread: JoinHandle<()>,
}

impl Checkpointer {
    pub(super) fn start(
        path: &Path,
        lists: Lists,
        applier: Sender<ApplierRequest>,
    ) -> rusqlite::Result<Self> {
        let (wake, woken) = channel();
        let copier = Copier {
            conn: connect(path, Purpose::Checkpoint)?,
            wal_pages: Arc::default(),
            copied: Arc::default(),
            lists: lists.clone(),
            applier,
        };
        let (wal_pages, copied) = (copier.wal_pages.clone(), copier.copied.clone());
        let thread = std::thread::Builder::new()
            .name("store-checkpoint".into())
            .spawn(move || copier.run(&woken))
            .map_err(|cause| rusqlite::Error::UserFunctionError(Box::new(cause)))?;
        Ok(Self {
            wal_pages,
            due_at: WAL_PAGES,
            warns_at: HUGE_WAL_PAGES,
            running: false,
            copied,
            lists,
            wake,
            thread,
        })
    }

    /// Lets the writer's connection report the length of the WAL.
    pub(super) fn watch(&self, conn: &mut Connection) -> rusqlite::Result<()> {
        let wal_pages = self.wal_pages.clone();
        conn.wal_hook(Some(move |_: &mut _, pages: i32| {
            wal_pages.store(pages.unsigned_abs(), Ordering::Relaxed);
            Ok(())
        }))
    }

    /// Called between two transactions: does this connection's part of a checkpoint if necessary.
    pub(super) fn turn(&mut self, conn: &Connection) {
        // Without that thread, the WAL would grow forever. This panic ends the writer, too, so that callers notice.
        assert!(!self.thread.is_finished(), "the checkpoint thread has ended");
        if self.copied.swap(false, Ordering::Relaxed) {
            self.finish(conn);
        }
        let pages = self.wal_pages.load(Ordering::Relaxed);
        if pages < WAL_PAGES {
            (self.due_at, self.warns_at) = (WAL_PAGES, HUGE_WAL_PAGES);
        } else if pages >= self.warns_at {
            self.warns_at = pages.saturating_mul(2);
            tracing::warn!(
                "the database's -wal file has grown to {} MiB; it grows while a read is open, such as that of a backup or another program",
                pages / ((1 << 20) / PAGE_SIZE)
            );
        }
        if pages >= self.due_at && !self.running {
            self.running = self.wake.send(()).is_ok();
        }
    }

    /// Copies the rest. If a long read still needs the old WAL, the WAL continues to grow, and the next attempt comes
    /// when it is longer by the same amount.
    fn finish(&mut self, conn: &Connection) {
        self.running = false;
        checkpoint(conn);
        self.lists.short.resume();
        self.lists.long.resume();
        self.due_at = self.wal_pages.load(Ordering::Relaxed).saturating_add(WAL_PAGES);
    }

    pub(super) fn stop(self) {
        drop(self.wake);
        // If the thread panicked, its connection is closed anyway.
        drop(self.thread.join());
    }
}

/// The thread's side.
struct Copier {
    conn: Connection,
    wal_pages: Arc<AtomicU32>,
    copied: Arc<AtomicBool>,
    lists: Lists,
    applier: Sender<ApplierRequest>,
}

impl Copier {
    fn run(self, woken: &Receiver<()>) {
        while woken.recv().is_ok() {
            let is_long = self.wal_pages.load(Ordering::Relaxed) >= LONG_WAL_PAGES;
            if is_long {
                self.lists.long.pause();
            }
            checkpoint(&self.conn);
            // SQLite leaves out the sync if a commit came while it copied. The second pass is short, so it nearly always has the
            // sync, and the applier does not wait for the disk.
            checkpoint(&self.conn);
            if is_long {
                // Done last, so that short lists pause only for a moment.
                self.lists.short.pause();
            }
            self.copied.store(true, Ordering::Relaxed);
            if self.applier.send(ApplierRequest::Check).is_err() {
                return;
            }
        }
    }
}

/// A checkpoint that does not wait for readers. If it cannot write (a full disk), the WAL stays as it is, and the next
/// checkpoint does the work.
fn checkpoint(conn: &Connection) {
    if let Err(cause) = run_checkpoint(conn, "PASSIVE") {
        tracing::warn!(%cause, "a checkpoint failed");
    }
}

/// Runs a checkpoint in one of SQLite's modes, and ends the process if its sync fails. Returns false if another connection was in its way.
///
/// An earlier checkpoint may have left its pages to this sync. After a failure, Linux no longer tries to write them, and SQLite
/// never copies them again, so the next sync would succeed without them. Only a new start copies the whole WAL. A panic is not
/// enough: SQLite deletes the WAL when its last connection closes.
pub(super) fn run_checkpoint(conn: &Connection, mode: &str) -> rusqlite::Result<bool> {
    let done = conn.query_row(&format!("PRAGMA wal_checkpoint({mode})"), (), |row| {
        Ok(!row.get::<_, bool>(0)?)
    });
    if done
        .as_ref()
        .is_err_and(|cause| cause.sqlite_extended_error_code() == Some(SQLITE_IOERR_FSYNC))
    {
        exit_after_failed_sync(conn.path().unwrap_or("the database"));
    }
    done
}

fn exit_after_failed_sync(path: &str) -> ! {
    let message = format!(
        "error: the disk has failed to sync {path}. The server ends, so that nothing is lost. Check the disk, and start it again.\n"
    );
    // Not through the log, whose thread would end before it writes. And not on this thread, because stderr may be a full pipe.
    let (written, is_written) = channel();
    let _ = std::thread::Builder::new()
        .spawn(move || written.send(stderr().write_all(message.as_bytes())));
    let _ = is_written.recv_timeout(MESSAGE_WAIT);
    std::process::exit(1)
}
