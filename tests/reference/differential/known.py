"""Differences from the reference on purpose, with their reasons.

An entry has the path of the difference, the answer of the reference, the answer of Steadfast, and the reason. The
first three are patterns. Keep the list short: any other difference is a bug of Steadfast.
"""

# The reference is one version behind Steadfast: it is 1.31. The plans for it are without these RPCs of 1.32.
NEWER_RPCS = {
    "PauseActivityExecution",
    "UnpauseActivityExecution",
    "ResetActivityExecution",
    "UpdateActivityExecutionOptions",
}
# These fields and texts are newer than the reference, too. tests/wire has tests of them.
NEWER = [
    (r".*\.firstExecutionRunId", r"None", r"'#\d+'"),
    (r".*\.(link|signalLink|link\.workflowEvent\.namespace)", r"None", r"{.*}|'default'"),
    (r".*\.workflowExecutionSignaledEventAttributes\.requestId", r"None", r"'.*'"),
    (r".*job.*\.executionTime", r"None", r"'TIME'"),
    (r".*\.pendingActivities\.\d+\.currentRetryInterval", r"'600s'", r"None"),
    (r"[ab], run \d+: listed\.closeTime", r"'0001-01-01T00:00:00Z'", r"None"),
    (r".*\.message", r"'.*a valid StartToClose or .* is not set on .*", r"'.*a valid StartToCloseTimeout or .* must be set on .*"),
    (r".*\.message", r".invalid query: .*column name .* is not a valid search .*", r"'invalid query: invalid search attribute: .*"),
    (r"\d+ job_ask\.message", r"'invalid transition from \w+'", r"'activity is in terminal state \w+'"),
    (
        r"\d+ job_work\.(code|message)",
        r"'FAILED_PRECONDITION'|'invalid transition from Started'",
        r"'INVALID_ARGUMENT'|'unable to mark activity as canceled without .*",
    ),
]
KNOWN = [
    (
        r"[ab], run \d+: described\.workflowExtendedInfo\.requestIdInfos\.start\.eventId",
        r"'1'",
        r"'\d+'",
        "each run knows the request that started the chain; a signal with the same id is its last event",
    ),
    (
        r".*\.startRequestId",
        r"'#\d+'",
        r"'request-\d+'|'#\d+'",
        "the errors name the same request, but random ids then have other numbers",
    ),
    (
        r"[ab], run \d+: (event \d+|described\.workflowExecutionInfo\.historyLength)",
        r".*TASK_TIMED_OUT'.*TIMEOUT_TYPE_SCHEDULE_TO_START'.*|.*WORKFLOW_TASK_SCHEDULED'.*KIND_NORMAL'.*|'\d+'",
        r"None|'\d+'",
        "a speculative task that becomes an ordinary one is in the normal queue; the reference makes a new one after 5 s",
    ),
    (
        r".*: described\.pendingWorkflowTask.*|\d+ poll",
        r"{'attempt'.*|'none came'",
        r"None|'none'",
        "a closed run has no pending workflow task; the reference shows the one that it had at its termination",
    ),
    (
        r".*\.workflowExecutionSignaledEventAttributes\.requestId",
        r"'#\d+'",
        r"'#\d+:\d+:0'",
        "a signal from another workflow has a request id that is the same at every delivery",
    ),
    (
        r".*: described\.workflowExecutionInfo\.autoResetPoints\.points\.\d+\.expireTime",
        r"'TIME'",
        r"None",
        "only the reset points of the next run expire; on the reference the old run shares their list",
    ),
    (
        r".*: described\.pendingActivities\.\d+\.(currentRetryInterval|lastAttemptCompleteTime|lastStartedTime)",
        r"'\d{9,}s'|None",
        r"'\d+s'|'TIME'",
        "the reference does not keep the times of an attempt that timed out",
    ),
    (
        r"update u\d of [ab]\.(code|message|details\..*)",
        r"'RESOURCE_EXHAUSTED'|'ResourceExhaustedFailure'|'RESOURCE_EXHAUSTED_.*|'workflow operation can not be applied.*",
        r"'NOT_FOUND'|'NotFoundFailure'|None|'workflow update was aborted by closing workflow'",
        "if a run continues as new before it accepts an update, Steadfast tries the next run itself",
    ),
    (
        r"update u\d of [ab]\.(code|message|details\..*)",
        r"'UNAVAILABLE'|14|None|10|'Workflow was not started: StartDeduped'|'Operation was aborted.*|'.*ExecutionAborted'",
        r"'NOT_FOUND'|10|5|\[.*\]|None|'Operation was aborted\.'|'workflow .*|'.*NotFoundFailure'",
        "Steadfast recognises the start of a repeated update-with-start, and sends the update to the run",
    ),
    (
        r"a, run \d: .*(TemporalPauseInfo|pauseInfo)|b, run \d: .*(TemporalPauseInfo|pauseInfo)",
        r"'\[\"Workflow.*|\{.*\}",
        r"None",
        "a closed run is not shown as paused",
    ),
    (
        r"update u\d of [ab]\..*",
        r"'FAILED_PRECONDITION'|\[\]|'Workflow is paused. Cannot update the workflow.'|None",
        r"None|'UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ADMITTED'|\{'updateId.*",
        "an update still waits after its run is paused; the reference drops it",
    ),
    (
        r"\d+ poll",
        r"'none'",
        r"'none came'",
        "an update still waits after its run is paused; the reference drops it with its task",
    ),
    (
        r"update u\d of [ab]\.(details|message|responses)",
        r"None|\[.*'UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ADMITTED'.*\]",
        r"None|\[\('MultiOperationExecutionFailure'.*aborted by closing workflow.*\]|'Update-with-Start could not be executed\.'",
        "the update of a deleted run is aborted; on the reference the caller waits",
    ),
    (
        r"\d+ options\.updateTime",
        r"None",
        r"'TIME'",
        "the API has the time of the last change; this version of the reference does not set it",
    ),
    (
        r"[ab], run \d+: .*\.indexedFields\.SteadfastProblem\w*",
        r"None",
        r".*",
        "lists can be filtered by the problem of a stuck workflow",
    ),
]
KNOWN += [(*difference, "newer than the reference") for difference in NEWER]
