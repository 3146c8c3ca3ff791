//! EndGracePeriod: undoes a shorter retention that waits, or applies it now.

use std::sync::atomic::{AtomicBool, Ordering};

use engine::values::time::wire;
use node::registry::namespaces::{Retained, SYSTEM_NAMESPACE};
use proto::steadfast::api::v1::{EndGracePeriodRequest, EndGracePeriodResponse};

use super::Named;
use crate::{Call, WireError};

pub(crate) async fn handle(
    Call { frontend, request, namespace, .. }: Named<EndGracePeriodRequest>,
) -> Result<EndGracePeriodResponse, WireError> {
    let (name, of) = match (&namespace, request.audit_log) {
        (Some(entry), false) => (entry.record.name.as_str(), Retained::Runs),
        (None, true) => (SYSTEM_NAMESPACE, Retained::AuditLog),
        _ => return Err(WireError::invalid("Name either a namespace or the audit log.")),
    };
    let was_waiting = AtomicBool::new(false);
    let change = frontend.namespaces.change(name, |record| {
        was_waiting.store(of.waiting(record).is_some(), Ordering::Relaxed);
        record.end_grace_period(of, request.apply);
        Ok(())
    });
    let retention = Some(wire(of.in_force(&change.await?.record)));
    Ok(EndGracePeriodResponse { was_waiting: was_waiting.into_inner(), retention })
}
