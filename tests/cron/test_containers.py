"""A runner or a server as the first process of a container."""

import os
import signal
import subprocess

import pytest
from client import PATIENCE, eventually
from crontabs import IN_STEP, Cron
from held import LINE, Held, children, write_line
from own_server import Server, binary
from process import Process

# Docker's root lacks CAP_SYS_PTRACE.
CONTAINER = ["unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "--kill-child", "setpriv", "--bounding-set", "-sys_ptrace"]
pytestmark = pytest.mark.needs("linux")


@pytest.fixture
def container():
    if subprocess.run([*CONTAINER, "true"], check=False, capture_output=True).returncode != 0:
        pytest.skip("it needs user namespaces")
    return CONTAINER


def start(container, cron, path):
    runner = Process([*container, binary(), "cron", path, *cron.flags])
    cron.runners.append(runner)
    runner.wait_until(lambda: IN_STEP in runner.log())
    return runner


def test_a_command_writes_to_the_log_of_the_container_and_its_orphans_are_reaped(container, cron):
    runner = start(container, cron, write_line(cron, "(true &); echo to docker logs > /proc/1/fd/1"))
    assert cron.run(LINE)["outcome"] == "RUN_OUTCOME_SUCCEEDED"
    assert runner.output() == "to docker logs\n"
    [first] = children(runner.child.pid)
    eventually(lambda: len(children(first)) == 1)


def test_sigquit_lets_a_command_finish(container, cron):
    held = Held(cron)
    runner = start(container, cron, held.path)
    held.begin()
    os.kill(children(runner.child.pid)[0], signal.SIGQUIT)
    runner.wait_until(lambda: "waiting for 1 command" in runner.log())
    held.succeeds_after(starts=1)
    assert runner.child.wait(PATIENCE) == 0


def test_all_variables_reach_a_command_but_no_secret_of_the_server(container, tmp_path):
    class Contained(Server):
        def program(self):
            return [*container, *super().program()]

    secrets = dict.fromkeys(["STEADFAST_ALERT_WEBHOOK_SECRET", "TEMPORAL_API_KEY", "PGPASSWORD", "AWS_SECRET_ACCESS_KEY"], "hidden-0123456789abcdef")
    variables = os.environ | secrets | {"CACHE": "/srv/cache", "COLOUR": "red", "AWS_REGION": "north", "STEADFAST_ALERT_WEBHOOK": "http://127.0.0.1:1/"}
    command = "echo $CACHE $COLOUR $AWS_REGION; cat /proc/[0-9]*/environ 2>/dev/null | grep -ac hidde[n]; true"
    (tmp_path / "crontab").write_text(f"COLOUR=blue\n# steadfast: name=line env=*,AWS_REGION\n@yearly {command}\n")
    with Contained("--in-memory", "--headless", "--cron", tmp_path / "crontab", env=variables) as server:
        server.wait_until(lambda: IN_STEP in server.log())
        cron = Cron(server, tmp_path)
        assert cron.log(cron.run(LINE)) == ["/srv/cache blue north", "0"]
        assert "AWS_SECRET_ACCESS_KEY" in server.log()
