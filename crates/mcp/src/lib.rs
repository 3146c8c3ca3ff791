//! **mcp offers the API as tools for a model**, over the Model Context Protocol (docs/guides/mcp.md).
//!
//! May use `base`, `client` and `runbooks`, and nothing of the server. It decides nothing about roles: a tool calls RPCs through a
//! [`Transport`], which stands for one caller.
//!
//! - `service`: the protocol, over HTTP and over the standard input.
//! - `tools`: the list of the tools, and a file for each.
//! - `arguments`: what a tool takes. `call`: what it works with. `target`: what its id names. `error`: why it fails.
//! - `json`: what it returns, with users' text marked and cut. `message`: any message of the API in this form. `pages`: long lists.

// Deprecated fields of the API are still part of it.
#![allow(deprecated)]

mod arguments;
mod call;
mod error;
mod json;
mod message;
mod pages;
mod service;
mod target;
mod tools;

use std::sync::Arc;

pub use client::{BoxFuture, Method, Transport};

pub use self::service::{REQUEST_MAX, ServeError};

/// The name under which the tools call the API. The audit log shows it.
pub const CLIENT_NAME: &str = "steadfast-mcp";

/// Whether the operator allows the tools that change something.
#[derive(Debug, Clone, Copy)]
pub struct Writes {
    pub are_allowed: bool,
    /// The command with the flag that allows them.
    pub command: &'static str,
}

/// The tools, for one caller.
#[derive(Clone)]
pub struct Service {
    /// The API, as this caller has it.
    pub api: Arc<dyn Transport<Error = Failure>>,
    pub writes: Writes,
    /// For calls that name none. Without it, the namespace follows from the caller's roles.
    pub namespace: Option<String>,
}

/// Why a call has failed.
#[derive(Debug, Clone)]
pub enum Failure {
    /// There is no connection, so nothing was sent. The text says why, and has nothing that users wrote.
    Away(String),
    /// A status of gRPC.
    Status { code: i32, message: String },
}
