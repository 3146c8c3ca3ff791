"""The commands that `steadfast why` advises run as they are printed, and do what it says."""

import shlex
import subprocess

import commands as c
import pytest
from client import ADDRESS, application_failure, seconds
from history import names
from own_server import binary

pytestmark = pytest.mark.ours

# What a person writes in the place of the words in capitals.
WORDS = {"DURATION": "2h"}


def advised(*about):
    """The commands in the answer, without the program's name."""
    answer = subprocess.run(
        [binary(), "why", *about, "--address", ADDRESS], capture_output=True, text=True, check=True
    )
    lines = [line.strip() for line in answer.stdout.splitlines()]
    assert not any(line.startswith("temporal ") for line in lines), answer.stdout
    commands = [line.removeprefix("steadfast ") for line in lines if line.startswith("steadfast ")]
    return [command for command in commands if not command.startswith("runbook ")]


def carry_out(command):
    for word, written in WORDS.items():
        command = command.replace(word, written)
    words = [binary(), *shlex.split(command)]
    done = subprocess.run(words, capture_output=True, text=True)
    assert done.returncode == 0, f"{command}: {done.stderr}"


def test_a_failing_activity_is_retried_at_once_and_gets_more_time(w):
    patient = {"initial_interval": seconds(3000)}
    w.begin(c.activity("a", retry_policy=patient, schedule_to_close_timeout=seconds(3600)))
    w.fail_activity(w.poll_activity(), application_failure("boom"))
    retry, more_time = advised(w.id)
    carry_out(more_time)
    assert w.pending_activity("a").activity_options.schedule_to_close_timeout.seconds == 7200
    carry_out(retry)
    assert w.poll_activity().attempt == 1


def test_an_activity_moves_from_a_mistyped_task_queue(w):
    w.begin(c.activity("first"), c.activity("a", queue=w.queue + "x"))
    w.poll_activity()
    (move,) = advised("-w", w.id)
    carry_out(move)
    assert w.poll_activity().activity_id == "a"


def test_a_paused_activity_continues(w):
    w.begin(c.activity("a"))
    w.call("PauseActivity", execution=w.execution(), id="a", identity="ops")
    (unpause,) = advised(w.id, "--activity-id", "a")
    carry_out(unpause)
    assert w.poll_activity().activity_id == "a"


def test_a_paused_workflow_continues(w):
    w.start()
    w.call("PauseWorkflowExecution", workflow_id=w.id, identity="ops")
    (unpause,) = advised(w.id)
    carry_out(unpause)
    w.poll()


def test_a_failed_workflow_continues_before_its_failed_step_or_starts_again(w):
    w.begin(c.activity("a", retry_policy={"maximum_attempts": 1}))
    w.fail_activity(w.poll_activity(), application_failure("boom"))
    step = {"scheduled_event_id": 5, "activity_type": {"name": "A"}}
    failure = {"cause": application_failure("boom"), "activity_failure_info": step}
    w.step(c.command("fail_workflow_execution", failure=failure))
    continuation, again, reset = advised(w.id)
    carry_out(continuation)
    w.step(c.complete())
    carry_out(reset)
    w.step(c.complete())
    carry_out(again)
    w.step(c.complete())


def test_a_workflow_continues_without_the_signal_that_breaks_its_code(w):
    w.begin()
    w.signal("approve", "wrong")
    w.fail_task(w.poll(), failure=application_failure("no name"))
    (reset,) = advised(w.id)
    carry_out(reset)
    w.step()
    assert "WorkflowExecutionSignaled" not in names(w.events(run_id=""))
    w.signal("approve", "right")
    w.step(c.complete())


def test_a_mistyped_id_gets_a_hint(w):
    w.start()
    for typed, hint in [
        (w.id[:-1] + "x", f"did you mean {w.id}?"),
        (w.id[:-1], f"did you mean {w.id}?"),
    ]:
        answer = subprocess.run(
            [binary(), "why", typed, "--address", ADDRESS], capture_output=True, text=True
        )
        assert answer.returncode == 1
        assert hint in answer.stderr, answer.stderr


def test_the_id_of_a_run_leads_to_its_workflow(w):
    w.start()
    answer = subprocess.run(
        [binary(), "why", w.run_id, "--address", ADDRESS], capture_output=True, text=True
    )
    assert answer.returncode == 0
    assert f"About the workflow {w.id}" in answer.stderr


def test_a_workflow_that_does_not_end_is_terminated(w):
    w.begin()
    w.cancel()
    (terminate,) = advised(w.id)
    carry_out(terminate)
    assert w.status() == "TERMINATED"


def test_a_paused_schedule_continues(w):
    schedule = {
        "spec": {"interval": [{"interval": seconds(3600)}]},
        "action": {"start_workflow": w.start_fields()},
        "state": {"paused": True},
    }
    del schedule["action"]["start_workflow"]["request_id"]
    w.call("CreateSchedule", schedule_id=w.id, schedule=schedule, request_id="r")
    (unpause,) = advised("--schedule-id", w.id)
    carry_out(unpause)
    described = w.call("DescribeSchedule", schedule_id=w.id)
    assert not described.schedule.state.paused
    w.call("DeleteSchedule", schedule_id=w.id)
