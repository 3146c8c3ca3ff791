//! `steadfast mcp`: the tools of the Model Context Protocol over the standard input, as a client of a running server.

use std::io::{IsTerminal as _, stdin};
use std::sync::Arc;

use ::mcp::{CLIENT_NAME, Failure, Service, Writes};
use bytes::Bytes;
use client::{BoxFuture, Client, Method, Transport};
use tokio::sync::Mutex;

use super::connect::{connect, failure};
use super::context::remark;
use super::error::{CommandError, Result};
use crate::config::{Mcp, Remote};

pub(super) async fn serve(flags: &Mcp) -> Result<()> {
    if stdin().is_terminal() {
        remark("This command is for an MCP client, which starts it: see steadfast mcp --help.\n");
    }
    let service = Service {
        api: Arc::new(Connection { remote: flags.remote.clone(), client: Mutex::default() }),
        writes: Writes { are_allowed: flags.allow_writes, command: "steadfast mcp --allow-writes" },
        namespace: flags.namespace.clone().filter(|name| !name.is_empty()),
    };
    Ok(service.serve_standard_input().await?)
}

/// Connects when a tool needs it: an editor starts this command long before the server, and keeps it over restarts.
struct Connection {
    remote: Remote,
    client: Mutex<Option<Client>>,
}

impl Connection {
    async fn exchange(&self, method: Method, request: Bytes) -> Result<Bytes, Failure> {
        let connected = self.client.lock().await.clone();
        let away = |error: CommandError| Failure::Away(error.to_string());
        let client = match connected {
            Some(client) => client,
            None => connect(&self.remote).await.map_err(away)?.named(CLIENT_NAME),
        };
        let answer = client.call_raw(method, request).await;
        *self.client.lock().await =
            answer.as_ref().err().is_none_or(client::is_answer).then_some(client);
        answer.map_err(|status| match failure(&self.remote, &status) {
            // Each tool begins with this call, so it has changed nothing yet.
            why if method.name == "DescribeCaller" && !client::is_answer(&status) => {
                Failure::Away(why)
            }
            message => Failure::Status { code: status.code() as i32, message },
        })
    }
}

impl Transport for Connection {
    type Error = Failure;

    fn send(&self, method: Method, request: Bytes) -> BoxFuture<'_, Result<Bytes, Failure>> {
        Box::pin(self.exchange(method, request))
    }
}
