//! Actions on a deployment. The page shows the effect first.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::listing::{from_hex, to_hex};
use crate::kit::view::View;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use proto::temporal::api::deployment::v1::WorkerDeploymentVersion;
use proto::temporal::api::workflowservice::v1::{
    DeleteWorkerDeploymentRequest, DeleteWorkerDeploymentVersionRequest,
    SetWorkerDeploymentCurrentVersionRequest, SetWorkerDeploymentRampingVersionRequest,
};

use super::builds::{Actions, Build, percent, table};
use super::describe;
use crate::frame::{MenuItem, Page};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    MakeCurrent,
    Ramp,
    Remove,
    Delete,
}

impl Action {
    fn read(name: &str) -> Option<Self> {
        Some(match name {
            "current" => Self::MakeCurrent,
            "ramp" => Self::Ramp,
            "remove" => Self::Remove,
            "delete" => Self::Delete,
            _ => return None,
        })
    }
}

pub(super) async fn show(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let view = &view;
    let name = view.part(3);
    let back = view.link(["worker-deployments", &name]);
    let Some(action) = Action::read(typed.get("do")) else {
        return Ok(Redirect::to(&back).into_response());
    };
    let build = typed.raw("build").to_owned();
    let described = describe(view, &name).await?;
    let builds = Build::read(view, &described, true).await;
    if !typed.has("token") {
        typed.add("token", to_hex(&described.conflict_token));
    }
    if action == Action::Ramp && !typed.has("percentage") {
        let share = builds.iter().find(|other| other.id == build).map_or(0.0, |build| build.share);
        typed.add("percentage", if share > 0.0 { percent(share) } else { String::new() });
    }
    let (title, button, kind) = match action {
        Action::MakeCurrent => (format!("Make {build} current?"), "Make it current", ""),
        Action::Ramp => (format!("Ramp {build}"), "Set the share", ""),
        Action::Remove => (format!("Remove {build}?"), "Remove the build", "kill"),
        Action::Delete => (format!("Delete {name}?"), "Delete the deployment", "kill"),
    };
    let main = html! {
        p.crumb {
            a href=(view.link(["worker-deployments"])) { "Deployments" } " / " a.id href=(back) { (name) }
        }
        h1 { (title) }
        p class={ "note" @if !kind.is_empty() { " is-bad" } } { (effect(action)) }
        (typed.problem())
        div.cols.main {
            section {
                div.head { h2 { "Current builds" } " " span.soft { "nothing has been changed yet" } }
                (table(view, &builds, Actions::None))
            }
            form.box.flow method="post" {
                (fields(action, &typed))
                (typed.hidden(&["do", "build", "token"]))
                (buttons(kind, button, &back))
            }
        }
    };
    Ok(Page::new(MenuItem::WorkerDeployments, title, main).show(view).await)
}

fn effect(action: Action) -> &'static str {
    match action {
        Action::MakeCurrent => {
            "New workflows start on this build. Running ones move to it with their next workflow task, except those that \
             are pinned to their build. Keep the workers of the other builds until they are drained."
        }
        Action::Ramp => {
            "A part of the new workflows starts on this build, and the rest on the current one. A workflow id always goes \
             to the same side."
        }
        Action::Remove => {
            "The server forgets this build. Stop its workers first: a worker that polls creates it again."
        }
        Action::Delete => "The server forgets this deployment. Remove its builds first.",
    }
}

fn fields(action: Action, typed: &Typed) -> Html {
    let queues = "Otherwise the server refuses a build that does not poll all task queues of the current one.";
    html! {
        @match action {
            Action::MakeCurrent => (typed.tick("ignore-queues", "Even if task queues lose their workers", queues)),
            Action::Ramp => {
                (typed.text("percentage", "Share of new workflows, in percent", "0 to 100. Empty ends the ramp."))
                (typed.tick("ignore-queues", "Even if task queues lose their workers", queues))
            },
            Action::Remove => (typed.tick(
                "skip-drainage",
                "Even if workflows still need it",
                "They wait until a worker of this build starts again.",
            )),
            Action::Delete => p.soft { "This cannot be undone." },
        }
    }
}

pub(super) async fn change(view: View, mut typed: Typed) -> Result<Response, Failure> {
    let name = view.part(3);
    let Some(action) = Action::read(typed.get("do")) else { return show(view, typed).await };
    let percentage = typed.read("percentage", "This must be between 0 and 100.", |text| {
        text::typed::percent::<f32>(text).filter(|percentage| (0.0..=100.0).contains(percentage))
    });
    if typed.is_fine()
        && let Err(failure) = apply(&view, action, &name, percentage, &typed).await
    {
        typed.refused(&failure);
    }
    if !typed.is_fine() {
        return show(view, typed).await;
    }
    let deployments = view.link(["worker-deployments"]);
    let deployment = view.link(["worker-deployments", &name]);
    let next = if action == Action::Delete { deployments } else { deployment };
    Ok(Redirect::to(&next).into_response())
}

async fn apply(
    view: &View,
    action: Action,
    name: &str,
    percentage: Option<f32>,
    typed: &Typed,
) -> Result<(), Failure> {
    let (namespace, deployment_name) = (view.namespace.clone(), name.to_owned());
    let (identity, build_id) = (view.identity(), typed.raw("build").to_owned());
    // The server refuses the change if somebody else has changed the deployment since the page was opened.
    let conflict_token = from_hex(typed.get("token"));
    let ignore_missing_task_queues = typed.has("ignore-queues");
    match action {
        Action::MakeCurrent => {
            let request = SetWorkerDeploymentCurrentVersionRequest {
                namespace,
                deployment_name,
                build_id,
                conflict_token,
                identity,
                ignore_missing_task_queues,
                ..Default::default()
            };
            view.call(request).await.map(drop)
        }
        Action::Ramp => {
            let request = SetWorkerDeploymentRampingVersionRequest {
                namespace,
                deployment_name,
                // Without a build, the ramp ends.
                build_id: if percentage.is_some() { build_id } else { String::new() },
                percentage: percentage.unwrap_or(0.0),
                conflict_token,
                identity,
                ignore_missing_task_queues,
                ..Default::default()
            };
            view.call(request).await.map(drop)
        }
        Action::Remove => {
            let request = DeleteWorkerDeploymentVersionRequest {
                namespace,
                deployment_version: Some(WorkerDeploymentVersion { build_id, deployment_name }),
                skip_drainage: typed.has("skip-drainage"),
                identity,
                ..Default::default()
            };
            view.call(request).await.map(drop)
        }
        Action::Delete => {
            let request = DeleteWorkerDeploymentRequest { namespace, deployment_name, identity };
            view.call(request).await.map(drop)
        }
    }
}
