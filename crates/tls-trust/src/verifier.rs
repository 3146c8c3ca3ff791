//! Checks the server in the handshake of a client.

use std::sync::Arc;

use rustls::client::WantsClientCert;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    ClientConfig, ConfigBuilder, DigitallySignedStruct, SignatureScheme, SupportedProtocolVersion,
};

use crate::authorities::Authorities;
use crate::certificate::{Purpose, public_key};
use crate::host::HostCheck;
use crate::refusal::unusable;
use crate::signatures::{algorithms, crypto_provider, is_signed};

const NO_PROOF: &str = "the signature of the handshake is wrong, or its key is too short";

/// Which servers a client accepts.
#[derive(Debug)]
pub enum Verifier {
    /// The connection is encrypted, but the client does not know with whom it speaks.
    Anybody,
    SignedBy(Authorities, HostCheck),
}

impl Verifier {
    /// Begins the settings of a client with this check.
    ///
    /// # Errors
    /// There is no version.
    pub fn into_config(
        self,
        versions: &[&'static SupportedProtocolVersion],
    ) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, rustls::Error> {
        let provider = Arc::new(crypto_provider());
        let builder =
            ClientConfig::builder_with_provider(provider).with_protocol_versions(versions)?;
        Ok(builder.dangerous().with_custom_certificate_verifier(Arc::new(self)))
    }
}

/// Each server must prove that it has the key of its certificate. PostgreSQL's channel binding relies on that.
impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Self::SignedBy(authorities, hosts) = self {
            let chain = authorities.check(certificate, intermediates, Purpose::Server, now)?;
            hosts.check(certificate, chain, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let key = public_key(certificate).map_err(unusable)?;
        let schemes = algorithms().mapping.iter().filter(|(scheme, _)| *scheme == signature.scheme);
        let possible = schemes.flat_map(|(_, all)| all.iter().copied());
        match is_signed(&key, possible, message, signature.signature()) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(unusable(NO_PROOF).into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let key = public_key(certificate).map_err(unusable)?;
        verify_tls13_signature_with_raw_key(message, &key, signature, &algorithms())
            .map_err(|_| unusable(NO_PROOF).into())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = algorithms().supported_schemes();
        // In TLS 1.2, this one names only the hash. A web server may prefer it for a key on P-256, which `ring` cannot check.
        if matches!(self, Self::SignedBy(trusted, HostCheck::AsCurl) if !trusted.are_on_p521()) {
            schemes.retain(|scheme| *scheme != SignatureScheme::ECDSA_NISTP521_SHA512);
        }
        schemes
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use rustls::crypto::ring::sign::any_supported_type;
    use rustls::pki_types::PrivateKeyDer;
    use rustls::pki_types::pem::PemObject as _;
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::version::{TLS12, TLS13};
    use rustls::{ClientConnection, ServerConfig, ServerConnection};

    use super::*;

    fn self_signed() -> Vec<u8> {
        let line =
            "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=db -keyout -";
        Command::new("openssl").args(line.split(' ')).output().unwrap().stdout
    }

    fn handshake(client: ClientConfig, server: ServerConfig) -> Result<(), rustls::Error> {
        let mut client = ClientConnection::new(Arc::new(client), "db".try_into().unwrap())?;
        let mut server = ServerConnection::new(Arc::new(server))?;
        while client.is_handshaking() {
            let mut bytes = Vec::new();
            client.write_tls(&mut bytes).unwrap();
            server.read_tls(&mut &bytes[..]).unwrap();
            server.process_new_packets().unwrap();
            bytes.clear();
            server.write_tls(&mut bytes).unwrap();
            client.read_tls(&mut &bytes[..]).unwrap();
            client.process_new_packets()?;
        }
        Ok(())
    }

    #[test]
    #[ignore = "needs openssl"]
    fn without_checks_the_server_must_still_have_the_key_of_its_certificate() {
        let (own, other) = (self_signed(), self_signed());
        let provider = Arc::new(crypto_provider());
        for (version, key) in [(&TLS12, &own), (&TLS13, &own), (&TLS12, &other), (&TLS13, &other)] {
            let signer = any_supported_type(&PrivateKeyDer::from_pem_slice(key).unwrap()).unwrap();
            let shown =
                CertifiedKey::new(vec![CertificateDer::from_pem_slice(&own).unwrap()], signer);
            let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&[version])
                .unwrap()
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(shown)));
            let client = Verifier::Anybody.into_config(&[version]).unwrap().with_no_client_auth();
            let ended = handshake(client, server).map_err(|it| it.to_string().contains(NO_PROOF));
            assert_eq!(ended, if key == &own { Ok(()) } else { Err(true) }, "{version:?}");
        }
    }
}
