//! Standalone activities.

mod act;
mod activity;
mod counts;
mod list;
mod queues;
mod start;
mod state;

use crate::kit::account::{READ, WRITE};

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/activities", READ, list::activities)
        .page("/namespaces/{namespace}/activities/{id}", READ, activity::latest)
        .page("/namespaces/{namespace}/activities/{id}/{run_id}", READ, activity::run)
        .action("/namespaces/{namespace}/activities/{id}/{run_id}", WRITE, act::act)
        .form("/namespaces/{namespace}/start-activity", WRITE, start::form, start::start)
}
