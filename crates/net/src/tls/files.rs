//! The files of TLS, and the settings of rustls that follow from them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{RootCertStore, ServerConfig};
use tls_trust::Authorities;

use super::certificate::Validity;
use super::clients::ClientVerifier;

const CERT: &str = "--tls-cert-file";
const KEY: &str = "--tls-key-file";
const CLIENT_CA: &str = "--tls-client-ca-file";

/// TLS for all ports of a server (docs/operate/tls.md). The server reads the files again when they change.
#[derive(Debug, Clone)]
pub struct TlsOptions {
    /// The server's certificate and then its intermediates, in PEM.
    pub cert_file: PathBuf,
    /// Its private key, in PEM and without a passphrase.
    pub key_file: PathBuf,
    /// The CAs of clients, in PEM. With it, each client needs a certificate that one of them has signed.
    pub client_ca_file: Option<PathBuf>,
    /// The ports on which a client may come without a certificate all the same.
    pub client_cert_optional: Vec<TlsPort>,
}

/// One of a server's ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum TlsPort {
    Grpc,
    Http,
    Ui,
    Metrics,
}

impl TlsOptions {
    pub(super) fn requires_certificate(&self, port: TlsPort) -> bool {
        self.client_ca_file.is_some() && !self.client_cert_optional.contains(&port)
    }
}

/// Why a file cannot be used. The text never has any of its content.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{flag}: {} {problem}", path.display())]
pub struct TlsError {
    flag: &'static str,
    path: PathBuf,
    problem: String,
}

#[derive(Clone, PartialEq, Eq)]
struct File {
    flag: &'static str,
    path: PathBuf,
    content: Vec<u8>,
}

impl File {
    fn read(flag: &'static str, path: &Path) -> Result<Self, TlsError> {
        let file = Self { flag, path: path.to_owned(), content: Vec::new() };
        match base::text_file::read_bytes(path) {
            Ok(content) => Ok(Self { content, ..file }),
            Err(error) => Err(file.error(format!("cannot be read: {error}"))),
        }
    }

    fn error(&self, problem: impl Into<String>) -> TlsError {
        TlsError { flag: self.flag, path: self.path.clone(), problem: problem.into() }
    }

    /// At least one.
    fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        match CertificateDer::pem_slice_iter(&self.content).collect::<Result<Vec<_>, _>>() {
            Ok(all) if all.is_empty() => Err(self.error("has no certificate in PEM format")),
            Ok(all) => Ok(all),
            Err(_) => Err(self.error("has a certificate that is cut off or damaged")),
        }
    }
}

/// The contents of the files at one time.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Files {
    cert: File,
    key: File,
    client_ca: Option<File>,
}

/// What the server uses for handshakes.
pub(super) struct Loaded {
    pub(super) certificate: CertificateDer<'static>,
    /// Of the certificate in the server's chain that ends first.
    pub(super) validity: Validity,
    /// Of all client CAs in the file, sorted by their ends.
    client_ca_validities: Vec<Validity>,
    /// When the first of the trusted client CAs expires.
    pub(super) next_ca_expiry: Option<Timestamp>,
    pub(super) grpc: Arc<ServerConfig>,
    pub(super) http: Arc<ServerConfig>,
    pub(super) client_cas: Arc<[CertificateDer<'static>]>,
}

impl Loaded {
    /// Of the client CA that ends first. An expired one counts for a week, so that the alert does not end when its clients begin
    /// to fail. Bundles of CAs often have some that expired long ago.
    pub(super) fn client_ca_validity(&self, now: Timestamp) -> Option<Validity> {
        const WEEK: SignedDuration = SignedDuration::from_hours(7 * 24);
        self.client_ca_validities.iter().copied().find(|it| now.duration_since(it.until) < WEEK)
    }
}

/// Among the certificates that have not expired before `now`.
pub fn first_to_end(all: &[CertificateDer<'_>], now: Timestamp) -> Option<Validity> {
    let all = all.iter().filter_map(|certificate| Validity::of(certificate));
    all.filter(|it| it.until >= now).min_by_key(|it| it.until)
}

impl Files {
    /// Blocks while it reads.
    pub(super) fn read(options: &TlsOptions) -> Result<Self, TlsError> {
        let client_ca = options.client_ca_file.as_deref();
        Ok(Self {
            cert: File::read(CERT, &options.cert_file)?,
            key: File::read(KEY, &options.key_file)?,
            client_ca: client_ca.map(|path| File::read(CLIENT_CA, path)).transpose()?,
        })
    }

    /// Checks that the files fit together, and that the certificate is valid `now` or begins within `early`.
    pub(super) fn load(
        &self,
        options: &TlsOptions,
        now: Timestamp,
        early: SignedDuration,
    ) -> Result<Loaded, TlsError> {
        let chain = self.cert.certificates()?;
        let certificate = chain[0].clone();
        let validity = Validity::of(&certificate);
        let validity = validity.ok_or_else(|| self.cert.error("has no X.509 certificate"))?;
        let Validity { from, until } = validity;
        if until < now {
            return Err(self.cert.error(format!("has a certificate that expired at {until}")));
        }
        if from.duration_since(now) > early {
            let problem = format!("has a certificate that is not valid before {from}");
            return Err(self.cert.error(problem));
        }
        // Some CAs add an expired cross-signature above the issuer, which clients do not need.
        let issuer = chain.get(1).and_then(|issuer| Validity::of(issuer));
        let others = issuer.into_iter().chain(first_to_end(&chain, now));
        let validity =
            others.filter(|it| it.until < until).min_by_key(|it| it.until).unwrap_or(validity);
        let key = Arc::new(self.certified(chain)?);
        let required = options.requires_certificate(TlsPort::Grpc);
        let grpc = self.config(&key, b"h2", self.verifier(required)?)?;
        // HTTP refuses a client without a certificate after the handshake: probes pass, and people read why.
        let http = self.config(&key, b"http/1.1", self.verifier(false)?)?;
        let client_cas = self.client_ca.as_ref().map(File::certificates).transpose()?;
        let client_cas: Arc<[_]> = client_cas.unwrap_or_default().into();
        let mut client_ca_validities =
            Vec::from_iter(client_cas.iter().filter_map(|ca| Validity::of(ca)));
        client_ca_validities.sort_by_key(|validity| validity.until);
        let next_ca_expiry = client_ca_validities.iter().map(|it| it.until).find(|it| *it >= now);
        Ok(Loaded {
            certificate,
            validity,
            client_ca_validities,
            next_ca_expiry,
            grpc,
            http,
            client_cas,
        })
    }

    /// As [`Self::load`], for files that are to replace those of `before`.
    pub(super) fn reload(
        &self,
        options: &TlsOptions,
        now: Timestamp,
        before: &Loaded,
    ) -> Result<Loaded, TlsError> {
        let loaded = self.load(options, now, SignedDuration::ZERO)?;
        // The server starts with an expired issuer, because some clients know another path to the root. A running server does not
        // replace a valid chain by such a one.
        let until = loaded.validity.until;
        if until < now && before.validity.until >= now {
            return Err(self.cert.error(format!("has an issuer that expired at {until}")));
        }
        Ok(loaded)
    }

    fn certified(&self, chain: Vec<CertificateDer<'static>>) -> Result<CertifiedKey, TlsError> {
        let key = PrivateKeyDer::from_pem_slice(&self.key.content).map_err(|_| {
            self.key.error("has no complete private key in PEM format without a passphrase")
        })?;
        let key = rustls::crypto::ring::sign::any_supported_type(&key).map_err(|_| {
            self.key.error("has no key of RSA (2048 to 4096 bits), P-256, P-384 or Ed25519")
        })?;
        let certified = CertifiedKey::new(chain, key);
        match certified.keys_match() {
            Ok(()) => Ok(certified),
            Err(rustls::Error::InconsistentKeys(_)) => Err(self.key.error(format!(
                "is not the key of the first certificate in {}",
                self.cert.path.display()
            ))),
            Err(error) => Err(self.cert.error(format!(
                "has no certificate of X.509 version 3 that TLS can use ({error})"
            ))),
        }
    }

    fn verifier(
        &self,
        requires_certificate: bool,
    ) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
        let Some(file) = &self.client_ca else { return Ok(WebPkiClientVerifier::no_client_auth()) };
        let unusable = |error: &dyn std::error::Error| {
            file.error(format!("has a certificate that cannot be a CA ({error})"))
        };
        let mut roots = RootCertStore::empty();
        for authority in file.certificates()? {
            // `webpki` ignores the dates of a root. Go and OpenSSL do not, and operators rely on that.
            if Validity::of(&authority).is_none_or(|it| it.until >= Timestamp::now()) {
                roots.add(authority).map_err(|error| unusable(&error))?;
            }
        }
        if roots.is_empty() {
            return Err(file.error("has only CAs that have expired"));
        }
        let builder = WebPkiClientVerifier::builder_with_provider(
            roots.into(),
            tls_trust::crypto_provider().into(),
        );
        let builder = if requires_certificate { builder } else { builder.allow_unauthenticated() };
        let of_rustls = builder.build().map_err(|error| unusable(&error))?;
        Ok(Arc::new(ClientVerifier {
            of_rustls,
            authorities: Authorities::new(file.certificates()?),
        }))
    }

    fn config(
        &self,
        key: &Arc<CertifiedKey>,
        protocol: &[u8],
        verifier: Arc<dyn ClientCertVerifier>,
    ) -> Result<Arc<ServerConfig>, TlsError> {
        let mut config = ServerConfig::builder_with_provider(tls_trust::crypto_provider().into())
            .with_safe_default_protocol_versions()
            .map_err(|error| self.cert.error(format!("cannot be used: {error}")))?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(key))));
        config.alpn_protocols = vec![protocol.to_vec()];
        // A client that resumes a session shows no certificate, so it could go on after its certificate has expired.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(Arc::new(config))
    }
}
