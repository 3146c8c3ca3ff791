//! Piggybacked messages travel with requests and responses, and need no call of their own. A ping takes them at the latest.
//!
//! Such a message is a field in front of the protobuf message, with a number that no message has. So whoever decodes the message
//! skips it, also a node that knows no piggybacking. Each ping and each answer to one has the field, if only an empty one: this
//! shows the peer that it may piggyback, too.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use store::Member;
use uuid::Uuid;

use super::request::{ANSWERED, HEAD, Kind, id_of};
use super::transport::{PeerHandler, Transport, TransportError};

/// The key of field 2,047, for a value with a length.
const KEY: [u8; 2] = [0xfa, 0x7f];

/// Where piggybacked messages come from, and who gets them. They can be lost, and overtake each other.
pub trait Piggyback: Send + Sync {
    /// What waits for this peer. Empty if nothing does.
    fn take(&self, peer: Uuid) -> Vec<u8>;

    fn receive(&self, peer: Uuid, piggybacked: &[u8]);
}

pub(crate) struct PiggybackTransport {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) piggyback: Arc<OnceLock<Box<dyn Piggyback>>>,
}

impl Transport for PiggybackTransport {
    fn send(
        &self,
        to: &Member,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let exchange = Exchange::of(&self.piggyback, to.id, &request);
        let response = self.transport.send(to, exchange.attach(request, HEAD));
        Box::pin(async move {
            let response = response.await?;
            if let Some(message) = response.strip_prefix(&[ANSWERED]) {
                exchange.deliver(message);
            }
            Ok(response)
        })
    }

    fn serve(&self, handler: PeerHandler) -> BoxFuture<'static, ()> {
        let piggyback = Arc::clone(&self.piggyback);
        self.transport.serve(Arc::new(move |request| {
            let Some((head, message)) = request.split_at_checked(HEAD) else {
                return handler(request);
            };
            let exchange = Exchange::of(&piggyback, id_of(&head[..HEAD - 1]), head);
            exchange.deliver(message);
            let response = handler(request);
            Box::pin(async move {
                let response = response.await;
                if response.starts_with(&[ANSWERED]) {
                    exchange.attach(response, 1)
                } else {
                    response
                }
            })
        }))
    }
}

/// One request to or from a peer, and its response.
struct Exchange {
    piggyback: Arc<OnceLock<Box<dyn Piggyback>>>,
    peer: Uuid,
    is_ping: bool,
}

impl Exchange {
    fn of(piggyback: &Arc<OnceLock<Box<dyn Piggyback>>>, peer: Uuid, request: &[u8]) -> Self {
        let is_ping = request.get(HEAD - 1) == Some(&(Kind::Ping as u8));
        Self { piggyback: Arc::clone(piggyback), peer, is_ping }
    }

    /// Puts what waits for the peer in front of the message, which begins at `start`.
    fn attach(&self, frame: Bytes, start: usize) -> Bytes {
        let piggybacked = self.piggyback.get().map(|piggyback| piggyback.take(self.peer));
        match piggybacked.filter(|piggybacked| self.is_ping || !piggybacked.is_empty()) {
            Some(piggybacked) => with_piggybacked(&frame, start, &piggybacked),
            None => frame,
        }
    }

    fn deliver(&self, message: &[u8]) {
        if let Some((piggyback, piggybacked)) = self.piggyback.get().zip(piggybacked_in(message)) {
            piggyback.receive(self.peer, piggybacked);
        }
    }
}

fn with_piggybacked(frame: &[u8], start: usize, piggybacked: &[u8]) -> Bytes {
    let (head, message) = frame.split_at(start);
    let mut length = Vec::new();
    prost::encoding::encode_varint(piggybacked.len() as u64, &mut length);
    [head, &KEY, &length, piggybacked, message].concat().into()
}

fn piggybacked_in(message: &[u8]) -> Option<&[u8]> {
    let mut rest = message.strip_prefix(&KEY)?;
    let length = prost::decode_length_delimiter(&mut rest).ok()?;
    rest.get(..length)
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;
    use crate::Status;
    use crate::request::frame;

    #[test]
    fn a_node_that_knows_no_piggybacking_reads_the_message_as_before() {
        let status = Status { is_leaving: true, ..Status::default() };
        let plain = frame(Uuid::max(), &status);
        assert_eq!(piggybacked_in(&plain[HEAD..]), None);
        for piggybacked in [vec![], vec![7; 300]] {
            let request = with_piggybacked(&plain, HEAD, &piggybacked);
            assert_eq!(request[..HEAD], plain[..HEAD]);
            assert_eq!(Status::decode(&request[HEAD..]), Ok(status));
            assert_eq!(piggybacked_in(&request[HEAD..]), Some(piggybacked.as_slice()));
        }
    }
}
