//! The server's certificate, and the CAs of its clients. They change while the server runs (docs/operate/tls.md).
//! `connections/handshake.rs` uses them.
//!
//! - [`files`]: reads and checks the files.
//! - [`certificate`]: the names and dates in a certificate.
//! - [`clients`]: checks a client's certificate.
//!
//! May use no other part of this crate.

mod certificate;
mod clients;
mod files;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use jiff::{SignedDuration, Timestamp};
use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

pub use self::certificate::Chain;
pub use self::certificate::Validity;
pub use self::files::first_to_end;
use self::files::{Files, Loaded};
pub use self::files::{TlsError, TlsOptions, TlsPort};

/// How often the server reads the files. It compares their contents, which works on each file system and through each link.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// New contents must stay the same for this long. Half a chain looks like a whole one.
const SETTLE: Duration = Duration::from_millis(200);
/// At the start, a certificate may begin this much later: it may be new, from a CA whose clock is ahead.
const CLOCKS_DIFFER: SignedDuration = SignedDuration::from_mins(5);

/// The certificates whose ends the operator must know.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateKind {
    /// The one that new connections get, or an intermediate that ends earlier.
    Server,
    /// The client CA that ends first.
    ClientCa,
}

impl CertificateKind {
    /// Its name in metrics and in the ids of alerts.
    pub fn label(self) -> &'static str {
        match self {
            Self::Server => "server",
            Self::ClientCa => "client_ca",
        }
    }
}

pub struct Tls {
    options: TlsOptions,
    current: ArcSwap<(Files, Loaded)>,
    reload: Notify,
}

impl Tls {
    /// Reads the files, and blocks meanwhile.
    ///
    /// # Errors
    /// If a file cannot be read or used, the key belongs to another certificate, or the certificate is not valid now.
    pub fn open(options: TlsOptions) -> Result<Arc<Self>, TlsError> {
        let files = Files::read(&options)?;
        let loaded = files.load(&options, Timestamp::now(), CLOCKS_DIFFER)?;
        let current = ArcSwap::from_pointee((files, loaded));
        Ok(Arc::new(Self { options, current, reload: Notify::new() }))
    }

    /// The settings for a new connection, and the client CAs that they trust.
    pub fn config(&self, port: TlsPort) -> (Arc<ServerConfig>, Arc<[CertificateDer<'static>]>) {
        let (_, loaded) = &**self.current.load();
        let config = if port == TlsPort::Grpc { &loaded.grpc } else { &loaded.http };
        (Arc::clone(config), Arc::clone(&loaded.client_cas))
    }

    pub fn requires_certificate(&self, port: TlsPort) -> bool {
        self.options.requires_certificate(port)
    }

    /// The dates of the certificate that new connections get, or of an intermediate that ends earlier.
    pub fn validity(&self) -> Validity {
        self.current.load().1.validity
    }

    pub fn validities(&self) -> Vec<(CertificateKind, Validity)> {
        let (_, loaded) = &**self.current.load();
        let client_ca = loaded
            .client_ca_validity(Timestamp::now())
            .map(|validity| (CertificateKind::ClientCa, validity));
        [(CertificateKind::Server, loaded.validity)].into_iter().chain(client_ca).collect()
    }

    /// `HOST:PORT` for a port of this server, with a host that the certificate names, if one fits.
    pub fn authority(&self, address: SocketAddr) -> String {
        match certificate::host(&self.current.load().1.certificate, address.ip()) {
            Some(host) => format!("{host}:{}", address.port()),
            None => address.to_string(),
        }
    }

    /// Makes [`Self::watch`] read the files now, and log what it finds.
    pub fn reload(&self) {
        self.reload.notify_one();
    }

    /// Follows the files. Never returns.
    pub async fn watch(self: Arc<Self>) {
        let (mut last_error, mut warned, mut warned_of_ca) = (None, None, None);
        loop {
            let current = self.current.load_full();
            let ((files, loaded), now) = (&*current, Timestamp::now());
            warn_of_the_end(
                "the TLS certificate",
                loaded.validity,
                &self.options.cert_file,
                &mut warned,
            );
            if let Some((validity, path)) =
                loaded.client_ca_validity(now).zip(self.options.client_ca_file.as_ref())
            {
                warn_of_the_end("a client CA", validity, path, &mut warned_of_ca);
            }
            // This leaves the CA out. If it was the last one, loading fails, and the handshakes refuse its clients.
            if loaded.next_ca_expiry.is_some_and(|time| time < now)
                && let Ok(loaded) = files.load(&self.options, now, CLOCKS_DIFFER)
            {
                self.current.store(Arc::new((files.clone(), loaded)));
            }
            let is_asked = timeout(CHECK_EVERY, self.reload.notified()).await.is_ok();
            let error = self.renew(is_asked).await.err();
            if let Some(error) = &error
                && (is_asked || last_error.as_ref() != Some(error))
            {
                tracing::warn!("{error}; the server keeps the certificates that it has");
            }
            last_error = error;
        }
    }

    /// Takes the files if they have changed, or if `always`. Files that cannot be used are tried again at each check,
    /// because a certificate may become valid.
    async fn renew(self: &Arc<Self>, always: bool) -> Result<(), TlsError> {
        let Some(files) = self.read().await? else { return Ok(()) };
        let current = self.current.load_full();
        if files != current.0 {
            sleep(SETTLE).await;
            if self.read().await?.as_ref() != Some(&files) {
                return Ok(());
            }
        } else if !always {
            return Ok(());
        }
        let loaded = files.reload(&self.options, Timestamp::now(), &current.1)?;
        let expires = loaded.validity.until;
        self.current.store(Arc::new((files, loaded)));
        tracing::info!(%expires, "the TLS files are reloaded");
        Ok(())
    }

    /// Reads on another thread, because a network disk may hang. `None` if the runtime ends.
    async fn read(self: &Arc<Self>) -> Result<Option<Files>, TlsError> {
        let tls = Arc::clone(self);
        tokio::task::spawn_blocking(move || Files::read(&tls.options)).await.ok().transpose()
    }
}

/// Logs once that a certificate ends soon, and once that it has ended.
fn warn_of_the_end(
    what: &str,
    validity: Validity,
    file: &Path,
    warned: &mut Option<(Timestamp, bool)>,
) {
    let now = Timestamp::now();
    let (until, has_ended) = (validity.until, validity.until < now);
    if !validity.ends_soon(now) || warned.replace((until, has_ended)) == Some((until, has_ended)) {
        return;
    }
    let file = file.display();
    if has_ended {
        tracing::error!("{what} expired at {until}; replace {file}");
    } else {
        tracing::warn!("{what} expires at {until}; replace {file}");
    }
}

/// The URL of an HTTP port of this server, without a path.
pub fn origin(tls: Option<&Tls>, address: SocketAddr) -> String {
    match tls {
        Some(tls) => format!("https://{}", tls.authority(address)),
        None => format!("http://{address}"),
    }
}
