//! Calls the codec server that the operator has configured for the web UI.

use axum::http::header::{AUTHORIZATION, CONTENT_TYPE};
use axum::http::uri::Scheme;
use axum::http::{HeaderValue, Request, StatusCode, Uri};
use base::hosts::is_protected;
use base::secret::Secret;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::Full;
use net::web_client::WebClient;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use ui::{Codec, CodecCall, Visitor};

/// The largest answer. Compressed payloads may be much larger when they are decoded.
const ANSWER_MAX: usize = 32 << 20;
const BUFFER_MAX: usize = 64 << 10;
const NAMESPACE: &str = "{namespace}";
/// Proxies that sign visitors in put the token here, or into `Authorization`.
const FORWARDED_TOKEN: &str = "x-forwarded-access-token";

/// The extension of a request whose visitor got this access token from single sign-on.
#[derive(Clone)]
pub(crate) struct AccessToken(pub(crate) Secret);

/// A codec server: `POST ENDPOINT/decode` and `POST ENDPOINT/encode`.
#[derive(Debug)]
pub struct CodecServer {
    endpoint: String,
    pass_access_token: bool,
    web: WebClient,
}

/// Why an endpoint cannot be that of a codec server.
#[derive(Debug, thiserror::Error)]
pub enum EndpointError {
    #[error("{0:?} is no address of a codec server; it must begin with http:// or https://")]
    NoAddress(String),
    #[error(
        "access tokens are not sent to {0}, because everybody on the way could read them; use https"
    )]
    Unprotected(String),
}

impl CodecServer {
    /// `endpoint` may contain `{namespace}`. With `pass_access_token`, the codec server learns who the visitor is.
    ///
    /// # Errors
    /// If the endpoint is no address, or if everybody on the way to it could read the token.
    pub fn new(endpoint: &str, pass_access_token: bool) -> Result<Self, EndpointError> {
        let endpoint = endpoint.trim_end_matches('/').to_owned();
        let address = endpoint.replace(NAMESPACE, "n").parse::<Uri>().ok();
        let address = address.filter(|address| {
            [Some(&Scheme::HTTP), Some(&Scheme::HTTPS)].contains(&address.scheme())
        });
        let Some(address) = address else {
            return Err(EndpointError::NoAddress(endpoint));
        };
        if pass_access_token && !is_protected(&address) {
            return Err(EndpointError::Unprotected(endpoint));
        }
        Ok(Self { endpoint, pass_access_token, web: WebClient::new(BUFFER_MAX) })
    }

    pub(crate) fn needs_access_token(&self) -> bool {
        self.pass_access_token
    }

    fn request(
        &self,
        visitor: &Visitor,
        namespace: &str,
        call: CodecCall,
        json: Bytes,
    ) -> http::Result<Request<Full<Bytes>>> {
        let name = utf8_percent_encode(namespace, NON_ALPHANUMERIC).to_string();
        // Names of namespaces are usually plain, and then both are the same.
        let header = HeaderValue::from_str(namespace).or_else(|_| HeaderValue::from_str(&name))?;
        let mut request =
            Request::post(format!("{}/{}", self.endpoint.replace(NAMESPACE, &name), call.name()))
                .header(CONTENT_TYPE, "application/json")
                .header("x-namespace", header);
        if let Some(token) = self.pass_access_token.then(|| token(visitor)).flatten() {
            request = request.header(AUTHORIZATION, token);
        }
        request.body(Full::new(json))
    }
}

/// The visitor's access token.
fn token(Visitor { headers, extensions }: &Visitor) -> Option<HeaderValue> {
    if let Some(AccessToken(token)) = extensions.get() {
        return HeaderValue::from_str(&format!("Bearer {}", token.expose())).ok();
    }
    // A password for the web UI is not for others.
    if ui::has_bearer_token(headers) {
        return headers.get(AUTHORIZATION).cloned();
    }
    let forwarded = headers.get(FORWARDED_TOKEN)?.to_str().ok()?;
    HeaderValue::from_str(&format!("Bearer {forwarded}")).ok()
}

impl Codec for CodecServer {
    fn ask<'a>(
        &'a self,
        visitor: &'a Visitor,
        namespace: &'a str,
        call: CodecCall,
        json: Bytes,
    ) -> BoxFuture<'a, Result<(StatusCode, Bytes), String>> {
        Box::pin(async move {
            let request = self.request(visitor, namespace, call, json);
            let request = request.map_err(|error| error.to_string())?;
            let answer = self.web.fetch(request, ANSWER_MAX).await;
            let (head, body) = answer.map_err(|error| error.to_string())?.into_parts();
            Ok((head.status, body.to_bytes()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(endpoint: &str, pass: bool, headers: &[(&'static str, &str)]) -> Request<Full<Bytes>> {
        let headers = headers
            .iter()
            .map(|(name, value)| (http::HeaderName::from_static(name), value.parse().unwrap()));
        let server = CodecServer::new(endpoint, pass).unwrap();
        let visitor = Visitor { headers: headers.collect(), ..Visitor::default() };
        server.request(&visitor, "orders/eu", CodecCall::Decode, Bytes::new()).unwrap()
    }

    #[test]
    fn the_namespace_is_in_the_address_and_in_a_header() {
        for (endpoint, uri) in [
            ("http://codec:8081", "http://codec:8081/decode"),
            ("https://codec/v1/", "https://codec/v1/decode"),
            ("https://codec/{namespace}/x", "https://codec/orders%2Feu/x/decode"),
        ] {
            let request = sent(endpoint, false, &[]);
            assert_eq!(request.uri().to_string(), uri);
            assert_eq!(request.headers()["x-namespace"], "orders/eu");
        }
    }

    #[test]
    fn only_access_tokens_are_passed_on_and_only_if_asked() {
        let authorization = |pass, headers| {
            let request = sent("https://codec", pass, headers);
            assert_eq!(request.headers().get("cookie"), None);
            let found = request.headers().get(AUTHORIZATION);
            found.map(|value| value.to_str().unwrap().to_owned())
        };
        let token = [("authorization", "Bearer a"), ("cookie", "session=1")];
        assert_eq!(authorization(false, &token), None);
        assert_eq!(authorization(true, &token).as_deref(), Some("Bearer a"));
        assert_eq!(authorization(true, &[("authorization", "Basic dTpw")]), None);
        let forwarded = [("x-forwarded-access-token", "b")];
        assert_eq!(authorization(true, &forwarded).as_deref(), Some("Bearer b"));
    }

    #[test]
    fn wrong_endpoints_are_refused() {
        for endpoint in ["codec:8081", "/codec", "ftp://codec", "http://", "http://a b"] {
            assert!(CodecServer::new(endpoint, false).is_err(), "{endpoint}");
        }
        assert!(CodecServer::new("http://codec", true).is_err());
        for endpoint in ["https://codec", "http://localhost:1/{namespace}", "http://[::1]:1"] {
            assert!(CodecServer::new(endpoint, true).is_ok(), "{endpoint}");
        }
    }
}
