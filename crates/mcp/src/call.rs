//! One call of a tool: its arguments, its namespace and its RPCs.

use std::sync::Arc;

use bytes::Bytes;
use client::{BoxFuture, Caller, JobCaller, JobQueue, Method, Transport};
use prost::DecodeError;
use proto::steadfast::api::v1::{DescribeCallerRequest, DescribeCallerResponse, Role};
use proto::steadfast::jobs::v1::Refusal;

use crate::arguments::Arguments;
use crate::error::Error;
use crate::json::{Cut, Json};
use crate::{CLIENT_NAME, Failure, Service, Writes};

/// In a grant: all namespaces, and the server itself.
const ALL: &str = "*";

pub(crate) type Answer = Result<Json, Error>;

pub(crate) struct Call {
    api: Arc<dyn Transport<Error = Failure>>,
    pub arguments: Arguments,
    pub caller: DescribeCallerResponse,
    pub namespace: String,
    pub writes: Writes,
    pub cut: Cut,
}

impl Call {
    pub(crate) fn new(service: &Service, arguments: Arguments) -> Self {
        let cut = Cut {
            from: arguments.count("text_from").unwrap_or(0),
            bytes_max: arguments.count("text_bytes").unwrap_or(Cut::default().bytes_max),
        };
        let named = Some(arguments.get("namespace").to_owned()).filter(|it| !it.is_empty());
        let namespace = named.or_else(|| service.namespace.clone()).unwrap_or_default();
        let api = Arc::clone(&service.api);
        let caller = DescribeCallerResponse::default();
        Self { api, arguments, caller, namespace, writes: service.writes, cut }
    }

    /// Finds out who calls. A caller whose roles are all in one namespace need not name it.
    pub(crate) async fn identify(&mut self) -> Result<(), Error> {
        self.caller = self.ask(DescribeCallerRequest {}).await?;
        if self.namespace.is_empty() {
            let mut names = self.caller.grants.iter().map(|grant| grant.namespace.as_str());
            let only = names.next().filter(|first| *first != ALL && names.all(|it| it == *first));
            self.namespace = only.unwrap_or("default").to_owned();
        }
        Ok(())
    }

    /// A tool asks for nothing that it knows to be refused: that would be an entry in the audit log.
    pub(crate) fn may_read_server(&self) -> bool {
        let mut grants = self.caller.grants.iter();
        !self.caller.access_control
            || grants.any(|grant| grant.namespace == ALL && grant.role() != Role::Worker)
    }

    pub(crate) fn namespace(&self) -> String {
        self.namespace.clone()
    }

    /// An argument. It is empty if it was not given.
    pub(crate) fn text(&self, key: &str) -> String {
        self.arguments.get(key).to_owned()
    }

    /// Who acts, for histories.
    pub(crate) fn identity(&self) -> String {
        match self.caller.access_control {
            true => format!("{} ({CLIENT_NAME})", self.caller.principal),
            false => CLIENT_NAME.to_owned(),
        }
    }

    pub(crate) fn reason(&self) -> String {
        let given = Some(self.text("reason")).filter(|reason| !reason.is_empty());
        given.unwrap_or_else(|| format!("by {}", self.identity()))
    }

    pub(crate) async fn ask<R: proto::Request>(&self, request: R) -> Result<R::Response, Error> {
        client::typed::call(self, request).await
    }

    pub(crate) fn job_queue(&self, name: &str) -> JobQueue<'_, Self> {
        JobQueue::new(self, name)
    }
}

impl Transport for Call {
    type Error = Error;

    fn send(&self, method: Method, request: Bytes) -> BoxFuture<'_, Result<Bytes, Error>> {
        Box::pin(async move { Ok(self.api.send(method, request).await?) })
    }
}

impl Caller for Call {
    fn unreadable(&self, _: Method, cause: DecodeError) -> Error {
        Error::own(format!("The server's answer cannot be read: {cause}."))
    }
}

impl JobCaller for Call {
    type JobError = Error;

    fn namespace(&self) -> String {
        self.namespace.clone()
    }

    fn refused(_: &str, refusal: Refusal) -> Error {
        Error::quoting("The job queue refuses this.", refusal.message)
    }
}
