//! Many unary calls over one bidirectional gRPC stream (docs/internals/multiplexing.md).
//!
//! In Node, an HTTP/2 stream costs more than all the rest of a call. Only the transport differs: each call is
//! authenticated, admitted and counted by itself, and runs as a call of its connection.
//!
//! May use `service` and admission, but no single RPC.

mod messages;

use std::collections::HashMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use base::sync::{Mutex, lock};
use bytes::{Bytes, BytesMut};
use futures_util::future::{AbortHandle, Abortable};
use futures_util::stream::{self, StreamExt as _};
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body::Body as _;
use hyper::body::Incoming;
use hyper::rt::Executor as _;
use rpc::connections::{CallExecutor, Connection, take_answer_until};
use rpc::error::WireError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;
use tonic::Code;

use self::messages::CallRequest;
use crate::reply::{self, ReplyBody};
use crate::rule::MULTIPLEX;
use crate::{Caller, Frontend, STEADFAST_SERVICE, WORKFLOW_SERVICE, service};

pub(crate) const PATH: &str = "/steadfast.transport.v1.Multiplexer/Calls";

/// The frequent calls of workers and their callers. All others keep their own path, by which a proxy can refuse them.
const METHODS: [(&str, &str); 8] = [
    (WORKFLOW_SERVICE, "GetWorkflowExecutionHistory"),
    (WORKFLOW_SERVICE, "PollActivityTaskQueue"),
    (WORKFLOW_SERVICE, "PollWorkflowTaskQueue"),
    (WORKFLOW_SERVICE, "RespondActivityTaskCompleted"),
    (WORKFLOW_SERVICE, "RespondWorkflowTaskCompleted"),
    (WORKFLOW_SERVICE, "SignalWorkflowExecution"),
    (WORKFLOW_SERVICE, "StartWorkflowExecution"),
    (STEADFAST_SERVICE, "PollBufferedEvents"),
];
/// The headers of a stream that hold for each of its calls.
const INHERITED_HEADERS: [&str; 2] = ["authorization", "client-name"];
/// A stream is cancelled at this age, which frees the answers that its client has not read.
const AGE_MAX: Duration = Duration::from_secs(3 * 60);
/// How many answers are sent together.
const BATCH_MAX: usize = 64;
/// The largest part of an answer that is copied to join it with others, in bytes.
const JOINED_MAX: usize = 4 << 10;

/// Serves the multiplexed streams of one connection.
pub(crate) struct Multiplexer {
    pub(crate) frontend: Arc<Frontend>,
    pub(crate) caller: Caller,
    pub(crate) connection: Arc<Connection>,
    pub(crate) executor: CallExecutor,
    /// A call has a permit until its answer is sent.
    pub(crate) permits: Arc<Semaphore>,
}

impl Multiplexer {
    pub(crate) async fn serve(self: Arc<Self>, request: Request<Incoming>) -> Response<ReplyBody> {
        let (head, body) = request.into_parts();
        let mut headers = HeaderMap::new();
        for name in INHERITED_HEADERS {
            if let Some(value) = head.headers.get(name) {
                headers.insert(name, value.clone());
            }
        }
        let metadata = self.frontend.identify(self.caller.clone(), &headers, Instant::now()).await;
        if let Err(refusal) = self.frontend.admit_to_service(&metadata, MULTIPLEX) {
            return reply::failure(&refusal);
        }
        take_answer_until(Instant::now() + AGE_MAX);

        let (answers, mut answered) = mpsc::unbounded_channel();
        let (ends, ended) = oneshot::channel();
        let calls = Calls { owner: self.clone(), headers, answers, open: Mutex::default() };
        self.executor.execute(async move {
            let _ = ends.send(Arc::new(calls).read_until_stop(body).await);
        });

        let connection = self.connection.clone();
        let responses = stream::poll_fn(move |context| answered.poll_recv(context))
            .ready_chunks(BATCH_MAX)
            .flat_map(move |batch| stream::iter(join(batch, &connection)));
        let greeting = stream::iter([messages::greeting(&METHODS.map(|(_, method)| method))]);
        reply::stream_with_status(greeting.chain(responses), async {
            ended.await.unwrap_or(Ok(()))
        })
    }
}

struct Answered {
    parts: [Bytes; 2],
    _permit: OwnedSemaphorePermit,
}

/// Joins small answers, because each HTTP/2 frame costs the client an event.
fn join(batch: Vec<Answered>, connection: &Arc<Connection>) -> Vec<Bytes> {
    let counted = |joined: Vec<u8>| connection.hold(None, joined.len()).keep(joined.into());
    let (mut pieces, mut joined) = (Vec::new(), Vec::new());
    for answered in batch {
        let [head, message] = answered.parts;
        joined.extend_from_slice(&head);
        if message.len() <= JOINED_MAX {
            joined.extend_from_slice(&message);
        } else {
            pieces.push(counted(std::mem::take(&mut joined)));
            pieces.push(message);
        }
    }
    if !joined.is_empty() {
        pieces.push(counted(joined));
    }
    pieces
}

/// The calls of one stream. The response ends when the reader and the last call have dropped this.
struct Calls {
    owner: Arc<Multiplexer>,
    /// Those of [`INHERITED_HEADERS`] that the stream has.
    headers: HeaderMap,
    /// Closed when the stream is cancelled.
    answers: mpsc::UnboundedSender<Answered>,
    open: Mutex<HashMap<u64, AbortHandle>>,
}

impl Calls {
    async fn read_until_stop(self: Arc<Self>, body: Incoming) -> Result<(), WireError> {
        let mut stopping = self.owner.frontend.stopping.clone();
        let stops = async { drop(stopping.wait_for(|stopping| *stopping).await) };
        tokio::select! {
            biased;
            () = self.answers.closed() => Ok(()),
            read = self.read(body) => read,
            () = stops => Err(WireError::unavailable("the server is stopping")),
        }
    }

    async fn read(self: &Arc<Self>, mut body: Incoming) -> Result<(), WireError> {
        let headers_size: usize = self.headers.values().map(HeaderValue::len).sum();
        let mut buffer = BytesMut::new();
        loop {
            let _held = self.owner.connection.hold(None, headers_size + buffer.capacity());
            while let Some(request) = messages::take_request(&mut buffer)? {
                if request.cancel {
                    self.cancel(request.id);
                } else if let Ok(permit) = self.owner.permits.clone().acquire_owned().await {
                    self.begin(request, permit);
                }
            }
            // An idle stream keeps no more memory than its incomplete request needs.
            if buffer.is_empty() {
                buffer = BytesMut::new();
            }
            match poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
                Some(Ok(frame)) => buffer.extend_from_slice(&frame.into_data().unwrap_or_default()),
                Some(Err(_)) => return Err(WireError::new(Code::Cancelled, "context canceled")),
                None if buffer.is_empty() => return Ok(()),
                None => return Err(WireError::malformed("unexpected EOF")),
            }
        }
    }

    fn cancel(&self, id: u64) {
        self.owner.connection.reset(1);
        if let Some(call) = lock(&self.open).remove(&id) {
            call.abort();
        }
    }

    fn begin(self: &Arc<Self>, request: CallRequest, permit: OwnedSemaphorePermit) {
        let (calls, id) = (self.clone(), request.id);
        let (handle, registration) = AbortHandle::new_pair();
        lock(&self.open).insert(id, handle);
        let held = self.owner.connection.count_unanswered(request.message.len());
        let call = async move {
            let result = tokio::select! {
                biased;
                () = calls.answers.closed() => return calls.cancel(id),
                // Boxed, because the future is large and is moved several times before it runs.
                result = Box::pin(calls.answer(request)) => result,
            };
            drop(held);
            lock(&calls.open).remove(&id);
            let [head, message] = messages::response(id, result);
            // The message is counted already. The head may have the long text of an error.
            let head = calls.owner.connection.hold(None, head.len()).keep(head);
            let _ = calls.answers.send(Answered { parts: [head, message], _permit: permit });
        };
        self.owner.executor.execute(Abortable::new(call, registration));
    }

    async fn answer(&self, request: CallRequest) -> Result<Bytes, WireError> {
        let Multiplexer { frontend, caller, connection, .. } = &*self.owner;
        let Some((service, _)) = METHODS.iter().find(|(_, name)| *name == request.method) else {
            let text = format!("the method \"{:.100}\" cannot be multiplexed", request.method);
            return Err(WireError::unimplemented(text));
        };
        let method = frontend.table.find(service, &request.method)?;
        let now = Instant::now();
        let mut metadata = frontend.identify(caller.clone(), &self.headers, now).await;
        let timeout = Duration::from_millis(request.timeout_ms.into());
        metadata.deadline = (!timeout.is_zero()).then(|| now + timeout);
        service::serve_multiplexed(frontend, connection, method, metadata, request.message).await
    }
}
