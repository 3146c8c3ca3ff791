"""`kill -9` of the worker and of the server at chosen moments. `Stage.check` also compares each history with the ledger."""

import time

import pytest
from audit import audit
from client import HOUR, eventually
from history import event_name
from plans import activity, halt, parallel, sequence, signal, sleep, step
from programs import Rejected
from servers import on_one_server
from windows import no_stall

# The seconds in which a worker must report, or else its steps go to the other one.
TASK_TIMEOUT = 6


def start_all_kinds(stage, worker):
    """Brings runs to where they wait for the gates `early` and `late`, or for the signal `go`. Returns the steps that then run."""
    stage.start(worker, long=sequence(step("a"), step("b", gate="late"), step("c")))
    eventually(lambda: stage.recorded("long", "running") >= {"b"})
    branches = [sequence(step("a"), step("b", gate="early"), step("c")), step("d", gate="late"), step("e")]
    stage.start(
        worker,
        first=sequence(step("a", gate="early"), step("b")),
        last=sequence(step("a"), step("b"), step("c", gate="early")),
        parallel=sequence(parallel(*branches), step("f")),
        retried=sequence(step("a", failures=2, gate="late"), step("b")),
        waiting=sequence(step("a"), parallel(signal("go"), sleep(1000), step("b", failures=1, pause=1000, attempts=2)), step("c")),
        activity=sequence(step("a"), activity("work", gate="early"), step("b")),
    )
    running = {"long": {"b": 1}, "first": {"a": 1}, "last": {"c": 1}, "parallel": {"b": 1, "d": 1}, "retried": {"a": 3}}
    for run, counts in running.items():
        stage.await_executions(run, **counts)
    assert stage.recorded("last") == {"a", "b"}
    assert "a" in stage.recorded("parallel")
    eventually(lambda: stage.recorded("parallel") == {"a", "e"} and stage.recorded("waiting", "failed") == {"b"})
    eventually(lambda: stage.ledger("activity") != [])
    return running


def finish(stage, program):
    stage.open("early")
    stage.open("late")
    program("signal", id=stage.id("waiting"), name="go", value="go")
    stage.check_all(program)


def await_new_tasks(stage, *runs):
    """Waits until the worker has completed a workflow task of each run that began after this call."""
    now = time.time_ns()

    def has_one(run):
        names = [event_name(it) for it in stage.history(run) if it.event_time.ToNanoseconds() > now]
        return "WorkflowTaskStarted" in names and "WorkflowTaskCompleted" in names[names.index("WorkflowTaskStarted") :]

    eventually(lambda: all(map(has_one, runs)), every=0.2)


@pytest.mark.parametrize("with_server", [False, True], ids=["worker", "worker_and_server"])
def test_after_a_kill_inside_steps_only_these_run_again(stage, with_server):
    worker = stage.worker()
    running = start_all_kinds(stage, worker)
    worker.kill()
    if with_server:
        stage.site.end()
        stage.site.revive()
    finish(stage, stage.worker())
    assert {run: stage.executions(run) for run in running} == {
        "long": {"a": 1, "b": 2, "c": 1},
        "first": {"a": 2, "b": 1},
        "last": {"a": 1, "b": 1, "c": 2},
        "parallel": {"a": 1, "b": 2, "c": 1, "d": 2, "e": 1, "f": 1},
        "retried": {"a": 4, "b": 1},
    }
    assert [it["attempt"] for it in stage.ledger("step", "retried")] == [1, 2, 3, 3, 1]


def assert_that_nothing_ran_twice(stage):
    for run in stage.plans:
        attempts = [(it["name"], it["attempt"]) for it in stage.ledger("step", run)]
        assert len(attempts) == len(set(attempts)), run


def test_steps_outlast_a_kill_of_the_server_and_run_once(stage):
    worker = stage.worker()
    start_all_kinds(stage, worker)
    stage.site.end()
    # Some steps end while no server is there. The others go on under new workflow tasks.
    stage.open("early")
    stage.site.revive()
    await_new_tasks(stage, "long", "parallel", "retried")
    finish(stage, worker)
    assert_that_nothing_ran_twice(stage)


def test_long_steps_stay_with_their_workers_when_a_node_dies(stage):
    """One server comes back, and one of three nodes stays away. The workers talk to it, and it almost surely owns some of the runs."""
    stage.site.await_balance()
    workers = [stage.worker(), stage.worker()]
    plan = sequence(step("a"), step("b", gate="late"), step("c"))
    # A worker that stalls cannot report, and rightly loses its steps.
    with no_stall(TASK_TIMEOUT / 3):
        for number in range(12):
            workers[number % 2]("start", **stage.options(f"long{number}", plan, TASK_TIMEOUT * 1000))
        eventually(lambda: all(stage.recorded(run, "running") for run in stage.plans), every=0.2)
        stage.site.end(stage.site.nodes[:1])
        if len(stage.site.nodes) == 1:
            stage.site.revive()
        await_new_tasks(stage, *stage.plans)
        stage.open("late")
    stage.check_all(workers[0])
    assert_that_nothing_ran_twice(stage)


def test_a_cancellation_outlasts_a_kill_of_the_worker(stage):
    worker, caller = stage.worker(), stage.caller()
    branches = parallel(step("b", gate="never"), step("c", failures=1, pause=HOUR * 1000), sleep(HOUR * 1000), activity("work", gate="late"))
    stage.start(caller, run=sequence(step("a"), branches, step("d")))
    eventually(lambda: stage.recorded("run", "failed") == {"c"})
    worker.kill()
    caller("cancel", id=stage.id("run"))
    stage.worker()
    # The new worker may have begun the activity again, and then the run waits for its end.
    eventually(lambda: "ActivityTaskCancelRequested" in map(event_name, stage.history("run")))
    stage.open("late")
    with pytest.raises(Rejected, match="^WorkflowFailedError: .* was cancelled"):
        caller("result", id=stage.id("run"))
    audit(stage.history("run"), stage.ledger("step", "run"))
    assert stage.executions("run") == {"a": 1, "b": 1, "c": 1}


@pytest.mark.parametrize("victim", ["worker", "server"])
def test_after_a_kill_between_steps_at_most_the_latest_runs_again(stage, victim):
    worker, caller = stage.worker(), stage.caller()
    stage.start(caller, run=sequence(step("a"), step("b"), halt("halt"), step("c")))
    eventually(lambda: stage.ledger("halt") != [])
    recorded = stage.recorded("run")
    assert "a" in recorded
    if victim == "worker":
        worker.kill()
        stage.open("halt")
        stage.worker()
    else:
        stage.site.end()
        stage.open("halt")
        stage.site.revive()
    stage.check_all(caller)
    assert stage.executions("run") == {"a": 1, "b": 2 if victim == "worker" and "b" not in recorded else 1, "c": 1}


@on_one_server
def test_a_heartbeat_that_meets_no_server_is_reported_with_its_cause(stage):
    worker = stage.worker()
    stage.start(worker, run=activity("work", gate="late"))
    eventually(lambda: stage.ledger("activity") != [])
    stage.site.end()
    report = eventually(lambda: next((it for it in stage.ledger("error") if 'activity "work"' in it["message"]), None))
    stage.site.revive()
    assert report.get("cause") == "UnreachableError"
    stage.open("late")
    stage.check_all(worker)
