//! Why a certificate is refused, in the terms of `rustls`.

use std::sync::Arc;

use rustls::{CertificateError, OtherError};

pub(crate) const ODD_SIGNATURE: &str =
    "its CA's signature cannot be checked, as with SHA-1, or SHA-512 on P-256";

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Unusable(String);

/// For a cause that `rustls` has no name for.
pub(crate) fn unusable(cause: impl ToString) -> CertificateError {
    CertificateError::Other(OtherError(Arc::new(Unusable(cause.to_string()))))
}

pub(crate) fn of_webpki(error: &webpki::Error) -> CertificateError {
    use webpki::Error;
    match error {
        // Two CAs may have one name.
        Error::UnknownIssuer | Error::InvalidSignatureForPublicKey => {
            CertificateError::UnknownIssuer
        }
        Error::CertRevoked => CertificateError::Revoked,
        Error::UnknownRevocationStatus
        | Error::CrlExpired { .. }
        | Error::InvalidCrlSignatureForPublicKey => CertificateError::UnknownRevocationStatus,
        // The name of the error is followed by long lists of bytes.
        other => unusable(other.to_string().split('(').next().unwrap_or_default()),
    }
}
