//! The trusted certificates, and whether a chain leads to one of them.

use std::path::{Path, PathBuf};

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime, alg_id};
use webpki::{
    CertRevocationList, EndEntityCert, ExpirationPolicy, KeyUsage, RevocationOptionsBuilder,
    VerifiedPath,
};

use crate::certificate::{Certificate, Purpose};
use crate::chain::{self, Rules};
use crate::refusal::{of_webpki, unusable};
use crate::signatures::algorithms;

const CONSTRAINED: &str = "its CA has name constraints, which need a certificate of version 3 with CA:FALSE and a permitted name";

/// Why there are no trusted certificates.
#[derive(Debug, thiserror::Error)]
pub enum NoCertificates {
    #[error("install the package ca-certificates, or name a file in PEM format with SSL_CERT_FILE")]
    InSystem,
    #[error("{0} has no certificate in PEM format")]
    InFile(PathBuf),
    #[error(transparent)]
    Unreadable(rustls_native_certs::Error),
}

/// Those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name, or else those of the system. Blocks while it reads.
///
/// # Errors
/// Why there are none.
pub fn system_certificates() -> Result<Vec<CertificateDer<'static>>, NoCertificates> {
    at_least_one(rustls_native_certs::load_native_certs(), NoCertificates::InSystem)
}

/// Blocks while it reads.
///
/// # Errors
/// Why there are none.
pub fn file_certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, NoCertificates> {
    let none = NoCertificates::InFile(file.into());
    at_least_one(rustls_native_certs::load_certs_from_paths(Some(file), None), none)
}

fn at_least_one(
    read: rustls_native_certs::CertificateResult,
    none: NoCertificates,
) -> Result<Vec<CertificateDer<'static>>, NoCertificates> {
    match read.certs.is_empty() {
        true => Err(read.errors.into_iter().next().map_or(none, NoCertificates::Unreadable)),
        false => Ok(read.certs),
    }
}

/// Each of them ends a chain, also if it has not signed itself.
#[derive(Debug)]
pub struct Authorities {
    certificates: Vec<CertificateDer<'static>>,
    /// Those that `webpki` can read.
    anchors: Vec<TrustAnchor<'static>>,
    /// For each anchor, the index of its certificate.
    origins: Vec<usize>,
    revoked: Vec<CertRevocationList<'static>>,
}

/// A chain that is trusted.
#[derive(Debug, Clone, Copy)]
pub struct Trusted {
    /// Whether one of its CAs limits the names below it.
    pub(crate) is_constrained: bool,
}

impl Authorities {
    pub fn new(certificates: Vec<CertificateDer<'static>>) -> Self {
        let anchors = certificates.iter().enumerate().filter_map(|(index, der)| {
            Some((webpki::anchor_from_trusted_cert(der).ok()?.to_owned(), index))
        });
        let (anchors, origins) = anchors.unzip();
        Self { certificates, anchors, origins, revoked: Vec::new() }
    }

    /// If there is any list, each CA of a chain needs a current one.
    #[must_use]
    pub fn with_revoked(self, revoked: Vec<CertRevocationList<'static>>) -> Self {
        Self { revoked, ..self }
    }

    /// `webpki` finds the chain of a usual certificate. What it refuses gets a second search, which takes neither name constraints
    /// nor lists of revoked certificates.
    ///
    /// # Errors
    /// Why the certificate is not trusted for this purpose.
    pub fn check(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        purpose: Purpose,
        now: UnixTime,
    ) -> Result<Trusted, CertificateError> {
        let rules = Rules { purpose, now };
        let error = match self.check_with_webpki(own, intermediates, rules) {
            Ok(trusted) => return Ok(trusted),
            Err(error) => error,
        };
        match chain::find(own, intermediates, &self.certificates, rules)? {
            _ if !self.revoked.is_empty() => Err(of_webpki(&error)),
            chain::Names::Constrained => Err(unusable(CONSTRAINED)),
            chain::Names::Free => Ok(Trusted { is_constrained: false }),
        }
    }

    pub(crate) fn are_on_p521(&self) -> bool {
        // The identifier follows its tag and its length.
        let is_on_p521 =
            |key: &[u8]| key.get(2..).is_some_and(|it| it.starts_with(alg_id::ECDSA_P521.as_ref()));
        self.anchors.iter().all(|anchor| is_on_p521(anchor.subject_public_key_info.as_ref()))
    }

    fn check_with_webpki(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        rules: Rules,
    ) -> Result<Trusted, webpki::Error> {
        let lists = Vec::from_iter(&self.revoked);
        let revocation = RevocationOptionsBuilder::new(&lists).ok();
        let revocation =
            revocation.map(|all| all.with_expiration_policy(ExpirationPolicy::Enforce).build());
        let usage = match rules.purpose {
            Purpose::Server => KeyUsage::server_auth(),
            Purpose::Client => KeyUsage::client_auth(),
        };
        // After a refusal, `webpki` looks for another path.
        let check = |path: &VerifiedPath<'_>| {
            self.check_path(path, rules).map_err(|_| webpki::Error::UnknownIssuer)
        };
        let (own, all) = (EndEntityCert::try_from(own)?, algorithms().all);
        let path = own.verify_for_usage(
            all,
            &self.anchors,
            intermediates,
            rules.now,
            usage,
            revocation,
            Some(&check),
        )?;
        let is_free = |ca: &webpki::Cert<'_>| {
            Certificate::parse(&ca.der()).is_ok_and(|ca| !ca.has_name_constraints())
        };
        let is_constrained = path.anchor().name_constraints.is_some()
            || !path.intermediate_certificates().all(is_free);
        Ok(Trusted { is_constrained })
    }

    /// `webpki` reads no `keyUsage`, and of a root only its name, its key and its name constraints. Its verdict stands for a
    /// certificate that only it can parse.
    fn check_path(&self, path: &VerifiedPath<'_>, rules: Rules) -> Result<(), CertificateError> {
        if let Ok(own) = Certificate::parse(&path.end_entity().der()) {
            rules.check_own(&own)?;
        }
        let mut below = 0;
        for der in path.intermediate_certificates().map(webpki::Cert::der) {
            below = match Certificate::parse(&der) {
                Ok(ca) => rules.check_intermediate(&ca, below)?,
                Err(_) => below + 1,
            };
        }
        // A renewed CA has an equal anchor.
        let index = self.anchors.iter().position(|anchor| std::ptr::eq(anchor, path.anchor()));
        let root =
            &self.certificates[self.origins[index.ok_or(CertificateError::UnknownIssuer)?]];
        Certificate::parse(root).map_or(Ok(()), |root| rules.check_root(&root, below))
    }
}
