//! Why the certificate of a database is refused, and what to do.

pub(super) const ODD_SIGNATURE: &str =
    "the server cannot check its CA's signature, as with SHA-1, or SHA-512 on P-256";

#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error(
        "no trusted CA has signed the database's certificate (UnknownIssuer); name its CA with \
         sslrootcert=FILE"
    )]
    UnknownIssuer,
    #[error(
        "the certificate of the database or of its CA has expired, or is not valid yet; renew it, \
         or correct the clock"
    )]
    OutOfDate,
    #[error(
        "the database's certificate is not valid for name {host}, but for [{}]; connect by such a \
         name (hostaddr may give its address), or add the host to the subjectAltName",
        .names.join(", ")
    )]
    OtherHost { host: String, names: Vec<String> },
    #[error("sslcrl says that the database's certificate is revoked; give the database a new one")]
    Revoked,
    #[error(
        "sslcrl needs a current list from each CA of the database's certificate; renew the file"
    )]
    NoRevocationList,
    #[error(
        "the database's certificate cannot be used ({0}); make one of version 3 with a key of RSA \
         (2048 bits or more), ECDSA or Ed25519: `openssl req -x509 -newkey rsa:2048 -nodes -sha256 \
         -subj /CN=HOST -addext subjectAltName=DNS:HOST -addext basicConstraints=CA:FALSE \
         -CA ca.crt -CAkey ca.key -keyout server.key -out server.crt`"
    )]
    Unusable(String),
}

impl Refusal {
    pub(super) fn unusable(cause: &str) -> Self {
        Self::Unusable(cause.to_owned())
    }
}

impl From<webpki::Error> for Refusal {
    fn from(error: webpki::Error) -> Self {
        use webpki::Error;
        match error {
            // Two CAs may have one name.
            Error::UnknownIssuer | Error::InvalidSignatureForPublicKey => Self::UnknownIssuer,
            Error::CertExpired { .. } | Error::CertNotValidYet { .. } => Self::OutOfDate,
            Error::CertRevoked => Self::Revoked,
            Error::UnknownRevocationStatus
            | Error::CrlExpired { .. }
            | Error::InvalidCrlSignatureForPublicKey => Self::NoRevocationList,
            Error::UnsupportedSignatureAlgorithmContext(_)
            | Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
                Self::unusable(ODD_SIGNATURE)
            }
            // The name of the error is followed by long lists of bytes.
            other => Self::unusable(other.to_string().split('(').next().unwrap_or_default()),
        }
    }
}

impl From<x509_cert::der::Error> for Refusal {
    fn from(error: x509_cert::der::Error) -> Self {
        Self::Unusable(error.to_string())
    }
}

/// The only kind of error whose text comes out of `rustls` as it went in.
impl From<Refusal> for rustls::Error {
    fn from(refusal: Refusal) -> Self {
        Self::General(refusal.to_string())
    }
}
