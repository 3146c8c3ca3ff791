//! The part of Nexus that waits and does I/O: the registry of endpoints, requests to workers, and the calls that
//! executions ask for.
//!
//! May use `matching`, `shard` and the store. The rules are in [`engine::workflows::nexus`] and `engine::workflows::workflow`.
//!
//! - [`endpoints`]: the registry.
//! - [`tasks`]: requests that wait for a worker's answer, in memory.
//! - [`outside_calls`]: makes the calls that executions ask for. [`breaker`]: pauses calls to destinations that fail.
//! - [`system`]: the endpoint that the server itself handles.
//! - [`worker_commands`]: tells workers that their activities are canceled.
//! - [`http_client`]: calls other servers. [`wire`], [`json`]: the Nexus protocol over HTTP.

mod breaker;
pub mod endpoints;
mod http_client;
pub mod json;
mod outside_calls;
pub mod system;
mod tasks;
pub mod wire;
mod worker_commands;

pub use engine::workflows::nexus::answer::Answer;

pub(crate) use breaker::Breakers;
pub(crate) use endpoints::Endpoints;
pub(crate) use http_client::HttpClient;
pub(crate) use outside_calls::{CallLimits, OutsideCalls};
pub(crate) use tasks::NexusTasks;
