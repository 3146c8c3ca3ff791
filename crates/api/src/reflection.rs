//! Server reflection, v1 and v1alpha: tools read the API's definitions from the server.

use std::sync::{Arc, OnceLock};

use futures_util::future::BoxFuture;
use http::{Request, Response};
use hyper::body::Incoming;
use rpc::connections::{Connection, Priority};
use rpc::error::WireError;
use tonic_reflection::server::{Builder, Error};
use tower_service::Service;

use super::reply::{ReplyBody, failure};
use super::table::{OPERATOR_SERVICE, STEADFAST_SERVICE, WORKFLOW_SERVICE};

const V1: &str = "grpc.reflection.v1.ServerReflection";
const V1ALPHA: &str = "grpc.reflection.v1alpha.ServerReflection";

/// The size that a stream counts for while it is open: a request, and some of its answers.
const STREAM_SIZE: usize = 1 << 20;
/// The size limit of a request, which contains one name.
const REQUEST_MAX: usize = 16 << 10;

pub(crate) fn is_reflection(service: &str) -> bool {
    service == V1 || service == V1ALPHA
}

type BoxedService =
    Box<dyn Fn(Request<Incoming>) -> BoxFuture<'static, Response<tonic::body::Body>> + Send + Sync>;

/// The two services. Each is created on its first request, because the decoded definitions take megabytes, and most
/// servers never need them.
#[derive(Default)]
pub(crate) struct Reflection {
    v1: OnceLock<Option<BoxedService>>,
    v1alpha: OnceLock<Option<BoxedService>>,
}

impl Reflection {
    pub(crate) async fn serve(
        &self,
        connection: Arc<Connection>,
        mut request: Request<Incoming>,
    ) -> Response<ReplyBody> {
        // The service does not need the headers, but would keep them as long as the stream is open.
        request.headers_mut().clear();
        let held = match connection.reserve(STREAM_SIZE, Priority::New).await {
            Ok(mut held) => {
                held.arrived(STREAM_SIZE);
                held
            }
            Err(error) => return failure(&error.into()),
        };
        let service = if request.uri().path().contains(V1ALPHA) {
            self.v1alpha.get_or_init(|| {
                let service = definitions().build_v1alpha();
                usable(service.map(|it| boxed(it.max_decoding_message_size(REQUEST_MAX))))
            })
        } else {
            self.v1.get_or_init(|| {
                let service = definitions().build_v1();
                usable(service.map(|it| boxed(it.max_decoding_message_size(REQUEST_MAX))))
            })
        };
        match service {
            Some(call) => call(request).await.map(|body| ReplyBody::Other { body, _held: held }),
            None => failure(&WireError::internal("the API's definitions cannot be read")),
        }
    }
}

fn definitions<'b>() -> Builder<'b> {
    Builder::configure()
        .register_encoded_file_descriptor_set(proto::DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET)
        .with_service_name(V1)
        .with_service_name(V1ALPHA)
        .with_service_name(WORKFLOW_SERVICE)
        .with_service_name(OPERATOR_SERVICE)
        .with_service_name(STEADFAST_SERVICE)
        .with_service_name("grpc.health.v1.Health")
}

fn usable(service: Result<BoxedService, Error>) -> Option<BoxedService> {
    service.inspect_err(|error| tracing::error!(%error, "reflection cannot be served")).ok()
}

fn boxed<S>(service: S) -> BoxedService
where
    S: Service<
            Request<Incoming>,
            Response = Response<tonic::body::Body>,
            Error = std::convert::Infallible,
        > + Clone
        + Send
        + Sync
        + 'static,
    S::Future: Send,
{
    Box::new(move |request| {
        let mut service = service.clone();
        Box::pin(async move { service.call(request).await.unwrap_or_else(|never| match never {}) })
    })
}
