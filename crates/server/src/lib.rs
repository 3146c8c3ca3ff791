//! The server puts the pure engine and the store behind the API.
//!
//! It may depend on `engine`, `store` and `proto`. It has no rules about what a workflow may do.
//!
//! `docs/architecture.md` says what its parts do.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used))]

mod access;
mod alerts;
mod audit;
mod background;
mod batch;
mod call_context;
mod catalogs;
pub mod cli;
pub mod clock;
mod cluster;
mod cluster_problems;
mod config;
mod connections;
mod deployments;
mod descriptors;
mod dev;
mod digest;
mod drainage;
pub mod dynamic_config;
mod error;
mod fair_semaphore;
mod functions;
mod grpc;
mod gzip;
mod hash;
mod hosts;
mod http;
mod letters;
mod matching;
mod memory_budget;
mod message_count;
mod metrics;
mod moving;
pub mod namespaces;
mod nexus;
mod node;
mod offload;
mod outbound_loop;
mod output;
mod page_token;
mod peers;
mod quotas;
pub mod registry;
mod routes;
mod saved_views;
pub mod server;
pub mod shard;
mod statistics;
mod stop;
mod storage;
mod sync;
mod task_queues;
#[cfg(test)]
mod test_folder;
pub mod time_skipping;
mod tls;
mod traces;
mod transport_error;
mod turns;
mod visibility;
mod web_client;
mod wire;
mod workers;

pub use store;
