//! The page of the web UI that has the same answer, with a button for each action.

use std::net::SocketAddr;

use access::ALL;
use base::hosts::is_loopback;
use client::Client;
use proto::steadfast::api::v1::{DescribeCallerRequest, DescribeServerRequest, Role};

use super::advice::Target;
use crate::config::Remote;

/// The address of the web UI without a path, if this machine can most likely open it.
pub(super) async fn origin(client: &Client, remote: &Remote) -> Option<String> {
    may_read_server(client).await.then_some(())?;
    let described = client.call(DescribeServerRequest::default()).await.ok()?;
    if !described.ui_url.is_empty() {
        return Some(described.ui_url);
    }
    let ui: SocketAddr = described.ui_address.parse().ok()?;
    let server = remote.address.rsplit("://").next()?;
    let host = host(ui, server)?;
    if !remote.uses_tls() {
        return Some(format!("http://{host}"));
    }
    // All ports have one certificate, so the browser needs the name that this command has accepted.
    let (called, _) = server.rsplit_once(':')?;
    let name = remote.security.tls_server_name.as_deref().unwrap_or(called);
    Some(format!("https://{name}:{}", ui.port()))
}

/// A command asks this first. The audit log would record a refusal, although the operator has asked for nothing of that kind.
pub(super) async fn may_read_server(client: &Client) -> bool {
    let grants = client.call(DescribeCallerRequest {}).await.unwrap_or_default().grants;
    grants.iter().any(|grant| grant.namespace == ALL && grant.role() != Role::Worker)
}

/// Where to reach the web UI that listens at `ui`, from where the gRPC port is at `server`.
fn host(ui: SocketAddr, server: &str) -> Option<String> {
    let (name, _) = server.rsplit_once(':')?;
    match ui.ip() {
        ip if ip.is_unspecified() => Some(format!("{name}:{}", ui.port())),
        // Only programs on the server's own machine reach it.
        ip if ip.is_loopback() && !is_loopback(name) => None,
        _ => Some(ui.to_string()),
    }
}

/// The path of the page about an execution.
pub(super) fn path(namespace: &str, target: &Target) -> String {
    let ids: &[&str] = match target {
        Target { function_run_id: id, .. } if !id.is_empty() => &["function-runs", id],
        Target { function_id: id, .. } if !id.is_empty() => &["functions", id],
        Target { task_queue, .. } if !task_queue.is_empty() => &["task-queues", task_queue],
        Target { event_name, .. } if !event_name.is_empty() => &["events"],
        Target { job_queue, job_id, .. } if !job_id.is_empty() => {
            &["job-queues", job_queue, "jobs", job_id]
        }
        Target { job_queue, scheduler_id: id, .. } if !id.is_empty() => {
            &["job-queues", job_queue, "schedulers", id]
        }
        Target { job_queue, .. } if !job_queue.is_empty() => &["job-queues", job_queue],
        Target { schedule_id, .. } if !schedule_id.is_empty() => &["schedules", schedule_id],
        Target { workflow_id, activity_id, .. } if workflow_id.is_empty() => {
            &["activities", activity_id]
        }
        Target { workflow_id, run_id, .. } => &["workflows", workflow_id, run_id],
    };
    let parts = ["namespaces", namespace]
        .into_iter()
        .chain(ids.iter().copied())
        .filter(|part| !part.is_empty());
    parts.map(|part| format!("/{}", ui::segment(part))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_can_be_opened_from_here() {
        for (ui, server, expected) in [
            ("127.0.0.1:8233", "127.0.0.1:7233", Some("127.0.0.1:8233")),
            ("127.0.0.1:8233", "localhost:7233", Some("127.0.0.1:8233")),
            ("0.0.0.0:8233", "steadfast.internal:7233", Some("steadfast.internal:8233")),
            ("127.0.0.1:8233", "steadfast.internal:7233", None),
            ("10.0.0.1:8233", "10.0.0.1:7233", Some("10.0.0.1:8233")),
        ] {
            assert_eq!(host(ui.parse().unwrap(), server).as_deref(), expected, "{ui} {server}");
        }
    }

    #[test]
    fn an_id_may_contain_anything() {
        let target = Target { workflow_id: "a-1/b?c".to_owned(), ..Target::default() };
        assert_eq!(path("default", &target), "/namespaces/default/workflows/a-1%2Fb%3Fc");
        let target = Target { workflow_id: "..".to_owned(), ..Target::default() };
        assert_eq!(path("default", &target), "/namespaces/default/workflows/..;");
        let target = Target { schedule_id: "nightly".to_owned(), ..Target::default() };
        assert_eq!(path("default", &target), "/namespaces/default/schedules/nightly");
    }
}
