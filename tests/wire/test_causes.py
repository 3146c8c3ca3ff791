"""Failures with long chains of causes, in all requests that accept failures. Clients can still read and end these
runs."""

import commands as c
import http_api
import nexus
import pytest
import updates
from client import HOUR, WORKFLOW_SERVICE, eventually, seconds
from google.protobuf.any_pb2 import Any
from scene import Scene
from temporalio.api.failure.v1.message_pb2 import Failure
from temporalio.api.nexus.v1.message_pb2 import Failure as NexusFailure
from temporalio.api.update.v1 import message_pb2 as update
from temporalio.api.workflowservice.v1 import request_response_pb2 as api

# Depths around the limit of usual decoders (100), and far above it.
DEPTHS = [99, 1500]


def field(number, value):
    """Encodes a field by hand, because the library cannot encode messages as deep as this."""
    return varint(number << 3 | 2) + varint(len(value)) + value


def varint(number):
    encoded = b""
    while number > 127:
        encoded += bytes([number & 127 | 128])
        number >>= 7
    return encoded + bytes([number])


def chain(causes, kind=Failure):
    """An encoded failure with this many causes."""
    number = kind.DESCRIPTOR.fields_by_name["cause"].number
    failure = field(1, b"the first cause")
    for attempt in range(causes):
        failure = field(1, b"attempt %d failed" % attempt) + field(number, failure)
    # The server refuses failures of activities without this field.
    return failure if kind is NexusFailure else failure + field(5, b"")


def encoded(message, path, value):
    """Encodes the message with this value at the end of the path. In a repeated field, the path means the last
    item."""
    name, *rest = path.split(".", 1)
    number = message.DESCRIPTOR.fields_by_name[name].number
    if not rest:
        return message.SerializeToString() + field(number, value)
    inner = getattr(message, name)
    if hasattr(inner, "pop"):
        inner = inner.pop()
    else:
        inner = type(inner).FromString(inner.SerializeToString())
        message.ClearField(name)
    return message.SerializeToString() + field(number, encoded(inner, rest[0], value))


def send(w, name, path, causes, kind=Failure, **fields):
    """Makes a call with a deep failure at this path in the request."""
    fields.setdefault("namespace", "default")
    request = getattr(api, name + "Request")(**fields)
    message = encoded(request, path, chain(causes, kind))
    return w.client.raw(f"/{WORKFLOW_SERVICE}/{name}", message, name).result()


def length(failure):
    count = 0
    while failure.HasField("cause"):
        failure, count = failure.cause, count + 1
    return count, failure.message


def check(failure):
    """Checks that the failure can be read, and that its last cause says that there were more."""
    causes, last = length(failure)
    assert 45 <= causes <= 55, causes
    assert "left out" in last


# -- requests with failures: each function returns the failure that a client reads
# -----------------------------------------


def activity_by_token(w, causes):
    w.begin(c.activity("a", retry_policy={"maximum_attempts": 1}))
    task = w.poll_activity()
    send(w, "RespondActivityTaskFailed", "failure", causes, task_token=task.task_token)
    return lambda: w.wait_for("ActivityTaskFailed").activity_task_failed_event_attributes.failure


def activity_by_id(w, causes):
    w.begin(c.activity("a", retry_policy={"maximum_attempts": 1}))
    w.poll_activity()
    send(
        w, "RespondActivityTaskFailedById", "failure", causes, workflow_id=w.id, activity_id="a"
    )
    return lambda: w.wait_for("ActivityTaskFailed").activity_task_failed_event_attributes.failure


def activity_that_is_retried(w, causes):
    w.begin(c.activity("a", retry_policy={"initial_interval": seconds(HOUR)}))
    task = w.poll_activity()
    send(w, "RespondActivityTaskFailed", "failure", causes, task_token=task.task_token)
    return lambda: w.pending_activity().last_failure


def workflow_task(w, causes):
    w.start()
    task = w.poll()
    send(w, "RespondWorkflowTaskFailed", "failure", causes, task_token=task.task_token)
    return lambda: w.wait_for("WorkflowTaskFailed").workflow_task_failed_event_attributes.failure


def marker(w, causes):
    w.start()
    path = "commands.record_marker_command_attributes.failure"
    fields = {"task_token": w.poll().task_token, "commands": [c.marker()]}
    send(w, "RespondWorkflowTaskCompleted", path, causes, **fields)
    return lambda: w.wait_for("MarkerRecorded").marker_recorded_event_attributes.failure


def workflow(w, causes):
    w.start()
    path = "commands.fail_workflow_execution_command_attributes.failure"
    command = {"command_type": "COMMAND_TYPE_FAIL_WORKFLOW_EXECUTION"}
    command["fail_workflow_execution_command_attributes"] = {}
    fields = {"task_token": w.poll().task_token, "commands": [command]}
    send(w, "RespondWorkflowTaskCompleted", path, causes, **fields)
    closed = "workflow_execution_failed_event_attributes"
    return lambda: getattr(w.wait_for("WorkflowExecutionFailed"), closed).failure


def continued_failure(w, causes):
    send(w, "StartWorkflowExecution", "continued_failure", causes, **w.start_fields())
    started = "workflow_execution_started_event_attributes"
    return lambda: getattr(w.wait_for("WorkflowExecutionStarted"), started).continued_failure


def update_outcome(w, causes):
    w.begin()
    id_ = updates.new_id()
    # Keep the future: a call without a reference is cancelled.
    sent = updates.send(w, id_, stage="ACCEPTED")
    task = w.poll()
    response = update.Response(meta={"update_id": id_})
    any_ = Any(type_url="type.googleapis.com/temporal.api.update.v1.Response")
    any_.value = encoded(response, "outcome.failure", chain(causes))
    answer = {"id": f"{id_}/complete", "protocol_instance_id": id_, "body": any_}
    updates.complete(w, task, updates.accept(task, id_), answer)
    sent.result()
    return lambda: updates.poll(w, id_, "COMPLETED").outcome.failure


def nexus_handler(w, causes):
    w.begin(nexus.schedule(nexus.endpoint(w)))
    task = nexus.poll(w)
    path = "response.start_operation.failure"
    send(w, "RespondNexusTaskCompleted", path, causes, task_token=task.task_token)
    failed = "nexus_operation_failed_event_attributes"
    return lambda: getattr(w.wait_for("NexusOperationFailed"), failed).failure


def nexus_handler_of_old(w, causes):
    w.begin(nexus.schedule(nexus.endpoint(w)))
    task = nexus.poll(w)
    fields = {"task_token": task.task_token, "error": {"error_type": "NOT_FOUND"}}
    send(w, "RespondNexusTaskFailed", "error.failure", causes, kind=NexusFailure, **fields)
    failed = "nexus_operation_failed_event_attributes"
    return lambda: getattr(w.wait_for("NexusOperationFailed"), failed).failure


WAYS = [
    activity_by_token,
    activity_by_id,
    activity_that_is_retried,
    workflow_task,
    marker,
    workflow,
    continued_failure,
    update_outcome,
    nexus_handler,
    nexus_handler_of_old,
]


@pytest.mark.own_server
def test_a_run_stays_readable_after_a_restart(servers):
    first = servers()
    found = []
    for way in WAYS:
        for causes in DEPTHS:
            w = Scene(first.client)
            found.append((w, way(w, causes)))
    for _, read in found:
        check(read())
    first.kill()
    second = servers()
    for w, read in found:
        w.client = w.call = second.client
        check(read())
    for w, _ in found:
        if w.status() == "RUNNING":
            w.terminate()
        assert w.status() != "RUNNING"
        second.client("DeleteWorkflowExecution", workflow_execution=w.execution())
        eventually(lambda: not running(second.client, w.id) or None)
        w.start()


def running(client, id_):
    query = f"WorkflowId = '{id_}'"
    return client("CountWorkflowExecutions", query=query).count


@pytest.mark.ours
@pytest.mark.parametrize("causes", DEPTHS)
def test_a_standalone_activity(client, causes):
    w = Scene(client)
    w.call(
        "StartActivityExecution",
        activity_id=w.id,
        activity_type={"name": "A"},
        task_queue={"name": w.queue},
        start_to_close_timeout=seconds(HOUR),
        retry_policy={"maximum_attempts": 1},
    )
    task = w.poll_activity()
    send(w, "RespondActivityTaskFailed", "failure", causes, task_token=task.task_token)
    check(w.call("PollActivityExecution", activity_id=w.id).outcome.failure)


@pytest.mark.ours
@pytest.mark.parametrize("causes", DEPTHS)
def test_a_query(w, causes):
    w.begin()
    asked = w.query_future()
    task = w.poll()
    send(
        w,
        "RespondQueryTaskCompleted",
        "failure",
        causes,
        task_token=task.task_token,
        completed_type="QUERY_RESULT_TYPE_FAILED",
        error_message="no",
    )
    assert asked.exception().details() == "no"


@pytest.mark.ours
def test_a_failure_as_json(w):
    w.begin(c.activity("a", retry_policy={"maximum_attempts": 1}))
    w.poll_activity()
    failure = {"message": "the first cause"}
    for _ in range(99):
        failure = {"message": "an attempt failed", "cause": failure}
    failure["applicationFailureInfo"] = {}
    path = f"/api/v1/namespaces/default/workflows/{w.id}/activities/a/fail"
    reply = http_api.post(path, {"failure": failure})
    assert reply.status == 200, reply.text
    check(w.wait_for("ActivityTaskFailed").activity_task_failed_event_attributes.failure)
    # The failure can also be read as JSON.
    reply = http_api.get(f"/api/v1/namespaces/default/workflows/{w.id}/history")
    assert reply.status == 200 and "left out" in reply.text
