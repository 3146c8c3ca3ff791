"""A batch operation continues after its server was killed, and does nothing twice."""

import uuid

import pytest
from client import TASK_TIMEOUT, eventually, payloads

pytestmark = pytest.mark.own_server
TARGETS = 150


def test_a_killed_server_resets_each_workflow_once(servers):
    first = servers()
    kind, job = f"T-{uuid.uuid4().hex}", uuid.uuid4().hex
    count = 60
    for number in range(count):
        first.client(
            "StartWorkflowExecution",
            workflow_id=f"{job}-{number}",
            workflow_type={"name": kind},
            task_queue={"name": "q"},
            workflow_task_timeout=TASK_TIMEOUT,
        )
        task = first.client("PollWorkflowTaskQueue", task_queue={"name": "q"})
        first.client("RespondWorkflowTaskCompleted", task_token=task.task_token)
    query = f"WorkflowType = '{kind}'"
    first.client(
        "StartBatchOperation",
        job_id=job,
        reason="why",
        visibility_query=query,
        reset_operation={"options": {"first_workflow_task": {}}},
    )

    def under_way():
        done = first.client("DescribeBatchOperation", job_id=job).complete_operation_count
        return True if done >= 10 else None

    eventually(under_way, every=0.01)
    first.kill()
    second = servers()

    def finished():
        described = second.client("DescribeBatchOperation", job_id=job)
        return described if described.HasField("close_time") else None

    described = eventually(finished)
    assert (described.total_operation_count, described.complete_operation_count) == (count, count)
    # Each workflow has its old run and its new one.
    assert second.client("CountWorkflowExecutions", query=query).count == 2 * count


def test_a_killed_server_continues_its_batch_operation(servers):
    first = servers()
    kind, job = f"T-{uuid.uuid4().hex}", uuid.uuid4().hex
    for number in range(TARGETS):
        first.client(
            "StartWorkflowExecution",
            workflow_id=f"{job}-{number}",
            workflow_type={"name": kind},
            task_queue={"name": "q"},
        )
    first.client(
        "StartBatchOperation",
        job_id=job,
        reason="why",
        visibility_query=f"WorkflowType = '{kind}'",
        signal_operation={"signal": "go", "input": payloads(1)},
    )

    def under_way():
        done = first.client("DescribeBatchOperation", job_id=job).complete_operation_count
        return True if done >= 10 else None

    eventually(under_way, every=0.01)
    first.kill()
    second = servers()

    def finished():
        described = second.client("DescribeBatchOperation", job_id=job)
        return described if described.HasField("close_time") else None

    described = eventually(finished)
    assert described.state == 2  # BATCH_OPERATION_STATE_COMPLETED
    assert described.complete_operation_count == TARGETS
    assert described.failure_operation_count == 0
    for number in range(TARGETS):
        events = second.client(
            "GetWorkflowExecutionHistory", execution={"workflow_id": f"{job}-{number}"}
        ).history.events
        signals = [one for one in events if one.event_type == 26]
        assert len(signals) == 1, number
