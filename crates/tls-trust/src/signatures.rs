//! The signatures that can be checked: those of `ring`, and ECDSA on P-521.

use std::sync::LazyLock;

use p521::ecdsa::signature::hazmat::PrehashVerifier as _;
use p521::ecdsa::{Signature, VerifyingKey};
use ring::digest::{self, SHA256, SHA384, SHA512};
use rustls::SignatureScheme;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer,
    alg_id,
};
use webpki::RawPublicKeyEntity;

pub(crate) type Algorithm = &'static dyn SignatureVerificationAlgorithm;

/// The first is that of the handshake.
static ON_P521: [Algorithm; 3] = [
    &P521(&SHA512, alg_id::ECDSA_SHA512),
    &P521(&SHA384, alg_id::ECDSA_SHA384),
    &P521(&SHA256, alg_id::ECDSA_SHA256),
];

static ALL: LazyLock<Vec<Algorithm>> = LazyLock::new(|| [of_ring().all, &ON_P521[..]].concat());

static SCHEMES: LazyLock<Vec<(SignatureScheme, &'static [Algorithm])>> = LazyLock::new(|| {
    let mut schemes = of_ring().mapping.to_vec();
    // Last, because in TLS 1.2 it names only the hash, and a server might choose it for a key on another curve.
    schemes.push((SignatureScheme::ECDSA_NISTP521_SHA512, &ON_P521[..1]));
    schemes
});

/// The cryptography of every TLS connection. `ring` has no post-quantum key exchange, but the provider that has one, `aws-lc-rs`,
/// would add a large C library to each build.
#[expect(deprecated, reason = "rustls deprecates it for the lack of that key exchange")]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

fn of_ring() -> WebPkiSupportedAlgorithms {
    crypto_provider().signature_verification_algorithms
}

pub(crate) fn algorithms() -> WebPkiSupportedAlgorithms {
    WebPkiSupportedAlgorithms { all: ALL.as_slice(), mapping: SCHEMES.as_slice() }
}

/// Whether the owner of the key has signed the message with one of these algorithms.
pub(crate) fn is_signed(
    key: &SubjectPublicKeyInfoDer<'_>,
    mut algorithms: impl Iterator<Item = Algorithm>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let Ok(key) = RawPublicKeyEntity::try_from(key) else { return false };
    algorithms.any(|algorithm| key.verify_signature(algorithm, message, signature).is_ok())
}

/// ECDSA on P-521 with a hash, and the identifier of such signatures.
#[derive(Debug)]
struct P521(&'static digest::Algorithm, AlgorithmIdentifier);

impl SignatureVerificationAlgorithm for P521 {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let key = VerifyingKey::from_sec1_bytes(public_key).map_err(|_| InvalidSignature)?;
        let signature = Signature::from_der(signature).map_err(|_| InvalidSignature)?;
        let hash = digest::digest(self.0, message);
        key.verify_prehash(hash.as_ref(), &signature).map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.1
    }
}
