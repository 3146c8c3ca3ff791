//! What the audit log says about a bulk action. Its steps have no entries of their own.

use engine::values::limits::Limits;
use engine::workflows::batch::Snapshot;
use engine::workflows::batch::bulk::{normalized, selected_states, verb_word};
use proto::steadfast::api::v1::StartBulkActionRequest;
use telemetry::audit::Detail;

use super::description::Description;

pub(super) fn describe_bulk(
    to: &mut Description,
    request: &StartBulkActionRequest,
    limits: &Limits,
) {
    // The server refuses any other action, whose entries could take much memory.
    let Ok(action) = normalized(request.action.clone(), limits) else { return };
    let snapshot = Snapshot::read(&request.snapshot, &action).ok();
    let action = snapshot.as_ref().map_or_else(|| action.clone(), |it| it.pinned(&action));
    let filter = action.filter.clone().unwrap_or_default();
    to.detail.flag(&verb_word(action.verb()), true).text("state", &selected_states(&action));
    to.detail.flag("forced", action.force).flag("from the failed step", action.from_failed_step);
    to.detail.flag("starting over", action.start_over);
    if let Some(total) = snapshot.and_then(|snapshot| snapshot.total) {
        to.detail.value("count", total);
    }
    // What people search for in errors and data is their customers' data, so the log only says that they did.
    to.detail.flag("by error", !filter.error.is_empty()).flag("by text", !filter.text.is_empty());
    for (name, value) in [
        ("queue", &action.job_queue),
        ("function", &action.function_id),
        ("query", &action.workflow_query),
        ("from step", &action.from_step),
        ("name", &filter.name),
        ("id part", &filter.id),
        ("after", &filter.after),
        ("before", &filter.before),
        ("reason", &request.reason),
    ] {
        to.add(Detail::default().text(name, value));
    }
    to.add_all("id", &action.ids);
}
