//! Events, apps, function runs and limit rules (docs/guides/events.md, docs/guides/functions.md, docs/guides/limits-per-key.md).
//!
//! May use the node, `access`, and what the RPCs share.

pub(crate) mod apps;
pub(crate) mod cancellations;
pub(crate) mod durable_endpoints;
pub(crate) mod event_rules;
pub(crate) mod events;
pub(crate) mod function_runs;
pub(crate) mod limit_rules;
pub(crate) mod of_sdk;

use std::sync::Arc;

use engine::Namespace;
use engine::events::event_bus::{Request, Response};
use node::peers::EVENTS_LEVEL;

use super::{Frontend, WireError};

/// `name` is the principal of the key that signs the calls of an app, or empty.
fn check_signing_key(
    frontend: &Frontend,
    namespace: &Namespace,
    name: &str,
) -> Result<(), WireError> {
    let is_known =
        || frontend.access.signing_keys(namespace.id).iter().any(|(known, _)| known == name);
    match name.is_empty() || is_known() {
        true => Ok(()),
        false => Err(WireError::invalid("The namespace has no such signing key.")),
    }
}

async fn ask_bus(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    request: Request,
) -> Result<Response, WireError> {
    frontend.node.check_level(EVENTS_LEVEL, "events")?;
    Ok(frontend.node.shards.ask_bus(namespace, request).await?)
}
