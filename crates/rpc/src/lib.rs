//! What each call of a client passes through: its [`connections`] and their limits, gRPC's [`frames`], [`page_token`]s, and the
//! [`error`] that it gets.
//!
//! May use `net`, `clock` and all below them. It knows no single RPC, and no shard.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod connections;
pub mod error;
pub mod frames;
pub mod page_token;
