"""Differences from the reference on purpose, with their reasons.

An entry has the place (`AREA: COMMAND: PATH`), the output with the reference, the output with Steadfast, and the
reason. The first three are patterns. Any other difference is a bug of Steadfast.
"""

# The reference and the command line are one version behind. These commands, fields and texts are newer; tests/wire and
# tests/sdk have tests of them.
NEWER = [
    (r"workflow_batch: batch describe .*", r"'(Type |BATCH_OPERATION_TYPE_)\w+'", r"'Type \d+'|\d+"),
    (r"operator: operator cluster .*", r"'1\.31\..*'", r"'1\.32\..*'"),
    (r"activity: activity describe -a b\b.*", r"{.*}|'LastFailure.*", r"None|''"),
    (r"activity: activity cancel .*: stderr", r"'.*invalid transition from \w+'", r"'.*activity is in terminal state \w+'"),
    (r"activity: activity complete .*: stderr", r"'.*activity not found for ID: l'", r"'.*invalid transition from Completed'"),
    (
        r"activity_workflow: workflow describe .*\.(currentRetryInterval|nextAttemptScheduleTime|TemporalPauseInfo)",
        r"'\d+s'|'TIME'|'null'",
        r"None",
    ),
    (
        r"workflow_end: workflow describe .*: stdout",
        r"'SearchAttributes map\[.*TemporalPauseInfo:.*data:\"null\"\]'",
        r"'SearchAttributes map\[.*\]'",
    ),
    (r"activity_workflow: activity update-options .*coefficient 0\.5: .*", r".*", r"1|''|'.*cannot be less than 1 .*"),
    (r"schedule: schedule list .*", r"None|'plain .* <nil>'", r"{}|'plain .* {}'"),
    (r"workflow_messages: .*: stderr", r"'Error: SignalName is not set on request\.'", r"'Error: signal not set'"),
    (r"operator: workflow list -q 'Size = \"big\"': .*", r"0|''", r"1|'.*invalid value type for search attribute Size .*"),
    (
        r"\w+: \w+ (list|count|terminate) -q .*: stderr",
        r".Error: .*invalid query: (invalid expression: column name|invalid expression: invalid operator|unable to) .*",
        r".Error: .*invalid query: (invalid search attribute|operation is not supported): .*",
    ),
]
MEANT = [
    (
        r"activity_workflow: (activity update-options|workflow describe) .*",
        r"'(TaskQueue )?work'",
        r"'(TaskQueue )?(other|third)'",
        "--task-queue moves an activity; the reference ignores this flag",
    ),
    (
        r"workflow_batch: batch describe .*(failure|total)OperationCount",
        r"'2'",
        r"'1'",
        "a batch resets the latest run of each workflow; the reference resets older ones, too",
    ),
    (
        r"(activity: activity|nexus: nexus operation) list .*searchAttributes\.indexedFields",
        r"{'TemporalNamespaceDivision': .*}",
        r"None",
        "the internal division of the reference is not a search attribute",
    ),
    (
        r"activity_workflow: workflow describe .*pendingActivities\.0\.lastFailure",
        r"None",
        r"{.*}",
        "the last failure of an activity is kept after an operator command",
    ),
    (
        r"activity_workflow: workflow describe .*pendingActivities\.0\.currentRetryInterval",
        r"'180s'",
        r"'120s'",
        "the wait of this retry follows the changed options; the reference shows that of the next retry",
    ),
    (
        r"workflow_look: workflow show -w say .*",
        r"'workerVersion.buildId: .*'|{'buildId': .*}",
        r"''|None",
        "the deprecated build field of an activity's worker is not recorded",
    ),
    (
        r"nexus: operator nexus endpoint get .*",
        r"None|'CreatedTime <nil>'",
        r"'TIME'|'CreatedTime \"TIME\"'",
        "the reference loses the creation time of an endpoint when it is updated",
    ),
    (
        r"operator: operator cluster (remove|upsert) .*: stderr",
        r".*",
        r".*is not served by this version of Steadfast'",
        "there is one cluster",
    ),
    (
        r".*\.searchAttributes\.indexedFields\.Steadfast(Problem\w*|Stuck)",
        r"None",
        r".*",
        "lists can be filtered by the problem of a stuck workflow",
    ),
    (
        r".*: workflow describe .*: stdout",
        r"'SearchAttributes map\[.*\]'",
        r"'SearchAttributes map\[.* SteadfastProblem:.*\]'",
        "lists can be filtered by the problem of a stuck workflow",
    ),
    (
        r"operator: operator search-attribute list( .*systemAttributes\.Steadfast(Problem\w*|Stuck|Cron)|: stdout)",
        r"None|''",
        r"'INDEXED_VALUE_TYPE_(KEYWORD|BOOL)'|'SteadfastCron Bool.*'",
        "lists can be filtered by the problem of a stuck workflow",
    ),
    (
        r"operator: operator cluster system .*\.serverScaledDeployments",
        r"True",
        r"None",
        "capabilities contain only features that are served",
    ),
    (
        r"operator: operator namespace describe .*\.(workerPollCompleteOnShutdown|workflowUpdateCallbacks)",
        r"None",
        r"True",
        "served by default; the reference needs settings for these",
    ),
    (
        r"operator: operator namespace describe .*\.workflowTaskCompletionSizeLimitError",
        r"'41943040'",
        r"'16777216'",
        "this is the limit of one request; the reference shows the limit of several pages, which it has switched off",
    ),
    (
        r"task_queue: task-queue describe .*--partitions-legacy 2: stdout",
        r"'worker MOMENT 100000'",
        r"''",
        "a task queue has one partition",
    ),
    (
        r"task_queue: task-queue list-partition .*",
        r".*/_sys/work/.*",
        r".*",
        "a task queue has one partition",
    ),
    (
        r"task_queue: task-queue describe .*--legacy-mode -o json: "
        r".*(task_id_block.*|ack_level|read_level|versioning_info.update_time)",
        r".*",
        r"None",
        "there are no blocks of task ids, and unknown times are left out",
    ),
    (
        r"workflow_start: workflow execute .*--detailed: stdout",
        r"'taskId: N'",
        r"''",
        "the start of a workflow task is stored with its end, and has no task id before",
    ),
    (
        r"worker: worker deployment update-version-metadata .*: stderr",
        r".*workflow not found for ID: temporal-sys-worker-deployment-version:.*",
        r".*build ID '9' not found in Worker Deployment 'shop'.*",
        "the server keeps a version without an internal workflow",
    ),
    (
        r"workflow_batch: workflow terminate -q 'Nonsense = 1' --yes: .*",
        r"0|''|'Started batch for job ID: #\d+'|.*Max concurrent batch operations is reached'",
        r"1|''|'Error: .*invalid search attribute: Nonsense'",
        "a batch with an invalid query is refused at its start; the reference accepts it and does nothing",
    ),
]
MEANT += [(*difference, "newer than the reference") for difference in NEWER]
