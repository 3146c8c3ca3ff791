//! Tokens that open one stream for reading, until they expire (docs/internals/access.md#stream-tokens).
//!
//! A token has its expiry time, a digest of its namespace's id and its address, and a signature of both. So it is short, names nothing,
//! and needs no row.

use std::sync::Arc;

use base::secret::random_bytes;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use engine::values::time::Timestamp;
use node::registry::{Entries, Entry, Registries, Registry, put};
use prost::Message;
use proto::steadfast::api::v1::StreamAddress;
use ring::digest::{SHA256, digest};
use ring::hmac;
use store::StoreError;
use uuid::Uuid;

use super::principal::{Grant, Place, Principal, Role};
use crate::schemas::accounts::SigningKey;

/// How each token begins.
pub const STREAM_TOKEN_PREFIX: &str = "sfst_";
/// The name of each caller with such a token.
const PRINCIPAL: &str = "stream-token";
const KEY_NAME: &str = "1";
const SUBJECT_BYTES: usize = 16;

impl Entry for SigningKey {
    type Record = Self;
    const PREFIX: &'static str = "stream-token-key/";
}

impl SigningKey {
    fn hmac(&self) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, &self.bytes)
    }
}

/// Why a token does not open a stream. The caller and the audit log get these texts.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum StreamTokenError {
    #[error("the stream token is not valid: it is incomplete, or this server has not made it")]
    Invalid,
    #[error("the stream token has expired")]
    Expired,
    #[error("the stream token is for another stream")]
    Foreign,
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The first token creates the key.
pub struct StreamTokens(Registry<SigningKey>);

impl StreamTokens {
    pub(crate) async fn open(registries: &Registries) -> Result<Self, StoreError> {
        Registry::open(registries).await.map(Self)
    }

    /// # Errors
    /// If there is no key yet, and the store cannot write one.
    pub async fn sign(
        &self,
        namespace: Uuid,
        stream: &StreamAddress,
        expires: Timestamp,
    ) -> Result<String, StoreError> {
        let find_or_create = |all: &Entries<SigningKey>| {
            Ok::<_, StoreError>(match key_in(all) {
                Some(key) => (key, Vec::new()),
                None => put(KEY_NAME, SigningKey { bytes: random_bytes::<32>().into() }),
            })
        };
        let key = match self.key() {
            Some(key) => key,
            None => self.0.change(find_or_create).await?,
        };
        let mut token = [&expires.0.to_be_bytes()[..], &subject(namespace, stream)].concat();
        let signature = hmac::sign(&key.hmac(), &token);
        token.extend_from_slice(signature.as_ref());
        Ok(format!("{STREAM_TOKEN_PREFIX}{}", URL_SAFE_NO_PAD.encode(token)))
    }

    /// The caller that presents `token` for this stream. It has the role read in the whole namespace, so the server may
    /// only use it to read this stream.
    ///
    /// # Errors
    /// Why the token does not open the stream.
    pub async fn check(
        &self,
        token: &str,
        namespace: Uuid,
        stream: &StreamAddress,
        now: Timestamp,
    ) -> Result<Arc<Principal>, StreamTokenError> {
        use StreamTokenError::{Expired, Foreign, Invalid};
        let encoded = token.strip_prefix(STREAM_TOKEN_PREFIX).ok_or(Invalid)?;
        let token = URL_SAFE_NO_PAD.decode(encoded).map_err(|_| Invalid)?;
        let (signed, signature) = token.split_last_chunk::<32>().ok_or(Invalid)?;
        let (expires, of_token) = signed.split_first_chunk().ok_or(Invalid)?;
        if self.key().is_none() {
            // This node may have been cut off when another one announced the key.
            self.0.catch_up().await?;
        }
        let key = self.key().ok_or(Invalid)?;
        hmac::verify(&key.hmac(), signed, signature).map_err(|_| Invalid)?;
        let expires = Timestamp(i64::from_be_bytes(*expires));
        if expires <= now {
            return Err(Expired);
        }
        if of_token != subject(namespace, stream) {
            return Err(Foreign);
        }
        let grants = vec![Grant { place: Place::Id(namespace), role: Role::Read }];
        Ok(Principal::known_until(PRINCIPAL.into(), grants, Some(expires)))
    }

    fn key(&self) -> Option<Arc<SigningKey>> {
        key_in(&self.0.entries())
    }
}

/// A damaged entry may decode as an empty one, with which everybody could sign.
fn key_in(all: &Entries<SigningKey>) -> Option<Arc<SigningKey>> {
    all.get(KEY_NAME).filter(|key| !key.bytes.is_empty()).cloned()
}

fn subject(namespace: Uuid, stream: &StreamAddress) -> Vec<u8> {
    let named = [&namespace.as_bytes()[..], &stream.encode_to_vec()].concat();
    digest(&SHA256, &named).as_ref()[..SUBJECT_BYTES].to_vec()
}

#[cfg(test)]
mod tests {
    use store::{MemoryStore, Store};

    use super::StreamTokenError::{Expired, Foreign, Invalid};
    use super::*;

    const NAMESPACE: Uuid = Uuid::from_u128(1);

    fn stream(workflow_id: &str, name: &str) -> StreamAddress {
        StreamAddress { workflow_id: workflow_id.into(), name: name.into(), ..Default::default() }
    }

    async fn open(store: &Arc<dyn Store>) -> StreamTokens {
        StreamTokens::open(&Registries::alone(Arc::clone(store))).await.unwrap()
    }

    #[tokio::test]
    async fn a_token_opens_one_stream_on_each_server_of_its_store() {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
        let (signer, other) = (open(&store).await, open(&store).await);
        let token = signer.sign(NAMESPACE, &stream("ab", "c"), Timestamp(10)).await.unwrap();
        for (namespace, stream, now, refusal) in [
            (NAMESPACE, stream("ab", "c"), 9, None),
            (NAMESPACE, stream("ab", "c"), 10, Some(Expired)),
            (NAMESPACE, stream("a", "bc"), 9, Some(Foreign)),
            (NAMESPACE, stream("ab", ""), 9, Some(Foreign)),
            (Uuid::from_u128(2), stream("ab", "c"), 9, Some(Foreign)),
        ] {
            let checked = other.check(&token, namespace, &stream, Timestamp(now)).await;
            assert_eq!(checked.err(), refusal, "{stream:?}");
        }
    }

    #[tokio::test]
    async fn a_changed_token_and_one_of_another_store_are_invalid() {
        let stores: [Arc<dyn Store>; 2] = [(); 2].map(|()| Arc::new(MemoryStore::new()) as _);
        let (own, other) = (open(&stores[0]).await, open(&stores[1]).await);
        let stream = stream("w", "s");
        let token = own.sign(NAMESPACE, &stream, Timestamp(10)).await.unwrap();
        let mut wrong = vec![other.sign(NAMESPACE, &stream, Timestamp(10)).await.unwrap()];
        for at in 0..token.len() {
            let letter = if &token[at..=at] == "A" { "B" } else { "A" };
            wrong.push(token[..at].to_owned());
            wrong.push([&token[..at], letter, &token[at + 1..]].concat());
        }
        for token in wrong {
            let checked = own.check(&token, NAMESPACE, &stream, Timestamp(0)).await;
            assert_eq!(checked.err(), Some(Invalid), "{token}");
        }
    }
}
