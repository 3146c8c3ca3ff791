"""Requests that are small on the wire and large in memory.

These tests are only for Steadfast: the reference decodes such requests.
"""

from uuid import uuid4

import grpc
import pytest
from client import WORKFLOW_SERVICE, eventually, refused
from http_api import post
from temporalio.api.workflowservice.v1 import request_response_pb2 as messages

pytestmark = pytest.mark.ours
TOO_MANY = "request consists of more than 100000 messages"


@pytest.mark.parametrize(
    "method, field",
    [
        ("RespondWorkflowTaskCompleted", "commands"),
        ("ExecuteMultiOperation", "operations"),
        ("StartWorkflowExecution", "links"),
        ("RecordWorkerHeartbeat", "worker_heartbeat"),
    ],
)
def test_requests_of_a_great_many_messages(client, method, field):
    """An empty message takes two bytes on the wire, and a thousand in memory."""
    request = getattr(messages, f"{method}Request")
    number = request.DESCRIPTOR.fields_by_name[field].number
    key = [number << 3 | 2] if number < 16 else [(number << 3 | 2) & 0x7F | 0x80, number >> 4]
    many = bytes([*key, 0]) * 1_000_000
    with refused("INVALID_ARGUMENT", TOO_MANY):
        client.raw(f"/{WORKFLOW_SERVICE}/{method}", many).result()


def test_json_of_a_great_many_messages():
    for many, message in [
        ('{"input": [%s0]}' % ("0," * 1_000_000), TOO_MANY),
        ('{"links": [%s{}]}' % ("{}," * 1_000_000), "the body is too large: it has more than 100000 objects and lists"),
    ]:
        answer = post("/api/v1/namespaces/default/workflows/w", many.encode())
        assert (answer.status, answer.json["message"]) == (400, message)


@pytest.mark.parametrize("method", ["PollWorkflowTaskQueue", "PollActivityTaskQueue"])
def test_polls_with_long_texts(client, method):
    long = {"worker_instance_key": "x" * 1_000_000, "task_queue": {"name": "q"}}
    with refused("RESOURCE_EXHAUSTED", prefix="grpc: received message larger than max ("):
        client(method, **long)


def test_a_poll_tells_of_all_workers_of_a_process(client):
    keys = [f"{uuid4()}-{'x' * 400}" for _ in range(300)]
    poll = client.future(
        "PollNexusTaskQueue",
        task_queue={"name": "nobody-asks"},
        worker_heartbeat=[{"worker_instance_key": key} for key in keys],
    )
    last = {"worker_instance_key": keys[-1]}
    eventually(lambda: found(client, last))
    poll.cancel()


def found(client, worker):
    """Returns the server's description of a worker, or None."""
    try:
        return client("DescribeWorker", **worker)
    except grpc.RpcError:
        return None
