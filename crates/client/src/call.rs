//! Raw gRPC calls to one server, with all errors. Only a client from [`Client::connect_watchful`] repeats any.

use std::str::FromStr;
use std::time::{Duration, Instant};

use bytes::{Buf, BufMut, Bytes};
use http::uri::PathAndQuery;
use prost::Message as _;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::metadata::{AsciiMetadataValue, MetadataValue};
use tonic::transport::{Channel, Endpoint, Error};
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;

use crate::tls::Tls;

/// The deadline of calls that the server answers at once.
pub const SHORT: Duration = Duration::from_secs(30);
/// The deadline of long polls. If nothing happens, the server answers earlier.
const WAIT: Duration = Duration::from_secs(40);
/// The deadline of polls for tasks and history.
const POLL: Duration = Duration::from_secs(20);
const MESSAGE_BYTES_MAX: usize = 128 << 20;

/// While a call is open, a client pings a server that has been silent for `after`. Without an answer, it ends the connection, and its
/// next call makes a new one.
#[derive(Debug, Clone, Copy)]
struct Pings {
    after: Duration,
    timeout: Duration,
}

/// Temporal's server closes the connection of a client that pings within 10 seconds.
const RARE_PINGS: Pings =
    Pings { after: Duration::from_secs(15), timeout: Duration::from_secs(30) };
const QUICK_PINGS: Pings = Pings { after: Duration::from_secs(1), timeout: Duration::from_secs(3) };

/// One method of a service.
#[derive(Debug, Clone, Copy)]
pub struct Method {
    /// The service with its package, such as `temporal.api.workflowservice.v1.WorkflowService`.
    pub service: &'static str,
    pub name: &'static str,
}

impl Method {
    /// The method of a request.
    pub const fn of<R: proto::Request>() -> Self {
        Self { service: R::SERVICE, name: R::METHOD }
    }

    /// How long the caller waits by default.
    fn deadline(&self) -> Duration {
        match self.name {
            "PollActivityExecution" | "PollWorkflowExecutionUpdate" | "UpdateWorkflowExecution" => {
                WAIT
            }
            "GetWorkflowExecutionHistory"
            | "PollActivityTaskQueue"
            | "PollNexusTaskQueue"
            | "PollWorkflowTaskQueue" => POLL,
            _ => SHORT,
        }
    }

    /// Whether a call of it changes nothing.
    pub fn only_reads(&self) -> bool {
        ["Count", "Describe", "Explain", "Find", "Get", "List", "Read"]
            .iter()
            .any(|verb| self.name.starts_with(verb))
    }

    /// The HTTP/2 path of the method's requests.
    pub fn path(&self) -> String {
        format!("/{}/{}", self.service, self.name)
    }
}

/// An API key or a JWT. `Debug` does not show it.
#[derive(Debug, Clone)]
pub struct ApiKey(AsciiMetadataValue);

#[derive(Debug, thiserror::Error)]
#[error("the key has characters that no key has")]
pub struct InvalidApiKey;

impl FromStr for ApiKey {
    type Err = InvalidApiKey;

    fn from_str(key: &str) -> Result<Self, InvalidApiKey> {
        let header = AsciiMetadataValue::try_from(format!("Bearer {key}"));
        let mut header = header.map_err(|_| InvalidApiKey)?;
        header.set_sensitive(true);
        Ok(Self(header))
    }
}

/// How a client connects. The default is plain text without a key.
#[derive(Clone, Default)]
pub struct ConnectOptions {
    /// Sent with each call as `Authorization: Bearer`, also without TLS.
    pub api_key: Option<ApiKey>,
    pub tls: Option<Tls>,
}

/// A connection to one server process.
#[derive(Debug, Clone)]
pub struct Client {
    channel: Channel,
    api_key: Option<ApiKey>,
    namespace: Option<AsciiMetadataValue>,
    name: Option<&'static str>,
    repeats_reads: bool,
}

impl Client {
    /// Connects to `host:port` or a URL.
    ///
    /// # Errors
    /// When the target is not a valid address, or no server listens there.
    pub async fn connect(target: &str) -> Result<Self, Error> {
        Self::connect_with(target, &ConnectOptions::default()).await
    }

    /// Connects with an API key or with TLS. The options decide whether TLS is used, not the scheme of a URL.
    ///
    /// # Errors
    /// As [`Self::connect`], and when the TLS handshake fails.
    pub async fn connect_with(target: &str, options: &ConnectOptions) -> Result<Self, Error> {
        Self::open(target, options, RARE_PINGS).await
    }

    /// As [`Self::connect_with`], for a Steadfast server. The client notices a silent node within 4 seconds. [`Self::call`] then
    /// repeats a read on a new connection, until its deadline. Any other call fails, because it may have taken effect.
    ///
    /// # Errors
    /// As [`Self::connect_with`].
    pub async fn connect_watchful(target: &str, options: &ConnectOptions) -> Result<Self, Error> {
        Ok(Self { repeats_reads: true, ..Self::open(target, options, QUICK_PINGS).await? })
    }

    async fn open(target: &str, options: &ConnectOptions, pings: Pings) -> Result<Self, Error> {
        let address = target.split_once("://").map_or(target, |(_, address)| address);
        let scheme = if options.tls.is_some() { "https" } else { "http" };
        let endpoint = Endpoint::from_shared(format!("{scheme}://{address}"))?
            .tcp_nodelay(true)
            .initial_stream_window_size(1 << 20)
            .initial_connection_window_size(16 << 20)
            .http2_keep_alive_interval(pings.after)
            .keep_alive_timeout(pings.timeout)
            .connect_timeout(Duration::from_secs(10));
        let channel = match &options.tls {
            Some(tls) => endpoint.connect_with_connector(tls.clone()).await?,
            None => endpoint.connect().await?,
        };
        Ok(Self {
            channel,
            api_key: options.api_key.clone(),
            namespace: None,
            name: None,
            repeats_reads: false,
        })
    }

    /// The same connection, with the header by which gateways such as Temporal Cloud's route the calls of a namespace.
    #[must_use]
    pub fn for_namespace(&self, name: &str) -> Self {
        Self { namespace: name.parse().ok(), ..self.clone() }
    }

    /// The same connection, with the name of the client that the audit log shows.
    #[must_use]
    pub fn named(self, name: &'static str) -> Self {
        Self { name: Some(name), ..self }
    }

    /// As [`Self::call`], for a request that is encoded.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn call_raw(&self, method: Method, message: Bytes) -> Result<Bytes, Status> {
        match self.repeats_reads && method.only_reads() {
            true => self.read(method, message).await,
            false => self.exchange(method, message, method.deadline(), RawCodec).await,
        }
    }

    /// Makes one call, with the default deadline of its method.
    ///
    /// # Errors
    /// When the server refuses the call, or when the call gets no answer. [`is_answer`] tells them apart.
    pub async fn call<R: proto::Request + 'static>(
        &self,
        request: R,
    ) -> Result<R::Response, Status> {
        let method = Method::of::<R>();
        if !(self.repeats_reads && method.only_reads()) {
            return self.send(method, request, method.deadline()).await;
        }
        let answer = self.read(method, request.encode_to_vec().into()).await?;
        R::Response::decode(answer).map_err(|error| Status::internal(error.to_string()))
    }

    async fn read(&self, method: Method, message: Bytes) -> Result<Bytes, Status> {
        let end = Instant::now() + method.deadline();
        loop {
            let began = Instant::now();
            let answer = self.exchange(method, message.clone(), end - began, RawCodec).await;
            // A connection that breaks at once has another fault, such as a wrong port.
            let was_silent =
                began.elapsed() >= QUICK_PINGS.after && answer.as_ref().is_err_and(is_broken);
            if !was_silent || Instant::now() >= end {
                return answer;
            }
        }
    }

    /// Sends a message to any method.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn send<M, A>(
        &self,
        method: Method,
        message: M,
        deadline: Duration,
    ) -> Result<A, Status>
    where
        M: prost::Message + 'static,
        A: prost::Message + Default + 'static,
    {
        self.exchange(method, message, deadline, ProstCodec::default()).await
    }

    /// Sends these bytes as a request. They need not be a valid message.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn send_raw(&self, method: Method, message: Bytes) -> Result<Bytes, Status> {
        self.exchange(method, message, SHORT, RawCodec).await
    }

    async fn exchange<C: Codec>(
        &self,
        method: Method,
        message: C::Encode,
        deadline: Duration,
        codec: C,
    ) -> Result<C::Decode, Status>
    where
        C::Encode: Sync,
        C::Decode: Sync,
    {
        let path = PathAndQuery::from_maybe_shared(method.path())
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let mut grpc = Grpc::new(self.channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let mut request = Request::new(message);
        request.set_timeout(deadline);
        // Without this feature, the server does not show in the close event that another run followed.
        let features = MetadataValue::from_static("follows-next-run-id");
        request.metadata_mut().insert("supported-features", features);
        if let Some(ApiKey(header)) = &self.api_key {
            request.metadata_mut().insert("authorization", header.clone());
        }
        if let Some(name) = &self.namespace {
            request.metadata_mut().insert("temporal-namespace", name.clone());
        }
        if let Some(name) = self.name {
            request.metadata_mut().insert("client-name", MetadataValue::from_static(name));
        }
        Ok(grpc.unary(request, path, codec).await?.into_inner())
    }
}

/// The detail message of an error, if it has one of this type.
pub fn detail<M: prost::Name + Default>(status: &Status) -> Option<M> {
    let details = proto::google::rpc::Status::decode(status.details()).ok()?.details;
    let name = M::full_name();
    let found = details.iter().find(|detail| detail.type_url.rsplit('/').next() == Some(&*name))?;
    M::decode(&*found.value).ok()
}

/// Whether the connection broke before the answer came.
pub fn is_broken(status: &Status) -> bool {
    use std::error::Error as _;
    status.source().is_some_and(|source| source.is::<Error>())
}

/// Whether this is the server's decision, so that a repeated call would get the same answer. Otherwise the caller does
/// not know whether the server has carried out the request.
pub fn is_answer(status: &Status) -> bool {
    !is_broken(status)
        && !matches!(
            status.code(),
            Code::Unavailable
                | Code::Cancelled
                | Code::Unknown
                | Code::Internal
                | Code::DeadlineExceeded
        )
}

/// Passes bytes on without encoding or decoding them.
#[derive(Debug, Clone, Copy, Default)]
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(item);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
