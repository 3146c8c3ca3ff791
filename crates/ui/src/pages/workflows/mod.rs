//! Which workflows are there, and where is each one now, or how did it end?

mod add;
mod counts;
mod download;
mod page;
mod refused_filter;
mod save_view;
mod saved_views;
mod syntax;
mod table;

use crate::kit::account::{READ, WRITE};

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/workflows", READ, page::workflows)
        .page("/namespaces/{namespace}/workflows.csv", READ, download::csv)
        .page("/namespaces/{namespace}/workflows.json", READ, download::json)
        .action("/namespaces/{namespace}/saved-views", WRITE, save_view::save)
        .action("/namespaces/{namespace}/saved-views/delete", WRITE, save_view::delete)
}
