"""Differences from the reference on purpose, with their reasons.

An entry has the place (`CASE: PATH`), the answer of the reference, the answer of Steadfast, and the reason. The first
three are patterns. Any other difference is a bug of Steadfast.
"""

# The reference is one version behind Steadfast. These RPCs, checks and texts are newer; tests/wire has tests of them.
NEWER_RPCS = (
    r"(Pause|Unpause|Reset)ActivityExecution|UpdateActivityExecutionOptions|\w+NexusOperationExecutions?|CountWorkers|"
    r"PollWorkflowExecutionTimeSkipping"
)
NEWER = [
    (rf"({NEWER_RPCS})[: ].*", r"'UNIMPLEMENTED'|'unknown method .*|404|5|'Not Found'|\[\]|None", r".*"),
    (
        r"\w+: links\.(activity|nexus_operation)\..*: message",
        r"'unsupported link variant'",
        r"'(activity|nexus operation) link must not have an empty .*",
    ),
    (
        r"StartActivityExecution: (links|completion_callbacks|start_delay)\b.*",
        r"'OK'|None",
        r"'INVALID_ARGUMENT'|\[\]|'.* link .*'|'completion callbacks are not enabled .*'|'invalid StartDelay: .*'",
    ),
    (
        r"(SignalWith)?StartWorkflowExecution: time_skipping_config\.fast_forward_config\..*",
        r"'OK'|None",
        r"'INVALID_ARGUMENT'|\[\]|'Time skipping config invalid: .*'",
    ),
    (
        r"((SignalWith)?StartWorkflowExecution|CreateSchedule): .* too long: message",
        r"'\w+ length exceeds limit\.'",
        r"'.* exceeds maximum allowed length \(\d+/\d+\)'",
    ),
    (r"SignalWithStartWorkflowExecution .*: message", r"'WorkflowType is not set on request\.'", r"'workflow type not set'"),
    (r"(Count|List)Schedules: query too long: message", r"'invalid query: unable .*", r"'invalid query: invalid expression.*"),
    (
        r"PatchSchedule[: ].*",
        r"'INTERNAL'|13|500|'something went wrong, .*|'RequestId length .*",
        r"'INVALID_ARGUMENT'|3|400|'Patch is not set on request\.'",
    ),
    (
        r"UpdateSchedule[: ].*",
        r"'NOT_FOUND'|5|404|'.*NotFoundFailure'|'workflow not found .*",
        r"'INVALID_ARGUMENT'|3|400|None|'Only StartWorkflow action is supported for schedules'",
    ),
    (r"\w+BatchOperation[: ].*: message", r"'must provide required .*/Executions'", r"'must provide required .*"),
]
MEANT = [
    (
        r"(SoftDeleteNamespace|RestoreNamespace|DescribeNamespaceRestore): .*",
        r"'UNIMPLEMENTED'|'unknown method .*",
        r"'INTERNAL'|'grpc: error unmarshalling request: .*|'.* is not served by this version of Steadfast'",
        "neither server restores namespaces, and the reference does not know these RPCs",
    ),
    (
        r".*(GET|POST|PUT|PATCH|DELETE) /.*: message",
        r"'temporalproto: .*|'unexpected EOF'|\"invalid character .*",
        r".*",
        "each JSON parser has its own error texts",
    ),
    (r"GET /: .*", r".*", r".*", "the first page names the other ports"),
    (
        r"GET /api/v1(//system-info|/namespaces//workflows): .*",
        r".*",
        r"404|5|\[\]|None|'Not Found'",
        "a path with an empty part is not redirected to another path",
    ),
    (
        r"GET /api/v1/namespaces/default/workflows/(a%2Fb|%zz): .*",
        r".*",
        r"404|5|\[.*\]|'\*'|None|'type.*NotFoundFailure'|'workflow not found for ID: (a/b|%zz)'",
        "an id may contain any characters, for example a slash",
    ),
    (
        r".*: message",
        r"'workflow not found for ID: temporal-sys-worker-deployment:.*",
        r"\"no Worker Deployment found with name .*",
        "the server keeps a deployment without an internal workflow",
    ),
    (
        r"UpdateWorkerDeploymentVersionMetadata: remove_entries too long: .*",
        r"'NOT_FOUND'|'NotFoundFailure'|'workflow not found for ID: temporal-sys-worker-deployment-version::'",
        r"'INVALID_ARGUMENT'|None|'invalid version string \"\", .*",
        "the server keeps a version without an internal workflow",
    ),
    (
        r"StartWorkflowExecution: completion_callbacks.nexus_handler.* too long: message",
        r"'unknown callback variant: <nil>'",
        r"'this kind of callback is not served'",
        "this kind of callback is newer than the reference",
    ),
    (
        r"StartBatchOperation: job_id too long: message",
        r"'must provide required parameters: .*",
        r"'WorkflowId exceeds maximum allowed length .*",
        "the request has two errors, and either may be reported",
    ),
    (
        r"(AddOrUpdateRemoteCluster|RemoveRemoteCluster|.*remote-cluster.*|.*clusters.*): .*",
        r".*",
        r"'UNIMPLEMENTED'|12|501|\[\]|None|'.* is not served by this version of Steadfast'",
        "there is one cluster",
    ),
    (
        r"(CreateSchedule|UpdateSchedule): schedule.spec.timezone_name too long: message",
        r"'Invalid schedule spec: file name too long'",
        r"'Invalid schedule spec: unknown time zone x*'",
        "the time zone is not a file name",
    ),
    (
        r"DescribeNamespace: id too long: .*",
        r"'UNKNOWN'|'something went wrong, please retry .*",
        r"'INVALID_ARGUMENT'|'GetNamespace operation failed.  Both ID and Name specified in request.'",
        "this is an error of the client; the reference reports it as an internal error",
    ),
    (
        r"ResetWorkflowExecution: reset_reapply_type no value: .*",
        r"'INTERNAL'|None|'something went wrong, please retry .*",
        r"'NOT_FOUND'|'NotFoundFailure'|'workflow not found for ID: .*",
        "an unknown reapply type is not an internal error",
    ),
    (
        r".*: links.workflow\..* too long: .*",
        r"'unsupported link variant'",
        r"'workflow link must not have an empty .*",
        "links to workflows are supported, as in newer versions of the API",
    ),
    (
        r"(ListWorkers|CountWorkers): .*",
        r"'OK'|None",
        r"'INVALID_ARGUMENT'|\[\]|'invalid query: .*",
        "an invalid query for workers is refused even if there are no workers",
    ),
    (
        r"ShutdownWorker: worker_instance_key too long: .*",
        r"'OK'|None",
        r"'INVALID_ARGUMENT'|\[\]|'WorkerInstanceKey length exceeds limit.'",
        "the server keeps this key in memory, so it has a limit",
    ),
    (
        r"UpdateTaskQueueConfig: update_\w+\.reason too long: .*",
        r"'OK'|None",
        r"'INVALID_ARGUMENT'|\[\]|'Update\w+\.Reason field too long .*",
        "the server also keeps the reason for the removal of a rate limit in memory",
    ),
]
MEANT += [(*difference, "newer than the reference") for difference in NEWER]
