//! What a person may have meant with an id or a namespace that does not exist.

use client::Client;
use engine::explain::problem::quoted;
use engine::explain::similar;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::errordetails::v1::NamespaceNotFoundFailure;
use proto::temporal::api::workflowservice::v1::{
    ListNamespacesRequest, ListSchedulesRequest, ListWorkflowExecutionsRequest,
};
use text::mistyped::alike;
use tonic::{Code, Status};

/// The server's own namespace. It is of no use to people.
const SYSTEM: &str = "temporal-system";
/// How many ids are named.
const NAMED_MAX: usize = 3;
/// How many namespaces are named when the given one does not exist.
const NAMESPACES_NAMED_MAX: usize = 5;
/// Among how many workflows a similar id is searched, for each beginning.
const PAGE: i32 = 200;
/// In how many other namespaces the id is searched.
const NAMESPACES_MAX: usize = 20;

/// Whether the namespace exists, but not what the call names in it.
pub(super) fn is_missing(status: &Status) -> bool {
    status.code() == Code::NotFound && client::detail::<NamespaceNotFoundFailure>(status).is_none()
}

/// Says where the workflow is, or which ids are like this one.
pub(super) async fn workflow(client: &Client, namespace: &str, id: &str) -> Option<String> {
    if let Some(found) = list(client, namespace, &format!("RunId = {}", quoted(id))).await.pop() {
        return Some(format!("this is a run of the workflow {}", found.workflow_id));
    }
    for other in
        namespaces(client).await.iter().filter(|name| *name != namespace).take(NAMESPACES_MAX)
    {
        if !list(client, other, &format!("WorkflowId = {}", quoted(id))).await.is_empty() {
            return Some(format!("there is one in the namespace {other}: add -n {other}"));
        }
    }
    let chars: Vec<char> = id.chars().collect();
    let beginning = |length: usize| {
        format!("WorkflowId STARTS_WITH {}", quoted(&chars[..length].iter().collect::<String>()))
    };
    // Ids with the same beginning, and the latest ones: the mistake may be in the first letter.
    let queries = [beginning(chars.len()), beginning(chars.len() / 2), String::new()];
    for query in queries {
        let found = list(client, namespace, &query).await;
        let meant = did_you_mean(id, found.iter().map(|found| &*found.workflow_id));
        if meant.is_some() {
            return meant;
        }
    }
    None
}

/// Schedules whose ids are like this one.
pub(super) async fn schedules(client: &Client, namespace: &str, id: &str) -> Option<String> {
    let request = ListSchedulesRequest {
        namespace: namespace.to_owned(),
        maximum_page_size: 1000,
        ..Default::default()
    };
    let found = client.call(request).await.ok()?.schedules;
    did_you_mean(id, found.iter().map(|found| &*found.schedule_id))
}

pub(super) fn did_you_mean<'i>(id: &str, ids: impl Iterator<Item = &'i str>) -> Option<String> {
    let similar = alike(id, ids, NAMED_MAX);
    (!similar.is_empty()).then(|| format!("did you mean {}?", similar.join(" or ")))
}

/// The names of the namespaces that the caller may know.
async fn namespaces(client: &Client) -> Vec<String> {
    let request = ListNamespacesRequest { page_size: 1000, ..Default::default() };
    let found = client.call(request).await.map_or_else(|_| Vec::new(), |all| all.namespaces);
    let names = found.into_iter().filter_map(|found| Some(found.namespace_info?.name));
    names.filter(|name| name != SYSTEM).collect()
}

async fn list(client: &Client, namespace: &str, query: &str) -> Vec<WorkflowExecution> {
    let request = ListWorkflowExecutionsRequest {
        namespace: namespace.to_owned(),
        query: query.to_owned(),
        page_size: PAGE,
        ..Default::default()
    };
    let found = client.call(request).await.map_or_else(|_| Vec::new(), |found| found.executions);
    found.into_iter().filter_map(|found| found.execution).collect()
}

/// Says that there is no such namespace, and which ones there are.
pub(super) async fn namespace(client: &Client, name: &str) -> String {
    format!("there is no namespace {name}{}", hint(name, &namespaces(client).await))
}

/// The name that was probably meant, or those that there are.
fn hint(name: &str, names: &[String]) -> String {
    if let Some((similar, _)) = similar(name, names.iter().map(|name| (name.as_str(), 1))) {
        return format!("; did you mean {similar}?");
    }
    let more = names.len().saturating_sub(NAMESPACES_NAMED_MAX);
    let named =
        names.iter().take(NAMESPACES_NAMED_MAX).map(String::as_str).collect::<Vec<_>>().join(", ");
    match (names.len(), more) {
        (0, _) => String::new(),
        (_, 0) => format!("; there are: {named}"),
        _ => format!("; there are: {named}, and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_namespace_gets_a_hint() {
        let names = ["default", "billing", "a", "b", "c", "d"].map(str::to_owned);
        assert_eq!(hint("Biling", &names), "; did you mean billing?");
        assert_eq!(hint("x", &names[..2]), "; there are: default, billing");
        assert_eq!(hint("x", &names), "; there are: default, billing, a, b, c, and 1 more");
    }
}
