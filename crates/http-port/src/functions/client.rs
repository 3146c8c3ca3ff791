//! The caller of a path, its namespace, and the form of answers and errors.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

use access::changes::KEY;
use access::{Place, Principal, Unknown};
use api::{Caller, Frontend, Metadata, STEADFAST_SERVICE};
use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base::gzip::UnpackError;
use prost::Message as _;
use proto::steadfast::api::v1::{KeyPurpose, SendEventsRequest};
use rpc::error::WireError;
use serde::Serialize;
use serde_json::json;
use telemetry::audit::Event;
use tokio::time::Instant;
use tonic::Code;
use uuid::Uuid;

use crate::json_api::forwarded;

const NAMESPACE_HEADER: &str = "x-inngest-env";
const DEFAULT: &str = "default";

/// A caller that the server knows.
pub(super) struct Client {
    pub(super) frontend: Arc<Frontend>,
    pub(super) metadata: Metadata,
    /// Empty if the caller must name one.
    pub(super) namespace: String,
    /// The environment that it has named.
    wanted: String,
    /// The principal of the signing key that it has presented. Empty for any other credential.
    pub(super) signing_key: String,
}

/// The key in a request: in the path for events, and otherwise in the header `Authorization`.
pub(super) fn presented(head: &Parts) -> (KeyPurpose, &str) {
    match head.uri.path().strip_prefix("/e/") {
        Some(key) => (KeyPurpose::Events, key),
        None => (
            KeyPurpose::Signing,
            text(&head.headers, "authorization").strip_prefix("Bearer ").unwrap_or_default(),
        ),
    }
}

/// Whether a request has a valid key that only these paths know.
pub(crate) async fn has_key(frontend: &Arc<Frontend>, head: &Parts) -> bool {
    let is_own_path = ["/e/", "/fn/", "/invoke/", "/v0/", "/v1/"]
        .iter()
        .any(|prefix| head.uri.path().starts_with(prefix));
    is_own_path
        && Client::of_request(frontend, head)
            .await
            .is_some_and(|client| client.metadata.principal.unknown.is_none())
}

pub(super) fn text<'h>(headers: &'h HeaderMap, name: &str) -> &'h str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// The values of each name in a query.
pub(super) fn query(query: Option<&str>) -> BTreeMap<String, Vec<String>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    // A name without `=` has no value, not an empty one.
    let pairs = query.unwrap_or_default().split('&').filter(|pair| pair.contains('='));
    for (name, value) in pairs.flat_map(|pair| form_urlencoded::parse(pair.as_bytes()).into_owned())
    {
        all.entry(name).or_default().push(value);
    }
    all
}

impl Client {
    async fn of_request(frontend: &Arc<Frontend>, head: &Parts) -> Option<Self> {
        let caller = head.extensions.get::<Caller>()?.clone();
        Some(
            Self::identify(
                frontend,
                caller,
                forwarded(&head.headers),
                presented(head),
                text(&head.headers, NAMESPACE_HEADER),
            )
            .await,
        )
    }

    /// `wanted` is the environment that the SDK names. Some hosts set it to the name of a branch, so an app's key ignores it.
    pub(super) async fn identify(
        frontend: &Arc<Frontend>,
        caller: Caller,
        mut headers: HeaderMap,
        (purpose, key): (KeyPurpose, &str),
        wanted: &str,
    ) -> Self {
        let app_key = frontend.access.app_key(purpose, key);
        if let Ok(bearer) = HeaderValue::try_from(format!("Bearer {key}"))
            && !key.is_empty()
        {
            headers.insert(header::AUTHORIZATION, bearer);
        }
        let mut metadata = frontend.identify(caller, &headers, Instant::now()).await;
        if let Some(app_key) = &app_key {
            metadata.principal = frontend.access.principal(&app_key.credential);
            metadata.credential = app_key.credential.clone();
        }
        let name_of = |id| frontend.namespaces.by_id(id).map(|entry| entry.record.name.clone());
        let namespace = match &app_key {
            Some(key) => name_of(key.namespace).unwrap_or_else(|| DEFAULT.to_owned()),
            None => namespace_of_roles(frontend, &metadata.principal, wanted).unwrap_or_default(),
        };
        let signing_key = app_key
            .filter(|_| purpose == KeyPurpose::Signing)
            .map(|key| key.principal)
            .unwrap_or_default();
        let wanted = wanted.to_owned();
        Self { frontend: Arc::clone(frontend), metadata, namespace, wanted, signing_key }
    }

    /// The server itself, for the holder of a token that it has checked. `None` if the namespace is gone.
    pub(super) fn own(frontend: &Arc<Frontend>, namespace: Uuid) -> Option<Self> {
        Some(Self {
            frontend: Arc::clone(frontend),
            metadata: Metadata::of(Caller::Program),
            namespace: frontend.namespaces.by_id(namespace)?.record.name.clone(),
            wanted: String::new(),
            signing_key: String::new(),
        })
    }

    /// The id of the namespace that has its name now.
    pub(super) fn namespace_id(&self) -> Option<Uuid> {
        self.frontend.namespaces.by_name(&self.namespace).map(|entry| entry.namespace.id)
    }

    fn refuse_without_namespace(&self, method: &'static str) -> Refusal {
        let message = format!(
            "name a namespace in which the caller has a role, in INNGEST_ENV or in the header {NAMESPACE_HEADER}"
        );
        if self.wanted.is_empty() {
            return Refusal::invalid(message);
        }
        let event = Event {
            namespace: self.wanted.as_str().into(),
            detail: "the caller has no role in this namespace".to_owned(),
            ..self.metadata.audit_event(method)
        };
        self.frontend.audit_refusal(event, self.metadata.principal.is_authenticated());
        Refusal { status: StatusCode::FORBIDDEN, message }
    }

    /// Calls the API with the caller's present roles. `request` gets the name of the namespace.
    pub(super) async fn call<R: proto::Request>(
        &self,
        request: impl FnOnce(String) -> R,
    ) -> Result<R::Response, Refusal> {
        if self.namespace.is_empty() {
            return Err(self.refuse_without_namespace(R::METHOD));
        }
        let metadata = Metadata { received: Instant::now(), ..self.metadata.clone() };
        let (_, reply) = self
            .frontend
            .invoke(
                STEADFAST_SERVICE,
                R::METHOD,
                metadata,
                request(self.namespace.clone()).encode_to_vec().into(),
            )
            .await;
        Ok(R::Response::decode(reply?).map_err(WireError::internal)?)
    }
}

impl FromRequestParts<Arc<Frontend>> for Client {
    type Rejection = Refusal;

    async fn from_request_parts(
        head: &mut Parts,
        frontend: &Arc<Frontend>,
    ) -> Result<Self, Refusal> {
        let client = Self::of_request(frontend, head)
            .await
            .ok_or_else(|| WireError::internal("the request has no caller"))?;
        let purpose = presented(head).0;
        let method = match purpose {
            KeyPurpose::Events => <SendEventsRequest as proto::Request>::METHOD,
            _ => <proto::steadfast::api::v1::ListFunctionsRequest as proto::Request>::METHOD,
        };
        let refused = frontend.refuse_before_invoke(STEADFAST_SERVICE, method, &client.metadata);
        // After a 401, an SDK tries its second key.
        refused.map_err(|error| Refusal {
            status: StatusCode::UNAUTHORIZED,
            message: client
                .metadata
                .principal
                .unknown
                .map_or(error.message, |why| wrong_key(purpose, why)),
        })?;
        Ok(client)
    }
}

/// `None` if the caller must name a namespace. The admin of any namespace can give a role to a user, a certificate or the subject of a
/// token, and must not get its events by that. So only the roles of an API key, and those in a token, can choose for the caller.
fn namespace_of_roles(frontend: &Frontend, principal: &Principal, wanted: &str) -> Option<String> {
    let mut own = BTreeSet::new();
    for grant in &principal.grants {
        let (name, is_own) = match &grant.place {
            Place::Id(id) => match frontend.namespaces.by_id(*id) {
                Some(entry) => (entry.record.name.clone(), principal.name.starts_with(KEY)),
                None => continue,
            },
            Place::Name(name) => (name.clone(), true),
            Place::All if frontend.namespaces.by_name(wanted).is_some() => {
                return Some(wanted.to_owned());
            }
            Place::All => return Some(DEFAULT.to_owned()),
        };
        if name == wanted {
            return Some(name);
        }
        own.extend(is_own.then_some(name));
    }
    match own.len() {
        // The call will be refused.
        0 if principal.grants.is_empty() => Some(DEFAULT.to_owned()),
        // A caller that has lost its role in `wanted` must not send its events to another namespace.
        1 if wanted.is_empty() => own.pop_first(),
        _ => None,
    }
}

/// The SDKs show only this text, so it names the variable to correct.
fn wrong_key(purpose: KeyPurpose, why: Unknown) -> String {
    let (variable, flag) = match purpose {
        KeyPurpose::Events => ("INNGEST_EVENT_KEY", "events"),
        _ => ("INNGEST_SIGNING_KEY", "signing"),
    };
    format!(
        "Request unauthorized: {why}. For an SDK, {variable} must be a key from `steadfast access create-key --for {flag}`."
    )
}

/// The body of a request.
pub(super) struct Body(pub(super) Bytes);

impl<S: Send + Sync> FromRequest<S> for Body {
    type Rejection = Refusal;

    async fn from_request(request: Request, state: &S) -> Result<Self, Refusal> {
        let size_max = super::body_max(request.uri().path(), rpc::frames::RECEIVE_MAX);
        let refusal = |error: axum::extract::rejection::BytesRejection| Refusal {
            status: error.status(),
            message: match error.status() {
                StatusCode::PAYLOAD_TOO_LARGE => format!("a request may have {size_max} bytes"),
                _ => error.body_text(),
            },
        };
        let encoding = request.headers().get(header::CONTENT_ENCODING).cloned();
        let headers = HeaderMap::from_iter(encoding.map(|it| (header::CONTENT_ENCODING, it)));
        let body = Bytes::from_request(request, state).await.map_err(refusal)?;
        crate::body::decoded_within(&headers, body, size_max).await.map(Self).map_err(|error| {
            let status = match error {
                UnpackError::Unknown(_) => StatusCode::UNSUPPORTED_MEDIA_TYPE,
                UnpackError::Damaged(_) => StatusCode::BAD_REQUEST,
                UnpackError::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
            };
            Refusal { status, message: error.to_string() }
        })
    }
}

impl Body {
    pub(super) fn text(&self) -> Result<&str, Refusal> {
        crate::body::text(&self.0).map_err(Refusal::invalid)
    }

    /// The text with straight quotes around its strings. Valid JSON stays as it is, also with one value in each line.
    pub(super) fn events(&self) -> Result<String, Refusal> {
        Ok(text::typed::plain_quotes(self.text()?).into_owned())
    }

    pub(super) fn parse<'b, T: serde::Deserialize<'b>>(&'b self) -> Result<T, Refusal> {
        serde_json::from_slice(&self.0).map_err(|error| {
            let why = match crate::body::mended(&self.0) {
                Err(why) => why.to_string(),
                Ok(_) if error.is_data() => {
                    format!("the body cannot be read: {}", text::typed::wrong_type(&error))
                }
                Ok(_) => format!("the body has curly quotes or unusual spaces: {error}"),
            };
            Refusal::invalid(why)
        })
    }
}

#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) status: StatusCode,
    pub(super) message: String,
}

impl Refusal {
    pub(super) fn invalid(message: impl Display) -> Self {
        Self { status: StatusCode::BAD_REQUEST, message: message.to_string() }
    }
}

impl From<WireError> for Refusal {
    fn from(error: WireError) -> Self {
        let status = match error.code {
            Code::InvalidArgument => StatusCode::BAD_REQUEST,
            Code::FailedPrecondition | Code::AlreadyExists => StatusCode::CONFLICT,
            Code::PermissionDenied | Code::Unauthenticated => StatusCode::FORBIDDEN,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self { status, message: error.message }
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (
            self.status,
            json_text(json!({ "error": self.message, "status": self.status.as_u16() }).to_string()),
        )
            .into_response()
    }
}

pub(super) type Answer = Result<Response, Refusal>;

pub(super) fn json_text(text: String) -> Response {
    ([(header::CONTENT_TYPE, "application/json")], text).into_response()
}

pub(super) fn json(value: &impl Serialize) -> Answer {
    Ok(json_text(serde_json::to_string(value).map_err(WireError::internal)?))
}
