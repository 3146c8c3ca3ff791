//! Moves compression away from the threads that serve requests.

use base::offload::{Offload, PACKING, UNPACKING};
use tokio::runtime::{Handle, RuntimeFlavor};

/// Does work on a whole pack of this many bytes.
pub(crate) async fn packing<T: Send + 'static>(
    bytes: usize,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    run(&PACKING, bytes, work).await
}

/// Inflates this many bytes for a caller who waits.
pub(crate) async fn unpacking<T: Send + 'static>(
    bytes: usize,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    run(&UNPACKING, bytes, work).await
}

async fn run<T: Send + 'static>(
    offload: &Offload,
    bytes: usize,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    match Handle::current().runtime_flavor() {
        // The simulation cannot repeat what another thread does, and a command serves nobody.
        RuntimeFlavor::CurrentThread => work(),
        _ => offload.run(bytes, work).await,
    }
}
