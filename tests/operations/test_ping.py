"""Pings to an outside monitor (docs/operate/alerts.md#when-the-server-is-down)."""

import resource
import subprocess
from contextlib import closing

import own_server
from client import PATIENCE, eventually
from receivers import Webhook


def test_a_monitor_gets_pings_only_while_the_server_can_write(tmp_path, request):
    with closing(Webhook(statuses=[503])) as monitor, closing(Webhook()) as hook:
        flags = ["--alert-ping", monitor.url, "--alert-ping-interval", "100ms"]
        flags += [
            "--alert-webhook",
            hook.url,
            "--alert-after",
            "200ms",
            "--alert-repeat",
            "300ms",
        ]
        server = own_server.Server("-f", str(tmp_path / "steadfast.db"), *flags)
        request.addfinalizer(server.kill)
        eventually(lambda: len(monitor.requests) >= 3)

        limit = resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE)
        resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE, (1, limit[1]))
        hook.wait_for("ServerRefusesWrites")
        # One ping may be on its way.
        pings_max = len(monitor.requests) + 1
        hook.wait_for("ServerRefusesWrites", count=3)
        assert len(monitor.requests) <= pings_max

        resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE, limit)
        eventually(lambda: len(monitor.requests) > pings_max)


def test_pings_need_no_receiver_of_alerts(tmp_path, request):
    with closing(Webhook()) as monitor:
        server = own_server.Server(
            "-f", str(tmp_path / "steadfast.db"), "--alert-ping", monitor.url
        )
        request.addfinalizer(server.kill)
        assert eventually(lambda: monitor.requests)[0].path == "/hook/secret-path"


def test_alerts_test_reports_a_monitor_that_refuses_without_its_url():
    with closing(Webhook(statuses=[404])) as monitor:
        command = [own_server.binary(), "alerts", "test", "--alert-ping", monitor.url]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 1
    assert done.stdout == "monitor 1: NOT delivered: the answer is 404 Not Found\n"
