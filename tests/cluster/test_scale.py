"""What must not grow with the number of nodes: the calls between them for a workflow, and the rows that they read to find due
runs. `bench/peer-calls` has the same for more sizes."""

import signal
from functools import partial

import peer_calls as load
from deadlines import responsive
from members import patiently
from scene import Scene

NODES, WORKFLOWS, RUNS = 6, 72, 200
RELEASED_INDEX = """DROP INDEX steadfast.executions_wake_slot;
    CREATE INDEX executions_wake ON steadfast.executions (wake_at, run_id) WHERE wake_at IS NOT NULL"""


def test_a_workflow_needs_at_most_14_peer_calls_wherever_the_workers_are(cluster, leases):
    nodes = cluster.start(NODES)
    for polled, pollers in [(nodes[:1], 8), (nodes, 1)]:
        with leases.same_members(), load.workers(polled, pollers) as queue:
            calls = load.calls_for_a_workflow(nodes, WORKFLOWS, partial(load.run_workflows, polled, queue, WORKFLOWS, 24))
        print(len(polled), "nodes with", pollers, "pollers:", calls)
        assert calls["forwarded_call"] > 1
        assert sum(calls.values()) <= 14


def test_a_poll_finds_the_urgent_tasks_of_all_nodes_first_and_may_move(cluster, leases):
    nodes = cluster.start(4)
    w = Scene(nodes[0].client())
    with leases.same_members():
        ids = {key: {load.start(w.client, w.queue, priority={"priority_key": key}) for _ in range(8)} for key in (5, 1)}
        load.await_backlog(nodes[0], w.queue, 16)
        clients = [node.client() for node in nodes]
        # A poll passes over a node that has missed a ping.
        with responsive(*clients, seconds=1):
            tasks = [clients[turn % 4]("PollWorkflowTaskQueue", task_queue={"name": w.queue}) for turn in range(16)]
    taken = [task.workflow_execution.workflow_id for task in tasks]
    assert (set(taken[:8]), set(taken[8:])) == (ids[1], ids[5])


def with_sticky_tasks(w, worker):
    """Returns a sticky queue, the ids of eight workflows that have a task for it, and the one task that the worker has taken."""
    sticky = {"name": f"{w.queue}-sticky", "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": w.queue}
    attributes = {"worker_task_queue": sticky, "schedule_to_start_timeout": {"seconds": 3600}}
    ids = {load.start(w.client, w.queue) for _ in range(8)}
    for _ in ids:
        task = worker("PollWorkflowTaskQueue", task_queue={"name": w.queue})
        worker("RespondWorkflowTaskCompleted", task_token=task.task_token, sticky_attributes=attributes)
    poll = worker.future("PollWorkflowTaskQueue", task_queue=sticky)
    patiently(lambda: len(w.client("DescribeTaskQueue", task_queue=sticky).pollers) > 0)
    for id in ids:
        w.client("SignalWorkflowExecution", workflow_execution={"workflow_id": id}, signal_name="s")
    return sticky, ids, poll.result()


def test_a_sticky_queue_shows_no_backlog(cluster):
    """Go's SDK would send all its polls there, and they wait on a node that knows nothing of the hint."""
    first, second = cluster.start(2)
    worker = first.client()
    sticky, ids, _ = with_sticky_tasks(Scene(second.client()), worker)
    tasks = [worker("PollWorkflowTaskQueue", task_queue=sticky) for _ in range(len(ids) // 2)]
    assert all(task.task_token and task.backlog_count_hint == 0 for task in tasks)


def test_sticky_tasks_go_to_the_normal_queue_when_the_node_of_their_worker_is_lost(cluster):
    lost, other = cluster.start(2)
    w = Scene(other.client())
    _, ids, taken = with_sticky_tasks(w, lost.client())
    waiting = ids - {taken.workflow_execution.workflow_id}
    lost.child.send_signal(signal.SIGKILL)

    def take():
        waiting.discard(w.client("PollWorkflowTaskQueue", task_queue={"name": w.queue}).workflow_execution.workflow_id)
        return not waiting

    patiently(take)


def test_each_node_reads_only_its_own_due_runs(cluster):
    cluster.start(1)
    queue = load.leave_due_runs(cluster, RUNS)
    # The first node takes all shards, and a shard may then move more than once.
    assert 1 <= load.wake_rows_at_a_start(cluster, NODES, queue, RUNS) < NODES


def test_due_runs_are_found_with_the_index_of_released_programs(cluster):
    cluster.start(1)
    queue = load.leave_due_runs(cluster, RUNS)
    cluster.sql(RELEASED_INDEX)
    # Nodes that join one by one get shards that are not next to each other.
    for count in (2, 3):
        node = cluster.add()
        cluster.await_shares(*((64 + index) // count for index in range(count)))
    load.await_backlog(node, queue, RUNS)
