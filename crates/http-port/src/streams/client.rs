//! The caller of a request, and the stream that it asks for.

use std::sync::Arc;

use access::STREAM_TOKEN_PREFIX;
use api::{Caller, Frontend, Metadata, STEADFAST_SERVICE};
use axum::http::request::Parts;
use axum::http::{Method, header};
use prost::Message as _;
use proto::Request;
use proto::steadfast::api::v1 as own;
use rpc::connections::Connection;
use rpc::error::WireError;
use tokio::time::Instant;
use tonic::Code;
use uuid::Uuid;

use super::{failure, parameters};
use crate::json_api::forwarded;

pub(super) struct Client {
    pub(super) frontend: Arc<Frontend>,
    pub(super) metadata: Metadata,
    pub(super) connection: Arc<Connection>,
    pub(super) namespace: String,
    pub(super) stream: own::StreamAddress,
}

/// What a request presents as a stream token. A page of another origin reads with nothing else, so its bearer header always counts as
/// one: it then learns what is wrong with it.
pub(super) fn token(head: &Parts) -> Option<String> {
    let is_read_by_page = head.method.is_safe() && head.headers.contains_key(header::ORIGIN);
    parameters(&head.uri, "token").pop().or_else(|| {
        let given = head.headers.get(header::AUTHORIZATION)?.to_str().ok()?;
        let (scheme, secret) = given.split_once(' ').unwrap_or((given, ""));
        let secret = secret.trim();
        let is_token = secret.starts_with(STREAM_TOKEN_PREFIX) || is_read_by_page;
        (is_token && scheme.eq_ignore_ascii_case("bearer")).then(|| secret.to_owned())
    })
}

impl Client {
    /// # Errors
    /// If the server does not know the caller, or the token does not allow the request. Each call checks the roles.
    pub(super) async fn admit(
        frontend: &Arc<Frontend>,
        head: &Parts,
        token: Option<&str>,
        namespace: String,
        stream: own::StreamAddress,
    ) -> Result<Self, WireError> {
        let both = head.extensions.get::<Caller>().zip(head.extensions.get::<Arc<Connection>>());
        let (caller, connection) =
            both.ok_or_else(|| WireError::internal("the request has no caller"))?;
        let mut headers = forwarded(&head.headers);
        if token.is_some() {
            headers.remove(header::AUTHORIZATION);
        }
        let mut metadata = frontend.identify(caller.clone(), &headers, Instant::now()).await;
        // A live reader has no deadline.
        metadata.deadline = None;
        match token {
            None => refuse_unknown(frontend, &metadata, &head.method)?,
            Some(_) if !head.method.is_safe() => {
                let text =
                    "A stream token only allows reading. A writer needs an API key or a JWT.";
                return Err(WireError::new(Code::PermissionDenied, text));
            }
            Some(token) => {
                frontend.admit_stream_token(&mut metadata, token, &namespace, &stream).await?;
            }
        }
        let (frontend, connection) = (Arc::clone(frontend), Arc::clone(connection));
        Ok(Self { frontend, metadata, connection, namespace, stream })
    }

    /// `request` gets the namespace and the address.
    pub(super) async fn call<R: Request>(
        &self,
        request: impl FnOnce(String, Option<own::StreamAddress>) -> R,
    ) -> Result<R::Response, WireError> {
        let request = request(self.namespace.clone(), Some(self.stream.clone()));
        let metadata = Metadata { received: Instant::now(), ..self.metadata.clone() };
        call(&self.frontend, metadata, request).await
    }
}

pub(super) async fn call<R: Request>(
    frontend: &Arc<Frontend>,
    metadata: Metadata,
    request: R,
) -> Result<R::Response, WireError> {
    let message = request.encode_to_vec().into();
    drop(request);
    let (_, reply) = frontend.invoke(STEADFAST_SERVICE, R::METHOD, metadata, message).await;
    R::Response::decode(reply?).map_err(WireError::internal)
}

/// After a read that readers share: another namespace may have the name by now, and they have no role in it.
pub(super) fn check_namespace(frontend: &Frontend, name: &str, id: Uuid) -> Result<(), WireError> {
    match frontend.namespaces.by_name(name) {
        Some(entry) if entry.namespace.id == id => Ok(()),
        _ => Err(WireError::namespace_not_found(name)),
    }
}

fn refuse_unknown(
    frontend: &Frontend,
    metadata: &Metadata,
    method: &Method,
) -> Result<(), WireError> {
    let rpc = match *method {
        Method::GET => own::ReadStreamRequest::METHOD,
        Method::PUT => own::CreateStreamRequest::METHOD,
        Method::POST => own::AppendStreamRequest::METHOD,
        Method::DELETE => own::DeleteStreamRequest::METHOD,
        _ => own::DescribeStreamRequest::METHOD,
    };
    let refused = frontend.refuse_before_invoke(STEADFAST_SERVICE, rpc, metadata);
    refused.map_err(|error| match error.code {
        Code::PermissionDenied => WireError::new(Code::Unauthenticated, failure::message(&error)),
        _ => error,
    })
}
