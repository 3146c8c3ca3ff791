//! The flags for TLS on the server's ports (docs/operate/tls.md).

use std::path::PathBuf;

use clap::Args;
use net::tls::{TlsOptions, TlsPort};

#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "TLS")]
pub(crate) struct TlsFlags {
    /// Serve TLS on all ports with this certificate and its intermediates, in PEM.
    ///
    /// The server reads its TLS files again when they change, and on SIGHUP.
    #[arg(long, env = "STEADFAST_TLS_CERT_FILE", value_name = "FILE", requires = "tls_key_file")]
    tls_cert_file: Option<PathBuf>,

    /// The private key of the certificate, in PEM.
    #[arg(long, env = "STEADFAST_TLS_KEY_FILE", value_name = "FILE", requires = "tls_cert_file")]
    tls_key_file: Option<PathBuf>,

    /// Mutual TLS: each client needs a certificate that one of these CAs has signed, in PEM.
    ///
    /// Health checks over HTTP need none.
    #[arg(long, env = "STEADFAST_TLS_CLIENT_CA_FILE", value_name = "FILE")]
    #[arg(requires = "tls_cert_file")]
    tls_client_ca_file: Option<PathBuf>,

    /// Ports on which a client may come without a certificate, such as ui,metrics for browsers and Prometheus.
    #[arg(long, env = "STEADFAST_TLS_CLIENT_CERT_OPTIONAL", value_name = "PORTS")]
    #[arg(value_delimiter = ',', requires = "tls_client_ca_file")]
    tls_client_cert_optional: Vec<TlsPort>,
}

impl TlsFlags {
    /// `None` for a server without TLS.
    pub(crate) fn options(&self) -> Option<TlsOptions> {
        Some(TlsOptions {
            cert_file: self.tls_cert_file.clone()?,
            key_file: self.tls_key_file.clone()?,
            client_ca_file: self.tls_client_ca_file.clone(),
            client_cert_optional: self.tls_client_cert_optional.clone(),
        })
    }
}
