//! What an empty page says: the commands that lead to a first result.

use std::net::SocketAddr;

use axum::http::header::HOST;
use axum::http::uri::Authority;
use maud::{Html, html};
use proto::steadfast::api::v1::DescribeServerRequest;

use super::{code_block, none};
use crate::kit::account::{DEFAULT_NAMESPACE, SERVER_READ};
use crate::kit::view::View;

/// A kind of project that `steadfast init` writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Template {
    Workflow,
    Job,
    Function,
}

/// Where clients reach this server.
pub(crate) struct FirstSteps {
    grpc: String,
    http: String,
    namespace: String,
    needs_key: bool,
}

const DEFAULT_GRPC: &str = "127.0.0.1:7233";
const DEFAULT_HTTP: &str = "127.0.0.1:7243";

impl FirstSteps {
    pub(crate) async fn read(view: &View) -> Self {
        // The audit log would record a refusal.
        let server = match view.may(SERVER_READ) {
            true => view.call(DescribeServerRequest::default()).await.unwrap_or_default(),
            false => Default::default(),
        };
        let called = view.visitor().headers.get(HOST);
        let called = called.and_then(|host| Authority::try_from(host.as_bytes()).ok());
        let host = called.as_ref().map_or("127.0.0.1", Authority::host);
        let reachable = |listens: &str, default_port: u16| match listens.parse::<SocketAddr>() {
            Ok(address) if !address.ip().is_unspecified() => address.to_string(),
            Ok(address) => format!("{host}:{}", address.port()),
            Err(_) => format!("{host}:{default_port}"),
        };
        Self {
            grpc: reachable(&server.grpc_address, 7233),
            http: reachable(&server.http_address, 7243),
            namespace: view.namespace.clone(),
            needs_key: view.sign_in().is_some(),
        }
    }

    /// The box of an empty page.
    pub(crate) fn shown(&self, title: &str, template: Template) -> Html {
        let (grpc, http) = (&self.grpc, format!("http://{}", self.http));
        let how = html! {
            p {
                @match template {
                    Template::Workflow => { "Connect a Temporal SDK to " code { (grpc) } "." }
                    Template::Job => { "Point BullMQ, with " code { "steadfast-bullmq" } ", at " code { (http) } "." }
                    Template::Function => { "Point an Inngest SDK at " code { (http) } "." }
                }
                " Or start with a small project:"
            }
            (code_block(&self.commands(template)))
            p {
                "For Python, add " code { "--language python" } "."
                @if self.needs_key {
                    " Put an API key in " code { "STEADFAST_API_KEY" } " or " code { "TEMPORAL_API_KEY" }
                    @if template == Template::Function { ", and a signing key in " code { "INNGEST_SIGNING_KEY" } } "."
                }
            }
        };
        html! { div data-first-steps { (none(title, how)) } }
    }

    fn commands(&self, template: Template) -> String {
        let kind = match template {
            Template::Workflow => "workflow",
            Template::Job => "job",
            Template::Function => "function",
        };
        let mut variables = String::new();
        if template == Template::Workflow && self.grpc != DEFAULT_GRPC {
            variables += &format!("TEMPORAL_ADDRESS={} ", self.grpc);
        }
        if self.http != DEFAULT_HTTP {
            variables += &format!("STEADFAST_URL=http://{} ", self.http);
        }
        if self.namespace != DEFAULT_NAMESPACE {
            variables +=
                &format!("TEMPORAL_NAMESPACE='{}' ", self.namespace.replace('\'', "'\\''"));
        }
        format!("steadfast init first-{kind} --kind {kind}\n{variables}first-{kind}/run")
    }
}
