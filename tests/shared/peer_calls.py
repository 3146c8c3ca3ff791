"""Counts what the work of a cluster costs: the calls between its nodes, and the rows that they read from the index of wake times."""

import re
import time
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import commands
import grpc
from client import TASK_TIMEOUT
from http_api import request
from members import patiently

CALLS = re.compile(r'^steadfast_cluster_peer_calls_total\{kind="(\w+)"\} (\d+)', re.MULTILINE)
# These calls do not belong to the work: pings and measurements of storage are periodic, and the others serve the scrapes.
BACKGROUND = {"activity_types", "ping", "presence", "queue_names", "storage", "stranded"}
WAKE_ROWS = "SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE indexrelname LIKE 'executions_wake%'"


def calls(nodes):
    """The calls that the nodes have made so far, by kind."""
    counts = Counter()
    for node in nodes:
        scrape = request("GET", "/metrics", address=node.http_address).text
        counts.update({kind: int(count) for kind, count in CALLS.findall(scrape) if kind not in BACKGROUND})
    return counts


def start(client, queue, **fields):
    """Starts a workflow, and returns its id."""
    id = uuid.uuid4().hex
    fields |= {"workflow_type": {"name": "T"}, "task_queue": {"name": queue}, "workflow_task_timeout": TASK_TIMEOUT}
    client("StartWorkflowExecution", workflow_id=id, request_id=id, **fields)
    return id


def _decide(client, queue, seconds):
    task = client("PollWorkflowTaskQueue", task_queue={"name": queue})
    if task.task_token:
        time.sleep(seconds)
        command = commands.complete() if task.previous_started_event_id else commands.activity(queue=queue)
        client("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=[command])


def _act(client, queue, seconds):
    task = client("PollActivityTaskQueue", task_queue={"name": queue})
    if task.task_token:
        time.sleep(seconds)
        client("RespondActivityTaskCompleted", task_token=task.task_token)


@contextmanager
def workers(nodes, pollers, seconds=0):
    """Each node gets so many pollers of each kind, which need these seconds for a task. Yields their task queue."""
    queue, clients, ends = uuid.uuid4().hex, [node.client() for node in nodes], False

    def work(step, client):
        while not ends:
            # A closed channel ends the poll, and a node that is fenced loses its tasks.
            with suppress(grpc.RpcError, grpc.FutureCancelledError, ValueError):
                step(client, queue, seconds)

    with ThreadPoolExecutor(2 * pollers * len(nodes)) as threads:
        running = [threads.submit(work, step, client) for step in (_decide, _act) for client in clients * pollers]
        try:
            yield queue
        finally:
            ends = True
            for client in clients:
                client.channel.close()
    for thread in running:
        thread.result()


def run_workflows(nodes, queue, count, in_flight):
    """Starts workflows with one activity on the nodes in turn, and waits for their results."""
    clients = [node.client() for node in nodes]
    result = {"wait_new_event": True, "history_event_filter_type": "HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT"}

    def run(number):
        client = clients[number % len(clients)]
        execution = {"workflow_id": start(client, queue)}
        patiently(lambda: len(client("GetWorkflowExecutionHistory", execution=execution, **result).history.events) > 0)

    with ThreadPoolExecutor(in_flight) as threads:
        list(threads.map(run, range(count)))


def calls_for_a_workflow(nodes, count, load):
    """`load` runs `count` workflows. Returns the calls for each, by kind."""
    before = calls(nodes)
    load()
    return {kind: made / count for kind, made in (calls(nodes) - before).items()}


def kill_nodes(cluster):
    for node in cluster.nodes:
        node.child.kill()
        node.child.wait()


def stop_nodes(cluster):
    """Returns how many rows of the wake index were read so far."""
    kill_nodes(cluster)
    # A connection reports its counts when it ends.
    others = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"
    patiently(lambda: cluster.sql(others) == "0")
    # The next nodes need not wait for the leases, and find no dead entries in the index.
    cluster.sql("DELETE FROM steadfast.nodes")
    cluster.sql("VACUUM steadfast.executions")
    return int(cluster.sql(WAKE_ROWS))


def leave_due_runs(cluster, count):
    """Starts workflows that no worker takes, and returns their task queue."""
    queue, client = uuid.uuid4().hex, cluster.nodes[-1].client()
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda _: start(client, queue), range(count)))
    return queue


def await_backlog(node, queue, count):
    """Waits until the nodes have loaded all workflows of the queue."""
    asked = {"task_queue": {"name": queue}, "task_queue_type": "TASK_QUEUE_TYPE_WORKFLOW", "report_stats": True}
    client = node.client()
    patiently(lambda: client("DescribeTaskQueue", **asked).stats.approximate_backlog_count == count)


def wake_rows_at_a_start(cluster, nodes, queue, count):
    """Starts all nodes anew. Returns how often they read each of the `count` due runs of the queue."""
    before = stop_nodes(cluster)
    await_backlog(cluster.start(nodes)[0], queue, count)
    return (stop_nodes(cluster) - before) / count
