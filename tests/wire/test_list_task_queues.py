"""ListTaskQueues of our own service: the queues of a namespace, their backlog, and which workers are connected."""

import uuid

import pytest
from client import Client, eventually
from namespaces import create
from own_service import own

pytestmark = pytest.mark.ours


@pytest.fixture(scope="module")
def client():
    """A client of a new namespace. The list has at most 1,000 queues, and the other tests make more than that in theirs."""
    client = Client(namespace=f"queues-{uuid.uuid4().hex[:8]}")
    create(client)
    return client


def queues(w):
    answer = own("ListTaskQueues", namespace=w.client.namespace)
    assert answer.status == 200, answer.json
    return answer.json.get("taskQueues", [])


def listed(w, kind="WORKFLOW"):
    """The scene's queue, or None."""
    wanted = (w.queue, f"TASK_QUEUE_TYPE_{kind}")
    return next((q for q in queues(w) if (q["name"], q["taskQueueType"]) == wanted), None)


def worker_polls(w, identity, **fields):
    """Starts a poll of a worker with its own connection."""
    worker = Client(namespace=w.client.namespace)
    queue = {"name": w.queue}
    # A call is cancelled when nothing refers to it.
    worker.waiting = worker.future(
        "PollWorkflowTaskQueue", 30, task_queue=queue, identity=identity, **fields
    )

    def connected():
        workers = (listed(w) or {}).get("workers", [])
        return identity in [it["identity"] for it in workers if it.get("connected")] or None

    eventually(connected)
    return worker


def test_a_killed_worker_is_not_connected(w):
    first, second = worker_polls(w, "first"), worker_polls(w, "second")
    assert listed(w)["connectedWorkerCount"] == 2
    first.channel.close()

    def only_second():
        workers = [(it["identity"], it.get("connected", False)) for it in listed(w)["workers"]]
        assert workers == [("second", True), ("first", False)]
        return workers

    eventually(only_second)
    assert "abandonedTime" not in listed(w)
    second.channel.close()
    eventually(lambda: listed(w).get("abandonedTime"))


def test_a_worker_that_shuts_down_has_left(w):
    worker = worker_polls(w, "gone", worker_instance_key="1")
    worker("ShutdownWorker", identity="gone", worker_instance_key="1", task_queue=w.queue)
    assert not listed(w)["workers"][0].get("connected")
    assert listed(w)["abandonedTime"]


def test_tasks_without_a_worker(w):
    w.start()
    queue = listed(w)
    assert queue["backlogCount"] == "1"
    assert "workers" not in queue and "abandonedTime" not in queue


def test_a_queue_is_unserved_when_its_worker_is_gone(w):
    worker = worker_polls(w, "gone")
    worker.channel.close()
    eventually(lambda: listed(w).get("abandonedTime"))
    assert "unserved" not in listed(w)
    w.start()
    assert listed(w)["unserved"]


def test_sticky_queues_are_left_out(w):
    sticky = f"{w.queue}-sticky"
    w.poll_once(w.sticky(sticky), timeout=3)
    w.start()
    names = [queue["name"] for queue in queues(w)]
    assert w.queue in names and sticky not in names


def test_the_namespace_must_exist():
    assert own("ListTaskQueues", namespace="nowhere").status == 404
