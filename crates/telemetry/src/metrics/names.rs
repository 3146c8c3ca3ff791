//! All metrics. A name without the prefix `steadfast_` or `process_` is one of Temporal's server, or one that users' dashboards
//! have already. docs/reference/metrics.md has the labels.

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Metric {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) help: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Counter,
    Gauge,
    Histogram,
}

macro_rules! metrics {
    ($($id:ident: $kind:ident $name:literal $help:literal;)*) => {
        $(pub static $id: Metric = Metric { name: $name, kind: Kind::$kind, help: $help };)*

        #[cfg(test)]
        static ALL: &[&Metric] = &[$(&$id),*];
    };
}

metrics! {
    // Calls
    SERVICE_REQUESTS: Counter "service_requests"
        "Calls that have begun.";
    SERVICE_PENDING_REQUESTS: Gauge "service_pending_requests"
        "Calls that wait for their answer.";
    SERVICE_LATENCY: Histogram "service_latency"
        "Seconds from a call to its answer.";
    SERVICE_LATENCY_NO_USER_LATENCY: Histogram "service_latency_nouserlatency"
        "The same as service_latency.";
    CALL_DURATION: Histogram "steadfast_call_duration_seconds"
        "Seconds of all calls that wait neither for a task nor for a worker.";
    SERVICE_ERRORS: Counter "service_errors"
        "Errors that are not the caller's fault.";
    SERVICE_ERROR_WITH_TYPE: Counter "service_error_with_type"
        "All errors.";
    SERVICE_ERRORS_NOT_FOUND: Counter "service_errors_entity_not_found"
        "Calls about something that does not exist.";
    SERVICE_ERRORS_ALREADY_STARTED: Counter "service_errors_execution_already_started"
        "Starts of a workflow id that is in use.";
    SERVICE_ERRORS_RESOURCE_EXHAUSTED: Counter "service_errors_resource_exhausted"
        "Calls that a limit has refused.";
    HTTP_SERVICE_REQUESTS: Counter "http_service_requests"
        "Calls of the JSON API.";
    ACTION: Counter "action"
        "Starts, signals, activities, timers and the like.";

    // Workflows
    WORKFLOWS_STARTED: Counter "steadfast_workflow_runs_started_total"
        "Runs that have started.";
    WORKFLOW_SUCCESS: Counter "workflow_success"
        "Runs that have completed.";
    WORKFLOW_FAILED: Counter "workflow_failed"
        "Runs that have failed.";
    WORKFLOW_TIMEOUT: Counter "workflow_timeout"
        "Runs that have timed out.";
    WORKFLOW_TERMINATE: Counter "workflow_terminate"
        "Runs that were terminated.";
    WORKFLOW_CANCEL: Counter "workflow_cancel"
        "Runs that were canceled.";
    WORKFLOW_CONTINUED_AS_NEW: Counter "workflow_continued_as_new"
        "Runs that have continued as new.";
    WORKFLOW_SCHEDULE_TO_CLOSE_LATENCY: Histogram "workflow_schedule_to_close_latency"
        "Seconds from the start of a run to its close.";
    FAILED_WORKFLOW_TASKS: Counter "failed_workflow_tasks"
        "Workflow tasks that a worker failed, or that had a bad command.";
    SERVICE_ERRORS_NONDETERMINISTIC: Counter "service_errors_nondeterministic"
        "Workflow tasks that failed because the code does not match the history.";
    COMMAND: Counter "command"
        "Commands of workflows that have taken effect.";
    CONTINUE_AS_NEW_COMMAND: Counter "continue_as_new_command"
        "The older name for commands of the type ContinueAsNewWorkflowExecution.";
    MODIFY_WORKFLOW_PROPERTIES_COMMAND: Counter "modify_workflow_properties_command"
        "The older name for commands of the type ModifyWorkflowProperties.";
    RECORD_MARKER_COMMAND: Counter "record_marker_command"
        "The older name for commands of the type RecordMarker.";
    SIGNAL_EXTERNAL_WORKFLOW_COMMAND: Counter "signal_external_workflow_command"
        "The older name for commands of the type SignalExternalWorkflowExecution.";
    CHILD_WORKFLOW_COMMAND: Counter "child_workflow_command"
        "The older name for commands of the type StartChildWorkflowExecution.";
    START_TIMER_COMMAND: Counter "start_timer_command"
        "The older name for commands of the type StartTimer.";
    UPSERT_WORKFLOW_SEARCH_ATTRIBUTES_COMMAND: Counter "upsert_workflow_search_attributes_command"
        "The older name for commands of the type UpsertWorkflowSearchAttributes.";
    WORKFLOWS_OPEN: Gauge "steadfast_workflows_open"
        "Open workflows.";
    WORKFLOWS_STUCK: Gauge "steadfast_workflows_stuck"
        "Open workflows that do not progress by themselves.";
    WORKFLOWS_FAILED: Gauge "steadfast_workflows_failed"
        "Runs that have failed or timed out in the last 24 hours.";
    WORKFLOW_COUNTS_AGE: Gauge "steadfast_workflow_counts_age_seconds"
        "Seconds since the open, stuck and failed workflows were counted.";

    // Job queues
    JOBS: Gauge "steadfast_jobs"
        "Jobs in a queue, by state.";
    JOBS_ENDED: Counter "steadfast_jobs_ended_total"
        "Jobs that have completed, or have failed for good.";
    JOBS_WAITING: Gauge "steadfast_jobs_waiting_seconds"
        "Seconds for which jobs have waited without a worker taking any. It is 0 for a paused queue.";
    JOB_PROBLEMS: Gauge "steadfast_job_problems"
        "Jobs that the overview lists under a problem.";

    // Functions
    FUNCTION_PROBLEMS: Gauge "steadfast_function_problems"
        "Runs and events that the overview lists under a problem.";
    FUNCTION_RUNS_STUCK: Gauge "steadfast_function_runs_stuck"
        "Open runs that do not progress by themselves.";
    FUNCTION_RUNS_OPEN: Gauge "steadfast_function_runs_open"
        "Runs of a function that have not ended.";
    FUNCTION_RUNS_FAILED: Gauge "steadfast_function_runs_failed"
        "Runs of a function that have failed in the last 24 hours.";

    // Activities
    ACTIVITY_SUCCESS: Counter "activity_success"
        "Activities that have completed.";
    ACTIVITY_TASK_FAIL: Counter "activity_task_fail"
        "Attempts that have failed.";
    ACTIVITY_FAIL: Counter "activity_fail"
        "Activities whose last attempt has failed.";
    ACTIVITY_TASK_TIMEOUT: Counter "activity_task_timeout"
        "Attempts that have timed out.";
    ACTIVITY_TIMEOUT: Counter "activity_timeout"
        "Activities whose last attempt has timed out.";
    ACTIVITY_CANCEL: Counter "activity_cancel"
        "Activities that their worker has reported as canceled.";
    ACTIVITY_START_TO_CLOSE_LATENCY: Histogram "activity_start_to_close_latency"
        "Seconds from the start of an attempt to its worker's report.";
    ACTIVITY_END_TO_END_LATENCY: Histogram "activity_end_to_end_latency"
        "The older name of activity_start_to_close_latency.";
    ACTIVITY_SCHEDULE_TO_CLOSE_LATENCY: Histogram "activity_schedule_to_close_latency"
        "Seconds of an activity with all its attempts and waits.";

    // Timeouts
    SCHEDULE_TO_START_TIMEOUT: Counter "schedule_to_start_timeout"
        "Activity tasks and sticky workflow tasks that no worker took in time.";
    START_TO_CLOSE_TIMEOUT: Counter "start_to_close_timeout"
        "Activity tasks and workflow tasks that their worker did not end in time.";
    SCHEDULE_TO_CLOSE_TIMEOUT: Counter "schedule_to_close_timeout"
        "Activities that took too long with all their attempts.";
    HEARTBEAT_TIMEOUT: Counter "heartbeat_timeout"
        "Attempts whose worker sent no heartbeat in time.";

    // Task queues
    BACKLOG_COUNT: Gauge "approximate_backlog_count"
        "Tasks that wait for a worker.";
    BACKLOG_AGE: Gauge "approximate_backlog_age_seconds"
        "Seconds that the oldest task has waited.";
    TASKS_WITHOUT_WORKER: Gauge "steadfast_task_queue_tasks_without_worker"
        "Tasks that wait in a queue to which no worker is connected.";
    POLLERS: Gauge "steadfast_task_queue_pollers"
        "Polls that wait for a task.";
    WORKERS: Gauge "steadfast_task_queue_workers"
        "Workers that are connected.";
    TASKS_ADDED: Counter "steadfast_task_queue_tasks_added_total"
        "Tasks that have come to the queue.";
    NO_POLLER_TASKS: Counter "no_poller_tasks"
        "Tasks that came when no worker had polled for two minutes.";
    POLL_SUCCESS: Counter "poll_success"
        "Polls that got a task or a query.";
    POLL_TIMEOUTS: Counter "poll_timeouts"
        "Polls that ended without a task.";
    SCHEDULE_TO_START_LATENCY: Histogram "task_schedule_to_start_latency"
        "Seconds that a task waited for a worker.";

    // Streams
    STREAMS_CREATED: Counter "steadfast_streams_created_total"
        "Streams that were created.";
    STREAM_APPENDS: Counter "steadfast_stream_appends_total"
        "Appends that have added messages to a stream.";
    STREAM_BYTES: Counter "steadfast_stream_appended_bytes_total"
        "Bytes of these messages.";

    // Schedules
    RECURRING_PROBLEMS: Gauge "steadfast_recurring_problems"
        "Schedules, cron workflows, job schedulers and cron functions that are failing or overdue, and crontabs with a problem.";
    RECURRING_LAST_SUCCESS: Gauge "steadfast_recurring_last_success_timestamp_seconds"
        "When recurring work has last succeeded, in seconds since 1970.";
    SCHEDULE_ACTION_SUCCESS: Counter "schedule_action_success"
        "Workflows that schedules have started.";
    SCHEDULE_ACTION_ERRORS: Counter "schedule_action_errors"
        "Starts by schedules that were refused.";
    SCHEDULE_MISSED_CATCHUP_WINDOW: Counter "schedule_missed_catchup_window"
        "Actions that were due longer ago than the catch-up window.";
    SCHEDULE_OVERLAP_SKIPPED: Counter "schedule_overlap_skipped"
        "Actions that were skipped because an earlier one still ran.";
    SCHEDULE_BUFFER_OVERRUNS: Counter "schedule_buffer_overruns"
        "Actions that were dropped because too many waited.";

    // Store and cache
    READY: Gauge "steadfast_ready"
        "1 if the server accepts work, as /readyz says, else 0.";
    PERSISTENCE_REQUESTS: Counter "persistence_requests"
        "Commits of shards that the store has accepted or refused.";
    PERSISTENCE_ERRORS: Counter "persistence_errors"
        "Commits that the store has refused.";
    PERSISTENCE_LATENCY: Histogram "persistence_latency"
        "Seconds until a commit is durable, with its wait for the writer.";
    PERSISTENCE_TRANSACTIONS: Counter "persistence_transactions"
        "Durable transactions with commits. Each has a group of them.";
    PERSISTENCE_RECORDS: Counter "persistence_records"
        "Records in these transactions.";
    PERSISTENCE_QUEUED: Gauge "persistence_queued"
        "Commits that wait for their transaction.";
    STATE_TRANSITIONS: Counter "state_transition_count_count"
        "Durable steps of executions: the same as persistence_records.";
    DATABASE_SIZE: Gauge "steadfast_database_size_bytes"
        "The size of the database with its log.";
    DISK_FREE: Gauge "steadfast_disk_free_bytes"
        "What the server may still write to the disk of the database.";
    DISK_SIZE: Gauge "steadfast_disk_size_bytes"
        "The size of that disk.";
    CACHE_REQUESTS: Counter "cache_requests"
        "Searches for an execution in memory.";
    CACHE_MISS: Counter "cache_miss"
        "Searches that had to ask the store. The start of a new id is one.";
    CACHE_USAGE: Gauge "cache_usage"
        "Executions in memory.";
    CACHE_BYTES: Gauge "steadfast_cache_bytes"
        "Their estimated size.";
    MEMORY_BUDGET: Gauge "steadfast_memory_budget_bytes"
        "The memory for all that grows with load or data.";
    MEMORY_USED: Gauge "steadfast_memory_used_bytes"
        "The part of it that is in use.";
    MEMORY_REFUSALS: Counter "steadfast_memory_refusals_total"
        "Calls that were refused for a lack of memory.";
    CACHE_EVICTIONS: Counter "steadfast_cache_evictions_total"
        "Executions that have left the memory.";
    SHARDS: Gauge "numshards_gauge"
        "Shards that this server has open.";
    STEPS_BROKEN: Counter "steadfast_steps_broken_total"
        "Steps of executions that a bug in the server has ended.";

    // Cluster
    NODES: Gauge "steadfast_cluster_nodes"
        "Nodes in the cluster, as this one sees it.";
    NODES_UNREACHABLE: Gauge "steadfast_cluster_nodes_unreachable"
        "Nodes that do not answer this one.";
    SHARDS_WITHOUT_OWNER: Gauge "steadfast_cluster_shards_without_owner"
        "Shards that no node owns.";
    PEER_CALLS: Counter "steadfast_cluster_peer_calls_total"
        "Calls that this node has made to other nodes.";
    FENCES: Counter "steadfast_cluster_fences_total"
        "Nodes that this one has fenced.";
    SHARDS_TAKEN: Counter "steadfast_cluster_shards_taken_total"
        "Shards without an owner that this node has taken.";
    SHARDS_HANDED_OVER: Counter "steadfast_cluster_shards_handed_over_total"
        "Shards that this node has given to others.";
    TWO_PRIMARIES: Gauge "steadfast_database_two_primaries"
        "1 if this node uses a promoted database while the old primary accepts writes.";
    DATABASE_HOSTS: Gauge "steadfast_database_hosts"
        "Cassandra hosts in the data centre of the keyspace.";
    DATABASE_HOSTS_DOWN: Gauge "steadfast_database_hosts_down"
        "Cassandra hosts that do not answer this node.";
    DATABASE_HOSTS_UNSAFE: Gauge "steadfast_database_hosts_unsafe"
        "Cassandra hosts that acknowledge writes before they are on disk.";
    OVERLAY_BYTES: Gauge "steadfast_cassandra_overlay_bytes"
        "Memory for commits that wait for a checkpoint.";
    CHECKPOINTS: Counter "steadfast_cassandra_checkpoints_total"
        "Checkpoints that this node has completed.";
    FAILED_CHECKPOINTS: Counter "steadfast_cassandra_checkpoints_failed_total"
        "Checkpoints that have failed.";
    PAGES_READ: Counter "steadfast_cassandra_pages_read_total"
        "Pages that this node has read from Cassandra.";
    PAGES_WRITTEN: Counter "steadfast_cassandra_pages_written_total"
        "Pages that this node has written.";
    STANDBYS: Gauge "steadfast_database_standbys"
        "Standbys that are connected to the database.";
    STANDBYS_SYNCHRONOUS: Gauge "steadfast_database_standbys_required"
        "Standbys that each commit waits for.";
    STANDBYS_MISSING: Gauge "steadfast_database_standbys_missing"
        "Standbys that are required or have a replication slot, and are not connected.";
    STANDBY_LAG: Gauge "steadfast_database_standby_lag_seconds"
        "How far the slowest standby is behind.";
    SITE_WAITING: Gauge "steadfast_site_waiting"
        "1 on a node that waits because its site is not the active one.";
    SITE_GENERATION: Gauge "steadfast_site_generation"
        "Grows with each switch. The label site has the active site.";
    SITE_GUARD: Gauge "steadfast_site_guard_seconds"
        "The guard, while it holds.";
    SITE_GUARD_LEFT: Gauge "steadfast_site_guard_left_seconds"
        "When this node stops, unless the other site confirms a newer commit.";
    OTHER_SITE_REACHABLE: Gauge "steadfast_site_other_reachable"
        "1 if this node can read the other site's database.";
    OTHER_SITE_FOLLOWS: Gauge "steadfast_site_other_standby"
        "1 if that database answers, and is a standby.";
    OTHER_SITE_LAG: Gauge "steadfast_site_lag_seconds"
        "The age of this node's oldest commit that the other site lacks.";

    // Storage
    DATABASE_USED: Gauge "steadfast_database_used_bytes"
        "The size of the database, less the room that SQLite has free inside it.";
    DATABASE_ROOM: Gauge "steadfast_database_room_bytes"
        "By how much that can still grow.";
    DATABASE_GROWTH: Gauge "steadfast_database_growth_bytes_per_second"
        "Its steady growth, or 0.";
    DISK_FULL_IN: Gauge "steadfast_disk_full_in_seconds"
        "When the room is used up at this rate. Only while the database grows.";
    STORED_BYTES: Gauge "steadfast_stored_bytes"
        "What a kind of data of a namespace takes in the database.";
    STORED_ITEMS: Gauge "steadfast_stored_items"
        "Its runs, jobs, events, schedules or rows of the audit log.";
    COLD_BYTES: Gauge "steadfast_cold_bytes"
        "What a namespace has in each bucket, by purpose.";
    COLD_PACKS: Gauge "steadfast_cold_packs"
        "The packs that have these bytes.";
    COLD_BUCKET_WORKS: Gauge "steadfast_cold_bucket_up"
        "1 unless this node has trouble with the bucket.";
    COLD_PACKS_UNREADABLE: Gauge "steadfast_cold_packs_unreadable"
        "Packs that this node has found missing or damaged.";
    COLD_BEHIND: Gauge "steadfast_cold_mover_behind_seconds"
        "How long ago the oldest waiting run of this node should have moved.";
    COLD_STALLED: Gauge "steadfast_cold_mover_stalled_seconds"
        "For how long runs have been due, and none has moved.";
    COLD_MOVED_RUNS: Counter "steadfast_cold_moved_runs_total"
        "Runs whose histories this node has moved to the cold store.";
    COLD_MOVED_BYTES: Counter "steadfast_cold_moved_bytes_total"
        "The bytes that it has moved.";
    COLD_RECALLED_RUNS: Counter "steadfast_cold_recalled_runs_total"
        "Runs that it has brought back into the database.";
    COLD_DELETED_PACKS: Counter "steadfast_cold_deleted_packs_total"
        "Packs that it has deleted.";
    COLD_READS: Counter "steadfast_cold_reads_total"
        "Reads from the cold store.";
    COLD_READS_FAILED: Counter "steadfast_cold_read_errors_total"
        "Reads from the cold store that have failed.";

    // Process
    PROCESS_CPU: Counter "process_cpu_seconds_total"
        "Seconds of CPU time.";
    PROCESS_RESIDENT_MEMORY: Gauge "process_resident_memory_bytes"
        "Resident memory.";
    PROCESS_OPEN_FDS: Gauge "process_open_fds"
        "Open files and connections.";
    PROCESS_MAX_FDS: Gauge "process_max_fds"
        "The limit for open files and connections.";
    PROCESS_START_TIME: Gauge "process_start_time_seconds"
        "When the server started, in seconds since 1970.";
    RESTARTS: Counter "restarts"
        "1 from each start on.";
    BUILD_INFORMATION: Gauge "build_information"
        "Always 1. The labels say which build runs.";
    CERTIFICATE_START: Gauge "tls_certificate_start_timestamp_seconds"
        "Since when the server's certificate or a client CA is valid, in seconds since 1970.";
    CERTIFICATE_EXPIRY: Gauge "tls_certificate_expiry_timestamp_seconds"
        "When the server's certificate or a client CA expires, in seconds since 1970.";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documentation_has_a_row_for_each_metric() {
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/metrics.md");
        let page = std::fs::read_to_string(page).unwrap();
        for Metric { name, kind, .. } in ALL {
            let row = format!("| `{name}` | {} |", format!("{kind:?}").to_lowercase());
            assert!(page.contains(&row), "docs/reference/metrics.md lacks {row}");
        }
    }
}
