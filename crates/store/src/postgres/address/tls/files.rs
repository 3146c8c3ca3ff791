//! Reads CAs, lists of revoked certificates, and the client certificate.

use std::fmt::{self, Display, Formatter};
use std::path::{Path, PathBuf};

use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use trust::public_key;
use webpki::{CertRevocationList, OwnedCertRevocationList};

const NO_SYSTEM_ROOTS: &str = "this system has no trusted CAs; install them (the package \
    ca-certificates), or name the database's CA with sslrootcert=FILE";
const ENCRYPTED: &str = "the server cannot use sslpassword; decrypt the key with \
    `openssl pkey -in KEY -out PLAIN`";
const KEY_TYPES: &str =
    "use a key with RSA of 2048 to 4096 bits, ECDSA on P-256 or P-384, or Ed25519";

/// The trusted CAs.
pub(super) struct Roots {
    pub(super) file: Option<PathBuf>,
    pub(super) has_system: bool,
    /// The parameter or variable that names them.
    pub(super) origin: String,
}

impl Roots {
    pub(super) fn read(&self) -> Result<Vec<CertificateDer<'static>>, String> {
        let own = self.file.as_deref().map(|file| sections(&self.origin, file, "certificate"));
        let mut all: Vec<CertificateDer<'static>> = own.transpose()?.unwrap_or_default();
        if self.has_system {
            all.extend(trust::system_certificates().unwrap_or_default());
        }
        if all.is_empty() { Err(NO_SYSTEM_ROOTS.to_owned()) } else { Ok(all) }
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
    pub(super) fn read(&self) -> Result<CertifiedKey, String> {
        let chain: Vec<CertificateDer<'static>> =
            sections("sslcert", &self.certificate, "certificate")?;
        let wrong = |words: &str| format!("sslkey: {}: {words}", self.key.display());
        let bytes = contents("sslkey", &self.key)?;
        if String::from_utf8_lossy(&bytes).contains("ENCRYPTED") {
            return Err(wrong(ENCRYPTED));
        }
        let key = PrivateKeyDer::from_pem_slice(&bytes).ok();
        let key = key.or_else(|| PrivateKeyDer::try_from(bytes).ok());
        let key =
            key.ok_or_else(|| wrong("it has no private key in PEM or DER that is not encrypted"))?;
        let key = any_supported_type(&key).map_err(|_| wrong(KEY_TYPES))?;
        // `rustls` would compare them too, but it cannot read a certificate of version 1.
        let certified = chain.first().and_then(|own| public_key(own).ok());
        if key
            .public_key()
            .zip(certified)
            .is_some_and(|(own, other)| own.as_ref() != other.as_ref())
        {
            return Err(wrong("it is not the key of the certificate in sslcert"));
        }
        Ok(CertifiedKey::new(chain, key))
    }
}

pub(super) fn revocation_lists(file: &Path) -> Result<Vec<CertRevocationList<'static>>, String> {
    let wrong = |words: String| format!("sslcrl: {}: {words}", file.display());
    let mut all: Vec<CertRevocationList<'static>> = Vec::new();
    for der in sections::<CertificateRevocationListDer<'static>>("sslcrl", file, "CRL")? {
        let list = OwnedCertRevocationList::from_der(&der).map_err(|error| {
            wrong(format!(
                "{error}; make a list of version 2, as `openssl ca -gencrl` does with crlnumber"
            ))
        })?;
        let list = CertRevocationList::from(list);
        // Only the first one would count.
        if all.iter().any(|other| other.issuer() == list.issuer()) {
            return Err(wrong("it has two lists of one CA; keep only the newest".to_owned()));
        }
        all.push(list);
    }
    Ok(all)
}

/// Without the byte order mark that editors on Windows write.
fn contents(parameter: &str, file: &Path) -> Result<Vec<u8>, String> {
    // Some drivers take the text of a certificate or a key in the place of its name.
    if file.to_string_lossy().contains("-----") {
        return Err(format!("{parameter} is the name of a file, and not its text"));
    }
    let bytes = std::fs::read(file);
    let bytes = bytes.map_err(|error| format!("{parameter}: {}: {error}", file.display()))?;
    Ok(bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes).to_vec())
}

/// There is at least one.
fn sections<T: PemObject>(parameter: &str, file: &Path, what: &str) -> Result<Vec<T>, String> {
    let bytes = contents(parameter, file)?;
    match T::pem_slice_iter(&bytes).collect::<Result<Vec<_>, _>>() {
        Ok(all) if !all.is_empty() => Ok(all),
        _ => Err(format!(
            "{parameter}: {} has no {what} in PEM, or a damaged one; openssl converts DER with -inform der",
            file.display()
        )),
    }
}
