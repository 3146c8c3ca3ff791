//! Reads CAs, lists of revoked certificates, and the client certificate.

use std::fmt::{self, Display, Formatter};
use std::path::{Path, PathBuf};

use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use tls_trust::public_key;
use webpki::{CertRevocationList, OwnedCertRevocationList};

use super::error::TlsError;

/// The trusted CAs.
pub(super) struct Roots {
    pub(super) file: Option<PathBuf>,
    pub(super) has_system: bool,
    /// The parameter or variable that names them.
    pub(super) origin: String,
}

impl Roots {
    pub(super) fn read(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let own = self.file.as_deref().map(|file| sections(&self.origin, file, "certificate"));
        let mut all: Vec<CertificateDer<'static>> = own.transpose()?.unwrap_or_default();
        if self.has_system {
            all.extend(tls_trust::system_certificates().unwrap_or_default());
        }
        if all.is_empty() { Err(TlsError::NoSystemRoots) } else { Ok(all) }
    }
}

impl Display for Roots {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let file = self.file.iter().map(|file| format!("{} ({})", file.display(), self.origin));
        let all: Vec<_> = file.chain(self.has_system.then(|| "the system".to_owned())).collect();
        write!(formatter, "the trusted CAs are those of {}", all.join(" and "))
    }
}

/// The certificate with which this server signs in, and its key.
pub(super) struct Identity {
    pub(super) certificate: PathBuf,
    pub(super) key: PathBuf,
    /// The URL does not name it, so it may be meant for another database. If it cannot be read, the server sends none.
    pub(super) is_optional: bool,
}

impl Identity {
    pub(super) fn read(&self) -> Result<CertifiedKey, TlsError> {
        let chain: Vec<CertificateDer<'static>> =
            sections("sslcert", &self.certificate, "certificate")?;
        let bytes = contents("sslkey", &self.key)?;
        if String::from_utf8_lossy(&bytes).contains("ENCRYPTED") {
            return Err(TlsError::EncryptedKey(self.key.clone()));
        }
        let key = PrivateKeyDer::from_pem_slice(&bytes).ok();
        let key = key.or_else(|| PrivateKeyDer::try_from(bytes).ok());
        let key = key.ok_or_else(|| TlsError::NoKey(self.key.clone()))?;
        let key =
            any_supported_type(&key).map_err(|_| TlsError::UnsupportedKey(self.key.clone()))?;
        // `rustls` would compare them too, but it cannot read a certificate of version 1.
        let certified = chain.first().and_then(|own| public_key(own).ok());
        if key
            .public_key()
            .zip(certified)
            .is_some_and(|(own, other)| own.as_ref() != other.as_ref())
        {
            return Err(TlsError::OtherKey(self.key.clone()));
        }
        Ok(CertifiedKey::new(chain, key))
    }
}

pub(super) fn revocation_lists(file: &Path) -> Result<Vec<CertRevocationList<'static>>, TlsError> {
    let mut all: Vec<CertRevocationList<'static>> = Vec::new();
    for der in sections::<CertificateRevocationListDer<'static>>("sslcrl", file, "CRL")? {
        let list = OwnedCertRevocationList::from_der(&der)
            .map_err(|cause| TlsError::InvalidRevocationList { file: file.into(), cause })?;
        let list = CertRevocationList::from(list);
        // Only the first one would count.
        if all.iter().any(|other| other.issuer() == list.issuer()) {
            return Err(TlsError::TwoRevocationLists(file.into()));
        }
        all.push(list);
    }
    Ok(all)
}

/// Without the byte order mark that editors on Windows write.
fn contents(parameter: &str, file: &Path) -> Result<Vec<u8>, TlsError> {
    // Some drivers take the text of a certificate or a key in the place of its name.
    if file.to_string_lossy().contains("-----") {
        return Err(TlsError::TextForName { parameter: parameter.into() });
    }
    let unreadable =
        |cause| TlsError::Unreadable { parameter: parameter.into(), file: file.into(), cause };
    let bytes = std::fs::read(file).map_err(unreadable)?;
    Ok(bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes).to_vec())
}

/// There is at least one.
fn sections<T: PemObject>(
    parameter: &str,
    file: &Path,
    what: &'static str,
) -> Result<Vec<T>, TlsError> {
    let bytes = contents(parameter, file)?;
    match T::pem_slice_iter(&bytes).collect::<Result<Vec<_>, _>>() {
        Ok(all) if !all.is_empty() => Ok(all),
        _ => Err(TlsError::NoPem { parameter: parameter.into(), file: file.into(), what }),
    }
}
