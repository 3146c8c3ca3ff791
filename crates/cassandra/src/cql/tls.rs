//! TLS to the hosts, and the files that the URL names.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tls_trust::{Authorities, HostCheck, Verifier, system_certificates};

use crate::address::{CassandraAddress, SslMode};
use crate::error::{CassandraError, unavailable};

/// Reads a text file, also as Windows saves it.
pub(super) fn read<T, E: Display>(
    parameter: &'static str,
    path: &Path,
    parse: impl FnOnce(&[u8]) -> Result<T, E>,
) -> Result<T, CassandraError> {
    let failed = |cause: &dyn Display| CassandraError::File {
        parameter,
        path: path.into(),
        cause: cause.to_string(),
    };
    let saved = std::fs::read(path).map_err(|error| failed(&error))?;
    parse(&text::typed::utf8(&saved).map_err(|error| failed(&error))?)
        .map_err(|error| failed(&error))
}

fn certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, &'static str> {
    let all: Result<Vec<_>, pem::Error> = CertificateDer::pem_slice_iter(bytes).collect();
    all.ok().filter(|all| !all.is_empty()).ok_or("it has no certificates in PEM format")
}

fn authorities(address: &CassandraAddress) -> Result<Authorities, CassandraError> {
    Ok(Authorities::new(match &address.ssl_root_cert {
        Some(file) => read("sslrootcert", file, certificates)?,
        None => system_certificates().map_err(unavailable)?,
    }))
}

/// Who names a certificate expects TLS, and who names a CA expects a check.
pub(super) fn config(
    address: &CassandraAddress,
) -> Result<Option<Arc<ClientConfig>>, CassandraError> {
    let has_files = address.ssl_root_cert.is_some() || address.ssl_cert.is_some();
    let verifier = match address.ssl_mode.or(has_files.then_some(SslMode::VerifyFull)) {
        None | Some(SslMode::Disable) => return Ok(None),
        Some(SslMode::Require) if address.ssl_root_cert.is_none() => Verifier::Anybody,
        Some(SslMode::Require | SslMode::VerifyCa) => {
            Verifier::SignedBy(authorities(address)?, HostCheck::Off)
        }
        Some(SslMode::VerifyFull) => Verifier::SignedBy(authorities(address)?, HostCheck::AsPsql),
    };
    let config = verifier.into_config(rustls::DEFAULT_VERSIONS).map_err(unavailable)?;
    let Some((certificate, key)) = address.ssl_cert.as_ref().zip(address.ssl_key.as_ref()) else {
        return Ok(Some(Arc::new(config.with_no_client_auth())));
    };
    let chain = read("sslcert", certificate, certificates)?;
    let with_identity = |bytes: &[u8]| {
        let key = PrivateKeyDer::from_pem_slice(bytes)
            .map_err(|_| "it has no unencrypted key in PEM format".to_owned())?;
        config.with_client_auth_cert(chain, key).map_err(|error| error.to_string())
    };
    Ok(Some(Arc::new(read("sslkey", key, with_identity)?)))
}
