//! Job queues (docs/guides/jobs.md).

mod add;
mod calls;
mod change;
mod job;
mod queue;
mod queues;
mod state;

pub(crate) use self::queues::first_page;
use crate::account::{READ, WRITE};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/job-queues", READ, queues::page)
        .page("/namespaces/{namespace}/job-queues/{name}", READ, queue::page)
        .page("/namespaces/{namespace}/job-queues/{name}/jobs/{id}", READ, job::page)
        .form(
            "/namespaces/{namespace}/job-queues/{name}/change",
            WRITE,
            change::form,
            change::change,
        )
        .form("/namespaces/{namespace}/job-queues/{name}/add", WRITE, add::form, add::add)
}
