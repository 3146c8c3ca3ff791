"""A request for a feature that the server lacks is never dropped in silence."""

import pytest
from http_api import post
from own_server import Server

NEWER = {
    "task-queues/q/update-config": {
        "taskQueueType": "TASK_QUEUE_TYPE_ACTIVITY",
        "updateQueueConcurrencyLimit": {"concurrencyLimit": {"concurrentTasks": 1}},
    },
    "schedules/s/patch": {"patch": {"timeSkippingConfig": {"enabled": True}}},
    "batch-operations/b": {
        "reason": "r",
        "visibilityQuery": "Service = 's'",
        "deleteNexusOperationsOperation": {},
    },
}


@pytest.fixture
def server():
    server = Server("--in-memory", "--headless")
    yield server
    server.kill()


@pytest.mark.parametrize("path", NEWER)
def test_a_feature_of_a_newer_api_is_refused(server, path):
    reply = post(f"/api/v1/namespaces/default/{path}", NEWER[path], address=server.http_address)
    assert reply.status >= 400
    assert "is not served" in reply.text


def test_a_request_for_archival_gets_a_warning(server):
    archival = {"historyArchivalState": "ARCHIVAL_STATE_ENABLED"}
    new = {"namespace": "books", "workflowExecutionRetentionPeriod": "86400s", **archival}
    assert post("/api/v1/namespaces", new, address=server.http_address).status == 200
    change = {"config": archival}
    changed = post("/api/v1/namespaces/books/update", change, address=server.http_address)
    assert changed.status == 200
    server.child.terminate()
    server.child.wait()
    assert server.log().count("this server archives nothing") == 2
