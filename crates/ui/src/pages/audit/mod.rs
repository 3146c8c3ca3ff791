//! The audit log: who did what, and what was refused? Of one namespace, or of the whole server.

mod download;
mod filter;
mod list;

use crate::kit::account::{ADMIN, SERVER_ADMIN};

use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/audit", SERVER_ADMIN, list::show)
        .page("/audit.csv", SERVER_ADMIN, download::csv)
        .page("/audit.jsonl", SERVER_ADMIN, download::json_lines)
        .page("/namespaces/{namespace}/audit", ADMIN, list::show)
        .page("/namespaces/{namespace}/audit.csv", ADMIN, download::csv)
        .page("/namespaces/{namespace}/audit.jsonl", ADMIN, download::json_lines)
}
