"""docs/operate/runbooks/upgrade.md

Both versions are scripts that run this build. The test plays a new version's change of the format by raising the
number in the file. The migrations themselves have their tests in the store.
"""

import re
import shlex
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

from own_server import binary
from runbook import Trial, counted
from shop import Bank, Order, results, start, waiting


def program(path):
    path.write_text(f'#!/bin/sh\n# {path.name}\nexec {shlex.quote(binary())} "$@"\n')
    path.chmod(0o755)
    return path


def change_format(file):
    """The next few numbers are formats that this build knows."""
    with closing(sqlite3.connect(file)) as database:
        (version,) = database.execute("PRAGMA user_version").fetchone()
        database.execute(f"PRAGMA user_version = {version + 100}")


async def test_upgrade(tmp_path):
    old, new = program(tmp_path / "old"), program(tmp_path / "new")
    with Trial("upgrade", tmp_path, program=old) as trial:
        client, bank = await trial.client(), Bank()

        async def running(block):
            return re.search(r"Workflows +(\d+) running", await trial.run(block))[1]

        async def finish(order):
            await order.signal("approve", "Ann")
            assert await results(order) == ["Ann"]

        # This worker stays through all restarts, and has the workflows in its cache.
        async with await trial.worker([Order], bank.activities, max_cached_workflows=10):
            first, second, third = await start(client, "Order", *"abc")
            await waiting(first, second, third)
            assert "is not damaged" in await trial.run("rehearse", NEW_BIN=new, BACKUP="backup")
            assert await running("before") == "3"
            await trial.run("back-up")
            await trial.run("replace")
            assert await running("check") == "3" and "# new" in old.read_text()
            await finish(first)

            await trial.run("old-program")
            assert await running("check") == "2" and "# old" in old.read_text()
            await finish(second)
            await start(client, "Order", "later")

        trial.systemctl("stop")
        change_format(trial.env["DB"])
        content = Path(trial.env["DB"]).read_bytes()
        refusal = "but this version of the program knows only up to"
        printed = await trial.run("old-program", fails=True)
        assert refusal in printed and "steadfast runbook upgrade" in printed
        started = subprocess.run(
            [old, "dev", "-f", trial.env["DB"], "-p", "0"], capture_output=True, text=True
        )
        assert started.returncode == 1 and refusal in started.stderr
        assert Path(trial.env["DB"]).read_bytes() == content

        await trial.run("restore")
        assert await running("check") == "3"
        await counted(client, "WorkflowId = 'later'", 0)
        async with await trial.worker([Order], bank.activities):
            for order in (first, third):
                await finish(order)
        # As the runbook warns, what happened after the backup happens again.
        assert (bank.done["charge", "a"], bank.done["charge", "c"]) == (2, 1)
