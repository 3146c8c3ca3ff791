//! The table of the API: a row for each RPC. It names the function that serves the RPC, where the call takes effect,
//! how to find its subject, and what its caller must be allowed to do.
//!
//! A `task` row is for the reports of workers: the request contains the token of a task, which names the namespace and the
//! subject. What else is special about an RPC follows its row: `starts`, `counted`, `no_quota`, `for_scaling`, `waits`, `small`,
//! `report`, `asks_worker`, `ends_with_node`, `runs_to_end` and `on_all_nodes` ([`Method`]).
//!
//! May use the node, `access`, and what the RPCs share.

use base::hash::HashMap;
use proto::temporal::api::operatorservice::v1 as operator;
use rpc::error::WireError;

use super::about::*;
use super::activity::*;
use super::audit::list_audit_entries;
use super::batch::*;
use super::bulk::*;
use super::cluster::*;
use super::crontab;
use super::deployment::*;
use super::explain::*;
use super::function::*;
use super::method::{Method, rpc, rpc_or_worker, task};
use super::namespace::*;
use super::nexus::*;
use super::principals::*;
use super::quota::*;
use super::recurring::{change_recurring_work, describe_recurring_work, list_recurring_work};
use super::rule::Access::*;
use super::rule::Scope::*;
use super::saved_view::*;
use super::schedule::*;
use super::storage::describe_storage;
use super::stream::{
    append_stream, create_stream, delete_stream, describe_stream, list_streams, log, read_stream,
    token,
};
use super::task_queue::*;
use super::worker::*;
use super::workflow::*;
use super::{api, cold_store, find, jobs, off};

/// The number of RPCs in the API's definition. With it, a new RPC without a row does not compile.
const ALL: usize = proto::WORKFLOW_SERVICE_METHODS.len()
    + proto::OPERATOR_SERVICE_METHODS.len()
    + proto::STEADFAST_SERVICE_METHODS.len();
const NOT_SERVED: usize = 22;

#[rustfmt::skip]
fn served() -> [Method; ALL - NOT_SERVED] {
    [
        // Served by                                          Where       About                Access

        // Workflows, and the tasks of their workers
        rpc(start_workflow_execution::handle,                 Registered, workflow_id,         Write).starts(),
        rpc(signal_with_start_workflow_execution::handle,     Registered, workflow_id,         Write).starts(),
        rpc(execute_multi_operation::handle,                  Namespace,  started_workflow_id, Write).asks_worker().starts(),
        rpc_or_worker(signal_workflow_execution::handle,      Namespace,  workflow_id,         Write, signal_workflow_execution::is_from_sdk).adds_work(),
        rpc(update_workflow_execution::handle,                Namespace,  workflow_id,         Write).asks_worker().adds_work(),
        rpc(poll_workflow_execution_update::handle,           Namespace,  workflow_id,         Read).small(),
        rpc(query_workflow::handle,                           Namespace,  workflow_id,         Read).asks_worker(),
        rpc(request_cancel_workflow_execution::handle,        Namespace,  workflow_id,         Write),
        rpc(terminate_workflow_execution::handle,             Namespace,  workflow_id,         Write),
        rpc(delete_workflow_execution::handle,                Namespace,  workflow_id,         Write),
        rpc(reset_workflow_execution::handle,                 Namespace,  workflow_id,         Write).adds_work(),
        rpc(pause_workflow_execution::pause,                  Namespace,  workflow_id,         Write),
        rpc(pause_workflow_execution::unpause,                Namespace,  workflow_id,         Write),
        rpc(update_workflow_execution_options::handle,        Namespace,  workflow_id,         Write),
        rpc(poll_workflow_execution_time_skipping::handle,    Namespace,  workflow_id,         Read).small(),
        rpc(describe_workflow_execution::handle,              Namespace,  workflow_id,         Read),
        rpc(get_workflow_execution_history::handle,           Namespace,  workflow_id,         ReadOrWork),
        rpc(get_workflow_execution_history_reverse::handle,   Namespace,  workflow_id,         Read),
        rpc(list_workflow_executions::list,                   Namespace,  nothing,             Read),
        rpc(list_workflow_executions::scan,                   Namespace,  nothing,             Read),
        rpc(list_workflow_executions::list_open,              Namespace,  nothing,             Read),
        rpc(list_workflow_executions::list_closed,            Namespace,  nothing,             Read),
        rpc(list_workflow_executions::list_archived,          Namespace,  nothing,             Read),
        rpc(list_workflow_executions::count,                  Namespace,  nothing,             Read),
        rpc(poll_workflow_task_queue::handle,                 Namespace,  task_queue,          Worker).small(),
        rpc(poll_buffered_events::handle,                     Namespace,  workflow_id,         Worker).small().no_quota(),
        task(respond_workflow_task_completed::handle),
        task(respond_workflow_task_failed::handle),
        task(respond_query_task_completed::handle),
        rpc(reset_sticky_task_queue::handle,                  Namespace,  workflow_id,         Worker),

        // Activities, standalone or of workflows
        rpc(start_activity_execution::handle,                 Registered, activity_id,         Write).starts(),
        rpc(poll_activity_execution::handle,                  Namespace,  activity_id,         Read).small(),
        rpc(end_activity_execution::request_cancel,           Namespace,  activity_id,         Write),
        rpc(end_activity_execution::terminate,                Namespace,  activity_id,         Write),
        rpc(end_activity_execution::delete,                   Namespace,  activity_id,         Write),
        rpc(pause_activity::pause,                            Namespace,  any_activity_id,     Write),
        rpc(pause_activity::unpause,                          Namespace,  any_activity_id,     Write),
        rpc(reset_activity::execution,                        Namespace,  any_activity_id,     Write),
        rpc(update_activity_options::execution,               Namespace,  any_activity_id,     Write),
        rpc(pause_activity::pause_in_workflow,                Namespace,  workflow_id,         Write),
        rpc(pause_activity::unpause_in_workflow,              Namespace,  workflow_id,         Write),
        rpc(reset_activity::in_workflow,                      Namespace,  workflow_id,         Write),
        rpc(update_activity_options::in_workflow,             Namespace,  workflow_id,         Write),
        rpc(describe_activity_execution::handle,              Namespace,  activity_id,         Read).waits(),
        rpc(list_activity_attempts::handle,                   Namespace,  any_activity_id,     Read),
        rpc(list_activity_executions::list,                   Namespace,  nothing,             Read),
        rpc(list_activity_executions::count,                  Namespace,  nothing,             Read),
        rpc(poll_activity_task_queue::handle,                 Namespace,  task_queue,          Worker).small(),
        task(record_activity_task_heartbeat::by_token),
        rpc(record_activity_task_heartbeat::by_id,            Namespace,  any_activity_id,     Worker).report(),
        task(respond_activity_task_completed::by_token),
        rpc(respond_activity_task_completed::by_id,           Namespace,  any_activity_id,     Worker).report(),
        task(respond_activity_task_failed::by_token),
        rpc(respond_activity_task_failed::by_id,              Namespace,  any_activity_id,     Worker).report(),
        task(respond_activity_task_canceled::by_token),
        rpc(respond_activity_task_canceled::by_id,            Namespace,  any_activity_id,     Worker).report(),

        // Nexus: standalone operations, and handlers
        rpc(start_nexus_operation_execution::handle,          Registered, operation_id,        Write).starts(),
        rpc(poll_nexus_operation_execution::handle,           Namespace,  operation_id,        Read).small(),
        rpc(end_nexus_operation_execution::request_cancel,    Namespace,  operation_id,        Write),
        rpc(end_nexus_operation_execution::terminate,         Namespace,  operation_id,        Write),
        rpc(end_nexus_operation_execution::delete,            Namespace,  operation_id,        Write),
        rpc(describe_nexus_operation_execution::handle,       Namespace,  operation_id,        Read).waits(),
        rpc(list_nexus_operation_executions::list,            Namespace,  nothing,             Read),
        rpc(list_nexus_operation_executions::count,           Namespace,  nothing,             Read),
        // Its requests describe all workers of a process, so they are not small.
        rpc(poll_nexus_task_queue::handle,                    Namespace,  task_queue,          Worker).waits(),
        task(respond_nexus_task_completed::handle),
        task(respond_nexus_task_failed::handle),
        rpc(endpoints::create,                                Cluster,    nothing,             Admin).runs_to_end(),
        rpc(endpoints::update,                                Cluster,    nothing,             Admin).runs_to_end(),
        rpc(endpoints::delete,                                Cluster,    nothing,             Admin).runs_to_end(),
        rpc(endpoints::get,                                   Cluster,    nothing,             Admin),
        rpc(endpoints::list,                                  Cluster,    nothing,             Admin),

        // Schedules
        rpc(create_schedule::handle,                          Namespace,  schedule_id,         Write).adds_work(),
        rpc(update_schedule::handle,                          Namespace,  schedule_id,         Write),
        rpc(patch_schedule::handle,                           Namespace,  schedule_id,         Write),
        rpc(delete_schedule::handle,                          Namespace,  schedule_id,         Write),
        rpc(describe_schedule::handle,                        Namespace,  schedule_id,         Read),
        rpc(list_schedule_matching_times::handle,             Namespace,  schedule_id,         Read),
        rpc(list_schedules::list,                             Namespace,  nothing,             Read),
        rpc(list_schedules::count,                            Namespace,  nothing,             Read),

        // All that recurs
        rpc(list_recurring_work::handle,                      Namespace,  nothing,             Read),
        rpc(describe_recurring_work::handle,                  Namespace,  nothing,             Read),
        rpc(change_recurring_work::handle,                    Namespace,  changed_work,        Write),
        rpc(crontab::list,                                    Namespace,  nothing,             Read),
        rpc(crontab::report,                                  Namespace,  nothing,             Write).runs_to_end(),
        rpc(crontab::delete,                                  Namespace,  nothing,             Write).runs_to_end(),
        rpc(crontab::mail,                                    Namespace,  nothing,             Write),

        // Events and functions
        rpc(events::send,                                     Namespace,  nothing,             Write).starts().large(),
        rpc(events::list,                                     Namespace,  nothing,             Read),
        rpc(events::describe,                                 Namespace,  nothing,             Read),
        rpc(event_rules::set,                                 Namespace,  nothing,             Write).runs_to_end(),
        rpc(event_rules::delete,                              Namespace,  nothing,             Write).runs_to_end(),
        rpc(event_rules::list,                                Namespace,  nothing,             Read),
        rpc(limit_rules::set,                                 Namespace,  nothing,             Write).runs_to_end(),
        rpc(limit_rules::delete,                              Namespace,  nothing,             Write).runs_to_end(),
        rpc(limit_rules::list,                                Namespace,  nothing,             Read),
        rpc(apps::register,                                   Namespace,  nothing,             Write).runs_to_end(),
        rpc(apps::sync,                                       Namespace,  nothing,             Write).asks_worker(),
        rpc(apps::delete,                                     Namespace,  nothing,             Write).runs_to_end(),
        rpc(apps::list,                                       Namespace,  nothing,             Read),
        rpc(pause::pause,                                     Namespace,  nothing,             Write),
        rpc(pause::resume,                                    Namespace,  nothing,             Write),
        rpc(run_list::list,                                   Namespace,  nothing,             Read),
        rpc(function_runs::describe,                          Namespace,  function_run_id,     ReadOrWork),
        rpc(function_runs::cancel,                            Namespace,  function_run_id,     Write),
        rpc(rerun::handle,                                    Namespace,  function_run_id,     Write).starts(),
        rpc(function_runs::signal,                            Namespace,  nothing,             Write).adds_work(),
        rpc(cancellations::create,                            Namespace,  nothing,             Write),
        rpc(cancellations::list,                              Namespace,  nothing,             Read),
        rpc(cancellations::delete,                            Namespace,  nothing,             Write),
        rpc(of_sdk::checkpoint,                               Namespace,  function_run_id,     Worker).report(),
        rpc(of_sdk::annotate,                                 Namespace,  function_run_id,     Worker),
        rpc(durable_endpoints::start,                         Namespace,  function_run_id,     Write).starts(),
        rpc(durable_endpoints::append,                        Namespace,  function_run_id,     Worker).report(),
        rpc(durable_endpoints::poll,                          Namespace,  function_run_id,     Read).small(),
        rpc(of_sdk::respond,                                  Namespace,  function_run_id,     Worker).report(),
        rpc(of_sdk::publish,                                  Namespace,  nothing,             Worker).on_all_nodes(),

        // Job queues
        rpc(jobs::change,                                     Namespace,  job_queue,           Write).large(),
        rpc(jobs::process,                                    Namespace,  job_queue,           Worker).report(),
        rpc(jobs::poll,                                       Namespace,  job_queue,           Worker).small().ends_with_node(),
        rpc(jobs::read,                                       Namespace,  job_queue,           ReadOrWork).waits(),

        // Streams
        rpc(create_stream::handle,                            Namespace,  stream_address,      Worker).counted().adds_work(),
        rpc(append_stream::handle,                            Namespace,  stream_address,      Worker).counted().adds_work(),
        rpc(read_stream::handle,                              Namespace,  stream_address,      ReadOrWork).small(),
        rpc(describe_stream::handle,                          Namespace,  stream_address,      ReadOrWork),
        rpc(list_streams::handle,                             Namespace,  stream_address,      ReadOrWork),
        rpc(delete_stream::handle,                            Namespace,  stream_address,      Write),
        rpc(log::append,                                      Namespace,  stream_address,      Worker).counted().adds_work(),
        rpc(log::read,                                        Namespace,  stream_address,      ReadOrWork).small(),
        rpc(token::create,                                    Namespace,  stream_address,      ReadOrWork),

        // Why something is not progressing
        rpc(explain_execution::handle,                        Namespace,  explained,           Read).waits(),
        rpc(summarize_workflows::handle,                      Namespace,  nothing,             Read),
        rpc(list_problems::handle,                            Namespace,  nothing,             Read),
        rpc(find::handle,                                     Namespace,  nothing,             Read),

        // Batch operations
        rpc(continuation::preview,                            Namespace,  workflow_id,         Read),
        rpc(continuation::handle,                             Namespace,  workflow_id,         Write).adds_work(),
        rpc(preview_bulk_action::handle,                      Namespace,  nothing,             Read),
        rpc(start_bulk_action::handle,                        Namespace,  job_id,              Write).runs_to_end(),
        rpc(describe_bulk_action::handle,                     Namespace,  job_id,              Read),
        rpc(start_batch_operation::handle,                    Namespace,  job_id,              Write).runs_to_end(),
        rpc(stop_batch_operation::handle,                     Namespace,  job_id,              Write).runs_to_end(),
        rpc(describe_batch_operation::handle,                 Namespace,  job_id,              Read),
        rpc(list_batch_operations::handle,                    Namespace,  nothing,             Read),

        // Worker deployments
        rpc(create_worker_deployment::handle,                 Namespace,  nothing,             Write).runs_to_end(),
        rpc(create_worker_deployment_version::handle,         Namespace,  nothing,             Write).runs_to_end(),
        rpc(set_worker_deployment_current_version::handle,    Namespace,  nothing,             Write).runs_to_end(),
        rpc(set_worker_deployment_ramping_version::handle,    Namespace,  nothing,             Write).runs_to_end(),
        rpc(set_worker_deployment_manager::handle,            Namespace,  nothing,             Write).runs_to_end(),
        rpc(update_worker_deployment_version_metadata::handle, Namespace,  nothing,             Write).runs_to_end(),
        rpc(compute_config::update,                           Namespace,  nothing,             Write).runs_to_end(),
        rpc(compute_config::validate,                         Namespace,  nothing,             Read),
        rpc(delete_worker_deployment::handle,                 Namespace,  nothing,             Write).runs_to_end(),
        rpc(delete_worker_deployment_version::handle,         Namespace,  nothing,             Write).runs_to_end(),
        rpc(describe_worker_deployment::handle,               Namespace,  nothing,             Read),
        rpc(describe_worker_deployment_version::handle,       Namespace,  nothing,             Read).for_scaling(),
        rpc(list_worker_deployments::handle,                  Namespace,  nothing,             Read),

        // Task queues
        rpc(describe_task_queue::handle,                      Namespace,  task_queue,          Read).for_scaling(),
        rpc(list_task_queue_partitions::handle,               Namespace,  task_queue,          Read),
        rpc(list_task_queues::handle,                         Namespace,  nothing,             Read),
        rpc(update_task_queue_config::handle,                 Namespace,  task_queue,          Write).runs_to_end(),

        // Workers
        rpc(record_worker_heartbeat::handle,                  Namespace,  nothing,             Worker),
        rpc(shutdown_worker::handle,                          Namespace,  task_queue,          Worker).on_all_nodes(),
        rpc(list_workers::list,                               Namespace,  nothing,             Read),
        rpc(list_workers::count,                              Namespace,  nothing,             Read),
        rpc(list_workers::describe,                           Namespace,  nothing,             Read),

        // Saved views of lists
        rpc(saved_views::list,                                Namespace,  nothing,             Read),
        rpc(saved_views::save,                                Namespace,  nothing,             Write).runs_to_end(),
        rpc(saved_views::delete,                              Namespace,  nothing,             Write).runs_to_end(),

        // Namespaces and search attributes
        rpc(register_namespace::handle,                       Name,       nothing,             Admin).runs_to_end(),
        rpc(update_namespace::handle,                         Namespace,  nothing,             Admin).runs_to_end(),
        rpc(end_grace_period::handle,                         Namespace,  nothing,             Admin).runs_to_end(),
        rpc(deprecate_namespace::handle,                      Namespace,  nothing,             Admin).runs_to_end(),
        rpc(delete_namespace::handle,                         Namespace,  deleted_namespace_id,Admin).runs_to_end(),
        rpc(describe_namespace::handle,                       Namespace,  namespace_id,        ReadOrWork).no_quota(),
        rpc(get_statistics::handle,                           Namespace,  nothing,             Read),
        rpc(get_trend::handle,                                Namespace,  nothing,             Read),
        rpc(list_used_features::handle,                       Namespace,  nothing,             Read),
        rpc(expected_errors::list,                            Namespace,  nothing,             Read),
        rpc(expected_errors::set,                             Namespace,  nothing,             Write).runs_to_end(),
        rpc(expected_errors::delete,                          Namespace,  nothing,             Write).runs_to_end(),
        rpc(list_namespaces::handle,                          Caller,     nothing,             Read),
        rpc(search_attributes::add,                           Namespace,  nothing,             Admin).runs_to_end(),
        rpc(search_attributes::remove,                        Namespace,  nothing,             Admin).runs_to_end(),
        rpc(search_attributes::list,                          Namespace,  nothing,             Read),
        rpc(search_attributes::get,                           Cluster,    nothing,             Read),

        // The audit log
        rpc(list_audit_entries::handle,                       Namespace,  nothing,             Admin),

        // Access control
        rpc(describe_caller::handle,                          Caller,     nothing,             Read).no_quota(),
        rpc(list_principals::handle,                          Caller,     nothing,             Read),
        rpc(users::create,                                    Cluster,    new_user,            Admin).runs_to_end(),
        rpc(users::set_password,                              Caller,     password_owner,      Admin).runs_to_end(),
        rpc(create_api_key::handle,                           Namespace,  new_key,             Admin).runs_to_end(),
        rpc(roles::grant,                                     Namespace,  granted,             Admin).runs_to_end(),
        rpc(roles::revoke,                                    Namespace,  revoked,             Admin).runs_to_end(),
        rpc(delete_principal::handle,                         Namespace,  deleted_principal,   Admin).runs_to_end(),
        rpc(end_sessions::handle,                             Caller,     signed_out,          Admin).runs_to_end(),
        rpc(endpoint_callers::get,                            Cluster,    nothing,             Admin),
        rpc(endpoint_callers::set,                            Cluster,    opened_endpoint,     Admin).runs_to_end(),

        // Quotas
        rpc(list_quotas::handle,                              Namespace,  nothing,             Read).no_quota(),
        rpc(set_quota::handle,                                Cluster,    nothing,             Admin).runs_to_end().no_quota(),

        // The cold store
        rpc(cold_store::check,                                Cluster,    nothing,             Admin).waits().runs_to_end(),
        rpc(cold_store::recall,                               Cluster,    nothing,             Admin).waits().runs_to_end(),
        rpc(cold_store::purge,                                Cluster,    nothing,             Admin).waits().runs_to_end(),
        rpc(cold_store::adopt,                                Cluster,    nothing,             Admin).waits().runs_to_end(),

        // The server
        rpc(describe_storage::handle,                         Namespace,  nothing,             Read).no_quota(),
        rpc(get_system_info::handle,                          Public,     nothing,             Read),
        rpc(get_cluster_info::handle,                         Caller,     nothing,             Read),
        rpc(list_clusters::handle,                            Cluster,    nothing,             Admin),
        rpc(describe_server::handle,                          Cluster,    nothing,             Read),
        rpc(describe_cluster::handle,                         Cluster,    nothing,             Read),
    ]
}

/// Methods that only return why they are not served.
#[rustfmt::skip]
pub(crate) fn not_served() -> [Method; NOT_SERVED] {
    [
        rpc(off::version_sets::<api::UpdateWorkerBuildIdCompatibilityRequest>,Namespace, nothing, Write),
        rpc(off::version_sets::<api::GetWorkerBuildIdCompatibilityRequest>,   Namespace, nothing, Read),
        rpc(off::versioning_rules::<api::UpdateWorkerVersioningRulesRequest>, Namespace, nothing, Write),
        rpc(off::versioning_rules::<api::GetWorkerVersioningRulesRequest>,    Namespace, nothing, Read),
        rpc(off::versioning_rules::<api::GetWorkerTaskReachabilityRequest>,   Namespace, nothing, Read),
        rpc(off::early_deployments::<api::DescribeDeploymentRequest>,         Namespace, nothing, Read),
        rpc(off::early_deployments::<api::ListDeploymentsRequest>,            Namespace, nothing, Read),
        rpc(off::early_deployments::<api::GetDeploymentReachabilityRequest>,  Namespace, nothing, Read),
        rpc(off::early_deployments::<api::GetCurrentDeploymentRequest>,       Namespace, nothing, Read),
        rpc(off::early_deployments::<api::SetCurrentDeploymentRequest>,       Namespace, nothing, Write),
        rpc(off::workflow_rules::<api::CreateWorkflowRuleRequest>,            Namespace, nothing, Write),
        rpc(off::workflow_rules::<api::DescribeWorkflowRuleRequest>,          Namespace, nothing, Read),
        rpc(off::workflow_rules::<api::DeleteWorkflowRuleRequest>,            Namespace, nothing, Write),
        rpc(off::workflow_rules::<api::ListWorkflowRulesRequest>,             Namespace, nothing, Read),
        rpc(off::workflow_rules::<api::TriggerWorkflowRuleRequest>,           Namespace, nothing, Write),
        rpc(off::worker_config::<api::FetchWorkerConfigRequest>,              Namespace, nothing, Read),
        rpc(off::worker_config::<api::UpdateWorkerConfigRequest>,             Namespace, nothing, Write),
        rpc(off::not_served::<operator::AddOrUpdateRemoteClusterRequest>,     Cluster,   nothing, Admin),
        rpc(off::not_served::<operator::RemoveRemoteClusterRequest>,          Cluster,   nothing, Admin),
        rpc(off::not_served::<operator::SoftDeleteNamespaceRequest>,          Cluster,   nothing, Admin),
        rpc(off::not_served::<operator::RestoreNamespaceRequest>,             Cluster,   nothing, Admin),
        rpc(off::not_served::<operator::DescribeNamespaceRestoreRequest>,     Cluster,   nothing, Admin),
    ]
}

pub const WORKFLOW_SERVICE: &str = "temporal.api.workflowservice.v1.WorkflowService";
pub const OPERATOR_SERVICE: &str = "temporal.api.operatorservice.v1.OperatorService";
/// What Temporal's API does not have.
pub const STEADFAST_SERVICE: &str = "steadfast.api.v1.SteadfastService";

/// The methods of each service, by name.
pub(crate) struct Table(HashMap<&'static str, HashMap<&'static str, Method>>);

impl Table {
    pub(crate) fn new() -> Self {
        let mut services: HashMap<_, HashMap<_, _>> = HashMap::default();
        for (row, mut method) in served().into_iter().chain(not_served()).enumerate() {
            method.row = row;
            services.entry(method.service).or_default().insert(method.rule.method, method);
        }
        Self(services)
    }

    /// # Errors
    /// UNIMPLEMENTED if there is no such method.
    pub(crate) fn find(&self, service: &str, name: &str) -> Result<&Method, WireError> {
        let found = self.0.get(service).and_then(|methods| methods.get(name));
        found.ok_or_else(|| {
            let text = match service {
                WORKFLOW_SERVICE | OPERATOR_SERVICE | STEADFAST_SERVICE => {
                    format!("unknown method {name} for service {service}")
                }
                _ => format!("unknown service {service}"),
            };
            WireError::unimplemented(text)
        })
    }
}

#[cfg(test)]
mod coverage;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_of_the_api_has_one_row() {
        let rows = served().into_iter().chain(not_served());
        let mut known: Vec<_> = rows.map(|row| (row.service, row.rule.method)).collect();
        let services = [
            (WORKFLOW_SERVICE, proto::WORKFLOW_SERVICE_METHODS),
            (OPERATOR_SERVICE, proto::OPERATOR_SERVICE_METHODS),
            (STEADFAST_SERVICE, proto::STEADFAST_SERVICE_METHODS),
        ];
        let of_service = |(service, names): (_, &'static [&'static str])| {
            names.iter().map(move |name| (service, *name))
        };
        let mut all: Vec<_> = services.into_iter().flat_map(of_service).collect();
        known.sort_unstable();
        all.sort_unstable();
        assert_eq!(known, all);
    }

    #[test]
    fn starts_and_polls_have_their_marks() {
        for Method { rule, counts, waits, .. } in served() {
            let name = rule.method;
            // A batch operation starts no execution.
            let starts = name.contains("Start")
                && !["StartBatchOperation", "StartBulkAction"].contains(&name);
            if starts || rule.scope == Registered {
                assert_eq!(counts, Counts::AsStart, "{name} needs the mark `starts`");
            }
            assert!(waits || !name.starts_with("Poll"), "{name} needs the mark `waits`");
        }
    }

    #[test]
    fn the_audit_log_records_every_change() {
        for Method { rule, .. } in served() {
            let reads =
                ["Describe", "Get", "List"].iter().any(|verb| rule.method.starts_with(verb));
            if matches!(rule.access, Write | Admin) && !reads {
                let describer = crate::audit::describer(rule.method);
                assert!(describer.is_some(), "{} needs a row in audit/describe.rs", rule.method);
            }
        }
    }
}
