"""What workers see when a node fails. `bench/failover` measures how long it takes."""

import time
from contextlib import ExitStack

import grpc
from client import PATIENCE, eventually, seconds
from gate import Gate
from own_server import free_port

QUEUE = {"name": "q"}


def start_activity(client, id, timeout):
    policy = {"initial_interval": {"nanos": 1_000_000}, "backoff_coefficient": 1}
    fields = {"activity_type": {"name": "A"}, "task_queue": QUEUE, "retry_policy": policy}
    client("StartActivityExecution", activity_id=id, request_id=id, start_to_close_timeout=seconds(timeout), **fields)


def start_workflows(node, prefix):
    """Returns the calls, which are for many shards. The node's client does not repeat them."""
    client, fields = node.client(), {"workflow_type": {"name": "T"}, "task_queue": QUEUE}
    return [client.future("StartWorkflowExecution", workflow_id=f"{prefix}-{number}", **fields) for number in range(20)]


def count_cut_off(calls):
    return sum(call.code() == grpc.StatusCode.UNAVAILABLE and "is cut off" in call.details() for call in calls)


def start_behind_gates(cluster):
    """Returns a new node, the gate before its cluster port, and that before its database."""
    port = free_port()
    peers, database = Gate(port), Gate(cluster.postgres.port)
    store = f"postgres://postgres@{database.address}/{cluster.database}"
    return cluster.add({"--store": store, "--cluster-port": port, "--cluster-address": peers.address}), peers, database


def test_a_takeover_does_not_stretch_a_short_timeout(cluster):
    own, killed = cluster.start(2)
    client, ids = own.client(), {f"a{number}" for number in range(12)}
    # Only pings tell a node how long a downtime has lasted. The first ones have passed when an attempt has timed out.
    start_activity(client, "first", timeout=2)
    while client("PollActivityTaskQueue", task_queue=QUEUE).attempt < 2:
        pass
    for id in ids:
        start_activity(client, id, timeout=2)
    waiting = set(ids)
    while waiting:
        waiting.discard(client("PollActivityTaskQueue", task_queue=QUEUE).activity_id)
    killed.child.kill()
    killed_at = time.time()
    cluster.await_shares(64)
    taken_at = time.time()
    # After a downtime of 10 s, as on a machine that is very busy, workers get as much time for their reports.
    allowed = 8 if taken_at < killed_at + 7 else PATIENCE
    while ids:
        task = client("PollActivityTaskQueue", task_queue=QUEUE)
        assert task.activity_id not in ids or task.current_attempt_scheduled_time.seconds < taken_at + allowed
        ids.discard(task.activity_id)


def test_a_node_that_has_lost_its_database_ends_the_calls_that_wait_there(cluster):
    cluster.start(1)
    node, _, database = start_behind_gates(cluster)
    node.await_readiness()
    cluster.await_shares(32, 32)
    client, fields = node.client(), {"workflow_type": {"name": "T"}, "task_queue": QUEUE}
    client("StartWorkflowExecution", workflow_id="open", request_id="open", **fields)
    until_close = {"wait_new_event": True, "history_event_filter_type": "HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT"}
    with database.closed():
        result = client.future("GetWorkflowExecutionHistory", execution={"workflow_id": "open"}, **until_close)
        assert count_cut_off(start_workflows(node, "w")) > 0
        assert count_cut_off([result]) == 1
        cluster.await_shares(64)
    cluster.await_shares(32, 32)


def test_a_node_that_falls_silent_for_its_peers_gives_way_and_comes_back(cluster):
    [other] = cluster.start(1)
    node, peers, _ = start_behind_gates(cluster)
    node.await_readiness()
    cluster.await_shares(32, 32)
    with peers.closed():
        # Those that are on their way to the node end, too.
        codes = {call.code() for call in start_workflows(other, "w")}
        assert codes <= {grpc.StatusCode.OK, grpc.StatusCode.UNAVAILABLE}
        cluster.await_shares(0, 64)
        node.await_readiness("this node is cut off")
    cluster.await_shares(32, 32)


def test_calls_wait_for_a_database_that_is_away_for_all_nodes(cluster):
    nodes, _, gates = zip(start_behind_gates(cluster), start_behind_gates(cluster))
    for node in nodes:
        node.await_readiness()
    cluster.await_shares(32, 32)
    with ExitStack() as closed:
        for gate in gates:
            closed.enter_context(gate.closed())
        calls = start_workflows(nodes[0], "w")
        eventually(lambda: "commits hang" in nodes[0].log(), PATIENCE)
    assert count_cut_off(calls) == 0
