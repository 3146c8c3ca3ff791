//! The gRPC wire format: one length-prefixed message in, and one out. If a message is too large or malformed, the error
//! has the text of the Go implementation (docs/reference/behaviour.md#message-sizes).
//!
//! We use our own code and not a codec crate, for two reasons: clients compare some of these texts exactly, and history
//! is sent as the stored bytes, without decoding them.

use std::sync::Arc;

use crate::error::WireError;
use base::offload;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use engine::values::causes;
use http::{HeaderMap, HeaderName};
use http_body::Body;
use http_body_util::BodyExt;
use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint, key_len};
use prost::{DecodeError, Message, Name};
use tonic::Code;

use crate::connections::{Connection, Held, NoRoom, Priority};

/// The largest request message, in bytes, unless payloads may be larger than by default.
pub const RECEIVE_MAX: usize = 4 << 20;
/// The largest report of a worker on a task, in bytes. The completion of a workflow task contains many commands, each
/// within the limits of its fields. The server must read a report even if something in it is above its limit: the
/// worker cannot make it smaller, and the task's caller only learns from the report why there is no result.
pub const REPORT_RECEIVE_MAX: usize = 16 << 20;
/// No setting raises the limit of a message beyond this. The SDKs take no larger answers.
const RAISED_MAX: usize = 128 << 20;
/// The header that says how a message is compressed. It is created only once, like the names of all headers that come
/// with every call.
pub static GRPC_ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
/// The flag byte and the length before each message.
pub const PREFIX: usize = 5;
/// A reply of fewer bytes fits into a few packets, and is not worth compressing.
const COMPRESS_FROM: usize = 4096;

/// The largest request if a payload may have `blob_size_max` bytes. A signal with a start has two payloads.
pub fn receive_max(blob_size_max: usize) -> usize {
    blob_size_max.saturating_mul(2).clamp(RECEIVE_MAX, RAISED_MAX)
}

/// The same for a worker's report.
pub fn report_receive_max(blob_size_max: usize) -> usize {
    receive_max(blob_size_max) + (REPORT_RECEIVE_MAX - RECEIVE_MAX)
}

/// Something that can be written as a protobuf message.
pub trait Encode {
    /// Bytes of the encoding.
    fn size(&self) -> usize;
    fn write(&self, buffer: &mut Vec<u8>);
}

impl<M: Message> Encode for M {
    fn size(&self) -> usize {
        self.encoded_len()
    }

    fn write(&self, buffer: &mut Vec<u8>) {
        // The buffer grows, so there is always room.
        let _ = self.encode(buffer);
    }
}

/// A reply with one more field that is encoded already. Fields may come in any order on the wire,
/// so the field is appended; it must not be set in `message`.
#[derive(Debug, Default)]
pub struct Reply<M> {
    /// All other fields.
    pub message: M,
    /// The field's number and the parts of its value.
    pub appended: Option<(u32, Vec<Bytes>)>,
}

impl<M> Reply<M> {
    /// A reply with an encoded message as one of its fields. `parts` are the bytes of that message.
    pub fn with(message: M, field: u32, parts: Vec<Bytes>) -> Self {
        Self { message, appended: Some((field, parts)) }
    }
}

impl<M> From<M> for Reply<M> {
    fn from(message: M) -> Self {
        Self { message, appended: None }
    }
}

impl<M: Message> Encode for Reply<M> {
    fn size(&self) -> usize {
        let appended = self.appended.as_ref().map_or(0, |(field, parts)| {
            let size = size_of(parts);
            key_len(*field) + encoded_len_varint(size as u64) + size
        });
        self.message.encoded_len() + appended
    }

    fn write(&self, buffer: &mut Vec<u8>) {
        let _ = self.message.encode(buffer);
        if let Some((field, parts)) = &self.appended {
            encode_key(*field, WireType::LengthDelimited, buffer);
            // One field with all parts: not every client merges a message field that occurs twice.
            encode_varint(size_of(parts) as u64, buffer);
            for part in parts {
                buffer.put_slice(part);
            }
        }
    }
}

fn size_of(parts: &[Bytes]) -> usize {
    parts.iter().map(Bytes::len).sum()
}

/// The message without a prefix, for a reply inside another one.
pub fn encode(message: &dyn Encode) -> Bytes {
    let mut buffer = Vec::with_capacity(message.size());
    message.write(&mut buffer);
    buffer.into()
}

/// The message with its prefix, as it goes over the wire.
pub fn frame(message: &dyn Encode) -> Bytes {
    let size = message.size();
    let mut buffer = Vec::with_capacity(PREFIX + size);
    buffer.put_u8(0);
    // No reply has nearly 4 GiB: the sizes of pages and tasks are limited.
    buffer.put_u32(u32::try_from(size).unwrap_or(u32::MAX));
    message.write(&mut buffer);
    buffer.into()
}

/// Compresses a framed reply with gzip, if that is worth it. This is for clients that compressed their request. A large
/// reply stays as it is while others are being compressed.
pub async fn compressed(framed: Bytes) -> Bytes {
    if framed.len() < COMPRESS_FROM {
        return framed;
    }
    let plain = framed.clone();
    let zipped = offload::WIRE.run_if_free(framed.len(), move || compress(&plain)).await;
    // Writing to memory does not fail. If it did, the client would get the plain reply.
    zipped.and_then(Result::ok).unwrap_or(framed)
}

fn compress(framed: &[u8]) -> std::io::Result<Bytes> {
    use std::io::Write;
    let room = Vec::with_capacity(framed.len() / 4);
    let mut encoder = flate2::write::GzEncoder::new(room, flate2::Compression::fast());
    encoder.write_all(&framed[PREFIX..])?;
    let zipped = encoder.finish()?;
    let mut buffer = BytesMut::with_capacity(PREFIX + zipped.len());
    buffer.put_u8(1);
    buffer.put_u32(u32::try_from(zipped.len()).unwrap_or(u32::MAX));
    buffer.put_slice(&zipped);
    Ok(buffer.freeze())
}

/// A framed message without its prefix.
pub fn unframe(mut framed: Bytes) -> Bytes {
    framed.advance(PREFIX.min(framed.len()));
    framed
}

/// How a request's messages are compressed.
pub fn encoding(headers: &HeaderMap) -> Option<&str> {
    headers.get(&GRPC_ENCODING)?.to_str().ok()
}

/// Reads the only message of a unary request, with at most `size_max` bytes. The connection counts these bytes until
/// the returned [`Held`] is dropped.
///
/// # Errors
/// The texts of the Go implementation for a message that is too large, truncated, or compressed in a way that the
/// server does not support. RESOURCE_EXHAUSTED if the connection has no room for the message.
pub async fn read<B>(
    body: B,
    encoding: Option<&str>,
    connection: &Arc<Connection>,
    size_max: usize,
    priority: Priority,
) -> Result<(Bytes, Held), WireError>
where
    B: Body<Data = Bytes>,
{
    let mut body = std::pin::pin!(body);
    let mut first = Bytes::new();
    let mut rest: Option<BytesMut> = None;
    let mut held = None;
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| WireError::new(Code::Cancelled, "context canceled"))?;
        let Ok(data) = frame.into_data() else {
            continue;
        };
        match &mut rest {
            None if first.is_empty() => first = data,
            None => {
                let mut joined =
                    BytesMut::with_capacity(expected(&first).max(first.len() + data.len()));
                joined.extend_from_slice(&first);
                joined.extend_from_slice(&data);
                rest = Some(joined);
            }
            Some(joined) => joined.extend_from_slice(&data),
        }
        let so_far = rest.as_deref().unwrap_or(&first);
        if so_far.len() < PREFIX {
            continue;
        }
        // Refuse a message that is too large as soon as its length is known, before all of it has arrived.
        check_length(so_far, size_max)?;
        if so_far.len() >= expected(so_far) {
            break;
        }
        // A message that is complete with its first frame is small and has arrived already, so it needs no room.
        if held.is_none() {
            let room = room(so_far, size_max);
            held = Some(connection.reserve(room, priority).await?);
        }
    }
    // A message in one frame is a slice of the connection's read buffer. Some parts of it live long, such as the input
    // of a pending activity. They must not keep the whole buffer in memory, so we copy the message.
    let mut message = match rest {
        Some(joined) => joined.freeze(),
        None => Bytes::copy_from_slice(&first),
    };
    let end = expected(&message);
    if message.len() < end.max(PREFIX) {
        return Err(WireError::malformed("unexpected EOF"));
    }
    let compressed = message[0] == 1;
    message.truncate(end);
    message.advance(PREFIX);
    if compressed {
        let size = unpacked_size(&message, encoding, size_max)?;
        if held.as_ref().is_none_or(|held| size > held.bytes()) {
            // Give back the room before waiting for more. Otherwise several messages could wait for each other.
            drop(held.take());
            held = Some(connection.reserve(size, priority).await?);
        }
        message = offload::WIRE.run(size, move || decompress(&message, size)).await?;
    }
    let size = message.len();
    let held = match held {
        Some(mut held) => {
            held.arrived(size);
            held
        }
        None => connection.count_unanswered(size),
    };
    Ok((message, held))
}

/// How many bytes to make room for, once the prefix has arrived. Compressed messages mostly have a fifth to a tenth of
/// their original size.
fn room(prefix: &[u8], size_max: usize) -> usize {
    let size = expected(prefix).saturating_sub(PREFIX);
    match prefix {
        [1, ..] => (size * 8).min(size_max),
        _ => size,
    }
}

impl From<NoRoom> for WireError {
    fn from(_: NoRoom) -> Self {
        Self::new(Code::ResourceExhausted, "too many large messages are on their way; try again")
    }
}

/// Bytes of prefix and message together; 0 while the prefix is not complete.
pub fn expected(prefix: &[u8]) -> usize {
    match prefix {
        [_, a, b, c, d, ..] => PREFIX + u32::from_be_bytes([*a, *b, *c, *d]) as usize,
        _ => 0,
    }
}

/// # Errors
/// RESOURCE_EXHAUSTED if the prefix announces more than `size_max` bytes.
pub fn check_length(prefix: &[u8], size_max: usize) -> Result<(), WireError> {
    let size = expected(prefix).saturating_sub(PREFIX);
    if size <= size_max {
        return Ok(());
    }
    let text = format!("grpc: received message larger than max ({size} vs. {size_max})");
    Err(WireError::new(Code::ResourceExhausted, text))
}

/// The uncompressed size of a message, according to the message itself.
fn unpacked_size(
    message: &[u8],
    encoding: Option<&str>,
    size_max: usize,
) -> Result<usize, WireError> {
    if encoding != Some("gzip") {
        let text = format!(
            "grpc: Decompressor is not installed for grpc-encoding \"{}\"",
            encoding.unwrap_or_default()
        );
        return Err(WireError::new(Code::Unimplemented, text));
    }
    // It is at the end of gzip data.
    let size = message.last_chunk().map_or(0, |size| u32::from_le_bytes(*size)) as usize;
    if size > size_max {
        let text = format!("grpc: message after decompression larger than max {size_max}");
        return Err(WireError::new(Code::ResourceExhausted, text));
    }
    Ok(size)
}

/// Unpacks at most `size` bytes. A message that has more is refused, because it gave a wrong size.
fn decompress(message: &[u8], size: usize) -> Result<Bytes, WireError> {
    use std::io::Read;
    let mut plain = Vec::with_capacity(size);
    let mut unpacked = flate2::read::GzDecoder::new(message).take(size as u64);
    let read = unpacked.read_to_end(&mut plain);
    // The decoder checks size and checksum when we read beyond the end.
    let end = read.and_then(|_| unpacked.into_inner().read(&mut [0]));
    let cause = match end {
        Ok(0) => return Ok(plain.into()),
        Ok(_) => "it is longer than it says".to_owned(),
        Err(error) => error.to_string(),
    };
    let text = format!("grpc: failed to decompress the message: {cause}");
    Err(WireError::malformed(text))
}

/// Decodes a request, with a bounded chain of causes in each failure.
///
/// # Errors
/// The texts of the Go implementation for malformed messages and strings.
pub fn decode<M: Name + Default>(message: Bytes) -> Result<M, WireError> {
    causes::decode(message).map_err(malformed)
}

/// The error for a request that cannot be decoded.
pub fn malformed(error: DecodeError) -> WireError {
    let cause = if error.to_string().contains("UTF-8") {
        "string field contains invalid UTF-8"
    } else {
        "proto: cannot parse invalid wire-format data"
    };
    WireError::malformed(format!("grpc: error unmarshalling request: {cause}"))
}

#[cfg(test)]
mod tests {
    use clock::SystemClock;
    use http_body_util::{Full, StreamBody};
    use prost_reflect::{DynamicMessage, Kind, MessageDescriptor};
    use proto::temporal::api::history::v1::{History, HistoryEvent};
    use proto::temporal::api::workflowservice::v1::{
        GetSystemInfoRequest, GetWorkflowExecutionHistoryResponse, StartWorkflowExecutionRequest,
    };

    use super::*;
    use crate::connections::{Connections, Port};

    async fn read<B: Body<Data = Bytes>>(
        body: B,
        encoding: Option<&str>,
    ) -> Result<Bytes, WireError> {
        let guard = Connections::new(9, Arc::new(SystemClock::default())).open(Port::Grpc);
        let connection = guard.connection();
        let read = super::read(body, encoding, connection, RECEIVE_MAX, Priority::New).await;
        read.map(|(message, _)| message)
    }

    fn history(ids: &[i64]) -> History {
        let events = ids.iter().map(|id| HistoryEvent { event_id: *id, ..Default::default() });
        History { events: events.collect() }
    }

    #[test]
    fn appended_parts_become_one_field() {
        let message = GetWorkflowExecutionHistoryResponse {
            next_page_token: Bytes::from_static(b"token"),
            ..Default::default()
        };
        let parts = vec![
            history(&[1, 2]).encode_to_vec().into(),
            Bytes::new(),
            history(&[3]).encode_to_vec().into(),
        ];
        let reply = Reply::with(message.clone(), 1, parts);
        let bytes = encode(&reply);
        assert_eq!(bytes.len(), reply.size());
        let decoded = GetWorkflowExecutionHistoryResponse::decode(bytes).unwrap();
        let whole =
            GetWorkflowExecutionHistoryResponse { history: Some(history(&[1, 2, 3])), ..message };
        assert_eq!(decoded, whole);
        assert_eq!(reply.size(), whole.encoded_len());
    }

    #[tokio::test]
    async fn a_message_may_come_in_pieces() {
        let request =
            StartWorkflowExecutionRequest { workflow_id: "w".repeat(99), ..Default::default() };
        let framed = frame(&request);
        for size in [1, 4, 5, 6, 50, framed.len()] {
            let pieces = framed.chunks(size).map(|piece| {
                Ok::<_, std::convert::Infallible>(http_body::Frame::data(Bytes::copy_from_slice(
                    piece,
                )))
            });
            let body = StreamBody::new(futures_util::stream::iter(pieces.collect::<Vec<_>>()));
            let message = read(body, None).await.unwrap();
            assert_eq!(decode::<StartWorkflowExecutionRequest>(message).unwrap(), request);
        }
    }

    #[tokio::test]
    async fn a_message_that_is_too_large_is_refused_by_its_prefix() {
        let mut prefix = BytesMut::new();
        prefix.put_u8(0);
        prefix.put_u32(5_242_942);
        let error = read(Full::new(prefix.freeze()), None).await.unwrap_err();
        assert_eq!(error.code, Code::ResourceExhausted);
        assert_eq!(error.message, "grpc: received message larger than max (5242942 vs. 4194304)");
        assert!(error.details.is_none());
    }

    #[tokio::test]
    async fn reads_gzip_and_refuses_bombs() {
        use std::io::Write;
        for (size, fits) in [(10, true), (RECEIVE_MAX, true), (RECEIVE_MAX + 1, false)] {
            let mut encoder =
                flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            encoder.write_all(&vec![0; size]).unwrap();
            let zipped = encoder.finish().unwrap();
            let mut framed = BytesMut::new();
            framed.put_u8(1);
            framed.put_u32(zipped.len() as u32);
            framed.extend_from_slice(&zipped);
            let read = read(Full::new(framed.freeze()), Some("gzip")).await;
            assert_eq!(read.is_ok(), fits, "{size}");
        }
    }

    #[tokio::test]
    async fn large_replies_are_compressed() {
        for (size, smaller) in [(100, false), (100_000, true)] {
            let reply = StartWorkflowExecutionRequest {
                workflow_id: "w".repeat(size),
                ..Default::default()
            };
            let framed = frame(&reply);
            let sent = compressed(framed.clone()).await;
            assert_eq!(sent.len() < framed.len(), smaller);
            let message = read(Full::new(sent), Some("gzip")).await.unwrap();
            let decoded: StartWorkflowExecutionRequest = decode(message).unwrap();
            assert_eq!(decoded, reply);
        }
    }

    /// Finds all ways from a message to a failure: the numbers of the fields that lead there, and the number of the
    /// field with the cause.
    fn ways_to_causes(
        message: &MessageDescriptor,
        way: &mut Vec<u32>,
        found: &mut Vec<(Vec<u32>, u32)>,
    ) {
        for field in message.fields() {
            let Kind::Message(inner) = field.kind() else {
                continue;
            };
            if inner == *message {
                found.push((way.clone(), field.number()));
                continue;
            }
            way.push(field.number());
            ways_to_causes(&inner, way, found);
            way.pop();
        }
    }

    fn field(number: u32, value: &[u8]) -> Vec<u8> {
        let mut field = Vec::new();
        prost::encoding::bytes::encode(number, &value.to_vec(), &mut field);
        field
    }

    #[test]
    fn every_request_with_a_failure_takes_one_with_many_causes() {
        let pool = base::descriptors::pool().unwrap();
        let mut checked = 0;
        for input in pool
            .services()
            .flat_map(|service| service.methods().map(|method| method.input()).collect::<Vec<_>>())
        {
            let mut ways = Vec::new();
            ways_to_causes(&input, &mut Vec::new(), &mut ways);
            for (way, cause) in ways {
                let text = field(1, &[b'x'; 50]);
                let chain = (0..200)
                    .fold(Vec::new(), |chain, _| [text.clone(), field(cause, &chain)].concat());
                let whole = way.iter().rev().fold(chain, |inner, number| field(*number, &inner));
                let name = (input.package_name(), input.name());
                let cut = causes::cut(name, whole.into());
                let decoded = DynamicMessage::decode(input.clone(), cut);
                assert!(decoded.is_ok(), "{} {way:?}", input.full_name());
                checked += 1;
            }
        }
        assert!(checked > 10, "{checked}");
    }

    #[test]
    fn malformed_messages_have_the_texts_of_the_go_implementation() {
        let text = |bytes: &'static [u8]| {
            decode::<StartWorkflowExecutionRequest>(Bytes::from_static(bytes)).unwrap_err().message
        };
        assert_eq!(
            text(b"\xff\xff"),
            "grpc: error unmarshalling request: proto: cannot parse invalid wire-format data"
        );
        assert_eq!(
            text(b"\x0a\x02\xff\xfe"),
            "grpc: error unmarshalling request: string field contains invalid UTF-8"
        );
        assert!(decode::<GetSystemInfoRequest>(Bytes::new()).is_ok());
    }
}
