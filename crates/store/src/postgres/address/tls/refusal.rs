//! Why the certificate of a database is refused, and what to do.

use rustls::CertificateError;

pub(super) fn explain(refusal: &CertificateError) -> String {
    match refusal {
        CertificateError::UnknownIssuer => {
            "no trusted CA has signed the database's certificate (UnknownIssuer); name its CA with sslrootcert=FILE".to_owned()
        }
        CertificateError::ExpiredContext { .. } | CertificateError::NotValidYetContext { .. } => {
            "the certificate of the database or of its CA has expired, or is not valid yet; renew it, or correct the clock".to_owned()
        }
        CertificateError::NotValidForNameContext { expected, presented } => format!(
            "the database's certificate is not valid for name {}, but for [{}]; connect by such a \
             name (hostaddr may give its address), or add the host to the subjectAltName",
            expected.to_str(),
            presented.join(", ")
        ),
        CertificateError::Revoked => {
            "sslcrl says that the database's certificate is revoked; give the database a new one".to_owned()
        }
        CertificateError::UnknownRevocationStatus => {
            "sslcrl needs a current list from each CA of the database's certificate; renew the file".to_owned()
        }
        CertificateError::Other(cause) => format!(
            "the database's certificate cannot be used ({cause}); make one of version 3 with a key of RSA \
             (2048 bits or more), ECDSA or Ed25519: `openssl req -x509 -newkey rsa:2048 -nodes -sha256 \
             -subj /CN=HOST -addext subjectAltName=DNS:HOST -addext basicConstraints=CA:FALSE \
             -CA ca.crt -CAkey ca.key -keyout server.key -out server.crt`"
        ),
        other => format!("the database's certificate is refused: {other}"),
    }
}
