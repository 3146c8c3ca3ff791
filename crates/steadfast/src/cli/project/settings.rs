//! Which server a project uses, by the environment (docs/reference/client-variables.md).

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use http::Uri;

use super::error::{Error, Result};
use super::supervisor::Supervisor;
use crate::cli::context::remark;
use crate::config::client_variables::{self, variable};
use crate::config::init::Kind;

const GRPC: &str = "127.0.0.1:7233";
const HTTP: &str = "http://127.0.0.1:7243";

/// One of the server's ports.
pub(super) struct Endpoint {
    pub variable: &'static str,
    /// What the user has set.
    pub chosen: Option<String>,
    default: &'static str,
}

impl Endpoint {
    pub(super) fn text(&self) -> &str {
        self.chosen.as_deref().unwrap_or(self.default)
    }

    pub(super) fn is_default(&self) -> bool {
        self.text() == self.default
    }

    pub(super) fn host_and_port(&self) -> Result<(String, u16)> {
        let has_form = self.text().contains("://") == self.default.contains("://");
        split(self.text()).filter(|_| has_form).ok_or_else(|| Error::Address {
            variable: self.variable,
            form: self.default,
            value: variable(self.variable).unwrap_or_default(),
        })
    }

    /// `None` for another machine.
    pub(super) fn on_loopback(&self) -> Option<(IpAddr, u16)> {
        let (host, port) = split(self.text())?;
        let ip: IpAddr =
            if host == "localhost" { Ipv4Addr::LOCALHOST.into() } else { host.parse().ok()? };
        ip.is_loopback().then_some((ip, port))
    }
}

fn split(address: &str) -> Option<(String, u16)> {
    let uri: Uri = address.parse().ok()?;
    let authority = uri.authority()?;
    let usual_port = match uri.scheme_str() {
        Some("http") => Some(80),
        Some("https") => Some(443),
        Some(_) => return None,
        None => None,
    };
    let port = if authority == authority.host() { usual_port } else { authority.port_u16() };
    Some((authority.host().trim_matches(['[', ']']).to_owned(), port?))
}

pub(super) struct Settings {
    pub kind: Kind,
    pub grpc: Endpoint,
    pub http: Endpoint,
    pub namespace: String,
    pub api_key: Option<String>,
}

impl Settings {
    pub(super) fn read(kind: Kind) -> Self {
        Self {
            kind,
            grpc: Endpoint {
                variable: address_variable(),
                chosen: client_variables::address(),
                default: GRPC,
            },
            http: Endpoint {
                variable: "STEADFAST_URL",
                chosen: variable("STEADFAST_URL"),
                default: HTTP,
            },
            namespace: client_variables::namespace().unwrap_or_else(|| "default".to_owned()),
            api_key: variable("TEMPORAL_API_KEY").or_else(|| variable("STEADFAST_API_KEY")),
        }
    }

    pub(super) fn has_workflow(&self) -> bool {
        matches!(self.kind, Kind::Workflow | Kind::Steps)
    }

    /// The port that the project's code calls.
    pub(super) fn endpoint(&self) -> &Endpoint {
        if self.has_workflow() { &self.grpc } else { &self.http }
    }

    /// The path of the project's work in the web UI.
    pub(super) fn page(&self) -> String {
        let page = match self.kind {
            Kind::Workflow | Kind::Steps => "workflows",
            Kind::Job | Kind::Bullmq => "job-queues/greetings",
            Kind::Function => "functions",
        };
        format!("/namespaces/{}/{page}", ui::segment(&self.namespace))
    }

    /// With access control, the server and an app sign their messages, which an API key cannot do.
    pub(super) fn check_signing_key(&self) -> Result {
        let needs_key = self.kind == Kind::Function && self.api_key.is_some();
        if needs_key && variable("INNGEST_SIGNING_KEY").is_none() {
            return Err(Error::SigningKey { namespace: self.namespace.clone() });
        }
        Ok(())
    }

    fn warn_of_other_namespaces(&self) {
        let namespace = &self.namespace;
        let of_jobs =
            matches!(self.kind, Kind::Job | Kind::Bullmq).then_some("STEADFAST_JOBS_NAMESPACE");
        for name in ["STEADFAST_NAMESPACE"].into_iter().chain(of_jobs) {
            if let Some(other) = variable(name).filter(|other| other != namespace) {
                remark(&format!(
                    "warning: this project uses the namespace {namespace}, although {name} is {other}; \
                     give TEMPORAL_NAMESPACE and {name} the same value\n"
                ));
            }
        }
    }

    /// Passes the settings on under Temporal's names, which the project's code reads first.
    pub(super) fn export(&self, supervisor: &mut Supervisor) {
        self.warn_of_other_namespaces();
        supervisor.set("TEMPORAL_NAMESPACE", &self.namespace);
        for (name, endpoint) in [("TEMPORAL_ADDRESS", &self.grpc), ("STEADFAST_URL", &self.http)] {
            if let Some(chosen) = &endpoint.chosen {
                supervisor.set(name, chosen);
            }
        }
        let Some(key) = &self.api_key else { return };
        supervisor.set("TEMPORAL_API_KEY", key);
        // With an API key, Temporal's SDKs expect TLS, which a server on this machine seldom has.
        if self.endpoint().on_loopback().is_some()
            && variables_with("TEMPORAL_TLS").next().is_none()
        {
            supervisor.set("TEMPORAL_TLS", "false");
        }
    }
}

pub(super) fn address_variable() -> &'static str {
    if variable("TEMPORAL_ADDRESS").is_some() { "TEMPORAL_ADDRESS" } else { "STEADFAST_ADDRESS" }
}

/// The names of the variables that are set and have this prefix.
pub(super) fn variables_with(prefix: &str) -> impl Iterator<Item = std::ffi::OsString> {
    let names = std::env::vars_os().map(|(name, _)| name);
    names.filter(move |name| name.to_string_lossy().starts_with(prefix))
}

/// How long to wait for the result.
pub(super) fn run_timeout() -> Result<Duration> {
    let text = variable("RUN_TIMEOUT").unwrap_or_else(|| "120".to_owned());
    let seconds = text.parse().ok().filter(|seconds| *seconds > 0);
    seconds.map(Duration::from_secs).ok_or(Error::Timeout(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_url_has_a_usual_port() {
        assert_eq!(split("https://a/b"), Some(("a".to_owned(), 443)));
        assert_eq!(split("[::1]:7"), Some(("::1".to_owned(), 7)));
        for wrong in ["a", "http://", "http://a:99999", "redis://a:1", "a:1/b"] {
            assert_eq!(split(wrong), None, "{wrong}");
        }
    }
}
