//! Posts messages to a URL, signed as the Standard Webhooks specification says (docs/operate/alerts.md#signatures).

use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::header::{AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{Request, Uri};
use http_body_util::Full;
use net::web_client::{WebClient, web_address};
use ring::hmac;

use super::body::Body;
use super::message::Message;

/// How long a receiver may take to answer.
const PATIENCE: Duration = Duration::from_secs(10);
/// The size limit of the head of an answer, in bytes.
const HEAD_MAX: usize = 64 << 10;

pub(super) struct Webhook {
    url: Uri,
    authorization: Option<http::HeaderValue>,
    key: Option<hmac::Key>,
    client: WebClient,
}

/// The key for signatures.
///
/// # Errors
/// In words that do not repeat the secret.
pub(super) fn signing_key(secret: &str) -> Result<hmac::Key, &'static str> {
    let bytes = match secret.strip_prefix("whsec_") {
        Some(encoded) => STANDARD.decode(encoded).map_err(|_| "base64 must follow whsec_")?,
        None => secret.into(),
    };
    Ok(hmac::Key::new(hmac::HMAC_SHA256, &bytes))
}

impl Webhook {
    /// # Errors
    /// In words that do not repeat the URL.
    pub(super) fn new(url: &str, key: Option<hmac::Key>) -> Result<Self, &'static str> {
        let (url, authorization) = web_address(url)?;
        Ok(Self { url, authorization, key, client: WebClient::new(HEAD_MAX) })
    }

    pub(super) async fn send(&self, message: &Message) -> Result<(), String> {
        let body = Body::for_url(&self.url).of(message).to_string();
        // The receiver compares this with its own clock, to refuse a recorded request.
        let sent = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        let mut request = Request::post(self.url.clone())
            .header(CONTENT_TYPE, "application/json")
            .header(USER_AGENT, concat!("steadfast/", env!("CARGO_PKG_VERSION")))
            .header("webhook-id", message.id.to_string())
            .header("webhook-timestamp", sent);
        if let Some(key) = &self.key {
            let tag = hmac::sign(key, format!("{}.{sent}.{body}", message.id).as_bytes());
            request = request.header("webhook-signature", format!("v1,{}", STANDARD.encode(tag)));
        }
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        let request = request.body(Full::from(body)).map_err(|error| error.to_string())?;
        let answer = tokio::time::timeout(PATIENCE, self.client.send(request)).await;
        let answer = answer.map_err(|_| format!("no answer within {PATIENCE:?}"))??;
        // The body is not shown: many servers repeat the URL there.
        match answer.status() {
            status if status.is_success() => Ok(()),
            status => Err(format!("the answer is {status}")),
        }
    }
}
