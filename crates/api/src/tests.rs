//! Tests of the frontend with a node that has its store in memory: what happens to a request before it reaches its
//! execution, and what comes back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, StreamExt};
use node::registry::Registries;
use node::registry::namespaces::Namespaces;
use prost::Message;
use proto::Request;
use proto::grpc::health::v1::HealthCheckResponse;
use proto::grpc::health::v1::health_check_response::ServingStatus;
use proto::steadfast::api::v1::DescribeServerRequest;
use proto::temporal::api::common::v1::{WorkflowExecution, WorkflowType};
use proto::temporal::api::enums::v1::{
    BatchOperationState, HistoryEventFilterType, IndexedValueType,
};
use proto::temporal::api::namespace::v1::UpdateNamespaceInfo;
use proto::temporal::api::nexus::v1::endpoint_target::{External, Variant};
use proto::temporal::api::nexus::v1::{EndpointSpec, EndpointTarget};
use proto::temporal::api::operatorservice::v1::{
    AddSearchAttributesRequest, CreateNexusEndpointRequest, DeleteNamespaceRequest,
};
use proto::temporal::api::taskqueue::v1::TaskQueue;
use proto::temporal::api::workflowservice::v1::start_batch_operation_request::Operation;
use proto::temporal::api::workflowservice::v1::*;
use rpc::frames;
use store::{MemoryStore, Store};
use telemetry::metrics::CountedCall;
use test_stores::Folder;
use tokio::time::Instant;
use tonic::Code;

pub(crate) use super::test_env::{TestEnv, env, env_over, env_without_drivers};
use super::{Caller, Frontend, Metadata};

pub(crate) type Refusal = (Code, String);

pub(crate) fn counted<'f>(
    frontend: &'f Frontend,
    method: &super::method::Method,
) -> CountedCall<'f> {
    let operation = super::operation::operation(method, &[]);
    CountedCall::new(&frontend.node.metrics, operation, Instant::now())
}

impl TestEnv {
    /// Calls a method as the gRPC service does.
    async fn call<R: Request>(
        &self,
        metadata: Metadata,
        request: &R,
    ) -> Result<R::Response, Refusal> {
        let method = self.frontend.table.find(R::SERVICE, R::METHOD).unwrap();
        let message = Bytes::from(request.encode_to_vec());
        let mut counted = counted(&self.frontend, method);
        let answer =
            method.call(&self.frontend, &Arc::new(metadata), message, Some(&mut counted)).await;
        match answer.result {
            Ok(framed) => Ok(R::Response::decode(frames::unframe(framed)).unwrap()),
            Err(error) => Err((error.code, error.message)),
        }
    }

    pub(crate) async fn ask<R: Request>(&self, request: &R) -> Result<R::Response, Refusal> {
        self.call(Metadata::of(Caller::Program), request).await
    }

    pub(crate) async fn start(
        &self,
        namespace: &str,
    ) -> Result<StartWorkflowExecutionResponse, Refusal> {
        self.ask(&start(namespace)).await
    }
}

pub(crate) fn start(namespace: &str) -> StartWorkflowExecutionRequest {
    StartWorkflowExecutionRequest {
        namespace: namespace.into(),
        workflow_id: "w".into(),
        workflow_type: Some(WorkflowType { name: "T".into() }),
        task_queue: queue(),
        ..Default::default()
    }
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue { name: "q".into(), ..Default::default() })
}

fn batch(namespace: &str) -> StartBatchOperationRequest {
    StartBatchOperationRequest {
        namespace: namespace.into(),
        job_id: "b".into(),
        reason: "test".into(),
        visibility_query: "WorkflowType = 'none'".into(),
        operation: Some(Operation::TerminationOperation(Default::default())),
        ..Default::default()
    }
}

fn execution() -> Option<WorkflowExecution> {
    Some(WorkflowExecution { workflow_id: "w".into(), run_id: String::new() })
}

fn refused<A: std::fmt::Debug>(result: Result<A, Refusal>, code: Code, text: &str) {
    let (found, message) = result.unwrap_err();
    assert_eq!((found, message.as_str()), (code, text));
}

#[tokio::test]
async fn what_is_not_served_says_its_name() {
    let env = env().await;
    for method in super::table::not_served() {
        let name = method.rule.method;
        let (metadata, mut counted) =
            (Arc::new(Metadata::of(Caller::Program)), counted(&env.frontend, &method));
        let answering = method.call(&env.frontend, &metadata, Bytes::new(), Some(&mut counted));
        let error = answering.await.result.unwrap_err();
        // Methods that are switched off in Temporal's server have the texts of that server.
        let known = [Code::PermissionDenied, Code::InvalidArgument].contains(&error.code)
            || error.message.contains("deprecated");
        let named = error.code == Code::Unimplemented && error.message.contains(name);
        assert!(named || known, "{name}: {error:?}");
    }
}

#[tokio::test]
async fn versions_come_before_namespaces_and_those_before_fields() {
    let env = env().await;
    let old = Metadata {
        client_name: "temporal-go".into(),
        client_version: "9.0.0".into(),
        ..Metadata::of(Caller::Program)
    };
    let nothing = StartWorkflowExecutionRequest::default();
    let answer = env.call(old, &nothing).await;
    let text = "Client version 9.0.0 is not supported. \
                Server supports temporal-go versions: <2.0.0";
    refused(answer, Code::FailedPrecondition, text);

    let unknown =
        StartWorkflowExecutionRequest { namespace: "nowhere".into(), ..Default::default() };
    let long = StartWorkflowExecutionRequest { namespace: "x".repeat(1001), ..Default::default() };
    for (request, code, text) in [
        (nothing, Code::InvalidArgument, "Namespace is empty."),
        (unknown, Code::NotFound, "Namespace nowhere is not found."),
        (long, Code::InvalidArgument, "Namespace length exceeds limit."),
    ] {
        refused(env.ask(&request).await, code, text);
    }
}

#[tokio::test]
async fn a_deprecated_namespace_starts_nothing_and_serves_the_rest() {
    let env = env().await;
    env.start("default").await.unwrap();
    let request = DeprecateNamespaceRequest { namespace: "default".into(), ..Default::default() };
    env.ask(&request).await.unwrap();
    let text = "Namespace has invalid state: Deprecated. Must be Registered.";
    refused(env.start("default").await, Code::FailedPrecondition, text);
    let describe =
        DescribeWorkflowExecutionRequest { namespace: "default".into(), execution: execution() };
    let answer = env.ask(&describe).await;
    assert!(answer.unwrap().workflow_execution_info.is_some());
}

#[tokio::test]
async fn tokens_belong_to_a_namespace() {
    let env = env().await;
    let mut request = start("default");
    request.request_eager_execution = true;
    let started = env.ask(&request).await.unwrap();
    let task = started.eager_workflow_task.unwrap();
    let event_ids = |task: &PollWorkflowTaskQueueResponse| -> Vec<i64> {
        let history = task.history.as_ref().unwrap();
        history.events.iter().map(|event| event.event_id).collect()
    };
    assert_eq!(event_ids(&task), [1, 2, 3]);

    let complete = |namespace: &str, task_token: &Bytes| RespondWorkflowTaskCompletedRequest {
        namespace: namespace.into(),
        task_token: task_token.clone(),
        ..Default::default()
    };
    let no_token = Bytes::new();
    let garbage = Bytes::from_static(b"garbage");
    for (namespace, token, code, text) in [
        ("", &no_token, Code::InvalidArgument, "Task token not set on request."),
        ("", &garbage, Code::InvalidArgument, "Error deserializing task token."),
        ("nowhere", &task.task_token, Code::NotFound, "Namespace nowhere is not found."),
        (
            "temporal-system",
            &task.task_token,
            Code::InvalidArgument,
            "Operation requested with a token from a different namespace.",
        ),
    ] {
        let request = complete(namespace, token);
        refused(env.ask(&request).await, code, text);
    }
    // The token alone identifies the namespace. The next task comes inline.
    let mut request = complete("", &task.task_token);
    request.force_create_new_workflow_task = true;
    request.return_new_workflow_task = true;
    let answer = env.ask(&request).await;
    let next = answer.unwrap().workflow_task.unwrap();
    assert_eq!(event_ids(&next), [4, 5, 6]);
}

#[tokio::test]
async fn polls_need_time() {
    let env = env().await;
    let request = PollWorkflowTaskQueueRequest {
        namespace: "default".into(),
        task_queue: queue(),
        ..Default::default()
    };
    for (left, code, text) in [
        (None, Code::InvalidArgument, "Context timeout is not set."),
        (Some(Duration::from_secs(1)), Code::FailedPrecondition, "Context timeout is too short."),
    ] {
        let deadline = left.map(|left| Instant::now() + left);
        let metadata = Metadata { deadline, ..Metadata::of(Caller::Program) };
        let answer = env.call(metadata, &request).await;
        refused(answer, code, text);
    }
}

#[tokio::test]
async fn the_wait_for_the_close_event_ends_with_a_token_or_the_event() {
    let env = env().await;
    env.start("default").await.unwrap();
    let mut request = GetWorkflowExecutionHistoryRequest {
        namespace: "default".into(),
        execution: execution(),
        wait_new_event: true,
        ..Default::default()
    };
    request.set_history_event_filter_type(HistoryEventFilterType::CloseEvent);
    let page = env.ask(&request).await.unwrap();
    assert!(page.history.unwrap().events.is_empty());
    assert!(!page.next_page_token.is_empty());

    let terminate = TerminateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: execution(),
        ..Default::default()
    };
    let _ = env.ask(&terminate).await.unwrap();
    request.next_page_token = page.next_page_token;
    let page = env.ask(&request).await.unwrap();
    assert_eq!(page.history.unwrap().events.len(), 1);
    assert!(page.next_page_token.is_empty());
}

#[tokio::test]
async fn a_deleted_namespace_leaves_its_name_free() {
    let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
    let env = env_over(Arc::clone(&store)).await;
    let register = RegisterNamespaceRequest {
        namespace: "n".into(),
        workflow_execution_retention_period: Some(proto::Duration { seconds: 3600, nanos: 0 }),
        ..Default::default()
    };
    env.ask(&register).await.unwrap();
    let again = env.ask(&register).await;
    refused(again, Code::AlreadyExists, "Namespace \"n\" already exists");
    let id = env.frontend.namespaces.by_name("n").unwrap().namespace.id;

    let delete = DeleteNamespaceRequest { namespace: "n".into(), ..Default::default() };
    let deleted = env.ask(&delete).await.unwrap();
    let five = id.to_string()[..5].to_owned();
    assert_eq!(deleted.deleted_namespace, format!("n-deleted-{five}"));
    refused(env.start("n").await, Code::NotFound, "Namespace n is not found.");
    env.ask(&register).await.unwrap();

    // A restart finds the same, and that the old namespace must still be cleaned up.
    let names = Namespaces::open(&Registries::alone(store), &[], &BTreeMap::new()).await.unwrap();
    assert_ne!(names.by_name("n").unwrap().namespace.id, id);
    assert_eq!(names.deleted().len(), 1);
    assert_eq!(names.cluster_id(), env.frontend.namespaces.cluster_id());
}

#[tokio::test]
async fn changes_of_a_namespace_build_on_each_other() {
    let folder = Folder::create();
    let env = env_over(folder.store()).await;
    let add = AddSearchAttributesRequest {
        namespace: "default".into(),
        search_attributes: [("Customer".into(), IndexedValueType::Keyword.into())].into(),
    };
    let describe = UpdateNamespaceRequest {
        namespace: "default".into(),
        update_info: Some(UpdateNamespaceInfo {
            description: "orders".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    // The second call arrives while the first change is being written.
    let (added, described) = tokio::join!(env.ask(&add), env.ask(&describe),);
    added.unwrap();
    described.unwrap();
    let entry = env.frontend.namespaces.by_name("default").unwrap();
    assert!(entry.record.search_attributes.contains_key("Customer"));
    assert_eq!(entry.record.description, "orders");
}

#[tokio::test]
async fn a_namespace_is_small() {
    let env = env().await;
    let mut describe = UpdateNamespaceRequest {
        namespace: "default".into(),
        update_info: Some(UpdateNamespaceInfo {
            description: "x".repeat(64 << 10),
            ..Default::default()
        }),
        ..Default::default()
    };
    let refusal = env.ask(&describe).await;
    assert_eq!(refusal.unwrap_err().0, Code::InvalidArgument);
    let entry = env.frontend.namespaces.by_name("default").unwrap();
    assert_eq!(entry.record.description, "");
    describe.update_info.as_mut().unwrap().description = "x".repeat(32 << 10);
    env.ask(&describe).await.unwrap();
}

#[tokio::test]
async fn a_change_is_in_effect_when_its_caller_has_gone() {
    let folder = Folder::create();
    let env = env_over(folder.store()).await;
    let retention = proto::Duration { seconds: 3600, nanos: 0 };
    let register = RegisterNamespaceRequest {
        namespace: "n".into(),
        workflow_execution_retention_period: Some(retention),
        ..Default::default()
    };
    let endpoint = CreateNexusEndpointRequest {
        spec: Some(EndpointSpec {
            name: "endpoint".into(),
            target: Some(EndpointTarget {
                variant: Some(Variant::External(External { url: "http://127.0.0.1:1/".into() })),
            }),
            ..Default::default()
        }),
    };
    let deployment = CreateWorkerDeploymentRequest {
        namespace: "default".into(),
        deployment_name: "d".into(),
        ..Default::default()
    };
    async fn calls_once_and_again<R: Request>(env: &TestEnv, request: &R) {
        let name = R::METHOD;
        let gone = env.ask(request).now_or_never();
        assert!(gone.is_none(), "{name}: its caller did not have to wait");
        let again = env.ask(request).await;
        let (code, text) = again.unwrap_err();
        assert_eq!(code, Code::AlreadyExists, "{name}: {text}");
    }
    calls_once_and_again(&env, &register).await;
    calls_once_and_again(&env, &endpoint).await;
    calls_once_and_again(&env, &deployment).await;
    calls_once_and_again(&env, &batch("default")).await;
    let describe =
        DescribeBatchOperationRequest { namespace: "default".into(), job_id: "b".into() };
    loop {
        let batch = env.ask(&describe).await.unwrap();
        if batch.state() == BatchOperationState::Completed {
            break;
        }
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_watch_of_the_health_ends_when_the_server_stops() {
    let env = env().await;
    let mut watched = Box::pin(super::health::watch(env.frontend.clone(), true));
    let mut unknown = Box::pin(super::health::watch(env.frontend.clone(), false));
    let status = async |framed: Option<Bytes>| {
        let response = HealthCheckResponse::decode(frames::unframe(framed?));
        Some(response.unwrap().status())
    };
    assert_eq!(status(watched.next().await).await, Some(ServingStatus::Serving));
    assert_eq!(status(unknown.next().await).await, Some(ServingStatus::ServiceUnknown));
    env.stop.send_replace(true);
    assert_eq!(status(watched.next().await).await, Some(ServingStatus::NotServing));
    assert_eq!(status(watched.next().await).await, None);
    assert_eq!(status(unknown.next().await).await, None);
}

#[tokio::test]
async fn a_batch_operation_waits_only_for_starts_in_its_own_namespace() {
    let env = env().await;
    let default = env.frontend.namespaces.by_name("default").unwrap().namespace.id;
    // Another start holds this while the store writes it.
    let _start = env.frontend.batch_starts.take(default).await;
    let (own, other) = (batch("default"), batch("temporal-system"));
    let mut own = Box::pin(env.ask(&own));
    tokio::select! {
        _ = &mut own => panic!("it did not wait"),
        started = env.ask(&other) => assert!(started.is_ok()),
    }
}

#[tokio::test]
async fn the_data_file_has_a_name_even_if_the_disk_does_not_answer() {
    let folder = Folder::create();
    let env = env_over(folder.store()).await;
    let described = env.ask(&DescribeServerRequest::default()).await.unwrap();
    assert!(described.disk_size > 0);
    // Then nobody can find out its size, nor the room on its disk.
    folder.remove_files();
    let described = env.ask(&DescribeServerRequest::default()).await.unwrap();
    assert_eq!(described.disk_size, 0);
    assert!(described.database.ends_with("test.db"), "{}", described.database);
}
