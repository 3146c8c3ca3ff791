"""How often the nodes talk to their database. A busy machine causes more queries, so each test tries until one measurement is
good. `tests/run pytest -s tests/cluster/test_queries.py` prints the figures."""

import re
import time
import uuid

import pytest
from client import HOUR, TASK_TIMEOUT, seconds
from members import Relay, patiently

# The message that ends each round trip of PostgreSQL's extended protocol.
SYNC = b"S\0\0\0\4"
# The parameters of an empty commit: a node's id, its number of commits, and its promise.
RENEWAL = re.compile(rb"\0\x03\0\0\0\x10.{16}\0\0\0\x08.{8}\0\0\0\x04", re.DOTALL)


@pytest.fixture
def trips(cluster):
    """Starts three nodes. The list gets what they send in each round trip."""
    trips = []
    relay = Relay(cluster.postgres.port, see=lambda sent: trips.extend([sent] * sent.count(SYNC)))
    cluster.start(3, {"--store": f"postgres://postgres@127.0.0.1:{relay.port}/{cluster.database}"})
    return trips


def test_an_idle_cluster_sends_at_most_one_query_a_second(trips):
    def measure():
        trips.clear()
        # Each node has a heartbeat every 3.5 s. With a window that is no multiple of this, the best try would miss some.
        time.sleep(7)
        print(len(trips), "queries in 7 s")
        assert 0 < len(trips) <= 7
        return True

    patiently(measure)


def run_workflow(client):
    id = uuid.uuid4().hex
    queue = {"name": id}
    client("StartWorkflowExecution", workflow_id=id, workflow_type={"name": "T"}, task_queue=queue, request_id=id, workflow_task_timeout=TASK_TIMEOUT)
    activity = {"activity_id": "1", "activity_type": {"name": "A"}, "start_to_close_timeout": seconds(HOUR)}

    def decide(kind, attributes):
        task = client("PollWorkflowTaskQueue", task_queue=queue)
        command = {"command_type": f"COMMAND_TYPE_{kind.upper()}", f"{kind}_command_attributes": attributes}
        client("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=[command])

    decide("schedule_activity_task", {**activity, "task_queue": queue})
    task = client("PollActivityTaskQueue", task_queue=queue)
    client("RespondActivityTaskCompleted", task_token=task.task_token)
    decide("complete_workflow_execution", {})
    client("GetWorkflowExecutionHistory", execution={"workflow_id": id})


def test_a_workflow_with_one_activity_needs_at_most_six_round_trips(cluster, trips):
    client = cluster.nodes[0].client()

    def measure():
        counts = []
        for _ in range(21):
            trips.clear()
            run_workflow(client)
            # The nodes renew their promises at a fixed rate, however many workflows there are.
            counts.append(sum(not RENEWAL.search(sent) for sent in list(trips)))
        print("round trips:", sorted(counts))
        assert 0 < sorted(counts)[10] <= 6
        return True

    patiently(measure)
