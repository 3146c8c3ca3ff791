//! What a node that waits for its site tells `steadfast site` about itself (docs/internals/sites.md#checks).

use std::convert::Infallible;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use store::survey::Survey;
use store::{PostgresAddress, SiteGate};
use tokio::time::sleep;

use crate::config::Dev;
use server::cold_store::COLD_STORE;

/// PostgreSQL shows 1,024 bytes of a statement by default.
const FAULT_CHARS_MAX: usize = 450;
const ANNOUNCE_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Notice {
    /// Its machine and its gRPC port.
    pub node: String,
    pub cluster: String,
    /// The digest of its buckets, as in the contact of a member.
    pub cold_store: Option<String>,
    pub has_auth: bool,
    /// Why it does not work, unless it only waits for its turn.
    pub fault: Option<String>,
}

impl Notice {
    pub(crate) fn text(dev: &Dev, fault: Option<&str>) -> String {
        let notice = Self {
            node: format!("{}:{}", whoami::hostname().unwrap_or_default(), dev.port),
            cluster: dev.cluster.name().to_owned(),
            cold_store: dev.shared_settings().remove(COLD_STORE),
            has_auth: dev.access.is_on(),
            fault: fault.map(|fault| text::cut(fault, FAULT_CHARS_MAX)),
        };
        // The gate drops stars.
        serde_json::to_string(&notice).unwrap_or_default().replace('*', r"\u002a")
    }

    /// `None` for an older node, which tells nothing.
    pub(crate) fn read(text: Option<&str>) -> Option<Self> {
        serde_json::from_str(text?).ok()
    }
}

/// Runs beside a join. While a guard holds the node up, it is a member, and would look as if it worked.
pub(crate) async fn announce_slow_join(
    gate: Option<SiteGate>,
    dev: &Dev,
    other: Option<&PostgresAddress>,
) -> Infallible {
    const SLOW: &str = "it is still joining; with a guard, each host of its --other-site must first show its commits";
    let Some((mut gate, other)) = gate.zip(other) else { std::future::pending().await };
    let mut fault = SLOW.to_owned();
    loop {
        sleep(ANNOUNCE_EVERY).await;
        gate.announce(&Notice::text(dev, Some(&fault)));
        let (_, Survey { unread, .. }) = tokio::join!(gate.check(), Survey::of(other));
        fault = [vec![SLOW.to_owned()], unread].concat().join("; ");
    }
}
