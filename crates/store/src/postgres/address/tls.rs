//! TLS to the database, with the checks that `sslmode` asks for (docs/operate/postgresql-url.md#tls).

mod error;
mod files;
mod refusal;
mod settings;

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::sign::SingleCertAndKey;
use rustls::{AlertDescription, SupportedProtocolVersion};
use tls_trust::{Authorities, HostCheck, Verifier};
use tokio_postgres_rustls::MakeRustlsConnect;

use self::error::TlsError;
use self::files::{Identity, Roots};

const NOTHING_IN_COMMON: &str = "the database needs TLS 1.2 or 1.3 within ssl_min_protocol_version \
    and ssl_max_protocol_version, a key with RSA, ECDSA or Ed25519 (not RSA-PSS), and its default \
    cipher and curve settings; a key on P-521 needs TLS 1.3";
const NO_BINDING: &str = "channel_binding=require needs scram-sha-256 in pg_hba.conf, and TLS with \
    a certificate that is signed with SHA-256 or SHA-384; a pooler such as PgBouncer may not offer it";

pub(super) struct TlsSettings {
    verify: Verify,
    roots: Roots,
    /// The lists of revoked certificates.
    revoked: Option<PathBuf>,
    identity: Option<Identity>,
    versions: Vec<&'static SupportedProtocolVersion>,
    sends_name: bool,
    /// Whether the handshake begins without a request of PostgreSQL's protocol.
    is_direct: bool,
    /// The parameter or variable that has chosen the mode.
    origin: String,
}

/// What must be right in the certificate of the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verify {
    Nothing,
    Issuer,
    IssuerAndHost,
}

impl TlsSettings {
    /// Reads the files. Each new connection does so, and so gets renewed certificates.
    pub(super) fn connector(&self) -> Result<MakeRustlsConnect, TlsError> {
        let verifier = match self.verify {
            Verify::Nothing => Verifier::Anybody,
            Verify::Issuer => Verifier::SignedBy(self.authorities()?, HostCheck::Off),
            Verify::IssuerAndHost => Verifier::SignedBy(self.authorities()?, HostCheck::AsPsql),
        };
        let config = verifier.into_config(&self.versions)?;
        let mut config = match self.identity.as_ref().map(|identity| (identity, identity.read())) {
            Some((_, Ok(key))) => {
                config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key)))
            }
            Some((identity, Err(error))) if !identity.is_optional => return Err(error),
            _ => config.with_no_client_auth(),
        };
        config.enable_sni = self.sends_name;
        if self.is_direct {
            config.alpn_protocols = vec![b"postgresql".to_vec()];
        }
        Ok(MakeRustlsConnect::new(config))
    }

    fn authorities(&self) -> Result<Authorities, TlsError> {
        let revoked = self.revoked.as_deref().map(files::revocation_lists).transpose()?;
        Ok(Authorities::new(self.roots.read()?).with_revoked(revoked.unwrap_or_default()))
    }

    /// Whether `sslmode=prefer` may go on without TLS. Who names a CA expects a check.
    pub(super) fn is_optional(&self) -> bool {
        self.verify == Verify::Nothing
    }

    /// The cause and what to do, if a connection has failed because of TLS. `text` describes the error.
    pub(super) fn explain(&self, error: &tokio_postgres::Error, text: &str) -> Option<String> {
        let advice = match cause(error) {
            Some(rustls::Error::InvalidCertificate(why)) if self.is_optional() => {
                return Some(refusal::explain(why));
            }
            Some(rustls::Error::InvalidCertificate(why)) => {
                return Some(format!("{}; {}", refusal::explain(why), self.roots));
            }
            Some(rustls::Error::AlertReceived(
                AlertDescription::HandshakeFailure
                | AlertDescription::InsufficientSecurity
                | AlertDescription::ProtocolVersion,
            ))
            | Some(rustls::Error::PeerIncompatible(_)) => NOTHING_IN_COMMON.to_owned(),
            Some(rustls::Error::AlertReceived(_)) => self.identity_advice(),
            _ if text.contains("client certificate") => self.identity_advice(),
            _ if text.ends_with("does not support TLS") => {
                format!("{} asks for TLS, so set ssl = on in the database", self.origin)
            }
            _ if text.ends_with("did not use channel binding") => NO_BINDING.to_owned(),
            _ if self.is_direct && text.contains("TLS handshake") => {
                "sslnegotiation=direct needs PostgreSQL 17 or newer with ssl = on".to_owned()
            }
            _ => return None,
        };
        Some(format!("{text}; {advice}"))
    }

    fn identity_advice(&self) -> String {
        let Some(identity) = &self.identity else {
            return "name a client certificate with sslcert and sslkey".to_owned();
        };
        match identity.read() {
            Err(error) => error.to_string(),
            Ok(_) => format!(
                "the client certificate {} must be valid, and signed by a CA in the database's \
                 ssl_ca_file; sslcertmode=disable sends none",
                identity.certificate.display()
            ),
        }
    }
}

fn cause(error: &tokio_postgres::Error) -> Option<&rustls::Error> {
    error.source()?.downcast_ref::<std::io::Error>()?.get_ref()?.downcast_ref()
}
