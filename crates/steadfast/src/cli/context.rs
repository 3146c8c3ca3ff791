//! What the commands about the work of a namespace share: the connection, the output, and how times look.

use std::io::{ErrorKind, Write as _, stderr, stdout};

use bytes::Bytes;
use client::{BoxFuture, Caller, Client, JobCaller, JobQueue, Method, Transport};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use prost::DecodeError;
use proto::steadfast::jobs::v1::Refusal;
use proto::temporal::api::errordetails::v1::NamespaceNotFoundFailure;
use tonic::Status;

use super::advice::{self, Target};
use super::connect::{connect, failure};
use super::error::{CommandError, Result, user_error};
use super::json::{self, Json};
use super::missing;
use super::page::{Style, printable};
use crate::config::calling::Calling;
use crate::config::{Remote, TextOrJson, client_variables};

pub(super) struct Context<'a> {
    pub client: Client,
    pub remote: &'a Remote,
    pub namespace: String,
    pub is_json: bool,
    pub style: Style,
    pub zone: TimeZone,
    /// What a command that this one suggests needs to reach the same namespace.
    pub place: Target,
}

impl<'a> Context<'a> {
    pub(super) async fn open(calling: &'a Calling, style: Style) -> Result<Self> {
        let Calling { namespace, output, remote } = calling;
        // A suggested command reads the same environment variables.
        let unless = |value: &str, usual: Option<String>, default: &str| {
            (value != usual.as_deref().unwrap_or(default)).then(|| value.to_owned())
        };
        let place = Target {
            namespace: unless(namespace, client_variables::namespace(), "default"),
            address: unless(&remote.address, client_variables::address(), "127.0.0.1:7233"),
            tls: advice::tls_flags(remote),
            ..Target::default()
        };
        Ok(Self {
            client: connect(remote).await?,
            remote,
            namespace: namespace.clone(),
            is_json: *output == TextOrJson::Json,
            style,
            zone: TimeZone::system(),
            place,
        })
    }

    pub(super) async fn call<R: proto::Request>(&self, request: R) -> Result<R::Response> {
        client::typed::call(self, request).await
    }

    pub(super) fn job_queue(&self, name: &str) -> JobQueue<'_, Self> {
        JobQueue::new(self, name)
    }

    /// Why a call has failed, in one line.
    pub(super) async fn refusal(&self, status: &Status) -> CommandError {
        let text = match client::detail::<NamespaceNotFoundFailure>(status) {
            Some(_) => missing::namespace(&self.client, &self.namespace).await,
            None => failure(self.remote, status),
        };
        CommandError::Call { code: status.code(), text }
    }

    /// Prints the form that the user has asked for. `text` must be printable.
    pub(super) fn answer(&self, json: &Json, text: &str) -> Result<()> {
        if self.is_json { print(&json::document(json)) } else { print(text) }.map(drop)
    }

    /// As [`Self::answer`], with one sentence that may have users' text.
    pub(super) fn confirm(&self, json: &Json, sentence: &str) -> Result<()> {
        self.answer(json, &(printable(sentence) + "\n"))
    }

    /// A command of this program for the same namespace. `None` if a terminal cannot show it.
    pub(super) fn command(
        &self,
        name: &str,
        arguments: &[&str],
        flags: &[(&str, &str)],
    ) -> Option<String> {
        advice::own(name, arguments, flags, &self.place)
    }

    /// A time in the user's zone. It is empty without one.
    pub(super) fn time(&self, time: Option<Timestamp>) -> String {
        self.formatted(time, "%Y-%m-%d %H:%M:%S %Z")
    }

    /// The same for tables.
    pub(super) fn short_time(&self, time: Option<Timestamp>) -> String {
        let year = |time: Timestamp| self.zone.to_datetime(time).year();
        let is_this_year = time.map(year) == Some(year(Timestamp::now()));
        self.formatted(time, if is_this_year { "%b %d %H:%M:%S" } else { "%Y-%m-%d %H:%M" })
    }

    fn formatted(&self, time: Option<Timestamp>, format: &str) -> String {
        let local = time.map(|time| time.to_zoned(self.zone.clone()));
        local.map(|local| local.strftime(format).to_string()).unwrap_or_default()
    }
}

impl Transport for Context<'_> {
    type Error = CommandError;

    fn send(&self, method: Method, request: Bytes) -> BoxFuture<'_, Result<Bytes>> {
        Box::pin(async move {
            match self.client.call_raw(method, request).await {
                Ok(reply) => Ok(reply),
                Err(status) => Err(self.refusal(&status).await),
            }
        })
    }
}

impl Caller for Context<'_> {
    fn unreadable(&self, _: Method, cause: DecodeError) -> CommandError {
        let status = Status::internal(cause.to_string());
        CommandError::Call { code: status.code(), text: failure(self.remote, &status) }
    }
}

impl JobCaller for Context<'_> {
    type JobError = CommandError;

    fn namespace(&self) -> String {
        self.namespace.clone()
    }

    fn refused(_: &str, refusal: Refusal) -> CommandError {
        user_error!("{}", refusal.message)
    }
}

/// Who has made a change, for the history of a workflow.
pub(super) fn identity() -> String {
    let (user, host) = (whoami::username(), whoami::hostname());
    format!("steadfast-cli:{}@{}", user.unwrap_or_default(), host.unwrap_or_default())
}

/// Writes to the standard output. False if the reader has enough, as `head` does.
pub(super) fn print(text: &str) -> Result<bool> {
    let mut stdout = stdout().lock();
    match stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(CommandError::Output(error)),
    }
}

/// Writes to the standard error.
pub(super) fn remark(text: &str) {
    // If nobody reads it, there is nobody to tell.
    let _ = stderr().write_all(text.as_bytes());
}
