//! Checks the certificate of a client. Both `rustls` and OpenSSL's rules must accept it.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use tls_trust::{Authorities, Purpose};

/// `webpki` tries up to 200,000 paths through them before it checks a signature, so a stranger could use seconds of CPU in one
/// handshake. Five intermediates form a few hundred paths at most.
const INTERMEDIATES_MAX: usize = 5;

#[derive(Debug)]
pub(super) struct ClientVerifier {
    pub(super) of_rustls: Arc<dyn ClientCertVerifier>,
    pub(super) authorities: Authorities,
}

impl ClientCertVerifier for ClientVerifier {
    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if intermediates.len() > INTERMEDIATES_MAX {
            return Err(Error::General(format!(
                "the client has sent more than {INTERMEDIATES_MAX} certificates besides its own"
            )));
        }
        let verified = self.of_rustls.verify_client_cert(end_entity, intermediates, now)?;
        self.authorities.check(end_entity, intermediates, Purpose::Client, now)?;
        Ok(verified)
    }

    fn client_auth_mandatory(&self) -> bool {
        self.of_rustls.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.of_rustls.root_hint_subjects()
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.of_rustls.verify_tls12_signature(message, cert, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.of_rustls.verify_tls13_signature(message, cert, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.of_rustls.supported_verify_schemes()
    }
}
