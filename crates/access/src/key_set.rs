//! The public keys that may sign tokens: JSON Web Key Sets from addresses or files.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use base::hosts::is_protected;
use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use http::header::LOCATION;
use http::{StatusCode, Uri};
use http_body_util::Full;
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{AlgorithmFamily, DecodingKey};
use net::web_client::{SendError, WebClient};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{Instant, timeout};
use uuid::Uuid;

const SIZE_MAX: usize = 1 << 20;
const READ_TIME: Duration = Duration::from_secs(5);
const REDIRECTS_MAX: usize = 5;
/// A token with an unknown key makes the server read its sources, but not more often than this.
const READ_PAUSE: Duration = Duration::from_secs(1);

/// The keys of several sources.
pub(crate) struct KeySet {
    sources: Vec<Source>,
    web: WebClient,
    /// Called when a provider has withdrawn keys.
    on_withdrawal: Box<dyn Fn() + Send + Sync>,
}

/// A key that may sign tokens, as long as its provider lists it.
#[derive(Debug)]
pub(crate) struct Signer {
    listed: Listed,
    is_withdrawn: AtomicBool,
}

/// An entry of a key set.
#[derive(Debug, Deserialize)]
struct Listed {
    #[serde(flatten)]
    jwk: Jwk,
    /// Entra ID signs for all tenants with the same keys, and limits each key with this field.
    #[serde(default)]
    issuer: Value,
}

impl Signer {
    pub(crate) fn is_withdrawn(&self) -> bool {
        self.is_withdrawn.load(Ordering::Acquire)
    }

    /// `None` if the server cannot use this kind of key.
    pub(crate) fn key(&self) -> Option<DecodingKey> {
        DecodingKey::from_jwk(&self.listed.jwk).ok()
    }

    /// Whether the key may sign for the issuer in these claims. The key of a `named` issuer may sign for the other named ones,
    /// because their provider may list it for each. The caller checks that the issuer in the claims is among them.
    pub(crate) fn signs_for(&self, claims: &Value, named: &[String]) -> bool {
        let Some(limit) = self.listed.issuer.as_str().filter(|limit| !limit.is_empty()) else {
            return true;
        };
        let tenant = claims["tid"].as_str();
        claims["iss"].as_str().is_some_and(|issuer| allows(limit, issuer, tenant))
            || named.iter().any(|issuer| allows(limit, issuer, issuer.split('/').nth(3)))
    }

    /// The field `algorithm` holds the key itself. A provider may change the others, such as the certificate.
    fn has_same_key(&self, other: &Listed) -> bool {
        let Listed { jwk, issuer } = &self.listed;
        jwk.common.key_id == other.jwk.common.key_id
            && jwk.algorithm == other.jwk.algorithm
            && *issuer == other.issuer
    }
}

/// Whether the `limit` of a key allows an issuer. In Entra ID, the limit may be a template for all tenants. Its tokens of version 1 have
/// another host in their issuer, but the same tenant.
fn allows(limit: &str, issuer: &str, tenant: Option<&str>) -> bool {
    let Some(tenant) = tenant.filter(|tenant| Uuid::try_parse(tenant).is_ok()) else {
        return limit == issuer;
    };
    let limit = limit.replace("{tenantid}", tenant);
    let is_of_tenant = |url: &str| url.split('/').nth(3) == Some(tenant);
    limit == issuer || (is_of_tenant(&limit) && is_of_tenant(issuer))
}

struct Source {
    /// A URL or a path.
    address: String,
    /// `None` until the server has read the source once.
    keys: ArcSwapOption<Vec<Arc<Signer>>>,
    /// When the last reading ended. It is locked while the next one runs.
    read: tokio::sync::Mutex<Option<Instant>>,
}

/// Why a source cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("the keys for tokens cannot be read from {address}: {cause}")]
pub(crate) struct Unreadable {
    address: String,
    cause: KeysError,
    was_read_before: bool,
}

#[derive(Debug, thiserror::Error)]
enum KeysError {
    #[error("no answer within {READ_TIME:?}")]
    Timeout,
    #[error(transparent)]
    File(#[from] std::io::Error),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
    #[error(transparent)]
    Address(#[from] http::uri::InvalidUri),
    #[error(transparent)]
    Request(#[from] http::Error),
    #[error(transparent)]
    Send(#[from] SendError),
    #[error("the answer is {0}")]
    Status(StatusCode),
    #[error("it redirects more than {REDIRECTS_MAX} times")]
    TooManyRedirects,
    #[error("it redirects to {0}, which has no TLS")]
    UnprotectedRedirect(String),
    #[error("it redirects to {0}; give the whole address instead")]
    PartialRedirect(String),
    #[error("it is not a JSON Web Key Set, such as {{\"keys\": [...]}}")]
    NoKeySet,
}

impl Unreadable {
    /// A provider may be down for a moment. A file that cannot be read is a mistake.
    pub(crate) fn is_file(&self) -> bool {
        !is_url(&self.address)
    }

    /// What it means for callers, in words.
    pub(crate) fn consequence(&self) -> &'static str {
        match self.was_read_before {
            true => "the keys that were read before stay valid",
            false => "callers with its tokens must wait, and the server tries again",
        }
    }
}

fn is_url(address: &str) -> bool {
    address.starts_with("https://") || address.starts_with("http://")
}

impl KeySet {
    /// Reads nothing yet.
    pub(crate) fn new(addresses: &[String]) -> Arc<Self> {
        Self::with_listener(addresses, || {})
    }

    /// As [`Self::new`]. It calls `on_withdrawal` after it has marked keys as withdrawn.
    pub(crate) fn with_listener(
        addresses: &[String],
        on_withdrawal: impl Fn() + Send + Sync + 'static,
    ) -> Arc<Self> {
        let source = |address: &String| Source {
            address: address.clone(),
            keys: ArcSwapOption::empty(),
            read: tokio::sync::Mutex::default(),
        };
        Arc::new(Self {
            sources: addresses.iter().map(source).collect(),
            web: WebClient::new(SIZE_MAX),
            on_withdrawal: Box::new(on_withdrawal),
        })
    }

    /// The hosts whose answers others on the network could change.
    pub(crate) fn unprotected_hosts(&self) -> impl Iterator<Item = String> {
        let urls = self.sources.iter().filter(|source| is_url(&source.address));
        let urls = urls.filter_map(|source| source.address.parse::<Uri>().ok());
        urls.filter(|url| !is_protected(url)).filter_map(|url| url.host().map(str::to_owned))
    }

    /// Whether the server has read each source at least once.
    pub(crate) fn is_complete(&self) -> bool {
        self.sources.iter().all(|source| source.keys.load().is_some())
    }

    /// The keys with this id. If there is none, the provider may have added it, so this reads the sources first.
    pub(crate) async fn find(self: &Arc<Self>, id: &str) -> Vec<Arc<Signer>> {
        let mut known = self.known(id);
        if !known.is_empty() {
            return known;
        }
        // In tasks, because a caller that disconnects must not end the pause between two readings.
        let begin = |index: usize| {
            let this = Arc::clone(self);
            tokio::spawn(async move { this.refresh_one(&this.sources[index]).await })
        };
        // A source that hangs must not delay the tokens of the others.
        let mut readings: FuturesUnordered<_> = (0..self.sources.len()).map(begin).collect();
        while known.is_empty() && readings.next().await.is_some() {
            known = self.known(id);
        }
        known
    }

    fn known(&self, id: &str) -> Vec<Arc<Signer>> {
        let mut found = Vec::new();
        for keys in self.sources.iter().filter_map(|source| source.keys.load_full()) {
            let keys =
                keys.iter().filter(|key| key.listed.jwk.common.key_id.as_deref() == Some(id));
            found.extend(keys.cloned());
        }
        found
    }

    /// Reads all sources, unless that has just happened, and logs those that fail.
    pub(crate) async fn refresh(&self) {
        join_all(self.sources.iter().map(|source| self.refresh_one(source))).await;
    }

    /// As [`Self::refresh`], but returns the errors.
    pub(crate) async fn read(&self) -> Vec<Unreadable> {
        let read = join_all(self.sources.iter().map(|source| self.read_one(source))).await;
        read.into_iter().filter_map(Result::err).collect()
    }

    async fn refresh_one(&self, source: &Source) {
        if let Err(error) = self.read_one(source).await {
            tracing::warn!("{error}; {}", error.consequence());
        }
    }

    async fn read_one(&self, source: &Source) -> Result<(), Unreadable> {
        let mut last = source.read.lock().await;
        if last.is_some_and(|last| last.elapsed() < READ_PAUSE) {
            return Ok(());
        }
        let text = timeout(READ_TIME, self.fetch(&source.address)).await;
        *last = Some(Instant::now());
        let text = text.unwrap_or(Err(KeysError::Timeout));
        let keys = text.and_then(|text| parse(&text));
        let known = source.keys.load_full();
        let keys = keys.map_err(|cause| Unreadable {
            address: source.address.clone(),
            cause,
            was_read_before: known.is_some(),
        })?;
        let known = known.unwrap_or_default();
        let signer = |listed: Listed| match known.iter().find(|signer| signer.has_same_key(&listed))
        {
            Some(signer) => Arc::clone(signer),
            None => Arc::new(Signer { listed, is_withdrawn: AtomicBool::new(false) }),
        };
        let keys = Arc::new(Vec::from_iter(keys.into_iter().map(signer)));
        source.keys.store(Some(Arc::clone(&keys)));
        let is_gone = |old: &&Arc<Signer>| !keys.iter().any(|key| Arc::ptr_eq(key, old));
        let withdrawn = Vec::from_iter(known.iter().filter(is_gone));
        if !withdrawn.is_empty() {
            withdrawn.iter().for_each(|it| it.is_withdrawn.store(true, Ordering::Release));
            (self.on_withdrawal)();
        }
        Ok(())
    }

    async fn fetch(&self, address: &str) -> Result<Bytes, KeysError> {
        if !is_url(address) {
            let path = address.strip_prefix("file://").unwrap_or(address).to_owned();
            let read = tokio::task::spawn_blocking(move || base::text_file::read_bytes(path)).await;
            return Ok(read??.into());
        }
        let mut address = address.parse::<Uri>()?;
        for _ in 0..=REDIRECTS_MAX {
            // Some providers refuse a request without this header.
            let request = http::Request::get(&address).header("user-agent", "steadfast");
            let request = request.body(Full::default())?;
            let answer = self.web.fetch(request, SIZE_MAX).await?;
            let status = answer.status();
            match answer.headers().get(LOCATION).and_then(|location| location.to_str().ok()) {
                _ if status.is_success() => return Ok(answer.into_body().to_bytes()),
                Some(location) if status.is_redirection() => address = follow(&address, location)?,
                _ => return Err(KeysError::Status(status)),
            }
        }
        Err(KeysError::TooManyRedirects)
    }
}

/// The address to which a redirect leads. Whoever can change its answer can make tokens, so it must be as safe as the first.
fn follow(from: &Uri, location: &str) -> Result<Uri, KeysError> {
    let origin = from.scheme().zip(from.authority());
    let to = match origin.filter(|_| location.starts_with('/') && !location.starts_with("//")) {
        Some((scheme, host)) => format!("{scheme}://{host}{location}"),
        None => location.to_owned(),
    };
    match to.parse::<Uri>().ok().filter(|_| is_url(&to)) {
        Some(to) if is_protected(&to) || !is_protected(from) => Ok(to),
        Some(_) => Err(KeysError::UnprotectedRedirect(location.to_owned())),
        None => Err(KeysError::PartialRedirect(location.to_owned())),
    }
}

/// The public keys for signatures. Providers also list keys for encryption, and of kinds that this server does not know.
fn parse(text: &[u8]) -> Result<Vec<Listed>, KeysError> {
    #[derive(Deserialize)]
    struct Set {
        keys: Vec<Value>,
    }
    let set: Set = serde_json::from_slice(text).map_err(|_| KeysError::NoKeySet)?;
    let signs = |Listed { jwk: key, .. }: &Listed| {
        key.common.public_key_use.as_ref().is_none_or(|purpose| *purpose == PublicKeyUse::Signature)
            && DecodingKey::from_jwk(key).is_ok_and(|key| key.family() != AlgorithmFamily::Hmac)
    };
    let keys = set.keys.into_iter().filter_map(|key| serde_json::from_value(key).ok());
    Ok(keys.filter(signs).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_source_that_hangs_does_not_delay_the_keys_of_another() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let file = std::env::temp_dir().join(format!("steadfast-keys-{}", std::process::id()));
        let key = r#"{"kid": "new", "kty": "RSA", "n": "AQAB", "e": "AQAB"}"#;
        std::fs::write(&file, format!(r#"{{"keys": [{key}]}}"#)).unwrap();
        let url = format!("http://{}", silent.local_addr().unwrap());
        let keys = KeySet::new(&[url, file.display().to_string()]);
        assert_eq!(keys.find("new").await.len(), 1);
        let has_given_up = keys.sources[0].read.try_lock().is_ok_and(|last| last.is_some());
        assert!(!has_given_up, "the caller has waited for the other source");
        std::fs::remove_file(file).unwrap();
    }

    #[test]
    fn a_key_signs_only_for_its_issuer() {
        let (ours, theirs) = (&*Uuid::from_u128(1).to_string(), &*Uuid::from_u128(2).to_string());
        let version_1 = |tenant| format!("https://sts.example/{tenant}/");
        let version_2 = |tenant| format!("https://login.example/{tenant}/v2.0");
        for (limit, issuer, tenant, expected) in [
            (version_2("a"), version_2("a"), None, true),
            (version_2("a"), version_2("b"), None, false),
            (version_2(ours), version_1(ours), Some(ours), true),
            (version_2(ours), version_1(theirs), Some(theirs), false),
            (version_2(ours), version_2(theirs), Some(ours), false),
            (version_2("{tenantid}"), version_2(theirs), Some(theirs), true),
            (version_2("{tenantid}"), version_2(ours), Some(theirs), false),
            (version_2("{tenantid}"), version_2(ours), None, false),
        ] {
            assert_eq!(allows(&limit, &issuer, tenant), expected, "{limit}, {issuer}");
        }
    }

    #[test]
    fn a_redirect_cannot_take_tls_away() {
        for (from, location, expected) in [
            ("https://a/keys", "https://b/v2", Some("https://b/v2")),
            ("https://a:1/keys", "/v2?x", Some("https://a:1/v2?x")),
            ("http://a/keys", "http://b/v2", Some("http://b/v2")),
            ("https://a/keys", "http://b/v2", None),
            ("http://localhost/keys", "http://b/v2", None),
            ("https://a/keys", "//b/v2", None),
            ("http://a/keys", "file://localhost/keys", None),
        ] {
            let to = follow(&from.parse().unwrap(), location).ok().map(|to| to.to_string());
            assert_eq!(to.as_deref(), expected, "{from} to {location}");
        }
    }
}
