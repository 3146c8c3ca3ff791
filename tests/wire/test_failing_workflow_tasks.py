"""Runs whose workflow tasks keep failing: which worker gets the next task, and what ends the run.

Workers report only the first failure. Later attempts end with their timeout, which grows.
"""

import commands as c
import history
import pytest
from client import refused, seconds
from deadlines import before_timeout, responsive


def leave(w, identity, **fields):
    fields.setdefault("task_queue", w.queue)
    w.call("ShutdownWorker", identity=identity, sticky_task_queue="", **fields)


@pytest.mark.ours
@pytest.mark.parametrize("named", [True, False], ids=["queue", "no-queue"])
def test_the_task_of_a_worker_that_leaves_goes_to_another(w, named):
    w.start()
    # Without a queue, the worker leaves all queues. Other tests must not have its identity.
    broken = f"broken-{w.id}"
    w.fail_task(w.poll(identity=broken))
    silent = w.poll(identity=broken)
    waiting = w.waiting_poll()
    leave(w, broken, **({} if named else {"task_queue": ""}))
    task = waiting.result()
    assert (task.attempt, task.started_event_id) == (silent.attempt, silent.started_event_id)
    with refused("NOT_FOUND", "Workflow task not found.", "NotFoundFailure"):
        w.complete(silent, c.complete())
    w.complete(task, c.complete())
    w.expect("""
        1 WorkflowExecutionStarted
        2 WorkflowTaskScheduled
        3 WorkflowTaskStarted
        4 WorkflowTaskFailed
        5 WorkflowTaskScheduled attempt=2
        6 WorkflowTaskStarted
        7 WorkflowTaskCompleted
        8 WorkflowExecutionCompleted
    """)


@pytest.mark.ours
def test_a_worker_that_leaves_may_still_finish_its_task(w):
    w.start()
    w.fail_task(w.poll(identity="slow"))
    task = w.poll(identity="slow")
    leave(w, "slow")
    w.complete(task, c.complete())
    assert w.status() == "COMPLETED"


@pytest.mark.ours
@pytest.mark.parametrize(
    "newcomer",
    [
        {"identity": "mended"},
        {"identity": "broken", "worker_instance_key": "started again"},
        {"identity": "broken", "worker_version_capabilities": {"build_id": "mended"}},
    ],
    ids=["identity", "process", "build"],
)
def test_another_worker_takes_over_from_one_that_was_killed(w, newcomer, short):
    """The new worker gets the attempt of the killed worker, and need not wait for its timeout."""
    w.start(workflow_task_timeout=seconds(short))
    with before_timeout(short):
        w.fail_task(w.poll(identity="broken"))
    while (task := w.poll(identity="broken")).attempt < 4:
        pass
    with responsive(w.client, seconds=short):
        taken = w.poll(**newcomer)
    assert taken.attempt == task.attempt
    with before_timeout(short / 2):
        w.complete(taken, c.complete())


@pytest.mark.ours
def test_a_run_that_keeps_failing_does_not_keep_its_worker_busy(w):
    """The worker reports each failure, as some workers do. Soon the pause is longer than a poll."""
    w.start()
    failures = 0
    with responsive(w.client, seconds=1.4):
        while (task := w.poll_once(timeout=3)).task_token:
            w.fail_task(task, "PAYLOADS_TOO_LARGE")
            failures += 1
    assert failures < 10
    # A worker with other code need not wait.
    task = w.poll(identity="mended")
    assert task.attempt == failures + 1
    w.complete(task, c.complete())


@pytest.mark.ours
def test_many_events_at_once_do_not_fail_the_task(w):
    w.start()
    task = w.poll()
    waiting = [
        w.call.future(
            "SignalWorkflowExecution",
            signal_name=f"s{n}",
            workflow_execution=w.execution(),
        )
        for n in range(1500)
    ]
    for signal in waiting:
        signal.result()
    w.complete(task)
    names = history.names(w.events())
    assert names[3] == "WorkflowTaskCompleted"
    assert names.count("WorkflowExecutionSignaled") == 1500
