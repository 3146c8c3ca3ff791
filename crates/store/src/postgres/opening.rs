//! Opens a connection to whichever host is the primary.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::address::PostgresAddress;
use super::connection::{Connection, Purpose};
use super::failure::Failure;
use super::primary;

/// How long a node that starts waits for a free connection. Other nodes close their idle ones much sooner.
pub(super) const ROOM_WAIT: Duration = Duration::from_secs(30);
const ROOM_PAUSE: Duration = Duration::from_millis(500);

impl Connection {
    /// Connects to the primary. This needs the runtime.
    pub(super) async fn open(address: &PostgresAddress, purpose: Purpose) -> Result<Self, Failure> {
        primary::connect(address, purpose).await
    }

    /// As [`Self::open`], but it waits for a while if all connections of the database are taken.
    pub(super) async fn open_first(
        address: &PostgresAddress,
        purpose: Purpose,
    ) -> Result<Self, Failure> {
        let (began, mut has_warned) = (Instant::now(), false);
        loop {
            let cause = match Self::open(address, purpose).await {
                Err(Failure::Crowded(cause)) => cause,
                opened => return opened,
            };
            if began.elapsed() >= ROOM_WAIT {
                return Err(Failure::Crowded(format!(
                    "{cause}; no connection became free within {ROOM_WAIT:?}, so raise the limit, or lower pool_size in the \
                     URL of all nodes (docs/operate/postgresql.md#connections)"
                )));
            }
            if !std::mem::replace(&mut has_warned, true) {
                tracing::warn!(
                    "the database has no free connection; waiting for one for up to {ROOM_WAIT:?}: {cause}"
                );
            }
            sleep(ROOM_PAUSE).await;
        }
    }
}
