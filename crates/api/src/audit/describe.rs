//! Which RPCs the audit log records, and what their entries say besides the subject from the table of the API.
//!
//! Each fact is named here, so a payload or a secret gets into the log only if a line here puts it there. A test fails if
//! an RPC that changes something has no row.

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Display;

use access::{ALL, normal_name};
use engine::explain::expected;
use engine::explain::work_type::WorkType;
use engine::values::limits::Limits;
use engine::values::time::duration;
use engine::workflows::batch;
use proto::Request;
use proto::steadfast::api::v1 as own;
use proto::temporal::api::common::v1::WorkflowExecution;
use proto::temporal::api::deployment::v1::WorkerDeploymentVersion;
use proto::temporal::api::enums::v1::{
    ArchivalState, IndexedValueType, NamespaceState, WorkflowIdConflictPolicy,
    WorkflowIdReusePolicy,
};
use proto::temporal::api::nexus::v1::{EndpointSpec, endpoint_target};
use proto::temporal::api::operatorservice::v1 as operator;
use proto::temporal::api::schedule::v1::{Schedule, SchedulePatch, schedule_action};
use proto::temporal::api::workflowservice::v1 as api;
use telemetry::audit::Detail;

use super::describe_bulk::describe_bulk;
use super::describe_jobs::describe_jobs;
use super::description::Description;
use crate::Frontend;

/// Describes the requests of one RPC.
#[derive(Clone, Copy)]
pub(crate) struct Describer {
    pub(super) method: &'static str,
    fill: fn(&dyn Any, &mut Description, &Frontend),
}

impl Describer {
    pub(super) fn describe(self, request: &dyn Any, frontend: &Frontend) -> Description {
        let mut description = Description::default();
        (self.fill)(request, &mut description, frontend);
        description
    }
}

/// Defines [`describer`] by rows: the type of a request, and what to add to its description.
macro_rules! describers {
    (|$request:ident, $to:ident, $frontend:ident| $($type:ty => $fill:expr;)*) => {
        /// `None` if the audit log does not record this RPC.
        #[allow(unused_variables, reason = "most rows need only some of them")]
        pub(crate) fn describer(method: &'static str) -> Option<Describer> {
            $(if method == <$type>::METHOD {
                return Some(Describer { method, fill: |request, $to, $frontend| {
                    if let Some($request) = request.downcast_ref::<$type>() {
                        $fill;
                    }
                }});
            })*
            None
        }
    };
}

/// The name in a message that may be missing, such as a task queue.
macro_rules! name {
    ($field:expr) => {
        $field.as_ref().map_or("", |named| &named.name)
    };
}

/// The activities that a request selects in a workflow.
macro_rules! selected {
    ($to:ident, $request:ident, $module:ident) => {{
        use api::$module::Activity;
        let detail = $to.run(&$request.execution);
        match &$request.activity {
            Some(Activity::Id(id)) => detail.text("activity", id),
            Some(Activity::Type(name)) => detail.text("activity type", name),
            _ => detail.flag("all activities", true),
        }
    }};
}

describers! { |r, to, frontend|
    api::StartWorkflowExecutionRequest => start(&mut to.detail, r);
    api::SignalWithStartWorkflowExecutionRequest => to.detail.text("signal", &r.signal_name)
        .text("type", name!(r.workflow_type)).text("task queue", name!(r.task_queue))
        .flag(TERMINATES, terminates(r.workflow_id_conflict_policy(), r.workflow_id_reuse_policy()));
    api::ExecuteMultiOperationRequest => operations(&mut to.detail, r);
    api::SignalWorkflowExecutionRequest => to.run(&r.workflow_execution).text("signal", &r.signal_name);
    api::UpdateWorkflowExecutionRequest => update(to.run(&r.workflow_execution), r);
    api::RequestCancelWorkflowExecutionRequest => to.run(&r.workflow_execution).text("reason", &r.reason);
    api::TerminateWorkflowExecutionRequest => to.run(&r.workflow_execution).text("reason", &r.reason);
    api::DeleteWorkflowExecutionRequest => to.run(&r.workflow_execution);
    api::ResetWorkflowExecutionRequest => to.run(&r.workflow_execution)
        .value("to event", r.workflow_task_finish_event_id).text("reason", &r.reason);
    own::ContinueWorkflowRequest => to.detail.text("run", &r.run_id).text("from step", &r.from_step)
        .flag("forced", r.force).text("reason", &r.reason);
    api::PauseWorkflowExecutionRequest => to.detail.text("run", &r.run_id).text("reason", &r.reason);
    api::UnpauseWorkflowExecutionRequest => to.detail.text("run", &r.run_id).text("reason", &r.reason);
    api::UpdateWorkflowExecutionOptionsRequest => to.run(&r.workflow_execution)
        .texts("option", r.update_mask.iter().flat_map(|mask| &mask.paths));

    api::StartActivityExecutionRequest => to.detail.text("type", name!(r.activity_type)).text("task queue", name!(r.task_queue));
    api::RequestCancelActivityExecutionRequest => to.detail.text("run", &r.run_id).text("reason", &r.reason);
    api::TerminateActivityExecutionRequest => to.detail.text("run", &r.run_id).text("reason", &r.reason);
    api::DeleteActivityExecutionRequest => to.detail.text("run", &r.run_id);
    api::PauseActivityExecutionRequest => to.activity(&r.run_id, &r.activity_id).text("reason", &r.reason);
    api::UnpauseActivityExecutionRequest => to.activity(&r.run_id, &r.activity_id).text("reason", &r.reason);
    api::ResetActivityExecutionRequest => to.activity(&r.run_id, &r.activity_id);
    api::UpdateActivityExecutionOptionsRequest => to.activity(&r.run_id, &r.activity_id)
        .flag("original options", r.restore_original).texts("option", r.update_mask.iter().flat_map(|mask| &mask.paths));
    api::PauseActivityRequest => selected!(to, r, pause_activity_request).text("reason", &r.reason);
    api::UnpauseActivityRequest => selected!(to, r, unpause_activity_request);
    api::ResetActivityRequest => selected!(to, r, reset_activity_request);
    api::UpdateActivityOptionsRequest => selected!(to, r, update_activity_options_request)
        .flag("original options", r.restore_original).texts("option", r.update_mask.iter().flat_map(|mask| &mask.paths));
    // Workers report by token. A report by id usually comes from a person or another service.
    api::RespondActivityTaskCompletedByIdRequest => to.activity(&r.run_id, &r.activity_id);
    api::RespondActivityTaskFailedByIdRequest => to.activity(&r.run_id, &r.activity_id);
    api::RespondActivityTaskCanceledByIdRequest => to.activity(&r.run_id, &r.activity_id);

    api::StartNexusOperationExecutionRequest => to.detail.text("endpoint", &r.endpoint)
        .text("service", &r.service).text("operation", &r.operation);
    api::RequestCancelNexusOperationExecutionRequest => to.detail.text("run", &r.run_id).text("reason", &r.reason);
    api::TerminateNexusOperationExecutionRequest => to.detail.text("run", &r.run_id).text("reason", &r.reason);
    api::DeleteNexusOperationExecutionRequest => to.detail.text("run", &r.run_id);
    operator::CreateNexusEndpointRequest => target(to.of("NexusEndpoint", name!(r.spec)), &r.spec);
    operator::UpdateNexusEndpointRequest => target(to.endpoint(frontend, &r.id).text("name", name!(r.spec)), &r.spec);
    operator::DeleteNexusEndpointRequest => to.endpoint(frontend, &r.id);

    api::CreateScheduleRequest => patch(schedule(&mut to.detail, &r.schedule), &r.initial_patch);
    api::UpdateScheduleRequest => schedule(&mut to.detail, &r.schedule);
    api::PatchScheduleRequest => patch(&mut to.detail, &r.patch);
    api::DeleteScheduleRequest => {};

    own::ChangeJobsRequest => describe_jobs(to, r, &frontend.limits);

    own::DeleteStreamRequest => to.detail.text("run", r.stream.as_ref().map_or("", |it| &it.run_id));
    own::CreateStreamTokenRequest => to.detail.text("run", r.stream.as_ref().map_or("", |it| &it.run_id))
        .texts("seconds", r.ttl.map(|ttl| ttl.seconds.to_string()));

    own::SendEventsRequest => to.of("Events", "").value("bytes", r.json.len()).text("function", &r.function_id);
    own::SetEventRuleRequest => to.of("EventRule", name!(r.rule)).text("event", r.rule.as_ref().map_or("", |rule| &rule.event));
    own::DeleteEventRuleRequest => to.of("EventRule", &r.name);
    own::SetLimitRuleRequest => to.of("LimitRule", name!(r.rule)).value("concurrency", r.rule.as_ref().map_or(0, |rule| rule.concurrency)).value("rate", r.rule.as_ref().map_or(0, |rule| rule.rate));
    own::DeleteLimitRuleRequest => to.of("LimitRule", &r.name);
    own::RegisterAppRequest => to.of("App", name!(r.app)).text("signing key", r.app.as_ref().map_or("", |app| &app.signing_key));
    own::SyncAppRequest => to.of("App", "");
    own::DeleteAppRequest => to.of("App", &r.name);
    own::PauseFunctionRequest => to.of("Function", &r.function_id).text("reason", &r.reason);
    own::ResumeFunctionRequest => to.of("Function", &r.function_id);
    own::CancelFunctionRunRequest => to.detail.text("reason", &r.reason);
    own::RerunFunctionRequest => to.of("FunctionRun", &r.function_run_id).text("from step", &r.from_step);
    own::StartEndpointRunRequest => to.of("FunctionRun", &r.function_run_id).text("signing key", &r.signing_key);
    own::SignalFunctionRunRequest => to.of("FunctionSignal", "");
    own::CreateCancellationRequest => to.of("Function", r.cancellation.as_ref().map_or("", |it| &it.function_id));
    own::DeleteCancellationRequest => to.of("Cancellation", &r.id);

    own::ChangeRecurringWorkRequest => recurring_work(&mut to.detail, r);

    api::StartBatchOperationRequest => batch(to, r, &frontend.limits);
    own::StartBulkActionRequest => describe_bulk(to, r, &frontend.limits);
    api::StopBatchOperationRequest => to.detail.text("reason", &r.reason);

    api::CreateWorkerDeploymentRequest => to.of(DEPLOYMENT, &r.deployment_name);
    api::CreateWorkerDeploymentVersionRequest => to.version(&r.deployment_version, "");
    api::SetWorkerDeploymentCurrentVersionRequest => build(to.of(DEPLOYMENT, &r.deployment_name), &r.build_id, &r.version);
    api::SetWorkerDeploymentRampingVersionRequest => build(to.of(DEPLOYMENT, &r.deployment_name), &r.build_id, &r.version)
        .value("percent", r.percentage);
    api::SetWorkerDeploymentManagerRequest => manager(to.of(DEPLOYMENT, &r.deployment_name), r);
    api::UpdateWorkerDeploymentVersionMetadataRequest => to.version(&r.deployment_version, &r.version)
        .texts("sets", r.upsert_entries.keys()).texts("removes", &r.remove_entries);
    api::UpdateWorkerDeploymentVersionComputeConfigRequest => to.version(&r.deployment_version, "")
        .texts("sets", r.compute_config_scaling_groups.keys()).texts("removes", &r.remove_compute_config_scaling_groups);
    api::DeleteWorkerDeploymentRequest => to.of(DEPLOYMENT, &r.deployment_name);
    api::DeleteWorkerDeploymentVersionRequest => to.version(&r.deployment_version, &r.version)
        .flag("without drainage", r.skip_drainage);

    api::UpdateTaskQueueConfigRequest => task_queue(&mut to.detail, r);
    own::SaveViewRequest => to.of("SavedView", name!(r.view)).text("query", r.view.as_ref().map_or("", |view| &view.query));
    own::SetExpectedErrorRequest => to.of("ExpectedError", expected_id(r)).text("of", &expected_name(r)).text("error", r.key.as_ref().map_or("", |key| &key.error)).text("note", &r.note);
    own::ReportCrontabRequest => to.of("Crontab", &r.name).text("host", r.file.as_ref().map_or("", |file| &file.host)).text("path", r.file.as_ref().map_or("", |file| &file.path));
    own::DeleteCrontabRequest => to.of("Crontab", &r.name);
    own::MailCrontabOutputRequest => to.of("Crontab", &r.name).text("run", &r.run_id).text("to", &r.recipients.join(", "));
    own::DeleteExpectedErrorRequest => to.of("ExpectedError", &r.id);
    own::DeleteSavedViewRequest => to.of("SavedView", &r.name);

    api::RegisterNamespaceRequest => archival(span(to.within(&r.namespace), "retention", &r.workflow_execution_retention_period)
        .text("owner", &r.owner_email), [r.history_archival_state(), r.visibility_archival_state()]);
    api::UpdateNamespaceRequest => namespace(&mut to.detail, r);
    own::EndGracePeriodRequest => to.detail.flag("audit log", r.audit_log).flag("applied", r.apply).flag("undone", !r.apply);
    api::DeprecateNamespaceRequest => {};
    operator::DeleteNamespaceRequest => {};
    operator::AddSearchAttributesRequest => to.detail.texts("attribute", r.search_attributes.iter().map(attribute));
    operator::RemoveSearchAttributesRequest => to.detail.texts("attribute", &r.search_attributes);

    own::CreateUserRequest => to.grants(format_args!("user:{}", r.name), &r.grants);
    own::SetPasswordRequest => to.of(PRINCIPAL, format_args!("user:{}", r.name));
    own::CreateApiKeyRequest => to.grants(format_args!("key:{}", r.name), &r.grants)
        .add(span(&mut Detail::default(), "lifetime", &r.lifetime));
    own::GrantRoleRequest => to.grants(normal_name(&r.principal), r.grant.as_slice());
    own::RevokeRoleRequest => to.grants(normal_name(&r.principal), r.grant.as_slice());
    own::DeletePrincipalRequest => to.deleted_principal(frontend, &normal_name(&r.principal));
    own::EndSessionsRequest => to.of(PRINCIPAL, normal_name(&r.principal));
    own::SetEndpointCallersRequest => to.callers(r);
    own::SetQuotaRequest => quota(to, r);

    own::CheckColdStoreRequest => to.step(&r.next_page_token).flag("repair", r.repair);
    own::RecallColdRunsRequest => to.step(&r.next_page_token).flag("stop", r.stop);
    own::PurgeColdRunsRequest => purge(to, r);
    own::AdoptColdStoreRequest => to.step(&[]).flag("dry run", r.dry_run);
}

const DEPLOYMENT: &str = "WorkerDeployment";
const PRINCIPAL: &str = "Principal";
const TERMINATES: &str = "terminates an open run";
/// This many bytes fit into an entry, however they are escaped.
const QUERY_PART_MAX: usize = 400;

impl Description {
    /// The entry belongs to a namespace if all roles of the principal are in it.
    fn deleted_principal(&mut self, frontend: &Frontend, name: &str) {
        let accounts = frontend.access.accounts();
        let grants = accounts.get(name).into_iter().flat_map(|it| &it.record.grants);
        let places = BTreeSet::from_iter(grants.map(|grant| grant.namespace_id()));
        if let [Some(id)] = Vec::from_iter(places)[..]
            && let Some(entry) = frontend.namespaces.by_id(id)
        {
            self.within(&entry.namespace.name);
        }
        self.of(PRINCIPAL, name);
    }

    fn of(&mut self, kind: &str, name: impl Display) -> &mut Detail {
        self.subject = Some(format!("{kind} {name}"));
        &mut self.detail
    }

    /// Each step has an entry: a caller may begin with any token.
    fn step(&mut self, token: &[u8]) -> &mut Detail {
        self.subject = Some("ColdStore".to_owned());
        self.detail.flag("further step", !token.is_empty())
    }

    fn within(&mut self, namespace: &str) -> &mut Detail {
        self.namespace = Some(namespace.to_owned());
        &mut self.detail
    }

    fn run(&mut self, execution: &Option<WorkflowExecution>) -> &mut Detail {
        self.detail.text("run", execution.as_ref().map_or("", |execution| &execution.run_id))
    }

    fn activity(&mut self, run_id: &str, activity_id: &str) -> &mut Detail {
        self.detail.text("run", run_id).text("activity", activity_id)
    }

    /// Requests name an endpoint by its id, which means nothing once the endpoint is deleted.
    fn endpoint(&mut self, frontend: &Frontend, id: &str) -> &mut Detail {
        let endpoint = frontend.node.nexus.endpoints.get(id);
        self.of("NexusEndpoint", endpoint.as_ref().map_or(id, |endpoint| &endpoint.name))
    }

    /// `older` is the form `deployment.build`, which older clients send.
    fn version(&mut self, version: &Option<WorkerDeploymentVersion>, older: &str) -> &mut Detail {
        let (name, build_id) = match version {
            Some(version) => (&*version.deployment_name, &*version.build_id),
            None => older.split_once('.').unwrap_or((older, "")),
        };
        self.of(DEPLOYMENT, name).text("build", build_id)
    }

    /// The admins of a namespace may read the entry only if it names no other namespace.
    fn grants(&mut self, principal: impl Display, grants: &[own::Grant]) -> &mut Self {
        if let Some(first) = grants.first()
            && first.namespace != ALL
            && grants.iter().all(|grant| grant.namespace == first.namespace)
        {
            self.within(&first.namespace);
        }
        self.of(PRINCIPAL, principal);
        for (namespace, role) in
            BTreeSet::from_iter(grants.iter().map(|it| (&it.namespace, it.role())))
        {
            self.add_all(&format!("role {} in", word(role.as_str_name())), [namespace]);
        }
        self
    }

    fn callers(&mut self, request: &own::SetEndpointCallersRequest) {
        self.of("NexusEndpoint", &request.endpoint)
            .flag("no callers", request.namespaces.is_empty());
        self.add_all("caller", BTreeSet::from_iter(&request.namespaces));
    }
}

/// The last word of the name of an enum's value: `ROLE_ADMIN` is `admin`.
fn word(name: &str) -> String {
    name.rsplit('_').next().unwrap_or(name).to_lowercase()
}

fn terminates(conflict: WorkflowIdConflictPolicy, reuse: WorkflowIdReusePolicy) -> bool {
    conflict == WorkflowIdConflictPolicy::TerminateExisting
        || reuse == WorkflowIdReusePolicy::TerminateIfRunning
}

fn start(detail: &mut Detail, request: &api::StartWorkflowExecutionRequest) {
    let terminates =
        terminates(request.workflow_id_conflict_policy(), request.workflow_id_reuse_policy());
    detail.text("type", name!(request.workflow_type)).text("task queue", name!(request.task_queue));
    detail.text("cron", &request.cron_schedule).flag(TERMINATES, terminates);
}

fn update(detail: &mut Detail, request: &api::UpdateWorkflowExecutionRequest) {
    if let Some(update) = &request.request {
        let id = update.meta.as_ref().map_or("", |meta| &meta.update_id);
        detail.text("update", name!(update.input)).text("id", id);
    }
}

fn operations(detail: &mut Detail, request: &api::ExecuteMultiOperationRequest) {
    use api::execute_multi_operation_request::operation::Operation;
    // The handler refuses more than a start and an update.
    for operation in request.operations.iter().take(2) {
        match &operation.operation {
            Some(Operation::StartWorkflow(request)) => start(detail, request),
            Some(Operation::UpdateWorkflow(request)) => update(detail, request),
            None => {}
        }
    }
}

fn target(detail: &mut Detail, spec: &Option<EndpointSpec>) {
    match spec.as_ref().and_then(|spec| spec.target.as_ref()?.variant.as_ref()) {
        Some(endpoint_target::Variant::Worker(worker)) => {
            detail.text("namespace", &worker.namespace).text("task queue", &worker.task_queue);
        }
        // All other parts of a URL may contain a secret.
        Some(endpoint_target::Variant::External(external)) => {
            let url = external.url.parse::<http::Uri>().unwrap_or_default();
            detail.text("host", url.host().unwrap_or_default());
        }
        None => {}
    }
}

fn schedule<'d>(detail: &'d mut Detail, schedule: &Option<Schedule>) -> &'d mut Detail {
    let Some(Schedule { action, spec, state, .. }) = schedule else { return detail };
    let action = action.as_ref().and_then(|action| action.action.as_ref());
    if let Some(schedule_action::Action::StartWorkflow(start)) = action {
        detail.text("type", name!(start.workflow_type)).text("task queue", name!(start.task_queue));
    }
    detail.flag("paused", state.as_ref().is_some_and(|state| state.paused));
    if let Some(spec) = spec {
        let calendars = spec.calendar.len() + spec.structured_calendar.len();
        if calendars > 0 {
            detail.value("calendars", calendars);
        }
        let intervals = spec.interval.iter().filter_map(|every| every.interval.as_ref());
        detail.texts("every", intervals.map(span_text)).texts("cron", &spec.cron_string);
    }
    detail
}

fn patch(detail: &mut Detail, patch: &Option<SchedulePatch>) {
    if let Some(patch) = patch {
        detail.flag("trigger", patch.trigger_immediately.is_some());
        detail.flag("backfill", !patch.backfill_request.is_empty());
        detail.text("pause", &patch.pause).text("unpause", &patch.unpause);
    }
}

fn batch(to: &mut Description, request: &api::StartBatchOperationRequest, limits: &Limits) {
    use api::start_batch_operation_request::Operation;
    // The server refuses a larger request, whose entries would take much memory.
    if batch::check_size(request, limits).is_err() {
        return;
    }
    let operation = match &request.operation {
        Some(Operation::SignalOperation(signal)) => {
            to.add(Detail::default().text("signal", &signal.signal));
            ""
        }
        Some(Operation::TerminationOperation(_)) => "terminate",
        Some(Operation::CancellationOperation(_)) => "cancel",
        Some(Operation::DeletionOperation(_)) => "delete",
        Some(Operation::ResetOperation(_)) => "reset",
        Some(Operation::UpdateWorkflowOptionsOperation(_)) => "update options",
        Some(Operation::UnpauseActivitiesOperation(_)) => "unpause activities",
        Some(Operation::ResetActivitiesOperation(_)) => "reset activities",
        Some(Operation::UpdateActivityOptionsOperation(_)) => "update activity options",
        Some(Operation::CancelActivitiesOperation(_)) => "cancel activities",
        Some(Operation::TerminateActivitiesOperation(_)) => "terminate activities",
        Some(Operation::DeleteActivitiesOperation(_)) => "delete activities",
        Some(Operation::CancelNexusOperationsOperation(_)) => "cancel Nexus operations",
        Some(Operation::TerminateNexusOperationsOperation(_)) => "terminate Nexus operations",
        Some(Operation::DeleteNexusOperationsOperation(_)) => "delete Nexus operations",
        None => "",
    };
    to.detail.flag(operation, !operation.is_empty());
    // Without the end of the query, or one of the ids, the entry would hide what the operation affects.
    let mut query = &*request.visibility_query;
    while !query.is_empty() {
        let part;
        (part, query) = query.split_at(query.floor_char_boundary(QUERY_PART_MAX));
        to.add(Detail::default().text("query", part));
    }
    to.add(Detail::default().text("reason", &request.reason));
    to.add_all("workflow", request.executions.iter().map(|named| &named.workflow_id));
    to.add_all("execution", request.target_executions.iter().map(|named| &named.business_id));
}

fn build<'d>(detail: &'d mut Detail, build_id: &str, older: &str) -> &'d mut Detail {
    let is_unversioned = build_id.is_empty() && older.is_empty();
    detail.text("build", build_id).text("version", older).flag("unversioned", is_unversioned)
}

fn manager(detail: &mut Detail, request: &api::SetWorkerDeploymentManagerRequest) {
    use api::set_worker_deployment_manager_request::NewManagerIdentity;
    let manager = match &request.new_manager_identity {
        Some(NewManagerIdentity::ManagerIdentity(identity)) => identity,
        _ => &request.identity,
    };
    detail.text("manager", manager).flag("no manager", manager.is_empty());
}

fn task_queue(detail: &mut Detail, request: &api::UpdateTaskQueueConfigRequest) {
    detail.text("tasks", &word(request.task_queue_type().as_str_name()));
    for (name, update) in [
        ("rate limit", &request.update_queue_rate_limit),
        ("rate limit of each fairness key", &request.update_fairness_key_rate_limit_default),
    ] {
        let Some(update) = update else { continue };
        match &update.rate_limit {
            Some(limit) => detail.value(name, format_args!("{}/s", limit.requests_per_second)),
            None => detail.value(name, "removed"),
        };
        detail.text("reason", &update.reason);
    }
    let weights = request.set_fairness_weight_overrides.iter();
    detail.texts("sets weight", weights.map(|(key, weight)| format!("{key}:{weight}")));
    detail.texts("removes weight", &request.unset_fairness_weight_overrides);
}

fn namespace(detail: &mut Detail, request: &api::UpdateNamespaceRequest) {
    if let Some(config) = &request.config {
        span(detail, "retention", &config.workflow_execution_retention_ttl);
        archival(detail, [config.history_archival_state(), config.visibility_archival_state()]);
        detail.texts("bans binary", config.bad_binaries.iter().flat_map(|bad| bad.binaries.keys()));
    }
    detail.text("allows binary", &request.delete_bad_binary);
    if let Some(info) = &request.update_info {
        if info.state() != NamespaceState::Unspecified {
            detail.text("state", &word(info.state().as_str_name()));
        }
        detail.text("owner", &info.owner_email).text("description", &info.description);
        // Users keep all kinds of things in the values.
        detail.texts("sets data", info.data.keys());
    }
}

fn archival(detail: &mut Detail, states: [ArchivalState; 2]) {
    for (name, state) in ["history archival", "visibility archival"].into_iter().zip(states) {
        if state != ArchivalState::Unspecified {
            detail.text(name, &word(state.as_str_name()));
        }
    }
}

fn attribute((name, kind): (&String, &i32)) -> String {
    format!("{name}:{:?}", IndexedValueType::try_from(*kind).unwrap_or_default())
}

fn purge(to: &mut Description, request: &own::PurgeColdRunsRequest) {
    to.step(&request.next_page_token)
        .flag("archives", request.archives)
        .flag("unnamed", request.unnamed)
        .flag("dry run", request.dry_run);
    if !request.namespace.is_empty() {
        to.within(&request.namespace);
    }
    if !request.workflow_id.is_empty() {
        to.of("Workflow", &request.workflow_id);
    }
}

fn quota(to: &mut Description, request: &own::SetQuotaRequest) {
    let detail = match &*request.principal {
        "" => to.within(&request.namespace),
        principal => to.of(PRINCIPAL, normal_name(principal)),
    };
    match &request.quota {
        Some(quota) => detail
            .value("requests per second", quota.requests_per_second)
            .value("starts per second", quota.starts_per_second)
            .value("concurrent requests", quota.concurrent_requests)
            .value("open executions", quota.open_executions),
        None => detail.flag("quota removed", true),
    };
}

/// Adds a span, unless it is missing or zero.
fn span<'d>(detail: &'d mut Detail, name: &str, span: &Option<proto::Duration>) -> &'d mut Detail {
    let span = span.as_ref().filter(|span| !duration(Some(span)).is_zero());
    detail.text(name, &span.map(span_text).unwrap_or_default())
}

fn recurring_work(detail: &mut Detail, request: &own::ChangeRecurringWorkRequest) {
    detail
        .text("action", &format!("{:?}", request.action()))
        .text("queue", request.key.as_ref().map_or("", |key| &key.job_queue))
        .text("reason", &request.reason);
    span(detail, "grace period", &request.grace_period);
}

/// In the largest unit that loses nothing: `30d`, `90m`.
fn span_text(span: &proto::Duration) -> String {
    let span = duration(Some(span));
    let mut units = [(86_400, 'd'), (3600, 'h'), (60, 'm')].into_iter();
    match units.find(|(unit, _)| span.as_secs().is_multiple_of(*unit)) {
        Some((unit, name)) if span.subsec_nanos() == 0 => {
            format!("{}{name}", span.as_secs() / unit)
        }
        _ => format!("{}s", span.as_secs_f64()),
    }
}

fn expected_id(request: &own::SetExpectedErrorRequest) -> String {
    let entry = request.key.as_ref().and_then(|key| expected::entry(key, "").ok());
    entry.unwrap_or_default().id
}

fn expected_name(request: &own::SetExpectedErrorRequest) -> String {
    let wire = request.key.as_ref().and_then(|key| key.work_type.as_ref());
    WorkType::from_proto(wire).map(|it| it.name.into()).unwrap_or_default()
}
