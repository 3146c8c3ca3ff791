//! Small tools that all parts of the server use: the clock, background tasks, errors on the wire, and limits for turns and memory.
//!
//! May use `engine`, `store` and `proto`. It knows no shard and no socket.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

pub mod background;
pub mod clock;
pub mod descriptors;
pub mod digest;
pub mod error;
pub mod fair_semaphore;
pub mod gzip;
pub mod hash;
pub mod hosts;
pub mod memory_budget;
pub mod names;
pub mod offload;
pub mod page_token;
pub mod secret;
pub mod sync;
pub mod turns;
