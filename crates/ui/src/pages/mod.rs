//! One file for each page, or a folder for pages that belong together. Each has a function `routes`.

mod access;
mod account;
pub(crate) mod action;
mod activities;
mod audit;
mod batches;
mod bulk;
pub(crate) mod bulk_action;
mod charts;
mod deployments;
mod events;
mod expected_errors;
pub(crate) mod failed_call;
mod find;
mod functions;
mod guard;
mod job_queues;
mod limit_rules;
mod namespaces;
mod nexus_endpoints;
mod nodes;
mod overview;
mod quotas;
mod refusal;
mod runbooks;
mod schedules;
mod server;
mod sign_in;
mod storage;
mod streams;
mod task_queues;
mod time_zone;
mod workflow;
mod workflows;

use std::sync::Arc;

use crate::kit::account::{Need, READ};
use crate::kit::api::Server;
use crate::kit::view::View;
use axum::middleware::from_fn_with_state;
use axum::response::Redirect;
use axum::{Extension, Router};

use crate::assets;
use crate::routes::Routes;

pub(crate) fn routes(server: Server) -> Router {
    let (pages, declared) = Routes::new()
        .page("/", Need::SignedIn, home)
        .merge(access::routes())
        .merge(account::routes())
        .merge(sign_in::routes())
        .merge(audit::routes())
        .merge(batches::routes())
        .merge(bulk::routes())
        .merge(bulk_action::routes())
        .merge(charts::routes())
        .merge(expected_errors::routes())
        .merge(find::routes())
        .merge(job_queues::routes())
        .merge(events::routes())
        .merge(functions::routes())
        .merge(activities::routes())
        .merge(overview::routes())
        .merge(workflow::routes())
        .merge(task_queues::routes())
        .merge(namespaces::routes())
        .merge(nexus_endpoints::routes())
        .merge(quotas::routes())
        .merge(limit_rules::routes())
        .merge(server::routes())
        .merge(storage::routes())
        .merge(streams::routes())
        .merge(nodes::routes())
        .merge(runbooks::routes())
        .merge(time_zone::routes())
        .merge(deployments::routes())
        .merge(schedules::routes())
        .merge(workflows::routes())
        .finish(failed_call::unknown);
    // A request passes these from the last to the first.
    let pages = pages
        .layer(from_fn_with_state(server.clone(), guard::refuse_forged_forms))
        .layer(from_fn_with_state(server.clone(), failed_call::show_failures))
        .layer(from_fn_with_state(server.clone(), guard::identify))
        .layer(Extension(Arc::new(declared)))
        .with_state(server);
    assets::ALL
        .iter()
        .map(|asset| asset.route())
        .fold(pages, |router, (path, file)| router.route(path, file))
}

/// Leads to a namespace that the visitor may see, or else to the page that shows their roles.
async fn home(view: View) -> Redirect {
    Redirect::to(&if view.may(READ) { view.link([]) } else { "/account".to_owned() })
}
