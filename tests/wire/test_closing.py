"""Messages that meet a run which is about to end, but whose workflow stays open."""

import commands as c
import pytest
import updates as u
from client import refused, seconds, values_of
from deadlines import before_timeout
from scene import reset
from windows import Window

RETRIED = {"retry_policy": {"initial_interval": seconds(1), "maximum_attempts": 2}}
ENDINGS = {
    "continue-as-new": ({}, [c.continue_as_new()]),
    "retry": (RETRIED, [c.fail()]),
    "cron": ({"cron_schedule": "@every 1s"}, [c.complete()]),
    "none": ({}, []),
}


def refuse_close(w, task):
    w.signal("early")
    with refused("INVALID_ARGUMENT", "UnhandledCommand"):
        w.complete(task, c.complete())


def closing_task(w, **fields):
    """Starts the workflow, and returns the task that follows a refused close."""
    w.start(**fields)
    refuse_close(w, w.poll())
    return w.poll()


def signals(w):
    """The names of the signals in the current run."""
    events = w.events(run_id="")
    names = [it.workflow_execution_signaled_event_attributes.signal_name for it in events]
    return [name for name in names if name]


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_signal_from_a_workflow_waits_for_the_end_of_the_closing_task(w, w2, ending):
    fields, commands = ENDINGS[ending]
    task = closing_task(w, **fields)
    w2.begin(c.signal_external(w.id, "late"))
    with refused("RESOURCE_EXHAUSTED", detail="any", contains="workflow is closing"):
        w.signal("from a client")
    w.complete(task, *commands)
    w2.wait_for("ExternalWorkflowExecutionSignaled")
    assert signals(w).count("late") == 1


def test_a_signal_from_a_workflow_fails_if_the_closing_task_ends_the_chain(w, w2):
    task = closing_task(w)
    w2.begin(c.signal_external(w.id, "late"))
    w.complete(task, c.complete())
    w2.wait_for("SignalExternalWorkflowExecutionFailed")
    assert signals(w) == ["early"]


@pytest.mark.parametrize("end", ["fails", "asks for another task"])
def test_a_run_is_closing_only_during_one_task(w, end):
    task = closing_task(w)
    if end == "fails":
        w.fail_task(task)
    else:
        w.complete(task, force_create_new_workflow_task=True)
    w.poll()
    w.signal("late")


def test_a_run_is_not_closing_after_that_task_has_timed_out(w, short):
    w.start(workflow_task_timeout=seconds(short))
    # The inner block sees the refusal first, and takes only a late NOT_FOUND for a missed window.
    with refused("INVALID_ARGUMENT", "UnhandledCommand"), before_timeout(short):
        first = w.poll()
        w.signal("early")
        w.complete(first, c.complete())
    w.wait_for("WorkflowTaskFailed")
    w.poll()
    assert w.poll().attempt == 2
    w.signal("late")


@pytest.mark.ours
def test_an_update_comes_again_after_a_refused_close(w):
    w.begin()
    waiting = u.send(w, "u1")
    refuse_close(w, w.poll())
    task = w.poll()
    u.complete(w, task, u.accept(task, "u1"), u.respond("u1", 2))
    assert values_of(waiting.result().outcome.success) == [2]


@pytest.mark.ours
def test_an_update_that_is_not_accepted_goes_to_the_run_that_a_reset_opens(w):
    w.begin()
    waiting = u.send(w, "u1")
    w.poll()
    new_run = reset(w, 4)
    task = w.poll()
    if not task.messages:
        # The task has started before the server sent the update again.
        w.complete(task)
        task = w.poll()
    u.complete(w, task, u.accept(task, "u1"), u.respond("u1", 2))
    assert values_of(waiting.result().outcome.success) == [2]
    assert waiting.result().update_ref.workflow_execution.run_id == new_run


@pytest.mark.ours
def test_an_accepted_update_gets_its_outcome_from_the_run_that_a_reset_opens(w):
    w.begin()
    waiting = u.send(w, "u1")
    task = w.poll()
    acceptance = u.accept(task, "u1")
    u.complete(w, task, acceptance)
    new_run = reset(w, 4)
    u.complete(w, w.poll(), acceptance, u.respond("u1", 2))
    for answer in (waiting.result(), u.poll(w, "u1", "COMPLETED", run_id=w.run_id)):
        assert values_of(answer.outcome.success) == [2]
        assert answer.update_ref.workflow_execution.run_id == new_run


def test_an_update_fails_if_a_reset_leaves_it_out(w):
    w.begin()
    waiting = u.send(w, "u1")
    task = w.poll()
    u.complete(w, task, u.accept(task, "u1"))
    reset(w, 4, reset_reapply_exclude_types=["RESET_REAPPLY_EXCLUDE_TYPE_UPDATE"])
    assert "completed before the Update" in waiting.result().outcome.failure.message


@pytest.mark.ours
@pytest.mark.parametrize("chain", [RETRIED, {"cron_schedule": "@every 1s"}], ids=["retry", "cron"])
def test_a_cancel_request_outlasts_the_timeout_of_its_run(w, chain, short):
    with Window(short):
        w.start(workflow_run_timeout=seconds(short), **chain)
        w.cancel()
    timed_out = w.wait_for("WorkflowExecutionTimedOut").workflow_execution_timed_out_event_attributes
    w.wait_for("WorkflowExecutionCancelRequested", run_id=timed_out.new_execution_run_id)
