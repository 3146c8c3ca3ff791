"""What nodes say about task queues and workers when a worker knows only one of them, and when that node is lost. The other
suites cannot show this: behind the balancer, each worker polls all nodes."""

import json
import re
import signal

import commands as c
from client import eventually
from deadlines import responsive
from http_api import repeating, request
from members import PATIENCE, patiently
from scene import Scene

ACTIVITY = "TASK_QUEUE_TYPE_ACTIVITY"
# Enough workflows to have some on several nodes.
COUNT = 12


def own(node, path):
    return repeating(lambda: request("GET", f"/api/v1/namespaces/default/{path}", address=node.http_address)).json


def why(node, id):
    return own(node, f"workflows/{id}/why")["explanation"]


def stuck(node):
    return node.client()("CountWorkflowExecutions", query="SteadfastStuck = true").count


def give_activities(w, worker):
    """Starts workflows, each with an activity that the worker takes."""
    ids = [f"{w.id}-{number}" for number in range(COUNT)]
    for id in ids:
        w.start(workflow_id=id)
        w.step(c.activity("a", start_to_close=3600), identity="decider")
        Scene(worker).poll_activity({"name": w.queue}, PATIENCE, identity="busy")
    return ids


def test_all_nodes_know_a_worker_of_one_node(cluster, leases):
    nodes = cluster.start(3)
    w, worker = Scene(nodes[0].client()), nodes[2].client()
    ids = give_activities(w, worker)

    def assert_is_there(node):
        # If a node stalls and misses a ping, the others do without it for a moment.
        with responsive(*(it.client() for it in nodes)):
            described = node.client()("DescribeTaskQueue", task_queue={"name": w.queue}, task_queue_type=ACTIVITY)
            explanations = [why(node, id) for id in ids]
            stuck_count = stuck(node)
        # A fenced node forgets its workers.
        leases.check_no_fence()
        assert [poller.identity for poller in described.pollers] == ["busy"]
        assert {it["reason"] for it in explanations} == {"REASON_ACTIVITY_RUNS"}
        assert stuck_count == 0

    def is_gone(node):
        assert stuck(node) == COUNT
        problems = [(it["reason"], it["count"]) for it in own(node, "problems").get("problems", [])]
        assert problems == [("REASON_ACTIVITY_WORKER_GONE", str(COUNT))]
        return True

    for node in nodes:
        assert_is_there(node)
    worker.channel.close()
    for node in nodes:
        patiently(lambda: is_gone(node))


def test_tasks_are_not_without_a_worker_while_another_node_has_one(cluster, leases):
    here, there = cluster.start(2)
    w, worker = Scene(here.client()), there.client()
    for number in range(2 * COUNT):
        w.start(workflow_id=f"{w.id}-{number}")
    Scene(worker).poll({"name": w.queue}, PATIENCE)

    def has(without_worker):
        leases.check_no_fence()
        scrapes = [request("GET", "/metrics", address=node.http_address).text for node in (here, there)]
        found = re.findall(rf"tasks_without_worker{{.*{w.queue[3:]}.*}} (\d+)", "".join(scrapes))
        assert found and sum(map(int, found)) == without_worker
        for node in (here, there):
            query = f"SteadfastProblemQueue = '{w.queue}'"
            assert node.client()("CountWorkflowExecutions", query=query).count == without_worker
        return True

    patiently(lambda: has(0))
    worker.channel.close()
    patiently(lambda: has(2 * COUNT - 1))


def test_the_workers_of_a_lost_node_are_unknown_and_not_gone(cluster):
    here, _, lost = cluster.start(3)
    w, worker = Scene(here.client()), lost.client()
    ids = give_activities(w, worker)

    lost.child.send_signal(signal.SIGSTOP)
    assert here.client()("DescribeTaskQueue", PATIENCE, task_queue={"name": w.queue}).pollers
    assert stuck(here) == 0
    lost.child.kill()
    cluster.await_shares(32, 32)
    # A node that comes later hears of the loss from the others.
    new = cluster.add()
    new.await_readiness()
    for node in (here, new):
        for id in ids:
            # After half a minute, the worker counts as gone, in words that leave room for doubt.
            explanation = patiently(lambda: why(node, id))
            assert "has not polled since the cluster lost a node" in json.dumps(explanation)


def test_a_node_without_its_database_makes_no_token_for_other_nodes(cluster):
    [node] = cluster.start(1)
    status = lambda: request("POST", "/v1/realtime/token", [{"channel": "c", "name": "t"}], address=node.http_address).status
    assert status() == 200
    cluster.postgres.sql(f"ALTER DATABASE {cluster.database} ALLOW_CONNECTIONS false")
    cluster.postgres.sql(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{cluster.database}'")
    eventually(lambda: status() == 503)
