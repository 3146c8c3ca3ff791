//! Finds the server for a project, or starts one.

use std::fs::{self, File};
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use http::header::AUTHORIZATION;
use http::{Request, Uri};
use http_body_util::Full;
use net::web_client::WebClient;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::error::{Error, Result};
use super::settings::{Endpoint, Settings, address_variable};
use super::supervisor::{ChildId, POLL_INTERVAL, Supervisor};
use crate::config::client_variables::variable;

pub(super) const DATABASE: &str = ".steadfast/steadfast.db";
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const START_TIMEOUT: Duration = Duration::from_secs(60);
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// A server that this process has started.
pub(super) struct OwnServer {
    pub child: ChildId,
    log: PathBuf,
    /// Whether its web UI has the same address after the next start.
    pub keeps_ui_port: bool,
}

impl OwnServer {
    async fn start(supervisor: &mut Supervisor, log: &str, flags: &[&str]) -> Result<Self> {
        let failed = Error::of_file(log);
        let file = File::create(log).map_err(&failed)?;
        let mut command = supervisor.steadfast("dev")?;
        command.args(["--output", "text"]).args(flags);
        command.stdout(file.try_clone().map_err(&failed)?).stderr(file);
        let log = std::path::absolute(log).map_err(&failed)?;
        let server = Self { child: supervisor.spawn(&mut command)?, log, keeps_ui_port: false };
        let began = Instant::now();
        while server.address("HTTP").is_none() {
            if supervisor.status(server.child).is_some() {
                return Err(server.failure());
            }
            if began.elapsed() > START_TIMEOUT {
                return Err(Error::ServerLate(server.log));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(server)
    }

    /// What the server's greeting says after "gRPC", "HTTP" or "Web UI".
    pub(super) fn address(&self, label: &str) -> Option<String> {
        let log = fs::read_to_string(&self.log).ok()?;
        let rest = log.lines().find_map(|line| line.strip_prefix(label)?.strip_prefix(':'))?;
        rest.split_whitespace().next().map(str::to_owned)
    }

    fn failure(&self) -> Error {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let error = log.lines().find(|line| line.to_lowercase().contains("error"));
        let cause = error.or(log.lines().last()).unwrap_or_default().to_owned();
        Error::ServerFailed { cause, variable: address_variable() }
    }

    pub(super) fn check_running(&self, supervisor: &mut Supervisor) -> Result {
        supervisor.status(self.child).map_or(Ok(()), |_| Err(Error::ServerEnded(self.log.clone())))
    }
}

pub(super) async fn start_for_test(supervisor: &mut Supervisor) -> Result {
    let flags = ["--in-memory", "--headless", "--port=0", "--http-port=0"];
    let server = OwnServer::start(supervisor, ".steadfast/test-server.log", &flags).await?;
    supervisor.set("TEMPORAL_ADDRESS", server.address("gRPC").unwrap_or_default());
    supervisor.set("STEADFAST_URL", server.address("HTTP").unwrap_or_default());
    Ok(())
}

/// Makes sure that a server answers at the address that the project needs. `None` if one was already running.
pub(super) async fn find_or_start(
    supervisor: &mut Supervisor,
    settings: &Settings,
) -> Result<Option<OwnServer>> {
    settings.export(supervisor);
    let endpoint = settings.endpoint();
    let address = endpoint.text();
    if let Ok(Ok(_)) = timeout(CALL_TIMEOUT, TcpStream::connect(endpoint.host_and_port()?)).await {
        supervisor.say(&format!("Using the server at {address}."));
        return Ok(None);
    }
    let Some((ip, _)) = endpoint.on_loopback().filter(|_| !address.starts_with("https://")) else {
        return Err(Error::NoServer { address: address.to_owned(), variable: endpoint.variable });
    };
    let ui_port = variable("STEADFAST_UI_PORT")
        .unwrap_or_else(|| usual_or_any(settings, ip, 8233).to_string());
    let flags: [&str; _] = [
        &format!("--db-filename={DATABASE}"),
        &format!("--namespace={}", settings.namespace),
        &format!("--ip={ip}"),
        &format!("--port={}", port_for(&settings.grpc, settings)),
        &format!("--http-port={}", port_for(&settings.http, settings)),
        &format!("--ui-port={ui_port}"),
    ];
    let server = OwnServer::start(supervisor, ".steadfast/server.log", &flags).await?;
    supervisor.say(&format!("Started a server at {address}."));
    Ok(Some(OwnServer { keeps_ui_port: ui_port != "0", ..server }))
}

/// 0 means any free port.
fn port_for(endpoint: &Endpoint, settings: &Settings) -> u16 {
    let is_fixed = endpoint.chosen.is_some() || endpoint.variable == settings.endpoint().variable;
    match endpoint.on_loopback() {
        Some((_, port)) if is_fixed => port,
        Some((ip, port)) => usual_or_any(settings, ip, port),
        None => 0,
    }
}

/// A server whose address the user has chosen leaves the usual ports to others.
fn usual_or_any(settings: &Settings, ip: IpAddr, usual: u16) -> u16 {
    let has_chosen = settings.grpc.chosen.is_some() || settings.http.chosen.is_some();
    if !has_chosen && TcpListener::bind((ip, usual)).is_ok() { usual } else { 0 }
}

/// Asks a server that was already running for the address of its web UI.
pub(super) async fn ask_for_ui(settings: &Settings) -> Option<String> {
    // The usual HTTP port may belong to another server.
    if settings.http.chosen.is_none() && !settings.grpc.is_default() {
        return None;
    }
    let url: Uri =
        format!("{}/api/v1/server", settings.http.text().trim_end_matches('/')).parse().ok()?;
    let mut request = Request::get(&url);
    if let Some(key) = &settings.api_key {
        request = request.header(AUTHORIZATION, format!("Bearer {key}"));
    }
    let client = WebClient::new(ANSWER_BYTES_MAX);
    let call = client.fetch(request.body(Full::default()).ok()?, ANSWER_BYTES_MAX);
    let body = timeout(CALL_TIMEOUT, call).await.ok()?.ok()?.into_body().to_bytes();
    let about: serde_json::Value = serde_json::from_slice(&body).ok()?;
    if let Some(public) = about["uiUrl"].as_str().filter(|url| !url.is_empty()) {
        return Some(public.trim_end_matches('/').to_owned());
    }
    let listener: SocketAddr = about["uiAddress"].as_str()?.parse().ok()?;
    Some(format!("{}://{}:{}", url.scheme()?, url.host()?, listener.port()))
}
