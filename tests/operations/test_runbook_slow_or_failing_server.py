"""docs/operate/runbooks/slow-or-failing-server.md, and `steadfast runbook`"""

import asyncio
import signal
import subprocess

from http_api import request
from own_server import binary
from runbook import ROOT, Trial
from shop import Bank, Order, results, start, waiting


async def test_slow_or_failing_server(tmp_path):
    with Trial("slow-or-failing-server", tmp_path) as trial:
        client, bank = await trial.client(), Bank()
        async with await trial.worker([Order], bank.activities):
            (order,) = await start(client, "Order", "order-1")
            await waiting(order)
        assert "ok" in (await trial.run("ready")).lower()

        # A server that hangs.
        trial.signal(signal.SIGSTOP)
        assert "timed out" in await trial.run("ready", fails=True)
        await trial.run("restart")
        assert "Workflows  1 running" in await trial.run("check")

        # A server that cannot start, because another program has its port.
        trial.systemctl("stop")
        assert "connect" in await trial.run("ready", fails=True)
        host, port = trial.address.split(":")
        async with await asyncio.start_server(lambda _, writer: writer.close(), host, port):
            assert "is in use" in await trial.run("doctor", fails=True)
        trial.systemctl("start")

        async with await trial.worker([Order], bank.activities):
            await order.signal("approve", "Ann")
            assert await results(order) == ["Ann"]

        # A caller that floods it.
        def flood(role):
            headers = {"Authorization": f"Bearer {trial.key(role)}"}
            path = "/api/v1/namespaces/default/workflows"
            replies = [request("GET", path, None, headers, address=trial.http) for _ in range(20)]
            return {reply.status for reply in replies}

        await trial.run("measure")
        assert flood("write") == {200}
        load = await trial.run("load")
        assert '"commitP99": "' in load and "key:write-here" in load
        await trial.run("quota", CALLER="key:write-here", RATE=0.1)
        assert 429 in flood("write") and flood("read") == {200}


def test_the_program_prints_every_runbook():
    def printed(*name):
        return subprocess.run([binary(), "runbook", *name], capture_output=True, text=True)

    assert printed().stdout.startswith("# Runbooks")
    for file in (ROOT / "docs/operate/runbooks").glob("*.md"):
        lines = [line for line in file.read_text().splitlines() if not line.startswith("<!--")]
        assert printed(file.stem).stdout.splitlines() == lines, file.name
    unknown = printed("disk")
    assert unknown.returncode == 1 and "full-disk" in unknown.stderr
