//! The operations of job queues, for the queue in a page's address.

use crate::kit::api::Failure;
use crate::kit::view::View;
use client::JobQueue;
use proto::steadfast::api::v1::{ExplainExecutionRequest, Explanation};
use proto::steadfast::jobs::v1::{Job, Queue};

/// The parts of a page's path.
const QUEUE: usize = 3;
pub(super) const JOB_ID: usize = 5;

pub(super) fn queue_name(view: &View) -> String {
    view.part(QUEUE)
}

pub(super) fn this_queue(view: &View) -> JobQueue<'_, View> {
    view.job_queue(&queue_name(view))
}

/// The address of the queue's page.
pub(super) fn queue_address(view: &View) -> String {
    view.link(["job-queues", &queue_name(view)])
}

pub(super) fn job_address(view: &View, queue: &str, id: &str) -> String {
    view.link(["job-queues", queue, "jobs", id])
}

pub(super) fn scheduler_address(view: &View, id: &str) -> String {
    view.link(["job-queues", &queue_name(view), "schedulers", id])
}

pub(super) async fn job_of_page(view: &View, is_brief: bool) -> Result<Job, Failure> {
    let missing =
        || Failure::new(Failure::NOT_FOUND, "The queue has no such job. It may have been removed.");
    this_queue(view).job(&view.part(JOB_ID), is_brief).await?.ok_or_else(missing)
}

/// The queue, and how many workers it has.
pub(super) async fn describe(view: &View) -> Result<(Queue, usize), Failure> {
    let queue = this_queue(view);
    Ok((queue.describe().await?, queue.clients().await?.worker_count()))
}

/// Why a job does not run, or without an id, why none of the queue does.
pub(super) async fn explain(view: &View, job_id: &str) -> Option<Explanation> {
    let about = ExplainExecutionRequest {
        job_queue: queue_name(view),
        job_id: job_id.to_owned(),
        ..Default::default()
    };
    view.explain(about).await
}
