"""Requests and answers that are lost or late, and connections that fall silent."""

import pytest
from client import PATIENCE, eventually
from history import names
from plans import sequence, signal, step
from proxy import Proxy
from servers import on_one_server

# The first request with this text is the commit of the step's result.
COMMIT = {"a": '"number":1,', "c": '"number":3,'}
THREE = sequence(step("a"), step("b"), step("c"))
ONCE = {"a": 1, "b": 1, "c": 1}


@pytest.fixture
def proxy(stage):
    proxy = Proxy(stage.site.nodes[0].address)
    yield proxy
    proxy.close()


@pytest.mark.parametrize("name", ["a", "c"], ids=["first_step", "last_step"])
@pytest.mark.parametrize("lost", ["requests", "answers"])
def test_a_lost_commit_or_answer_repeats_no_step(stage, proxy, lost, name):
    worker = stage.worker(address=proxy.address)
    proxy.trap(COMMIT[name], lost)
    result = worker.future("run", **stage.options("run", THREE))
    link = proxy.trapped()
    if lost == "answers":
        eventually(lambda: name in stage.recorded("run"))
    else:
        assert name not in stage.recorded("run")
    link.cut()
    stage.check("run", result)
    assert stage.executions("run") == ONCE


def test_a_worker_that_gets_an_answer_too_late_begins_no_step(stage, proxy):
    # It has no further polls, which would take the task from the other worker.
    late = stage.worker(address=proxy.address, concurrency=1)
    proxy.trap(COMMIT["a"], "answers")
    result = late.future("run", **stage.options("run", THREE))
    link = proxy.trapped()
    # The commit may have come after the task's timeout. The other worker would then be right to repeat the step.
    eventually(lambda: "a" in stage.recorded("run"))
    stage.check_all(stage.worker())
    link.resume()
    stage.check("run", result)
    assert stage.executions("run") == ONCE


@pytest.mark.parametrize("role", ["worker", "caller"])
def test_a_lost_answer_to_a_start_makes_one_run(stage, proxy, role):
    program = getattr(stage, role)(address=proxy.address)
    proxy.trap(stage.id("run"), "answers")
    result = program.future("run", **stage.options("run", THREE))
    link = proxy.trapped()
    if role == "caller":
        # The run even ends before the caller tries again.
        stage.worker()
        eventually(lambda: "c" in stage.recorded("run"))
    else:
        stage.history("run")
    link.cut()
    stage.check("run", result)
    assert stage.executions("run") == ONCE


@pytest.mark.parametrize("gate", ["late", None], ids=["run_goes_on", "run_ends"])
def test_a_lost_answer_to_a_signal_delivers_it_once(stage, proxy, gate):
    worker, caller = stage.worker(), stage.caller(address=proxy.address)
    stage.start(worker, run=sequence(signal("twice"), step("a", gate=gate)))
    proxy.trap("twice", "answers")
    sent = caller.future("signal", id=stage.id("run"), name="twice", value="twice")
    link = proxy.trapped()
    stage.await_executions("run", a=1)
    if not gate:
        stage.check_all(worker)
    link.cut()
    sent.result(PATIENCE)
    stage.open("late")
    stage.check_all(caller)
    assert names(stage.history("run")).count("WorkflowExecutionSignaled") == 1


@on_one_server
def test_worker_and_caller_leave_a_silent_connection(stage, proxy):
    # Each poll that is left on the silent connection costs a task timeout.
    worker, caller = stage.worker(address=proxy.address, concurrency=2), stage.caller(address=proxy.address)
    stage.start(caller, running=sequence(step("a"), step("b", gate="late"), step("c")))
    result = caller.future("result", id=stage.id("running"))
    stage.await_executions("running", b=1)
    proxy.silence()
    stage.open("late")
    started = worker.future("run", **stage.options("started", THREE))
    stage.check("running", result)
    stage.check("started", started)
    assert stage.executions("running") == stage.executions("started") == ONCE
