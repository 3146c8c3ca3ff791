//! Apps, their functions, and the runs of these (docs/guides/functions.md).

mod apps;
mod attached;
mod change;
mod data;
mod function;
mod list;
mod run;
mod runs;
mod step;
mod timeline;

pub(super) use self::data::mentioned;
pub(super) use self::runs::style_of;
use crate::kit::account::{READ, WRITE};

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/functions", READ, list::page)
        .page("/namespaces/{namespace}/functions/{id}", READ, function::page)
        .form(
            "/namespaces/{namespace}/functions/{id}/cancel",
            WRITE,
            change::confirm_cancel_all,
            change::cancel_all,
        )
        .form(
            "/namespaces/{namespace}/functions/{id}/pause",
            WRITE,
            change::confirm_pause,
            change::pause,
        )
        .form(
            "/namespaces/{namespace}/functions/{id}/resume",
            WRITE,
            change::confirm_resume,
            change::resume,
        )
        .page("/namespaces/{namespace}/durable-endpoints", READ, runs::of_endpoints)
        .page("/namespaces/{namespace}/function-runs", READ, runs::of_all)
        .page("/namespaces/{namespace}/function-runs/{id}", READ, run::page)
        .form(
            "/namespaces/{namespace}/function-runs/{id}/cancel",
            WRITE,
            change::confirm_cancel,
            change::cancel,
        )
        .form(
            "/namespaces/{namespace}/function-runs/{id}/rerun",
            WRITE,
            change::confirm_rerun,
            change::rerun,
        )
        .form("/namespaces/{namespace}/apps/sync", WRITE, apps::form, apps::sync)
        .form("/namespaces/{namespace}/apps/remove", WRITE, apps::confirm, apps::remove)
}
