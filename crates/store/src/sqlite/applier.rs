//! The thread that applies the redo log to the tables and finishes checkpoints, while the writer goes on with the log.

use std::sync::mpsc::{Receiver, Sender};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::JoinHandle;
use std::time::Duration;

use super::queue::ApplierRequest;
use super::tables::Tables;

/// How long the thread waits after it could not apply the log.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The writer's side.
pub(super) struct Applier {
    thread: Thread,
    tables: Arc<Mutex<Tables>>,
}

/// Ends the thread when it is dropped, also after a panic: it must not write when another process may open the file.
struct Thread {
    requests: Sender<ApplierRequest>,
    handle: Option<JoinHandle<()>>,
}

impl Drop for Thread {
    fn drop(&mut self) {
        drop(self.requests.send(ApplierRequest::Stop));
        // A panic has poisoned the tables.
        drop(self.handle.take().map(JoinHandle::join));
    }
}

impl Applier {
    pub(super) fn start(
        tables: Tables,
        (requests, received): (Sender<ApplierRequest>, Receiver<ApplierRequest>),
    ) -> std::io::Result<Self> {
        let tables = Arc::new(Mutex::new(tables));
        let shared = Arc::clone(&tables);
        let builder = std::thread::Builder::new().name("store-applier".into());
        let handle = Some(builder.spawn(move || run(&shared, &received))?);
        Ok(Self { thread: Thread { requests, handle }, tables })
    }

    /// Waits until the thread has finished its transaction.
    pub(super) fn tables(&self) -> MutexGuard<'_, Tables> {
        lock(&self.tables)
    }

    pub(super) fn wake(&self) {
        // If the thread has panicked, the next use of the tables shows that.
        drop(self.thread.requests.send(ApplierRequest::Check));
    }

    /// Returns the tables, unless the thread has panicked.
    pub(super) fn stop(self) -> Option<Tables> {
        drop(self.thread);
        Arc::into_inner(self.tables)?.into_inner().ok()
    }
}

fn run(tables: &Mutex<Tables>, requests: &Receiver<ApplierRequest>) {
    let mut has_failed = false;
    loop {
        let mut tables = lock(tables);
        let applied = tables.try_backlog();
        tables.checkpoint();
        drop(tables);
        if let (Err(error), false) = (&applied, has_failed) {
            tracing::error!(%error, "the latest commits stay in the redo log");
        }
        has_failed = applied.is_err();
        let request = match has_failed {
            true => requests.recv_timeout(RETRY_AFTER).unwrap_or(ApplierRequest::Check),
            false => requests.recv().unwrap_or(ApplierRequest::Stop),
        };
        if matches!(request, ApplierRequest::Stop) {
            return;
        }
    }
}

/// After a panic in a transaction, nobody knows the state of the tables. So the other thread ends, too, and callers notice.
#[expect(clippy::expect_used, reason = "it only passes a panic on")]
fn lock(tables: &Mutex<Tables>) -> MutexGuard<'_, Tables> {
    tables.lock().expect("a thread of the store has panicked")
}
