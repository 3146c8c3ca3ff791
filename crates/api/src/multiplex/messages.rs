//! The messages of a multiplexed stream, and their framing.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};
use rpc::error::WireError;
use rpc::frames::{self, Encode, PREFIX};
use tonic::Status;

pub(super) use crate::schemas::grpc_port::CallRequest;
use crate::schemas::grpc_port::CallResponse;

/// The size limit of a request. A larger one may have to wait for memory, which would delay all behind it.
const REQUEST_MAX: usize = 64 << 10;
/// The number of [`CallResponse::message`].
const RESPONSE_MESSAGE: u32 = 2;

/// Removes the first request from the buffer, if all of it has arrived.
///
/// # Errors
/// The request is too large, compressed or malformed.
pub(super) fn take_request(buffer: &mut BytesMut) -> Result<Option<CallRequest>, WireError> {
    frames::check_length(buffer, REQUEST_MAX)?;
    let end = frames::expected(buffer);
    if buffer.len() < end.max(PREFIX) {
        return Ok(None);
    }
    if buffer[0] != 0 {
        return Err(WireError::unimplemented("a multiplexed call cannot be compressed"));
    }
    // Decoding a slice copies the message, so that its long-lived parts do not keep the buffer in memory.
    let request = CallRequest::decode(&buffer[PREFIX..end]).map_err(frames::malformed)?;
    buffer.advance(end);
    Ok(Some(request))
}

/// The first response of a stream.
pub(super) fn greeting(methods: &[&str]) -> Bytes {
    let methods = methods.iter().map(|method| (*method).to_owned()).collect();
    frames::frame(&CallResponse { methods, ..CallResponse::default() })
}

/// A framed response in two parts. The second is the method's own response, which is not copied.
pub(super) fn response(id: u64, result: Result<Bytes, WireError>) -> [Bytes; 2] {
    let mut head = CallResponse { id, ..CallResponse::default() };
    let message = result.unwrap_or_else(|error| {
        let status = Status::from(error);
        head.code = status.code() as i32;
        head.error_message = status.message().to_owned();
        head.error_details = status.details().to_vec();
        Bytes::new()
    });
    let mut framed = vec![0_u8; PREFIX];
    head.write(&mut framed);
    encode_key(RESPONSE_MESSAGE, WireType::LengthDelimited, &mut framed);
    encode_varint(message.len() as u64, &mut framed);
    let size = framed.len() - PREFIX + message.len();
    let mut length = &mut framed[1..PREFIX];
    length.put_u32(u32::try_from(size).unwrap_or(u32::MAX));
    [framed.into(), message]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_may_arrive_in_any_pieces() {
        let sent = [1, 2].map(|id| CallRequest { id, timeout_ms: 500, ..CallRequest::default() });
        let bytes: Vec<u8> = sent.iter().flat_map(|request| frames::frame(request)).collect();
        for size in 1..=bytes.len() {
            let (mut buffer, mut taken) = (BytesMut::new(), Vec::new());
            for piece in bytes.chunks(size) {
                buffer.extend_from_slice(piece);
                taken.extend(std::iter::from_fn(|| take_request(&mut buffer).unwrap()));
            }
            assert_eq!(taken, sent);
        }
    }
}
