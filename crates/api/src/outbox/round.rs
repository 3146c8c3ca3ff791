//! One round of a lane: claim, deliver, settle. A crash may come between any two of these.

use std::sync::Arc;
use std::time::Duration;

use store::outbox::{Holder, Lane, Outbox, OutboxError};
use tokio::time::sleep;

use super::delivery::Delivery;
use crate::Frontend;

/// Before rows that could not be delivered are tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// What a relay needs while it has the lease.
#[derive(Clone)]
pub(super) struct Round {
    pub(super) frontend: Arc<Frontend>,
    pub(super) outbox: Arc<dyn Outbox>,
    pub(super) holder: Holder,
    pub(super) outbox_id: String,
}

impl Round {
    /// Returns why some rows could not be delivered, if any.
    pub(super) async fn run(&self, lane: Lane) -> Result<Option<String>, OutboxError> {
        let Self { frontend, outbox, holder, outbox_id } = self;
        // A restore takes the database's counter back. The server's clock never runs backwards, so no number is used twice.
        let micros = frontend.node.clock.now().0 / 1000;
        let rows = outbox.claim(holder, lane, micros.cast_unsigned()).await?;
        if rows.is_empty() {
            return Ok(None);
        }
        let delivery = Delivery { frontend, namespace: &holder.namespace, outbox_id };
        let delivered = delivery.deliver(rows).await;
        if delivered.settled.is_empty() {
            sleep(RETRY_PAUSE).await;
        } else {
            outbox.settle(&delivered.settled).await?;
        }
        Ok(delivered.obstacle)
    }
}
