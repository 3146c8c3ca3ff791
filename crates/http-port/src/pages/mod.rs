//! Connects the web UI with the API: its pages call the same table as all other clients.
//!
//! May use `api`, and what the routes of this crate share.

mod cookies;
mod visitors;

use std::sync::{Arc, OnceLock};

use access::Credential;
use api::{Caller, Frontend, Metadata};
use axum::Router;
use axum::extract::Request;
use axum::http::header::{ORIGIN, STRICT_TRANSPORT_SECURITY};
use axum::http::{HeaderMap, HeaderValue};
use axum::middleware::{map_request, map_response};
use axum::response::Response;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use prost::Message as _;
use proto::temporal::api::errordetails::v1::PermissionDeniedFailure;
use rpc::error::WireError;
use tonic::Code;
use tower_service::Service;
use ui::{Api, Codec, Failure, SignIn, SignedIn, Visitor};

use self::cookies::Cookies;
use self::visitors::Visitors;
use super::CodecServer;
use super::callers::FORWARDED_HOST;

/// The name under which pages call the API.
pub(crate) const CLIENT_NAME: &str = "steadfast-ui";

/// The settings of the web UI.
#[derive(Debug, Clone, Default)]
pub struct PageOptions {
    /// Makes payloads readable.
    pub codec: Option<Arc<CodecServer>>,
    /// The scheme and the host under which people reach the pages.
    pub url: Option<String>,
    /// What comes before the path of each page, such as `/steadfast`. Empty for the root.
    pub path: String,
    /// Whether the port itself uses TLS.
    pub has_tls: bool,
}

impl PageOptions {
    /// The host of `url`, with its port if it has one.
    pub fn host(&self) -> Option<&str> {
        Some(self.url.as_ref()?.split_once("://")?.1)
    }

    /// Whether a proxy or the port gives browsers https.
    fn is_secure(&self) -> bool {
        self.has_tls || self.has_https_url()
    }

    fn has_https_url(&self) -> bool {
        self.url.as_ref().is_some_and(|url| url.starts_with("https://"))
    }
}

/// The origin of a URL, and its path.
pub fn split_url(url: &str) -> (&str, &str) {
    url.split_at(url.match_indices('/').nth(2).map_or(url.len(), |(at, _)| at))
}

struct InProcess {
    frontend: Arc<Frontend>,
    codec: Option<Arc<CodecServer>>,
    /// `None` without access control.
    visitors: Option<Visitors>,
}

/// Builds the pages for the first visitor, so that a server without one does not load their code.
pub(crate) fn router(frontend: Arc<Frontend>, options: PageOptions) -> Router {
    let pages: Arc<OnceLock<(Arc<InProcess>, Router)>> = Arc::default();
    Router::new().fallback(move |mut request: Request| async move {
        let (api, pages) = pages.get_or_init(|| {
            let keeps_access_tokens =
                options.codec.as_ref().is_some_and(|it| it.needs_access_token());
            let (url, is_secure) =
                (options.url.clone().map(|url| url + &options.path), options.is_secure());
            let visitors =
                Visitors::new(&frontend, url, &options.path, is_secure, keeps_access_tokens);
            let api = Arc::new(InProcess { frontend, codec: options.codec, visitors });
            (Arc::clone(&api), ui::router(api))
        });
        if let Some(visitors) = &api.visitors {
            request = visitors.identify(request).await;
        }
        let answer = pages.clone().call(request).await;
        answer.unwrap_or_else(|never| match never {})
    })
}

/// Whether a request has the cookie of a session that the server accepts.
pub(crate) fn has_session(frontend: &Frontend, options: &PageOptions, headers: &HeaderMap) -> bool {
    let cookies = Cookies { are_secure: options.is_secure() };
    visitors::find_session(frontend, cookies, headers).is_some()
}

/// Lets the pages at `--ui-url` send forms through a proxy that changes `Host` and does not say what it was. Both checks of
/// the origin accept the host that a proxy names, so this names it in the proxy's place. No page can change its `Origin`.
pub(crate) fn accept_own_origin(router: Router, options: &PageOptions) -> Router {
    let host =
        options.host().and_then(|host| HeaderValue::from_str(&host.to_ascii_lowercase()).ok());
    let Some((url, host)) = options.url.clone().zip(host) else { return router };
    router.layer(map_request(move |mut request: Request| {
        let origin = request.headers().get(ORIGIN);
        if origin.is_some_and(|origin| origin.as_bytes().eq_ignore_ascii_case(url.as_bytes())) {
            request.headers_mut().insert(&FORWARDED_HOST, host.clone());
        }
        std::future::ready(request)
    }))
}

/// Adds the headers that protect visitors to each answer of a port, also to those that are not pages.
pub(crate) fn protect(router: Router, options: &PageOptions) -> Router {
    // It applies to all ports of a host, so only an address that the operator has named for the pages gets it.
    let demands_https = options.has_https_url();
    router.layer(map_response(move |mut response: Response| async move {
        let headers = response.headers_mut();
        ui::add_security_headers(headers);
        if demands_https {
            headers.insert(STRICT_TRANSPORT_SECURITY, HeaderValue::from_static("max-age=31536000"));
        }
        response
    }))
}

/// Whether the visitor has signed in with a password or by single sign-on. Scripts can send keys, tokens and certificates,
/// and they can sign in with a key.
fn is_person(visitor: &Visitor, credential: &Credential) -> bool {
    let has_session = visitor.extensions.get().is_some_and(|it: &SignedIn| it.form_token.is_some());
    has_session && !matches!(credential, Credential::Key(_))
}

/// The text of a refusal is always the same, so the pages get its reason.
pub(crate) fn failure(WireError { code, message, details, .. }: WireError) -> Failure {
    let details = details.filter(|_| code == Code::PermissionDenied);
    let refusal =
        details.and_then(|details| PermissionDeniedFailure::decode(&details.value[..]).ok());
    Failure { code: code as i32, message: refusal.map_or(message, |refusal| refusal.reason) }
}

impl Api for InProcess {
    fn call<'a>(
        &'a self,
        visitor: &'a Visitor,
        service: &'static str,
        method: &'static str,
        request: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, Failure>> {
        Box::pin(async move {
            let Some(caller) = visitor.extensions.get::<Caller>().cloned() else {
                let message = "the request has no caller".to_owned();
                return Err(Failure { code: Code::Unauthenticated as i32, message });
            };
            let client_name = CLIENT_NAME.into();
            let credential = visitor.extensions.get().cloned().unwrap_or(Credential::NONE);
            let is_person = self.visitors.is_none() || is_person(visitor, &credential);
            let session = visitor.extensions.get().cloned();
            let metadata =
                Metadata { client_name, credential, session, is_person, ..Metadata::of(caller) };
            let (_, reply) = self.frontend.invoke(service, method, metadata, request).await;
            reply.map_err(failure)
        })
    }

    fn codec(&self) -> Option<&dyn Codec> {
        self.codec.as_deref().map(|codec| codec as &dyn Codec)
    }

    fn sign_in(&self) -> Option<&dyn SignIn> {
        self.visitors.as_ref().map(|visitors| visitors as &dyn SignIn)
    }
}
