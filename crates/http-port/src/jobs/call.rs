//! An operation on its way from JSON to the API. Whatever goes wrong becomes a refusal of the protocol.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use api::{Frontend, Metadata, STEADFAST_SERVICE};
use engine::jobs::Class;
use engine::jobs::api::{Batch, Refusal, operation, outcome};
use prost::Message as _;
use proto::Request as _;
use proto::steadfast::api::v1 as own;
use proto::steadfast::api::v1::JobsResponse;
use rpc::error::WireError;
use serde::Deserialize as _;
use serde::de::value::{MapAccessDeserializer, MapDeserializer};
use serde_json::value::RawValue;
use tokio::time::{Instant, sleep};
use tonic::Code;

/// How long a batch is sent again while its queues are unavailable. A node needs less to take a shard over.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(100);

/// Reads the operation with this name.
pub(super) fn kind_of(
    name: &str,
    arguments: Option<&RawValue>,
) -> Result<operation::Kind, Refusal> {
    let arguments = arguments.map_or_else(|| serde_json::from_str("{}"), Ok).map_err(invalid)?;
    // Serde would also read the fields from a list.
    if !arguments.get().starts_with('{') {
        return Err(invalid("the arguments must be an object"));
    }
    let tagged = MapDeserializer::<_, serde_json::Error>::new(std::iter::once((name, arguments)));
    operation::Kind::deserialize(MapAccessDeserializer::new(tagged))
        .map_err(|error| invalid(text::typed::wrong_type(&error)))
}

pub(super) fn invalid(message: impl Display) -> Refusal {
    Refusal { code: "invalid".to_owned(), message: message.to_string() }
}

pub(super) fn refusal_of(error: &WireError) -> Refusal {
    let code = match error.code {
        Code::InvalidArgument | Code::FailedPrecondition => "invalid",
        Code::PermissionDenied | Code::Unauthenticated => "permission-denied",
        Code::NotFound => "namespace-not-found",
        Code::ResourceExhausted => "quota",
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled => "unavailable",
        _ => "internal",
    };
    Refusal { code: code.to_owned(), message: error.message.clone() }
}

/// A caller in a namespace.
pub(super) struct Client {
    pub(super) frontend: Arc<Frontend>,
    pub(super) metadata: Metadata,
    pub(super) namespace: String,
}

impl Client {
    /// # Errors
    /// PERMISSION_DENIED if the server does not know the caller.
    pub(super) fn refuse_stranger(&self) -> Result<(), WireError> {
        let (method, metadata) = (own::ReadJobsRequest::METHOD, &self.metadata);
        self.frontend.refuse_before_invoke(STEADFAST_SERVICE, method, metadata).map_err(|mut error| {
            if let Some(why) = metadata.principal.unknown.filter(|_| error.code == Code::PermissionDenied) {
                error.message = format!(
                    "Request unauthorized: {why}. Send `Authorization: Bearer KEY`, or for BullMQ set STEADFAST_API_KEY, with a key from `steadfast access create-key`."
                );
            }
            error
        })
    }

    /// Whether its credential has expired or was revoked.
    pub(super) fn is_unknown_now(&self) -> bool {
        self.frontend.access.principal(&self.metadata.credential).unknown.is_some()
    }

    /// Returns an outcome for each operation.
    pub(super) async fn call(&self, batch: Batch) -> Vec<outcome::Kind> {
        // The requests of all four methods have the same fields.
        let mut request =
            own::ChangeJobsRequest { namespace: self.namespace.clone(), batch: Some(batch) };
        let result = self.call_with_retries(&mut request).await;
        let mut batch = request.batch.unwrap_or_default();
        let operations = std::mem::take(&mut batch.operations);
        match result {
            Ok(outcomes) => outcomes,
            // The caller may have the role for some of them, and no quota applies to those of workers.
            Err(error)
                if matches!(error.code, Code::PermissionDenied | Code::ResourceExhausted)
                    && operations.len() > 1 =>
            {
                let mut outcomes = Vec::new();
                for operation in operations {
                    let alone = Batch { operations: vec![operation], ..batch.clone() };
                    outcomes.extend(Box::pin(self.call(alone)).await);
                }
                outcomes
            }
            Err(error) => vec![outcome::Kind::Refusal(refusal_of(&error)); operations.len()],
        }
    }

    async fn call_with_retries(
        &self,
        request: &mut own::ChangeJobsRequest,
    ) -> Result<Vec<outcome::Kind>, WireError> {
        let method = method_of(request.batch.as_ref());
        let mut until = None;
        loop {
            let metadata = Metadata { received: Instant::now(), ..self.metadata.clone() };
            let (_, reply) = self
                .frontend
                .invoke(STEADFAST_SERVICE, method, metadata, request.encode_to_vec().into())
                .await;
            let mut error = match reply {
                Ok(reply) => {
                    let outcomes =
                        JobsResponse::decode(reply).map_err(WireError::internal)?.outcomes;
                    return Ok(outcomes.into_iter().filter_map(|outcome| outcome.kind).collect());
                }
                Err(error) => error,
            };
            let batch = request.batch.get_or_insert_default();
            // A refusal would say that the first attempt has changed nothing.
            if error.code == Code::ResourceExhausted && until.is_some() {
                error = WireError::unavailable(error.message);
            }
            // Without a session, a change could take effect twice.
            let may_repeat = error.code == Code::Unavailable
                && !batch.session.is_empty()
                && !*self.frontend.stopping.borrow();
            if !may_repeat
                || Instant::now() >= *until.get_or_insert_with(|| Instant::now() + RETRY_TIMEOUT)
            {
                return Err(error);
            }
            batch.operations.iter_mut().for_each(|operation| operation.is_repeat = true);
            sleep(PAUSE).await;
        }
    }
}

fn method_of(batch: Option<&Batch>) -> &'static str {
    let kinds = batch
        .into_iter()
        .flat_map(|batch| &batch.operations)
        .filter_map(|operation| operation.kind.as_ref());
    match kinds.map(Class::of).find(|class| *class != Class::Process) {
        None | Some(Class::Process) => own::ProcessJobsRequest::METHOD,
        Some(Class::Change) => own::ChangeJobsRequest::METHOD,
        Some(Class::Poll) => own::PollJobsRequest::METHOD,
        Some(Class::Watch | Class::Read) => own::ReadJobsRequest::METHOD,
    }
}
