//! What a server prints on stdout when it has opened its ports.

use std::net::SocketAddr;

use api::SERVER_VERSION;
use net::tls::{self, TlsPort};

use super::sockets::Addresses;
use crate::config::{Dev, OutputFormat};
use crate::output::Output;
use crate::server::NewAdmin;

pub(super) fn greet(dev: &Dev, database: &str, addresses: &Addresses, admin: Option<&NewAdmin>) {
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
    let ui =
        ui.map_or_else(String::new, |ui| format!("Web UI:    {}{}\n", origin(ui), dev.ui_path()));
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
    let cold =
        dev.cold_flags().summary().map_or_else(String::new, |cold| format!("Cold runs: {cold}\n"));
    format!(
        "Steadfast {version} (API of Temporal {SERVER_VERSION})\n\n\
         {ui}\
         gRPC:      {grpc}\n\
         HTTP:      {http} (jobs, events, functions and streams; /mcp, /healthz, /readyz, /metrics)\n\
         Database:  {database}\n\
         {cold}\
         Access:    {access}\n"
    )
}
