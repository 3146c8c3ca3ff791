//! Work that takes milliseconds, moved away from the threads that serve requests: compression, and JSON of large
//! messages.

use std::panic::resume_unwind;
use std::sync::{Arc, LazyLock};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Smaller work is done in place: moving it to another thread would cost more than the work itself.
const LARGE: usize = 64 << 10;

/// For compression. Workers wait for it with everything that they send, so it has its own permits.
pub static WIRE: Offload = Offload::new();
pub static JSON: Offload = Offload::new();
/// For whole packs of cold runs.
pub static PACKING: Offload = Offload::new();
/// For the blocks of a pack. A caller waits for them, so they do not wait for a whole pack.
pub static UNPACKING: Offload = Offload::new();

/// Limits how much work of one purpose runs at a time.
pub struct Offload(LazyLock<Arc<Semaphore>>);

impl Offload {
    const fn new() -> Self {
        Self(LazyLock::new(|| Arc::new(Semaphore::new(threads()))))
    }

    /// Does work on a number of bytes. If they are many, it waits for a permit.
    pub async fn run<T, W>(&self, bytes: usize, work: W) -> T
    where
        T: Send + 'static,
        W: FnOnce() -> T + Send + 'static,
    {
        if bytes <= LARGE {
            return work();
        }
        // The semaphore is never closed. If it were, the work would be done without a permit.
        let permit = self.0.clone().acquire_owned().await.ok();
        on_other_thread(permit, work).await
    }

    /// Does work on a number of bytes. If they are many and there is no permit now, returns `None`.
    pub async fn run_if_free<T, W>(&self, bytes: usize, work: W) -> Option<T>
    where
        T: Send + 'static,
        W: FnOnce() -> T + Send + 'static,
    {
        if bytes <= LARGE {
            return Some(work());
        }
        let permit = self.0.clone().try_acquire_owned().ok()?;
        Some(on_other_thread(Some(permit), work).await)
    }
}

/// Half of the processors: the other half serves requests.
fn threads() -> usize {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    (processors / 2).max(1)
}

async fn on_other_thread<T, W>(permit: Option<OwnedSemaphorePermit>, work: W) -> T
where
    T: Send + 'static,
    W: FnOnce() -> T + Send + 'static,
{
    let done = tokio::task::spawn_blocking(move || {
        let done = work();
        drop(permit);
        done
    });
    match done.await {
        Ok(done) => done,
        Err(error) => match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            // The runtime shuts down, and this task ends with it.
            Err(_) => std::future::pending().await,
        },
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn compression_does_not_wait_for_json() {
        let all = u32::try_from(threads()).unwrap();
        let _busy = JSON.0.acquire_many(all).await.unwrap();
        assert_eq!(JSON.run_if_free(LARGE + 1, || 1).await, None);
        let compressed = WIRE.run(LARGE + 1, || 1);
        let compressed = tokio::time::timeout(Duration::from_secs(60), compressed).await;
        assert_eq!(compressed, Ok(1));
    }
}
