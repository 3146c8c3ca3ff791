//! Lists runs and reads their histories through the public API, of Steadfast or of Temporal's server.

use std::sync::Arc;
use std::time::Duration;

use base::backoff::Backoff;
use bytes::Bytes;
use client::Client;
use futures_util::stream::{self, LocalBoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};
use prost::Message as _;
use proto::steadfast::api::v1::DescribeServerRequest;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::history::v1::history_event::Attributes;
use proto::temporal::api::history::v1::{History, HistoryEvent};
use proto::temporal::api::namespace::v1::NamespaceInfo;
use proto::temporal::api::workflow::v1::WorkflowExecutionInfo;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tonic::{Code, Status};

use super::{Entry, Loaded};
use crate::api;
use crate::error::{Error, Result};
use crate::history::Run;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));
const PAGE_SIZE: i32 = 1000;
/// A history is large from this size on.
const LARGE_BYTES: usize = 4 << 20;
const OPEN: &str = "ExecutionStatus IN ('Running', 'Paused')";
/// For a server that cannot pause workflows.
const RUNNING: &str = "ExecutionStatus = 'Running'";

/// Which runs of a server are checked.
pub struct Selection {
    pub namespace: String,
    /// A list filter.
    pub query: Option<String>,
    pub includes_closed: bool,
    /// Otherwise a filter that matches nothing counts as mistyped.
    pub may_be_empty: bool,
    /// How long a call is repeated while the server is away or limits the rate.
    pub retry_timeout: Duration,
}

pub struct Server {
    pub(crate) client: Client,
    pub(crate) namespace: NamespaceInfo,
    pub(super) only_open: bool,
    conditions: Vec<String>,
    retry_timeout: Duration,
    explain: Box<dyn Fn(&Status) -> String>,
    large_history: Semaphore,
}

impl Server {
    /// `explain` says in words why a call has failed.
    ///
    /// # Errors
    /// The server does not answer, or refuses the caller, the namespace or the filter.
    pub async fn open(
        client: &Client,
        selection: Selection,
        explain: Box<dyn Fn(&Status) -> String>,
    ) -> Result<Self> {
        let query = selection.query.filter(|query| !query.trim().is_empty());
        let mut server = Self {
            client: client.for_namespace(&selection.namespace).named("steadfast-replay"),
            namespace: NamespaceInfo::default(),
            only_open: !selection.includes_closed && !query.as_deref().is_some_and(names_status),
            conditions: Vec::new(),
            // The first call is not repeated, so that a wrong flag shows at once.
            retry_timeout: Duration::ZERO,
            explain,
            large_history: Semaphore::new(1),
        };
        let request =
            api::DescribeNamespaceRequest { namespace: selection.namespace, ..Default::default() };
        server.namespace = server.call(request).await?.namespace_info.unwrap_or_default();
        server.retry_timeout = selection.retry_timeout;
        if server.only_open {
            server.conditions.push(server.open_condition().await?.to_owned());
        }
        if let Some(query) = query {
            let page = server.page(&query, Bytes::new(), 1).await?;
            let is_empty = page.executions.is_empty() && page.next_page_token.is_empty();
            if is_empty && !selection.may_be_empty {
                return Err(Error::NoMatch);
            }
            server.conditions.push(format!("({query})"));
        }
        Ok(server)
    }

    /// Its ports for gRPC and HTTP. Temporal's server does not tell them, and the caller may lack the role.
    pub(crate) async fn ports(&self) -> Vec<u16> {
        let server = self.client.call(DescribeServerRequest {}).await.unwrap_or_default();
        let port = |address: &String| address.rsplit_once(':')?.1.parse().ok();
        [server.grpc_address, server.http_address].iter().filter_map(port).collect()
    }

    async fn open_condition(&self) -> Result<&'static str> {
        match self.page(OPEN, Bytes::new(), 1).await {
            Err(Error::Call { code: Code::InvalidArgument, .. }) => Ok(RUNNING),
            answer => answer.map(|_| OPEN),
        }
    }

    pub(super) async fn list(
        &self,
        queue: Option<&str>,
    ) -> Result<(u64, LocalBoxStream<'_, Result<Entry>>)> {
        let query = self.filter(queue.map(|name| format!("TaskQueue = {}", quoted(name))));
        let count = self.count(&query).await?;
        let pages =
            stream::try_unfold((query, Some(Bytes::new())), move |(query, token)| async move {
                let Some(token) = token else { return Ok(None) };
                let page = self.page(&query, token, PAGE_SIZE).await?;
                let token = Some(page.next_page_token).filter(|token| !token.is_empty());
                Ok(Some((stream::iter(page.executions).map(|it| Ok(entry(it))), (query, token))))
            });
        Ok((count, pages.try_flatten().boxed_local()))
    }

    pub(super) async fn elsewhere(&self, queues: &[String]) -> Result<(u64, Vec<String>)> {
        let names = Vec::from_iter(queues.iter().map(|name| quoted(name))).join(", ");
        let query = self.filter(Some(format!("TaskQueue NOT IN ({names})")));
        let runs = self.page(&query, Bytes::new(), PAGE_SIZE).await?.executions;
        let count = if runs.is_empty() { 0 } else { self.count(&query).await? };
        Ok((count, runs.into_iter().map(|run| run.task_queue).collect()))
    }

    pub(super) async fn read(&self, execution: &WorkflowExecution) -> Result<Option<Loaded<'_>>> {
        let bad =
            |cause: String| Error::BadHistory { workflow_id: execution.workflow_id.clone(), cause };
        let mut request = api::GetWorkflowExecutionHistoryRequest {
            namespace: self.namespace.name.clone(),
            execution: Some(execution.clone()),
            maximum_page_size: PAGE_SIZE,
            ..Default::default()
        };
        let (mut events, mut bytes, mut permit) = (Vec::new(), 0, None);
        loop {
            let page = match self.call(request.clone()).await {
                Err(Error::Call { code: Code::NotFound, .. }) => return Ok(None),
                page => page?,
            };
            bytes += page.encoded_len();
            if bytes >= LARGE_BYTES && permit.is_none() {
                permit = self.large_history.acquire().await.ok();
            }
            request.next_page_token = Bytes::copy_from_slice(&page.next_page_token);
            events
                .append(&mut events_in(page, permit.is_some()).map_err(|it| bad(it.to_string()))?);
            if request.next_page_token.is_empty() {
                break;
            }
        }
        let mut run =
            Run::new(Some(execution.clone()), events).map_err(|it| bad(it.to_string()))?;
        // It has closed since it was listed. It still stands for the run that may have continued it.
        if self.only_open && run.is_closed() {
            run.reopen();
        }
        Ok(Some(Loaded { run: Arc::new(run), _permit: permit }))
    }

    fn filter(&self, further: Option<String>) -> String {
        Vec::from_iter(self.conditions.iter().cloned().chain(further)).join(" AND ")
    }

    async fn page(
        &self,
        query: &str,
        next_page_token: Bytes,
        page_size: i32,
    ) -> Result<api::ListWorkflowExecutionsResponse> {
        let (namespace, query) = (self.namespace.name.clone(), query.to_owned());
        self.call(api::ListWorkflowExecutionsRequest {
            namespace,
            page_size,
            next_page_token,
            query,
        })
        .await
    }

    async fn count(&self, query: &str) -> Result<u64> {
        let (namespace, query) = (self.namespace.name.clone(), query.to_owned());
        Ok(self
            .call(api::CountWorkflowExecutionsRequest { namespace, query })
            .await?
            .count
            .unsigned_abs())
    }

    pub(super) async fn call<R: proto::Request + Clone + 'static>(
        &self,
        request: R,
    ) -> Result<R::Response> {
        let (until, mut backoff) = (Instant::now() + self.retry_timeout, BACKOFF);
        loop {
            let status = match self.client.call(request.clone()).await {
                Ok(response) => return Ok(response),
                Err(status) => status,
            };
            let may_pass = !client::is_answer(&status) || status.code() == Code::ResourceExhausted;
            if !may_pass || Instant::now() >= until {
                return Err(Error::Call { code: status.code(), text: (self.explain)(&status) });
            }
            backoff.sleep().await;
        }
    }
}

/// Whether a filter chooses between open and closed runs itself.
fn names_status(query: &str) -> bool {
    let outside_quotes = query.split(['\'', '"']).step_by(2);
    let mut words =
        outside_quotes.flat_map(|part| part.split(|letter: char| !letter.is_alphanumeric()));
    words.any(|word| matches!(word, "ExecutionStatus" | "CloseTime"))
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'"))
}

fn entry(info: WorkflowExecutionInfo) -> Entry {
    let attribute = |name: &str| -> Option<String> {
        serde_json::from_slice(&info.search_attributes.as_ref()?.indexed_fields.get(name)?.data)
            .ok()
    };
    let is_pinned = attribute("TemporalWorkflowVersioningBehavior").as_deref() == Some("Pinned");
    let version = attribute("TemporalWorkerDeploymentVersion").filter(|_| is_pinned);
    Entry::of_server(info.execution.unwrap_or_default(), version)
}

/// A lean page lacks the inputs of activities, which no SDK compares. They can have gigabytes.
fn events_in(
    page: api::GetWorkflowExecutionHistoryResponse,
    is_lean: bool,
) -> std::result::Result<Vec<HistoryEvent>, prost::DecodeError> {
    let mut history = page.history.unwrap_or_default();
    for blob in page.raw_history {
        history.merge(blob.data)?;
    }
    if !is_lean {
        return Ok(history.events);
    }
    for event in &mut history.events {
        if let Some(Attributes::ActivityTaskScheduledEventAttributes(it)) = &mut event.attributes {
            it.input.iter_mut().for_each(|input| input.payloads.clear());
        }
    }
    // Each payload refers to the buffer of its whole page, so only a copy frees that.
    Ok(History::decode(Bytes::from(history.encode_to_vec()))?.events)
}
