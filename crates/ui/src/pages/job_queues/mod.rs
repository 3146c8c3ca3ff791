//! Job queues (docs/guides/jobs.md).

mod add;
mod attempts;
mod calls;
mod change;
mod errors;
mod flow;
mod groups;
mod head;
mod job;
mod listed;
mod log;
mod progress;
mod queue;
mod queues;
mod schedulers;
mod state;
mod steps;
mod workers;

use crate::kit::account::{READ, WRITE};

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/job-queues", READ, queues::page)
        .page("/namespaces/{namespace}/job-queues/{name}", READ, queue::page)
        .page("/namespaces/{namespace}/job-queues/{name}/groups", READ, groups::page)
        .page("/namespaces/{namespace}/job-queues/{name}/schedulers", READ, schedulers::page)
        .page("/namespaces/{namespace}/job-queues/{name}/workers", READ, workers::page)
        .page("/namespaces/{namespace}/job-queues/{name}/jobs/{id}", READ, job::page)
        .page("/namespaces/{namespace}/job-queues/{name}/jobs/{id}/log", READ, log::page)
        .page("/namespaces/{namespace}/job-queues/{name}/jobs/{id}/log.json", READ, log::more)
        .page("/namespaces/{namespace}/job-queues/{name}/jobs/{id}/log.txt", READ, log::download)
        .form(
            "/namespaces/{namespace}/job-queues/{name}/change",
            WRITE,
            change::form,
            change::change,
        )
        .form("/namespaces/{namespace}/job-queues/{name}/add", WRITE, add::form, add::add)
}
