//! Worker deployments: which build gets new workflows, and which one can be removed.

mod builds;
mod change;

use axum::response::Response;
use bytes::Bytes;
use futures_util::future::join_all;
use maud::{Html, html};
use proto::steadfast::api::v1::{Problem, Reason};
use proto::temporal::api::workflowservice::v1::{
    DescribeWorkerDeploymentRequest, DescribeWorkerDeploymentResponse, ListWorkerDeploymentsRequest,
};

pub(crate) use self::builds::{Actions, Build, table};
use crate::frame::{MenuItem, Page};
use crate::kit::account::{READ, WRITE};
use crate::kit::api::Failure;
use crate::kit::component::form::Typed;
use crate::kit::component::{address, level_icon, none, text};
use crate::kit::listing::{from_hex, next_page};
use crate::kit::view::View;
use crate::kit::words::time;
use crate::pages::failed_call::not_found;
use crate::routes::Routes;
use text::mistyped::similar;

const PAGE_SIZE: i32 = 20;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page("/namespaces/{namespace}/worker-deployments", READ, list)
        .page("/namespaces/{namespace}/worker-deployments/{name}", READ, show)
        .form(
            "/namespaces/{namespace}/worker-deployments/{name}/change",
            WRITE,
            change::show,
            change::change,
        )
}

/// The builds of a page of deployments, and the token of the next page.
pub(crate) async fn builds(view: &View, page: &str) -> Result<(Vec<Build>, Bytes), Failure> {
    let request = ListWorkerDeploymentsRequest {
        namespace: view.namespace.clone(),
        page_size: PAGE_SIZE,
        next_page_token: from_hex(page),
    };
    let listed = view.call(request).await?;
    let described = listed.worker_deployments.iter().map(|summary| describe(view, &summary.name));
    let described = join_all(described).await;
    let mut builds = Vec::new();
    for deployment in described.into_iter().flatten() {
        builds.extend(Build::read(view, &deployment, false).await);
    }
    Ok((builds, listed.next_page_token))
}

async fn describe(view: &View, name: &str) -> Result<DescribeWorkerDeploymentResponse, Failure> {
    let request = DescribeWorkerDeploymentRequest {
        namespace: view.namespace.clone(),
        deployment_name: name.to_owned(),
    };
    view.call(request).await
}

async fn list(view: View, typed: Typed) -> Result<Response, Failure> {
    let (builds, next) = builds(&view, typed.get("page")).await?;
    let main = html! {
        div.head { h1 { "Deployments" } " " span.soft { "which build gets new workflows, and which can be removed" } }
        (problems(&view, None).await)
        @if builds.is_empty() {
            (none("No worker deployments yet", &html! {
                "A worker that polls with a deployment name and a build id appears here. Workers without them are at "
                a href=(view.link(["task-queues"])) { "Queues and workers" } "."
            }))
        } @else {
            div id="builds" data-live { (table(&view, &builds, Actions::Usual)) }
        }
        (next_page(&view.link(["worker-deployments"]), &next, PAGE_SIZE))
    };
    Ok(Page::new(MenuItem::WorkerDeployments, "Deployments", main).show(&view).await)
}

/// What the server says about builds that cannot run their workflows.
async fn problems(view: &View, deployment: Option<&str>) -> Html {
    let problems = view.known_problems().await.map_or(&[][..], |found| &found.problems);
    let is_about_builds = |problem: &&Problem| {
        let reason = matches!(problem.reason(), Reason::Nondeterminism | Reason::NoWorkerOfBuild);
        reason && deployment.is_none_or(|name| names(view, problem, name))
    };
    let problems: Vec<&Problem> = problems.iter().filter(is_about_builds).collect();
    html! {
        @if !problems.is_empty() {
            ul.prob id="problems" data-live {
                @for problem in problems {
                    li {
                        (level_icon(problem.level()))
                        div {
                            p { (text(view, problem.sentence.as_ref())) }
                            p { (text(view, problem.detail.as_ref())) }
                        }
                    }
                }
            }
        }
    }
}

/// Whether a problem refers to a deployment.
fn names(view: &View, problem: &Problem, deployment: &str) -> bool {
    let page = view.link(["worker-deployments", deployment]);
    let texts = [&problem.sentence, &problem.detail].into_iter().flatten();
    let mut links = texts.flat_map(|text| &text.spans).filter_map(|span| span.link.as_ref());
    links.any(|link| address(view, link).is_some_and(|address| address == page))
}

async fn show(view: View) -> Result<Response, Failure> {
    let name = view.part(3);
    let described = match describe(&view, &name).await {
        Err(failure) if failure.is_not_found() => return Ok(unknown(&view, &name).await),
        described => described?,
    };
    let builds = Build::read(&view, &described, true).await;
    let info = described.worker_deployment_info.unwrap_or_default();
    let routing = info.routing_config.clone().unwrap_or_default();
    let change = view.link(["worker-deployments", &name, "change"]);
    let main = html! {
        p.crumb { a href=(view.link(["worker-deployments"])) { "Deployments" } }
        div.row {
            h1 { span.id { (name) } }
            span.row.end {
                a.btn.kill href={ (change) "?do=delete" } { "Delete…" }
            }
        }
        (problems(&view, Some(&name)).await)
        div id="builds" data-live { (table(&view, &builds, Actions::All)) }
        @if builds.is_empty() { (none("No builds", "No worker of this deployment has polled yet.")) }
        dl.facts {
            @for (label, at) in [
                ("Created", info.create_time),
                ("Current version changed", routing.current_version_changed_time),
                ("Ramp changed", routing.ramping_version_percentage_changed_time),
            ] {
                @if let Some(at) = time(at.as_ref()) { div { dt { (label) } dd { (view.when(at)) } } }
            }
            @for (label, identity) in [
                ("Last changed by", &info.last_modifier_identity),
                ("Managed by", &info.manager_identity),
            ] {
                @if !identity.is_empty() { div { dt { (label) } dd.id { (identity) } } }
            }
        }
    };
    Ok(Page::new(MenuItem::WorkerDeployments, format!("{name}, deployment"), main)
        .show(&view)
        .await)
}

async fn unknown(view: &View, name: &str) -> Response {
    let request =
        ListWorkerDeploymentsRequest { namespace: view.namespace.clone(), ..Default::default() };
    let listed = view.call(request).await.unwrap_or_default().worker_deployments;
    let names = similar(name, listed.iter().map(|deployment| &deployment.name[..]));
    let links =
        names.into_iter().map(|name| (view.link(["worker-deployments", name]), name.to_owned()));
    not_found(view, "deployment", name, &links.collect::<Vec<_>>()).await
}
