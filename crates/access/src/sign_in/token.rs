//! The secret in the cookie of a session, and what is derived from it. The server does not store it, so a copy of the
//! database lets nobody use a session or read a visitor's access token.

use std::sync::Arc;

use base::digest::Digest;
use base::secret::{Secret, random_bytes};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::digest::{SHA256, digest};

#[derive(Debug, Clone)]
pub struct SessionToken(Secret);

/// Names a session. Unlike its token, it is no secret.
#[derive(Debug, Clone)]
pub struct SessionId(pub(super) Arc<str>);

impl SessionToken {
    pub(super) fn random() -> Self {
        Self(Secret::random::<32>())
    }

    /// What a browser has sent. It may be anything.
    pub fn from_cookie(value: &str) -> Self {
        Self(value.to_owned().into())
    }

    pub fn cookie(&self) -> &str {
        self.0.expose()
    }

    /// The key of the session in the registry.
    pub(super) fn digest(&self) -> Digest {
        Digest::of(&format!("session:{}", self.cookie()))
    }

    pub fn id(&self) -> SessionId {
        SessionId(self.digest().as_str().into())
    }

    /// The secret that the session's forms bring.
    pub fn form_token(&self) -> String {
        Digest::of(&format!("form:{}", self.cookie())).as_str().to_owned()
    }

    fn key(&self) -> Option<LessSafeKey> {
        let key = digest(&SHA256, format!("seal:{}", self.cookie()).as_bytes());
        UnboundKey::new(&AES_256_GCM, key.as_ref()).ok().map(LessSafeKey::new)
    }

    /// Encrypts a secret, so that only a request with this token can read it.
    pub(super) fn seal(&self, secret: &Secret) -> Option<Vec<u8>> {
        let nonce = random_bytes::<NONCE_LEN>();
        let mut text = secret.expose().as_bytes().to_vec();
        let unique = Nonce::assume_unique_for_key(nonce);
        self.key()?.seal_in_place_append_tag(unique, Aad::empty(), &mut text).ok()?;
        Some([&nonce[..], &text].concat())
    }

    pub(super) fn open(&self, sealed: &[u8]) -> Option<Secret> {
        let (nonce, text) = sealed.split_first_chunk::<NONCE_LEN>()?;
        let (nonce, mut text) = (Nonce::assume_unique_for_key(*nonce), text.to_vec());
        let text = self.key()?.open_in_place(nonce, Aad::empty(), &mut text).ok()?;
        String::from_utf8(text.to_vec()).ok().map(Secret::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_token_opens_a_sealed_secret() {
        let (token, secret) = (SessionToken::random(), Secret::random::<32>());
        let sealed = token.seal(&secret).unwrap();
        assert!(!String::from_utf8_lossy(&sealed).contains(secret.expose()));
        assert_eq!(token.open(&sealed), Some(secret));
        assert_eq!(SessionToken::random().open(&sealed), None);
    }
}
