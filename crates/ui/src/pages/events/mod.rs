//! Events, and the rules by which they reach workflows (docs/guides/events.md).

mod event;
mod list;
mod outcome;
mod rules;
mod send;

use crate::kit::account::{READ, WRITE};

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/events", READ, list::page)
        .page("/namespaces/{namespace}/events/{id}", READ, event::page)
        .form("/namespaces/{namespace}/events/send", WRITE, send::form, send::send)
        .page("/namespaces/{namespace}/event-rules", READ, rules::page)
        .form("/namespaces/{namespace}/event-rules/edit", WRITE, rules::form, rules::set)
        .form("/namespaces/{namespace}/event-rules/delete", WRITE, rules::confirm, rules::delete)
}
