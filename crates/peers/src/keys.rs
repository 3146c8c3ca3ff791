//! Mutual TLS between nodes, with raw public keys (RFC 7250).
//!
//! Each node makes a key when it starts, and publishes the public part in the store. Only members can write there. So nodes
//! need no certificates, nothing expires, and the key of a node that is gone is worth nothing.

use std::sync::Arc;

use bytes::Bytes;
use ring::rand::SystemRandom;
use ring::signature::Ed25519KeyPair;
use rustls::client::AlwaysResolvesClientRawPublicKeys;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{
    CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{AlwaysResolvesServerRawPublicKeys, NoServerSessionStorage};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
};

/// This node's key.
pub(crate) struct Key {
    /// As a DER `SubjectPublicKeyInfo`.
    pub(crate) public: Bytes,
    own: Arc<CertifiedKey>,
    provider: Arc<CryptoProvider>,
}

impl Key {
    /// # Errors
    /// The operating system gives no random numbers.
    pub(crate) fn generate() -> Result<Self, Error> {
        let provider = Arc::new(tls_trust::crypto_provider());
        let pair = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new());
        let pair = pair.map_err(|_| Error::FailedToGetRandomBytes)?;
        let private = PrivatePkcs8KeyDer::from(pair.as_ref().to_vec());
        let signer = provider.key_provider.load_private_key(private.into())?;
        let public = signer.public_key().ok_or(Error::NoCertificatesPresented)?.to_vec();
        let own = Arc::new(CertifiedKey::new(vec![public.clone().into()], signer));
        Ok(Self { public: public.into(), own, provider })
    }

    /// Accepts each client that has the private part of the key that it shows. The caller must check whose key that is.
    pub(crate) fn server_config(&self) -> Result<ServerConfig, Error> {
        let mut config = ServerConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(self.verifier(None))
            .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(Arc::clone(
                &self.own,
            ))));
        // A client that resumes a session shows no key.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(config)
    }

    /// Accepts only the server with this public key.
    pub(crate) fn client_config(&self, server: Bytes) -> Result<ClientConfig, Error> {
        Ok(ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_protocol_versions(&[&TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(self.verifier(Some(server)))
            .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(
                Arc::clone(&self.own),
            ))))
    }

    fn verifier(&self, expected: Option<Bytes>) -> Arc<Verifier> {
        Arc::new(Verifier { expected, provider: Arc::clone(&self.provider) })
    }
}

#[derive(Debug)]
struct Verifier {
    /// The key of the server. `None` for clients.
    expected: Option<Bytes>,
    provider: Arc<CryptoProvider>,
}

type Verified = Result<HandshakeSignatureValid, Error>;

impl Verifier {
    fn verify(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Verified {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature_with_raw_key(
            message,
            &SubjectPublicKeyInfoDer::from(&**key),
            signature,
            algorithms,
        )
    }
}

fn only_tls13() -> Verified {
    Err(Error::General("nodes only speak TLS 1.3".to_owned()))
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.expected.as_deref() == Some(key) {
            true => Ok(ServerCertVerified::assertion()),
            false => Err(Error::General("another node listens there".to_owned())),
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Verified {
        only_tls13()
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Verified {
        self.verify(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Verified {
        only_tls13()
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Verified {
        self.verify(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}
