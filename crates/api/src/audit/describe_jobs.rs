//! What the audit log says about a batch of operations on job queues.

use std::collections::{BTreeMap, BTreeSet};

use engine::jobs;
use engine::jobs::api::operation::Kind;
use engine::values::limits::Limits;
use proto::steadfast::api::v1::ChangeJobsRequest;
use telemetry::audit::Detail;

use super::description::Description;

/// Counts the operations by their names and queues. It names all of them, so that a caller cannot hide one behind others.
pub(super) fn describe_jobs(to: &mut Description, request: &ChangeJobsRequest, limits: &Limits) {
    let operations = request.batch.as_ref().map_or(&[][..], |batch| &batch.operations);
    let set = operations.first().map_or("", |first| jobs::set_of(&first.queue));
    let mut counts = BTreeMap::new();
    let (mut changed, mut added, mut told) = (Vec::new(), Vec::new(), BTreeSet::new());
    // The server refuses the others one by one. They could name any number of queues.
    for operation in operations.iter().filter(|it| jobs::validate(it, set, limits).is_ok()) {
        let Some(kind) = &operation.kind else { continue };
        let Some((name, id)) = name_and_id(kind) else { continue };
        let mut count = |queue| *counts.entry((name, queue)).or_insert(0) += 1;
        let jobs = match kind {
            Kind::Add(job) => std::slice::from_ref(job),
            Kind::AddMany(many) => &many.jobs,
            Kind::StageFlow(stage) => &stage.jobs,
            _ => {
                count(&operation.queue);
                &[]
            }
        };
        jobs.iter().for_each(|job| count(job.queue.as_ref().unwrap_or(&operation.queue)));
        let template = match kind {
            Kind::UpsertScheduler(scheduler) => scheduler.job.as_ref(),
            _ => None,
        };
        told.extend(
            jobs.iter().chain(template).flat_map(|job| &job.then).map(|it| &it.workflow_id),
        );
        if name == "add" { added.extend(id) } else { changed.extend(id) }
    }
    for ((name, queue), count) in counts {
        let queue = if count == 1 { queue.clone() } else { format!("{queue} ({count} times)") };
        to.add(Detail::default().text(name, &queue));
    }
    to.add_all("id", changed);
    to.add_all("then workflow", told);
    to.add(Detail::default().texts("id", added));
}

/// `None` for the operations of workers.
fn name_and_id(kind: &Kind) -> Option<(&'static str, Option<&String>)> {
    Some(match kind {
        Kind::Add(job) => ("add", job.id.as_ref()),
        Kind::AddMany(_) => ("add", None),
        Kind::StageFlow(stage) => ("stageFlow", Some(&stage.id)),
        Kind::AddFlow(add) => ("addFlow", Some(&add.id)),
        Kind::Promote(job) => ("promote", Some(&job.id)),
        Kind::ChangeDelay(job) => ("changeDelay", Some(&job.id)),
        Kind::ChangePriority(job) => ("changePriority", Some(&job.id)),
        Kind::ChangeData(job) => ("changeData", Some(&job.id)),
        Kind::Retry(job) if job.start_over => ("startOver", Some(&job.id)),
        Kind::Retry(job) => ("retry", Some(&job.id)),
        Kind::Remove(job) => ("remove", Some(&job.id)),
        Kind::RemoveChildren(job) => ("removeChildren", Some(&job.id)),
        Kind::Terminate(job) => ("terminate", Some(&job.id)),
        Kind::Detach(job) => ("detach", Some(&job.id)),
        Kind::ConfigureGroup(group) => ("configureGroup", Some(&group.id)),
        Kind::UpsertScheduler(scheduler) => ("upsertScheduler", Some(&scheduler.id)),
        Kind::ChangeScheduler(scheduler) => ("changeScheduler", Some(&scheduler.id)),
        Kind::RemoveScheduler(scheduler) => ("removeScheduler", Some(&scheduler.id)),
        Kind::Publish(event) => ("publish", Some(&event.event)),
        Kind::EndDeduplication(end) if end.job_id.is_none() => ("endDeduplication", Some(&end.id)),
        Kind::Relay(relay) => ("relay", relay.to.as_ref().map(|to| &to.workflow_id)),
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
