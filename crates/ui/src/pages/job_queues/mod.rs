//! Job queues (docs/guides/jobs.md).

mod add;
mod attempts;
mod calls;
mod change;
mod flow;
mod groups;
mod head;
mod job;
mod listed;
mod queue;
mod queues;
mod schedulers;
mod state;
mod workers;

pub(crate) use self::queues::all_queues;
pub(crate) use self::schedulers::{recurrence, schedulers_of};
use ui_kit::account::{READ, WRITE};

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/job-queues", READ, queues::page)
        .page("/namespaces/{namespace}/job-queues/{name}", READ, queue::page)
        .page("/namespaces/{namespace}/job-queues/{name}/groups", READ, groups::page)
        .page("/namespaces/{namespace}/job-queues/{name}/schedulers", READ, schedulers::page)
        .page("/namespaces/{namespace}/job-queues/{name}/workers", READ, workers::page)
        .page("/namespaces/{namespace}/job-queues/{name}/jobs/{id}", READ, job::page)
        .form(
            "/namespaces/{namespace}/job-queues/{name}/change",
            WRITE,
            change::form,
            change::change,
        )
        .form("/namespaces/{namespace}/job-queues/{name}/add", WRITE, add::form, add::add)
}
