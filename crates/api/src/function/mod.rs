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
pub(crate) mod pause;
pub(crate) mod rerun;
pub(crate) mod run_filter;
pub(crate) mod run_list;
mod why;

use std::sync::Arc;

use engine::Namespace;
use engine::events::event_bus::{Request, Response};
use engine::values::time::Timestamp;
use jiff::tz::TimeZone;

use super::own_call::call;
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

async fn check_registered(
    frontend: &Frontend,
    namespace: &Namespace,
    function_id: &str,
) -> Result<(), WireError> {
    match frontend.node.functions.apps.have_function(namespace.id, function_id).await? {
        true => Ok(()),
        false => Err(WireError::not_found("No app has registered this function.")),
    }
}

/// A time as people type it into a field of a filter. `None` if the field is empty.
fn moment(frontend: &Frontend, field: &str, text: &str) -> Result<Option<Timestamp>, WireError> {
    if text.trim().is_empty() {
        return Ok(None);
    }
    let now =
        jiff::Timestamp::from_nanosecond(frontend.node.clock.now().0.into()).unwrap_or_default();
    let moment = text::typed::moment(text, now, &TimeZone::UTC)
        .map_err(|mistake| WireError::invalid(format!("{field}: {mistake}")))?;
    Ok(Some(Timestamp(moment.as_nanosecond().clamp(0, i64::MAX.into()) as i64)))
}

async fn ask_bus(
    frontend: &Frontend,
    namespace: &Arc<Namespace>,
    request: Request,
) -> Result<Response, WireError> {
    Ok(frontend.node.shards.ask_bus(namespace, request).await?)
}
