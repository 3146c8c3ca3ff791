//! Changes which build of the workers runs a workflow, and its priority.

use crate::kit::api::Failure;
use crate::kit::component::form::{Typed, buttons};
use crate::kit::view::View;
use axum::response::Response;
use maud::html;
use proto::FieldMask;
use proto::temporal::api::common::v1::Priority;
use proto::temporal::api::deployment::v1::WorkerDeploymentVersion;
use proto::temporal::api::workflow::v1::versioning_override::{
    Override, PinnedOverride, PinnedOverrideBehavior,
};
use proto::temporal::api::workflow::v1::{
    VersioningOverride, WorkflowExecutionInfo, WorkflowExecutionOptions,
};
use proto::temporal::api::workflowservice::v1::{
    DescribeWorkerDeploymentRequest, UpdateWorkflowExecutionOptionsRequest,
};

use super::{done, page};
use crate::pages::workflow::load;
use crate::pages::workflow::target::Target;

/// The choice to leave everything as it is.
const SAME: &str = "";
const NONE: &str = "none";
const UPGRADE: &str = "upgrade";
const PINNED: &str = "pinned:";

/// Builds of the deployment to which the workflow belongs.
async fn versions(view: &View, info: &WorkflowExecutionInfo) -> Vec<WorkerDeploymentVersion> {
    let version = info.versioning_info.as_ref().and_then(|info| info.deployment_version.as_ref());
    let name =
        version.map_or(info.worker_deployment_name.as_str(), |version| &version.deployment_name);
    if name.is_empty() {
        return Vec::new();
    }
    let request = DescribeWorkerDeploymentRequest {
        namespace: view.namespace.clone(),
        deployment_name: name.to_owned(),
    };
    let found = view.call(request).await.ok().and_then(|found| found.worker_deployment_info);
    let versions = found.map(|found| found.version_summaries).unwrap_or_default();
    versions.into_iter().filter_map(|version| version.deployment_version).collect()
}

pub(super) async fn show(
    view: View,
    target: Target,
    mut typed: Typed,
) -> Result<Response, Failure> {
    let (view, target) = (&view, &target);
    let info = load::describe(view, target).await?.workflow_execution_info.unwrap_or_default();
    let versions = versions(view, &info).await;
    let priority = info.priority.as_ref().map_or(0, |priority| priority.priority_key);
    typed.preset("priority", if priority == 0 { String::new() } else { priority.to_string() });
    let choices = [
        (SAME, "Do not change"),
        (NONE, "As the workflow's code says"),
        (UPGRADE, "Always the current build"),
    ];
    let mut choices = choices.map(|(value, text)| (value.to_owned(), text.to_owned())).to_vec();
    choices.extend(versions.iter().map(|WorkerDeploymentVersion { deployment_name, build_id }| {
        let value = format!("{PINNED}{deployment_name}:{build_id}");
        (value, format!("Only {deployment_name} {build_id}"))
    }));
    let help = if versions.is_empty() { "Its workers do not use versions." } else { "" };
    let effect = html! {
        p.note { "The change applies from the workflow's next step on. What workers do now is not affected." }
    };
    let form = html! {
        form.box.flow method="post" {
            (typed.choice("version", "Build of the workers", choices, help))
            (typed.text("priority", "Priority", "From 1, the most urgent, to 5."))
            (buttons("", "Change", &target.address(view)))
        }
    };
    Ok(page(view, Some(target), "Change version or priority", &effect, &typed, &form).await)
}

fn version(choice: &str) -> Option<VersioningOverride> {
    let version = match choice {
        UPGRADE => Override::AutoUpgrade(true),
        pinned => {
            // A build id may have a colon, the name of a deployment may not.
            let (deployment_name, build_id) = pinned.strip_prefix(PINNED)?.split_once(':')?;
            Override::Pinned(PinnedOverride {
                behavior: PinnedOverrideBehavior::Pinned as i32,
                version: Some(WorkerDeploymentVersion {
                    deployment_name: deployment_name.to_owned(),
                    build_id: build_id.to_owned(),
                }),
            })
        }
    };
    Some(VersioningOverride { r#override: Some(version), ..VersioningOverride::default() })
}

pub(super) async fn act(view: View, target: Target, mut typed: Typed) -> Result<Response, Failure> {
    let error = "Write a number from 1 to 5. Nothing was changed.";
    let priority =
        typed.read("priority", error, |text| text.parse().ok().filter(|key| (1..=5).contains(key)));
    let choice = typed.get("version");
    let mut paths = vec!["priority.priority_key".to_owned()];
    if choice != SAME {
        paths.push("versioning_override".to_owned());
    }
    let request = UpdateWorkflowExecutionOptionsRequest {
        namespace: view.namespace.clone(),
        workflow_execution: Some(target.execution()),
        workflow_execution_options: Some(WorkflowExecutionOptions {
            versioning_override: version(choice),
            priority: Some(Priority { priority_key: priority.unwrap_or(0), ..Priority::default() }),
            ..WorkflowExecutionOptions::default()
        }),
        update_mask: Some(FieldMask { paths }),
        identity: view.identity(),
    };
    match typed.send(&view, request, Typed::refused).await {
        Some(_) => Ok(done(&view, &target, "")),
        None => show(view, target, typed).await,
    }
}
