//! News that travel with requests and responses, and need no call of their own. A ping takes them at the latest.
//!
//! A rider is a field in front of the protobuf message, with a number that no message has. So whoever decodes the message
//! skips it, also a node that knows no riders. Each ping and each answer to one has a rider, if only an empty one: this shows the
//! peer that it may send riders, too.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use store::Member;
use uuid::Uuid;

use super::request::{ANSWERED, HEAD, Kind, id_of};
use super::transport::{PeerHandler, Transport, TransportError};

/// The key of field 2,047, for a value with a length.
const KEY: [u8; 2] = [0xfa, 0x7f];

/// Where riders come from, and who gets them. They can be lost, and overtake each other.
pub trait Riders: Send + Sync {
    /// What waits for this peer. Empty if nothing does.
    fn take(&self, peer: Uuid) -> Vec<u8>;

    fn receive(&self, peer: Uuid, rider: &[u8]);
}

pub(crate) struct WithRiders {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) riders: Arc<OnceLock<Box<dyn Riders>>>,
}

impl Transport for WithRiders {
    fn send(
        &self,
        to: &Member,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let trip = Trip::of(&self.riders, to.id, &request);
        let response = self.transport.send(to, trip.board(request, HEAD));
        Box::pin(async move {
            let response = response.await?;
            if let Some(message) = response.strip_prefix(&[ANSWERED]) {
                trip.alight(message);
            }
            Ok(response)
        })
    }

    fn serve(&self, handler: PeerHandler) -> BoxFuture<'static, ()> {
        let riders = Arc::clone(&self.riders);
        self.transport.serve(Arc::new(move |request| {
            let Some((head, message)) = request.split_at_checked(HEAD) else {
                return handler(request);
            };
            let trip = Trip::of(&riders, id_of(&head[..HEAD - 1]), head);
            trip.alight(message);
            let response = handler(request);
            Box::pin(async move {
                let response = response.await;
                if response.starts_with(&[ANSWERED]) { trip.board(response, 1) } else { response }
            })
        }))
    }
}

/// One request to or from a peer, and its response.
struct Trip {
    riders: Arc<OnceLock<Box<dyn Riders>>>,
    peer: Uuid,
    is_ping: bool,
}

impl Trip {
    fn of(riders: &Arc<OnceLock<Box<dyn Riders>>>, peer: Uuid, request: &[u8]) -> Self {
        let is_ping = request.get(HEAD - 1) == Some(&(Kind::Ping as u8));
        Self { riders: Arc::clone(riders), peer, is_ping }
    }

    /// Puts what waits for the peer in front of the message, which begins at `start`.
    fn board(&self, frame: Bytes, start: usize) -> Bytes {
        let rider = self.riders.get().map(|riders| riders.take(self.peer));
        match rider.filter(|rider| self.is_ping || !rider.is_empty()) {
            Some(rider) => with_rider(&frame, start, &rider),
            None => frame,
        }
    }

    fn alight(&self, message: &[u8]) {
        if let Some((riders, rider)) = self.riders.get().zip(rider_of(message)) {
            riders.receive(self.peer, rider);
        }
    }
}

fn with_rider(frame: &[u8], start: usize, rider: &[u8]) -> Bytes {
    let (head, message) = frame.split_at(start);
    let mut length = Vec::new();
    prost::encoding::encode_varint(rider.len() as u64, &mut length);
    [head, &KEY, &length, rider, message].concat().into()
}

fn rider_of(message: &[u8]) -> Option<&[u8]> {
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
    fn a_node_that_knows_no_riders_reads_the_message_as_before() {
        let status = Status { is_leaving: true, ..Status::default() };
        let plain = frame(Uuid::max(), &status);
        assert_eq!(rider_of(&plain[HEAD..]), None);
        for rider in [vec![], vec![7; 300]] {
            let request = with_rider(&plain, HEAD, &rider);
            assert_eq!(request[..HEAD], plain[..HEAD]);
            assert_eq!(Status::decode(&request[HEAD..]), Ok(status));
            assert_eq!(rider_of(&request[HEAD..]), Some(rider.as_slice()));
        }
    }
}
