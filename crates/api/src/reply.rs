//! Answers as HTTP responses of gRPC: messages, trailers and errors.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, Stream, StreamExt as _};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue, Response};
use http_body::{Body, Frame};
use rpc::connections::Held;
use rpc::error::WireError;

static GRPC_STATUS: HeaderName = HeaderName::from_static("grpc-status");

/// The size of the pieces in which a large answer is sent. The connection only has what the client is about to receive,
/// and the rest can be dropped when its time is over.
const PIECE: usize = 64 << 10;

pub(crate) enum ReplyBody {
    Unary(Option<Bytes>, Option<HeaderMap>),
    /// Frames as they come.
    Stream(BoxStream<'static, Frame<Bytes>>),
    /// The body of another service, and the memory that is reserved for it.
    Other {
        body: tonic::body::Body,
        _held: Held,
    },
}

impl Body for ReplyBody {
    type Data = Bytes;
    type Error = tonic::Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, tonic::Status>>> {
        match &mut *self {
            Self::Unary(Some(data), _) if data.len() > PIECE => {
                Poll::Ready(Some(Ok(Frame::data(data.split_to(PIECE)))))
            }
            Self::Unary(data, trailers) => Poll::Ready(
                data.take()
                    .map(Frame::data)
                    .or_else(|| trailers.take().map(Frame::trailers))
                    .map(Ok),
            ),
            Self::Stream(frames) => frames.poll_next_unpin(context).map(|frame| frame.map(Ok)),
            Self::Other { body, .. } => Pin::new(body).poll_frame(context),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Unary(data, trailers) => data.is_none() && trailers.is_none(),
            Self::Stream(_) => false,
            Self::Other { body, .. } => body.is_end_stream(),
        }
    }
}

fn response(body: ReplyBody) -> Response<ReplyBody> {
    let mut response = Response::new(body);
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(CONTENT_TYPE, grpc);
    response
}

/// The trailers of a successful answer.
fn ok() -> HeaderMap {
    let mut trailers = HeaderMap::with_capacity(1);
    trailers.insert(GRPC_STATUS.clone(), HeaderValue::from_static("0"));
    trailers
}

pub(crate) fn success(framed: Bytes) -> Response<ReplyBody> {
    response(ReplyBody::Unary(Some(framed), Some(ok())))
}

/// An answer with a message per item of a stream.
pub(crate) fn stream(framed: impl Stream<Item = Bytes> + Send + 'static) -> Response<ReplyBody> {
    stream_with_status(framed, std::future::ready(Ok(())))
}

/// The same for a stream that may end with an error.
pub(crate) fn stream_with_status(
    framed: impl Stream<Item = Bytes> + Send + 'static,
    status: impl Future<Output = Result<(), WireError>> + Send + 'static,
) -> Response<ReplyBody> {
    let trailers = stream::once(async move {
        let mut trailers = ok();
        if let Err(error) = status.await {
            error.write_headers(&mut trailers);
        }
        Frame::trailers(trailers)
    });
    let frames = framed.map(Frame::data).chain(trailers);
    response(ReplyBody::Stream(frames.boxed()))
}

pub(crate) fn failure(error: &WireError) -> Response<ReplyBody> {
    let mut response = response(ReplyBody::Unary(None, None));
    error.write_headers(response.headers_mut());
    response
}
