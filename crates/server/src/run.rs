//! `steadfast dev` and `steadfast start`: opens the ports and the store, and serves until told to stop.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{IsTerminal, Write};
use std::net::{IpAddr, SocketAddr};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::SERVER_VERSION;
use net::tls::{self, Tls, TlsPort};
use node::time_skipping::TimeSkipping;
use store::{BoxFuture, Ended};
use tokio::net::TcpListener;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::config::{Dev, FromFile, LogFormat, OutputFormat, TestServer};
use crate::dynamic_config::{SettingError, Settings};
use crate::output::Output;
use crate::server::{NewAdmin, Options, Ports, Server};
use crate::stop;
use crate::storage::Storage;

/// How long a node tries to start again. What has ended it, such as a failover, often keeps the database away a little longer.
const REJOIN_TIME: Duration = Duration::from_secs(60);

/// Runs a server until it is told to stop, and returns the exit code of the process.
pub(crate) fn serve_until_stopped(
    dev: Dev,
    test: Option<&TestServer>,
    file: &FromFile,
) -> ExitCode {
    let stderr = match Output::start(std::io::stderr()) {
        Ok(stderr) => stderr,
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "error: no threads can be started: {error}");
            return ExitCode::FAILURE;
        }
    };
    let code = match run(dev, test, &stderr) {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            stderr.say(&format!("error: {}\n", file.locate(&message)));
            ExitCode::FAILURE
        }
    };
    stderr.finish();
    code
}

fn run(mut dev: Dev, test: Option<&TestServer>, stderr: &Output) -> Result<(), String> {
    log_to(stderr, &dev)?;
    let mut stop_signal = stop::watch(stderr.clone())?;
    let mut ended_at: Option<Instant> = None;
    loop {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .build()
            .map_err(|error| format!("no threads can be started: {error}"))?;
        let skipping = test.map(|test| TimeSkipping::new(!test.enable_time_skipping));
        let served = runtime.block_on(serve(
            &mut dev,
            ended_at.is_none(),
            skipping,
            &mut stop_signal,
            stderr,
        ));
        if let Err(error) = &served
            && ended_at.is_some_and(|at| at.elapsed() < REJOIN_TIME)
        {
            tracing::warn!("this node cannot start again yet: {error}");
            runtime.block_on(async { tokio::time::sleep(Duration::from_secs(1)).await });
            runtime.shutdown_timeout(Duration::from_secs(1));
            continue;
        }
        let Ok(Some(why)) = served else {
            // All acknowledged work is on disk. We do not wait for tasks that still run: they may hang.
            runtime.shutdown_background();
            return served.map(drop);
        };
        // What the node has in memory is wrong now. All of it ends with the runtime, and the ports become free.
        tracing::error!("this node starts again, because {why}");
        runtime.shutdown_timeout(Duration::from_secs(1));
        ended_at = Some(Instant::now());
    }
}

fn log_to(stderr: &Output, dev: &Dev) -> Result<(), String> {
    let filter: Targets = (dev.log_level.parse())
        .map_err(|error| format!("--log-level {}: {error}", dev.log_level))?;
    // The first warns of each odd handshake, so strangers could fill the log. The second would log all stored data.
    let unchosen =
        ["rustls", "tokio_postgres"].into_iter().filter(|name| !dev.log_level.contains(name));
    let filter = filter.with_targets(unchosen.map(|name| (name, LevelFilter::OFF)));
    let stderr = stderr.clone();
    let builder = tracing_subscriber::fmt()
        // The filter decides.
        .with_max_level(LevelFilter::TRACE)
        .with_ansi(std::io::stderr().is_terminal())
        // The subscriber would write its internal errors directly to stderr, and could block or panic there.
        .log_internal_errors(false)
        .with_writer(move || stderr.clone());
    match dev.log_format {
        LogFormat::Text => builder.finish().with(filter).init(),
        LogFormat::Json => builder.json().finish().with(filter).init(),
        LogFormat::Pretty => builder.pretty().finish().with(filter).init(),
    }
    // By default, the message of a panic also goes directly to stderr.
    std::panic::set_hook(Box::new(|panic| {
        let message = panic.payload_as_str().unwrap_or("no message");
        let location = panic.location().map(ToString::to_string).unwrap_or_default();
        let backtrace = Backtrace::capture();
        if backtrace.status() == BacktraceStatus::Captured {
            tracing::error!(location, "panicked: {message}\n{backtrace}");
        } else {
            tracing::error!(location, "panicked: {message}");
        }
    }));
    Ok(())
}

/// Serves until the signal to stop, or until the store has ended. In that case it returns why.
async fn serve(
    dev: &mut Dev,
    is_first: bool,
    skipping: Option<Arc<TimeSkipping>>,
    stop_signal: &mut oneshot::Receiver<stop::Extension>,
    stderr: &Output,
) -> Result<Option<Ended>, String> {
    survive_file_size_limits()?;
    let hangups = (!ends_with_terminal(dev)).then(|| signal(SignalKind::hangup())).transpose();
    let hangups = hangups.map_err(|error| format!("signals cannot be received: {error}"))?;
    let (server, store_ended) = tokio::select! {
        started = start(dev, is_first, skipping, stderr) => started?,
        // The server has not taken any request yet.
        _ = &mut *stop_signal => return Ok(None),
    };
    tokio::select! {
        // The sender lives as long as the process, so this is always a signal.
        extension = stop_signal => {
            extension.unwrap_or_default().get_or_init(|| server.begin_to_drain());
        }
        () = reload_at(hangups, &server) => {}
        why = store_ended => return Ok(Some(why)),
        task = server.failed() => {
            // A clean stop might need the very task that has ended. A start after a crash is always possible.
            return Err(format!("{task} has ended unexpectedly; start the server again"));
        }
    }
    server.stop().await;
    Ok(None)
}

/// Whether SIGHUP ends the process. Supervisors send it to ask for a reload, and a terminal sends it when it closes. A
/// developer's server must not stay behind then (docs/operate/tls.md#renewal).
fn ends_with_terminal(dev: &Dev) -> bool {
    dev.tls.options().is_none() && !dev.access.is_on() && std::fs::File::open("/dev/tty").is_ok()
}

/// Reloads the TLS files, if there are any, at each signal. Never returns.
async fn reload_at(signals: Option<Signal>, server: &Server) {
    if let Some(mut signals) = signals {
        while signals.recv().await.is_some() {
            server.reload_tls();
        }
    }
    std::future::pending().await
}

async fn start(
    dev: &mut Dev,
    is_first: bool,
    skipping: Option<Arc<TimeSkipping>>,
    stderr: &Output,
) -> Result<(Server, BoxFuture<Ended>), String> {
    let settings = settings(dev)?;
    let postgres = dev.postgres.address()?;
    let mut access = dev.access_options()?;
    if let Some(access) = &mut access {
        access.first_admin.reset &= is_first;
    }
    let sign_in = dev.sign_in_options()?;
    let alerts = dev.alerts.options(dev.ui_url.clone())?;
    // The variables of a test are meant for the program under test.
    let traces = if skipping.is_some() { None } else { dev.traces.options()? };
    if is_first {
        report(dev, &settings, stderr);
    }
    // The server reads the files, too, but a wrong one must not leave a new database behind.
    let tls = dev.tls.options().map(Tls::open).transpose().map_err(|error| error.to_string())?;
    // Open the ports first: a second server, started by mistake, must not touch the database of the first.
    let listener = bind(dev.ip, dev.port, "--port").await?;
    let (cluster_port, is_chosen) = dev.cluster.port(dev.port);
    let (http_port, is_set) = dev.http_port();
    let http_listener = bind_default(dev.ip, http_port, is_set, "--http-port").await?;
    let ui_listener = match dev.ui() {
        Some((ip, port, is_set)) => Some(bind_default(ip, port, is_set, "--ui-port").await?),
        None => None,
    };
    let metrics = match dev.metrics_port() {
        Some(port) => Some(bind(dev.ip, port, "--metrics-port").await?),
        None => None,
    };
    let addresses = Addresses {
        grpc: local(&listener)?,
        http: local(&http_listener)?,
        ui: ui_listener.as_ref().map(local).transpose()?,
        tls,
    };
    // If the node starts again, it keeps the ports that the operating system has chosen.
    (dev.port, dev.http_port) = (addresses.grpc.port(), Some(addresses.http.port()));
    dev.ui_port = addresses.ui.map(|address| address.port());
    let Storage { store, summary, ended, cluster } = match (&postgres, dev.database()) {
        (Some(address), _) => {
            // A firewall between machines would not let the peers reach any other port.
            let is_fixed = is_chosen || !dev.ip.is_loopback();
            let listener = bind_default(dev.ip, cluster_port, is_fixed, "--cluster-port").await?;
            Storage::in_postgres(address, dev, listener).await?
        }
        (None, Some(file)) => Storage::in_file(file).await?,
        (None, None) => Storage::in_memory(),
    };
    let options = Options {
        settings,
        search_attributes: dev.search_attributes(),
        namespaces: dev.namespaces.clone(),
        app_urls: dev.app_urls.clone(),
        time_skipping: skipping,
        audit_retention: dev.audit.retention(dev.access.is_on()),
        codec: dev.codec(),
        ui_url: dev.ui_url.clone(),
        sign_in,
        alerts,
        traces,
        access,
        cluster,
        tls: dev.tls.options(),
        ports: Some(Ports { grpc: listener, http: http_listener, ui: ui_listener, metrics }),
        ..Options::default()
    };
    let server = match Server::start(options, Arc::clone(&store)).await {
        Ok(server) => server,
        Err(error) => {
            // The node has joined its cluster. If it did not leave, the others would report it as fenced.
            drop(store.close().await);
            return Err(error.to_string());
        }
    };
    if is_first || server.new_admin().is_some() {
        greet(dev, &summary, &addresses, server.new_admin());
    }
    Ok((server, ended))
}

/// Warns about flags that have no effect, and prints the configuration if `--log-config` asks for it.
fn report(dev: &Dev, settings: &Settings, stderr: &Output) {
    let without_effect = dev.accepted.without_effect();
    if !without_effect.is_empty() {
        let flags = without_effect.join(", ");
        tracing::warn!("{flags}: accepted, but without effect in this server");
    }
    if dev.access.is_on()
        && dev.tls.options().is_none()
        && let Some(ip) = dev.exposed_ip()
    {
        tracing::warn!(
            "keys and passwords reach {ip} in plain text; add --tls-cert-file and --tls-key-file, unless a proxy has TLS"
        );
    }
    if let Some(warning) = net::proxy::Proxy::from_env().and_then(|proxy| proxy.warning()) {
        tracing::warn!("{warning}");
    }
    if dev.log_config {
        stderr.say(&format!("{dev:#?}\n{settings:#?}\n"));
    }
}

fn settings(dev: &Dev) -> Result<Settings, String> {
    let mut settings = Settings::default();
    for (name, value) in &dev.dynamic_config_values {
        match settings.set(name, value) {
            Ok(()) => {}
            Err(ignored @ (SettingError::Unknown(_) | SettingError::AlwaysOn(_))) => {
                tracing::warn!("{ignored}");
            }
            Err(wrong @ SettingError::Value { .. }) => {
                return Err(format!("--dynamic-config-value: {wrong}"));
            }
        }
    }
    Ok(settings)
}

async fn bind(ip: IpAddr, port: u16, flag: &str) -> Result<TcpListener, String> {
    TcpListener::bind((ip, port)).await.map_err(|error| match error.kind() {
        std::io::ErrorKind::AddrInUse => format!(
            "port {port} of {ip} is in use, maybe by another server; choose a free one with {flag}"
        ),
        _ => format!("port {port} of {ip} cannot be opened: {error}; see --ip and {flag}"),
    })
}

/// A port that the user has chosen must be free. Instead of a default one, any free port will do.
async fn bind_default(
    ip: IpAddr,
    port: u16,
    is_set: bool,
    flag: &str,
) -> Result<TcpListener, String> {
    match bind(ip, port, flag).await {
        Err(_) if !is_set => bind(ip, 0, flag).await,
        bound => bound,
    }
}

/// Where the server listens.
struct Addresses {
    grpc: SocketAddr,
    http: SocketAddr,
    ui: Option<SocketAddr>,
    tls: Option<Arc<Tls>>,
}

fn local(listener: &TcpListener) -> Result<SocketAddr, String> {
    listener.local_addr().map_err(|error| format!("a port has no address: {error}"))
}

fn greet(dev: &Dev, database: &str, addresses: &Addresses, admin: Option<&NewAdmin>) {
    let mut text = match dev.output {
        OutputFormat::Text => greeting(dev, database, addresses),
        _ => String::new(),
    };
    // Also without a greeting, because nobody can get these secrets later.
    text.extend(admin.map(|admin| dev.access.first_sign_in(admin, addresses.tls.is_some())));
    // If the thread cannot start, the server runs without a greeting.
    if !text.is_empty()
        && let Ok(stdout) = Output::start(std::io::stdout())
    {
        stdout.say(&text);
    }
}

fn greeting(dev: &Dev, database: &str, addresses: &Addresses) -> String {
    let version = env!("CARGO_PKG_VERSION");
    let Addresses { grpc, http, ui, tls } = addresses;
    let origin = |address: SocketAddr| tls::origin(tls.as_deref(), address);
    let ui = ui.map_or_else(String::new, |ui| format!("Web UI:    {}\n", origin(ui)));
    let http = origin(*http);
    let grpc = tls.as_ref().map_or_else(
        || grpc.to_string(),
        |tls| {
            let kind = if tls.requires_certificate(TlsPort::Grpc) { "mutual TLS" } else { "TLS" };
            let until = tls.validity().until.strftime("%Y-%m-%d %H:%M UTC");
            format!("{} ({kind}; the certificate expires {until})", tls.authority(*grpc))
        },
    );
    let access = dev.access.summary();
    format!(
        "Steadfast {version} (API of Temporal {SERVER_VERSION})\n\n\
         {ui}\
         gRPC:      {grpc}\n\
         HTTP:      {http} (jobs, events and functions; /healthz, /readyz, /metrics)\n\
         Database:  {database}\n\
         Access:    {access}\n"
    )
}

/// When a file reaches the process's limit on file sizes, the write must fail as on a full disk. By default, the system
/// sends a signal that ends the process. Tokio's handler replaces that default for good, so the receiver can be
/// dropped.
fn survive_file_size_limits() -> Result<(), String> {
    /// SIGXFSZ on Linux and the BSDs, except on MIPS.
    const FILE_SIZE_EXCEEDED: i32 = 25;
    signal(SignalKind::from_raw(FILE_SIZE_EXCEEDED))
        .map(drop)
        .map_err(|error| format!("signals cannot be received: {error}"))
}
