"""Runners and servers that are killed, frozen or cut off: no due time vanishes, and no two commands of a line overlap."""

import os
import signal

import pytest
from client import eventually
from crontabs import IN_STEP, Cron
from gate import Gate
from held import LINE, Held, children, is_alive, write_line
from own_server import Server, binary
from process import Process

pytestmark = pytest.mark.needs("linux")
# Most of these cases wait for the end of a lock, or for SIGKILL.
nightly = pytest.mark.nightly
STUBBORN = "trap '' TERM"


@pytest.fixture
def durable(tmp_path):
    with Server("--db-filename", str(tmp_path / "db"), "--headless") as server, Cron(server, tmp_path) as cron:
        yield cron


def restart(server):
    server.start()
    server.wait_until(server.is_ready)


def behind(gate, cron, held):
    """With its own folder for pid files, a runner counts as another machine."""
    command = [binary(), "cron", held.path, "--address", gate.address, "--namespace", cron.namespace]
    runner = Process(command, env=os.environ | {"TMPDIR": str(cron.folder)})
    cron.runners.append(runner)
    runner.wait_until(lambda: IN_STEP in runner.log())
    return runner


@pytest.mark.parametrize("first", ["", pytest.param(STUBBORN, marks=nightly)])
def test_a_runner_is_killed_again_and_again(cron, first):
    held = Held(cron, first)
    runner = cron.start(held.path)
    held.begin()
    for start in (2, 3, 4):
        runner.kill()
        runner.start()
        held.await_start(start)
    held.succeeds_after(starts=4)


def test_a_command_does_not_outlive_its_runner(cron):
    held = Held(cron, "timeout 600 sh -c 'echo $$ >others; exec sleep 600' &")
    runner = cron.start(held.path)
    pids = [held.begin(), *eventually(lambda: held.pids("others"))]
    runner.kill()
    eventually(lambda: not any(map(is_alive, pids)))


@nightly
def test_the_next_runner_ends_an_orphan_without_a_watchdog(cron):
    held = Held(cron)
    runner = cron.start(held.path)
    [watchdog] = children(runner.child.pid)
    held.begin()
    runner.child.send_signal(signal.SIGSTOP)
    os.kill(watchdog, signal.SIGKILL)
    runner.kill()
    runner.start()
    held.await_start(2)
    held.succeeds_after(starts=2)


def test_both_are_killed_before_the_command(durable):
    held = Held(durable)
    runner = durable.start(held.path)
    runner.kill()
    durable.trigger(LINE)
    durable.server.kill()
    restart(durable.server)
    runner.start()
    held.succeeds_after(starts=1)


@pytest.mark.parametrize("runner_too", [False, True])
def test_a_command_that_ends_without_the_server_does_not_run_again(durable, runner_too):
    held = Held(durable)
    runner = durable.start(held.path)
    held.begin()
    durable.server.kill()
    held.let_end()
    runner.wait_until(lambda: f"{LINE}: succeeded" in runner.log())
    if runner_too:
        runner.kill()
    restart(durable.server)
    if runner_too:
        runner.start()
    run = held.succeeds_after(starts=1)
    assert runner_too or durable.log(run) == ["begun", "over"]


def test_a_server_with_its_own_runner_is_killed_and_then_stopped(durable):
    held, server = Held(durable), durable.server
    server.kill()
    server.command += ["--cron", str(held.path)]
    restart(server)
    server.wait_until(lambda: IN_STEP in server.log())
    held.begin()
    server.kill()
    restart(server)
    held.await_start(2)
    server.child.terminate()
    server.wait_until(lambda: "waiting for 1 command" in server.log())
    held.let_end()
    assert server.child.wait() == 0
    restart(server)
    held.succeeds_after(starts=2)


@nightly
@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP])
def test_a_second_runner_on_the_machine_takes_over(cron, fault):
    held = Held(cron, STUBBORN)
    first = cron.start(held.path)
    held.begin()
    cron.start(held.path)
    first.child.send_signal(fault)
    held.await_start(2)
    if fault == signal.SIGSTOP:
        first.child.send_signal(signal.SIGCONT)
        assert first.terminate() == 0
    held.succeeds_after(starts=2)


@nightly
def test_a_runner_that_is_cut_off_ends_its_command_before_another_machine_begins(cron):
    held, gate = Held(cron, STUBBORN), Gate(cron.server.ports[0])
    first = behind(gate, cron, held)
    held.begin()
    cron.start(held.path)
    first.wait_until(lambda: "another machine runs" in first.log())
    with gate.closed():
        held.await_start(2)
    held.succeeds_after(starts=2)


@nightly
def test_the_only_runner_keeps_its_command_beyond_the_lock(cron):
    held, gate = Held(cron), Gate(cron.server.ports[0])
    behind(gate, cron, held)
    held.begin()
    with gate.closed():
        eventually(lambda: cron.job("cron-crontab", "recoverStalled").get("ids"), every=0.5)
    ends = set()

    def is_extended():
        ends.update(job["lockedUntil"] for job in cron.job("cron-crontab", "list", state="active").get("jobs", []))
        return len(ends) > 3

    eventually(is_extended, every=0.5)
    held.succeeds_after(starts=1)


@nightly
def test_a_command_that_kills_its_runner_fails_in_the_end(cron):
    runner = cron.start(write_line(cron, "kill -9 $PPID"))
    cron.trigger(LINE)

    def ended_runs():
        if runner.child.poll() is not None:
            runner.start()
        return cron.ended_runs(LINE)

    [run] = eventually(ended_runs, timeout=280, every=0.5)
    assert run["outcome"] == "RUN_OUTCOME_FAILED" and "stalled" in run["error"]
