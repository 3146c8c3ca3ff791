//! What the audit log says about a batch of operations on job queues.

use std::collections::BTreeMap;

use engine::jobs::api::operation::Kind;
use proto::steadfast::api::v1::ChangeJobsRequest;

use crate::audit::Detail;

/// Counts the operations by their names and queues. A long entry is cut, so those that affect most jobs come first.
pub(super) fn describe_jobs(detail: &mut Detail, request: &ChangeJobsRequest) {
    let mut counts = BTreeMap::new();
    let mut ids = Vec::new();
    for operation in request.batch.iter().flat_map(|batch| &batch.operations) {
        let Some(kind) = &operation.kind else { continue };
        let Some((name, id)) = name_and_id(kind) else { continue };
        let count = if let Kind::AddMany(many) = kind { many.jobs.len() } else { 1 };
        *counts.entry((name == "add", id.is_some(), name, &operation.queue)).or_insert(0) += count;
        ids.extend(id);
    }
    for ((_, _, name, queue), count) in counts {
        detail.text(
            name,
            &if count == 1 { queue.clone() } else { format!("{queue} ({count} times)") },
        );
    }
    detail.texts("id", ids);
}

/// `None` for the operations of workers.
fn name_and_id(kind: &Kind) -> Option<(&'static str, Option<&String>)> {
    Some(match kind {
        Kind::Add(job) => ("add", job.id.as_ref()),
        Kind::AddMany(_) => ("add", None),
        Kind::Promote(job) => ("promote", Some(&job.id)),
        Kind::ChangeDelay(job) => ("changeDelay", Some(&job.id)),
        Kind::ChangePriority(job) => ("changePriority", Some(&job.id)),
        Kind::Retry(job) => ("retry", Some(&job.id)),
        Kind::Remove(job) => ("remove", Some(&job.id)),
        Kind::RemoveChildren(job) => ("removeChildren", Some(&job.id)),
        Kind::Detach(job) => ("detach", Some(&job.id)),
        Kind::ConfigureGroup(group) => ("configureGroup", Some(&group.id)),
        Kind::UpsertScheduler(scheduler) => ("upsertScheduler", Some(&scheduler.id)),
        Kind::RemoveScheduler(scheduler) => ("removeScheduler", Some(&scheduler.id)),
        Kind::Publish(event) => ("publish", Some(&event.event)),
        Kind::Pause(_) => ("pause", None),
        Kind::Resume(_) => ("resume", None),
        Kind::Drain(_) => ("drain", None),
        Kind::Clean(_) => ("clean", None),
        Kind::RetryAll(_) => ("retryAll", None),
        Kind::PromoteAll(_) => ("promoteAll", None),
        Kind::Obliterate(_) => ("obliterate", None),
        Kind::Configure(_) => ("configure", None),
        Kind::TrimEvents(_) => ("trimEvents", None),
        _ => return None,
    })
}
