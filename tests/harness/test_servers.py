"""The harness reports what goes wrong with a server, and leaves none behind."""

import os
import signal
import subprocess
from pathlib import Path

import pytest
from own_server import Server, binary, is_ready
from process import Process

RUN = Path(__file__).parents[1] / "run"
IN_A_THREAD = """
import threading

def judge():
    assert False, "a step ran twice"

def test_it():
    thread = threading.Thread(target=judge)
    thread.start()
    thread.join()
"""


def with_server(script, folder, **variables):
    variables = os.environ | {"TMPDIR": str(folder)} | variables
    return subprocess.run([RUN, "--server", "sh", "-c", script], env=variables, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("code", [0, 3])
def test_the_server_ends_with_the_command_and_its_log_is_kept_after_a_failure(tmp_path, code):
    done = with_server(f'echo "$STEADFAST_HTTP_ADDRESS"; exit {code}', tmp_path)
    assert done.returncode == code
    assert not is_ready(done.stdout.strip())
    assert len(list(tmp_path.glob("*/log"))) == (1 if code else 0)


def test_a_panic_fails_a_command_that_has_not_noticed_it(tmp_path):
    program = tmp_path / "steadfast"
    program.write_text(f'#!/bin/sh\necho "a task panicked" >&2; exec "{binary()}" "$@"\n')
    program.chmod(0o755)
    done = with_server("true", tmp_path, STEADFAST_BINARY=str(program), PYTHONOPTIMIZE="1")
    assert done.returncode != 0
    assert "a task panicked" in done.stderr


def test_a_crash_fails_a_test_that_has_not_noticed_it():
    with pytest.raises(AssertionError, match="has crashed"), Server("--in-memory", ulimit="-c 0") as server:
        server.child.send_signal(signal.SIGABRT)
        server.child.wait()


@pytest.mark.needs("linux")
def test_an_exit_with_an_error_fails_a_test_that_has_not_noticed_it():
    with pytest.raises(AssertionError, match="exit code 3"), Process(["sh", "-c", "exit 3"]) as server:
        # This waits for the end, but leaves the exit code unread.
        os.waitid(os.P_PID, server.child.pid, os.WEXITED | os.WNOWAIT)


def test_a_test_may_expect_an_exit_with_an_error():
    with Process(["sh", "-c", "exit 3"]) as server:
        assert server.child.wait() == 3


def test_a_failed_assertion_in_a_thread_fails_its_test(tmp_path):
    file = tmp_path / "test_it.py"
    file.write_text(IN_A_THREAD)
    done = subprocess.run([RUN, "pytest", "-c", RUN.with_name("pytest.ini"), file], capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "a step ran twice" in done.stdout


def test_a_refused_start_is_reported_with_its_cause():
    with pytest.raises(RuntimeError, match="--no-such-flag"):
        Server("--in-memory", "--no-such-flag")
