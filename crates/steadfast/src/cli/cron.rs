//! `steadfast cron`: checks, runs or retires a crontab.

use std::io::{Write as _, stderr, stdout};
use std::process::ExitCode;
use std::sync::Arc;

use bytes::Bytes;
use client::{BoxFuture, Client, Method, Transport};
use crontab::Server;
use jiff::Timestamp;
use tokio::sync::OnceCell;
use tonic::{Code, Status};

use super::connect::{connect, failure, options};
use super::error::{Result, user_error};
use crate::config::cron::CronCommand;
use crate::config::{Remote, TextOrJson};
use crate::run;

pub(super) fn check(asked: &CronCommand) -> Result<ExitCode> {
    let (source, after) = (asked.source(), asked.from.unwrap_or_else(Timestamp::now));
    let report = crontab::check(&source, after, asked.times.unwrap_or(3) as usize)?;
    let text = match asked.calling.output {
        TextOrJson::Text => report.to_string(),
        TextOrJson::Json => serde_json::to_string_pretty(&report)? + "\n",
    };
    // If nobody reads it, there is nobody to tell.
    let _ = stdout().write_all(text.as_bytes());
    for remark in report.remarks(&source) {
        let _ = writeln!(stderr(), "{remark}");
    }
    Ok(ExitCode::from(u8::from(report.has_errors())))
}

pub(super) async fn retire(asked: &CronCommand) -> Result<String> {
    let name = crontab::retire(&asked.source(), &server(asked)?).await?;
    Ok(match asked.calling.output {
        TextOrJson::Text => format!("The schedules of the crontab {name} are deleted.\n"),
        TextOrJson::Json => format!("{}\n", serde_json::json!({ "retired": name })),
    })
}

pub(super) fn serve(asked: &CronCommand) -> Result<ExitCode> {
    if asked.from.is_some() || asked.times.is_some() {
        return Err(user_error!("--from and --times need --check"));
    }
    Ok(run::crontab_until_stopped(asked, server(asked)?))
}

fn server(asked: &CronCommand) -> Result<Server> {
    let remote = asked.calling.remote.clone();
    // A wrong flag must not look like a server that is not there yet.
    options(&remote)?;
    let connection = Connection { remote, client: OnceCell::new() };
    Ok(Server::new(Arc::new(connection), &asked.calling.namespace))
}

/// Connects at the first call that finds the server.
struct Connection {
    remote: Remote,
    client: OnceCell<Client>,
}

impl Transport for Connection {
    type Error = Status;

    fn send(&self, method: Method, message: Bytes) -> BoxFuture<'_, Result<Bytes, Status>> {
        Box::pin(async move {
            let connected = self.client.get_or_try_init(|| connect(&self.remote)).await;
            let client = connected.map_err(|error| Status::unavailable(error.to_string()))?;
            let named = client.clone().named("steadfast-cron");
            named.send_raw(method, message).await.map_err(|status| {
                let code =
                    if client::is_answer(&status) { status.code() } else { Code::Unavailable };
                Status::new(code, failure(&self.remote, &status))
            })
        })
    }
}
