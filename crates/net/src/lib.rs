//! Bytes on the network: [`connections`] and their limits, [`tls`], gRPC's frames ([`wire`]), and requests to other servers
//! ([`web_client`]).
//!
//! May use `base` and all below it. It knows no RPC.

pub mod connections;
pub mod proxy;
pub mod tls;
pub mod transport_error;
pub mod web_client;
pub mod wire;
