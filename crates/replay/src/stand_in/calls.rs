//! What each call of a worker gets. Only reads go on to the server.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::Method;
use proto::grpc::health::v1::HealthCheckResponse;
use proto::grpc::health::v1::health_check_response::ServingStatus;
use proto::temporal::api::enums::v1::{NamespaceState, TaskQueueKind};
use proto::temporal::api::namespace::v1::NamespaceInfo;
use proto::temporal::api::operatorservice::v1::ListSearchAttributesRequest;
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::grpc::{decode, encode};
use super::{ActivityQueue, Queue, StandIn};
use crate::answer::Reply;
use crate::api;
use crate::sdk::Sdk;

/// Short, so that a worker with few pollers soon turns from its sticky queue to the normal one.
const POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// Keeps a worker from spinning after the check.
const LAST_POLL_TIMEOUT: Duration = Duration::from_millis(50);

impl StandIn {
    /// `client` is the header `client-name`.
    pub(super) async fn answer(
        &self,
        method: &str,
        client: &str,
        request: Bytes,
    ) -> Result<Bytes, Status> {
        self.seen.send_if_modified(|seen| !std::mem::replace(&mut seen.has_call, true));
        match method {
            "Check" => encode(&HealthCheckResponse { status: ServingStatus::Serving.into() }),
            "GetSystemInfo" => encode(&system_info()),
            "DescribeNamespace" => encode(&self.namespace(decode(request)?)),
            "PollWorkflowTaskQueue" => {
                encode(&self.poll(decode(request)?, client).await.unwrap_or_default())
            }
            "PollActivityTaskQueue" => {
                encode(&self.poll_activity(decode(request)?, client).await.unwrap_or_default())
            }
            "RespondActivityTaskFailed" => {
                let request: api::RespondActivityTaskFailedRequest = decode(request)?;
                for queue in &self.seen.borrow().activity_queues {
                    queue.reply(&request.task_token, request.failure.as_ref());
                }
                Ok(Bytes::new())
            }
            "PollNexusTaskQueue" => {
                self.end_of_poll().await;
                Ok(Bytes::new())
            }
            "GetWorkflowExecutionHistory" => self.history(decode(request)?).await,
            "RespondWorkflowTaskCompleted" => {
                let request: api::RespondWorkflowTaskCompletedRequest = decode(request)?;
                self.tasks.reply(&request.task_token, Reply::Completed(request.commands));
                Err(discarded())
            }
            "RespondWorkflowTaskFailed" => {
                let request: api::RespondWorkflowTaskFailedRequest = decode(request)?;
                self.tasks.reply(&request.task_token.clone(), Reply::Failed(Box::new(request)));
                Ok(Bytes::new())
            }
            "RespondQueryTaskCompleted" => {
                let request: api::RespondQueryTaskCompletedRequest = decode(request)?;
                self.tasks.reply(&request.task_token.clone(), Reply::Query(Box::new(request)));
                Err(discarded())
            }
            "ResetStickyTaskQueue" | "ShutdownWorker" | "RecordWorkerHeartbeat" => Ok(Bytes::new()),
            "DescribeSchedule" => self.describe_schedule(request).await,
            _ => self.pass_on(method, request).await,
        }
    }

    async fn poll(
        &self,
        request: api::PollWorkflowTaskQueueRequest,
        client: &str,
    ) -> Option<api::PollWorkflowTaskQueueResponse> {
        let Some(queue) = self.polled_queue(request, Sdk::of(client)) else {
            self.end_of_poll().await;
            return None;
        };
        tokio::select! {
            task = queue.next_task() => task,
            () = self.end_of_poll() => None,
        }
    }

    /// `None` for a sticky queue, and for a second SDK on a queue, in which the first one's probes could run local activities.
    fn polled_queue(
        &self,
        request: api::PollWorkflowTaskQueueRequest,
        sdk: Sdk,
    ) -> Option<Arc<Queue>> {
        request.task_queue.as_ref().filter(|it| it.kind() != TaskQueueKind::Sticky)?;
        let polled = Arc::new(Queue::new(request, sdk, Arc::clone(&self.tasks), self.timeout));
        let is_polled =
            |it: &&Arc<Queue>| it.name == polled.name && it.namespace == polled.namespace;
        let Some(known) = self.seen.borrow().queues.iter().find(is_polled).cloned() else {
            self.seen.send_modify(|seen| seen.queues.push(Arc::clone(&polled)));
            return Some(polled);
        };
        if known.sdk != polled.sdk || known.version != polled.version {
            self.seen.send_modify(|seen| seen.shared_queues.extend([polled.name.clone()]));
            return None;
        }
        Some(known)
    }

    /// A second SDK on a queue gets nothing, because it could run the activity of the first one's probe.
    async fn poll_activity(
        &self,
        request: api::PollActivityTaskQueueRequest,
        client: &str,
    ) -> Option<api::PollActivityTaskQueueResponse> {
        let sdk = Sdk::of(client);
        let name = request.task_queue?.name;
        self.seen.send_if_modified(|seen| {
            let is_new = seen.activity_queue(&request.namespace, &name).is_none();
            let queue =
                || ActivityQueue::new(request.namespace.clone(), name.clone(), sdk, self.timeout);
            seen.activity_queues.extend(is_new.then(queue).map(Arc::new));
            is_new
        });
        let queue = self.seen.borrow().activity_queue(&request.namespace, &name)?;
        tokio::select! {
            task = queue.next_task(), if queue.sdk == sdk => task,
            () = self.end_of_poll() => None,
        }
    }

    async fn end_of_poll(&self) {
        let _ = timeout(POLL_TIMEOUT, self.until(|seen| seen.is_over)).await;
        sleep(LAST_POLL_TIMEOUT).await;
    }

    /// It has no capabilities, so that a worker makes only the basic calls.
    fn namespace(&self, request: api::DescribeNamespaceRequest) -> api::DescribeNamespaceResponse {
        let real = self.server.as_ref().map(|(_, info)| info.clone());
        let info = NamespaceInfo {
            name: request.namespace,
            state: NamespaceState::Registered.into(),
            capabilities: Some(Default::default()),
            ..real.unwrap_or_default()
        };
        api::DescribeNamespaceResponse { namespace_info: Some(info), ..Default::default() }
    }

    /// A check of files has no server, and so no workflow and no schedule.
    pub(super) async fn pass_on(&self, method: &str, request: Bytes) -> Result<Bytes, Status> {
        match (&self.server, read_method(method)) {
            (Some((server, _)), Some(read)) => server.call_raw(read, request).await,
            (None, _) if matches!(method, "DescribeSchedule" | "DescribeWorkflowExecution") => {
                Err(Status::not_found("steadfast replay --from has no server"))
            }
            _ => self.discard(method, request),
        }
    }

    /// A workflow that the worker believes to have started never ends, so a wait for its result goes on.
    async fn history(
        &self,
        request: api::GetWorkflowExecutionHistoryRequest,
    ) -> Result<Bytes, Status> {
        if !request.wait_new_event {
            return encode(&self.tasks.history(&request).ok_or_else(discarded)?);
        }
        self.end_of_poll().await;
        encode(&api::GetWorkflowExecutionHistoryResponse {
            history: Some(Default::default()),
            next_page_token: Bytes::from_static(b"open"),
            ..Default::default()
        })
    }
}

/// This code makes each SDK drop the run from its cache.
fn discarded() -> Status {
    Status::not_found("steadfast replay has discarded this task, as it does with each one")
}

fn read_method(name: &str) -> Option<Method> {
    let of_operator = Method::of::<ListSearchAttributesRequest>();
    if name == of_operator.name {
        return Some(of_operator);
    }
    let name = proto::WORKFLOW_SERVICE_METHODS.iter().find(|known| **known == name)?;
    Some(Method { name, ..Method::of::<api::GetSystemInfoRequest>() }).filter(Method::only_reads)
}

/// The capabilities that decide how SDKs replay.
fn system_info() -> api::GetSystemInfoResponse {
    api::GetSystemInfoResponse {
        server_version: proto::SERVER_VERSION.to_owned(),
        capabilities: Some(api::get_system_info_response::Capabilities {
            signal_and_query_header: true,
            internal_error_differentiation: true,
            activity_failure_include_heartbeat: true,
            supports_schedules: true,
            encoded_failure_attributes: true,
            build_id_based_versioning: true,
            upsert_memo: true,
            sdk_metadata: true,
            nexus: true,
            ..Default::default()
        }),
    }
}
