//! One call of a tool: its arguments, its namespace and its RPCs.

use std::sync::Arc;

use prost::Message as _;
use proto::steadfast::api::v1::{
    ChangeJobsRequest, DescribeCallerRequest, DescribeCallerResponse, JobsResponse,
    ReadJobsRequest, Role,
};
use proto::steadfast::jobs::v1::{Batch, Nothing, Operation, operation, outcome};

use crate::arguments::Arguments;
use crate::error::Error;
use crate::json::{Cut, Json};
use crate::{Api, CLIENT_NAME, Service, Writes};

/// In a grant: all namespaces, and the server itself.
const ALL: &str = "*";

pub(crate) type Answer = Result<Json, Error>;

pub(crate) struct Call {
    api: Arc<dyn Api>,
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
        let (api, caller) = (Arc::clone(&service.api), DescribeCallerResponse::default());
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
        let reply = self.api.call(R::SERVICE, R::METHOD, request.encode_to_vec().into()).await?;
        let reply = R::Response::decode(reply);
        reply.map_err(|error| Error::own(format!("The server's answer cannot be read: {error}.")))
    }

    pub(crate) async fn read_jobs(
        &self,
        queue: &str,
        kind: operation::Kind,
    ) -> Result<outcome::Kind, Error> {
        let request = ReadJobsRequest { namespace: self.namespace(), batch: batch(queue, kind) };
        outcome_of(self.ask(request).await?)
    }

    pub(crate) async fn change_jobs(
        &self,
        queue: &str,
        kind: operation::Kind,
    ) -> Result<outcome::Kind, Error> {
        let request = ChangeJobsRequest { namespace: self.namespace(), batch: batch(queue, kind) };
        outcome_of(self.ask(request).await?)
    }
}

/// Reads jobs, and takes the outcome out of this variant.
macro_rules! read_jobs {
    ($call:expr, $queue:expr, $kind:expr => $outcome:ident) => {
        match $call.read_jobs($queue, $kind).await? {
            proto::steadfast::jobs::v1::outcome::Kind::$outcome(found) => found,
            _ => Default::default(),
        }
    };
}
pub(crate) use read_jobs;

fn batch(queue: &str, kind: operation::Kind) -> Option<Batch> {
    let operation = Operation { queue: queue.to_owned(), kind: Some(kind), ..Operation::default() };
    Some(Batch { operations: vec![operation], ..Batch::default() })
}

fn outcome_of(mut answer: JobsResponse) -> Result<outcome::Kind, Error> {
    match answer.outcomes.pop().and_then(|outcome| outcome.kind) {
        Some(outcome::Kind::Refusal(refusal)) => {
            Err(Error::quoting("The job queue refuses this.", refusal.message))
        }
        kind => Ok(kind.unwrap_or(outcome::Kind::Done(Nothing {}))),
    }
}

pub(crate) fn request_id() -> String {
    uuid::Uuid::new_v4().to_string()
}
