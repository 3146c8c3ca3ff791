"""The handlers of docs/guides/run-logs.md, as the guide has them, with the real SDKs."""

import json
import os
import re
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
from client import eventually
from http_api import request
from own_server import binary, free_port, started

ROOT = Path(__file__).resolve().parents[2]
EXPECTED = [("before", None), ("inside", "charge"), ("after", None)]


@pytest.fixture
def project(tmp_path):
    folder = Path(shutil.copytree(Path(__file__).parent / "run_logs", tmp_path / "app"))
    guide = (ROOT / "docs/guides/run-logs.md").read_text()
    for code, name in re.findall(r"```\w+\n((?://|#) (\S+\.(?:js|py))\n.*?)```", guide, re.DOTALL):
        (folder / name).write_text(code)
    (folder / "package.json").write_text('{"type": "module"}')
    (folder / "node_modules").symlink_to(ROOT / "node_modules")
    return folder


def logged(server, run):
    """The first word and the step of each line, once the last has arrived. Python's SDK adds facts to a message."""
    output = subprocess.check_output([binary(), "logs", run, "-o", "json", "--address", server.address], text=True)
    lines = [(line["message"].split()[0], line["step"]) for line in map(json.loads, output.splitlines())]
    return lines if EXPECTED[-1] in lines else None


def register(port):
    with suppress(OSError):
        return request("PUT", "/api/inngest", address=f"127.0.0.1:{port}").status == 200 or None


@pytest.mark.parametrize("command", [["node", "app.js"], [sys.executable, "app.py"]], ids=["typescript", "python"])
def test_a_handler_stores_each_line_once_with_its_step(project, command):
    with started() as server:
        port, url = free_port(), f"http://{server.http_address}"
        env = {**os.environ, "PORT": str(port), "TEMPORAL_ADDRESS": server.address, "STEADFAST_URL": url, "INNGEST_DEV": url}
        with subprocess.Popen(command, cwd=project, env=env) as app:
            try:
                order = {"workflow_type": {"name": "Order"}, "task_queue": {"name": "shop"}, "request_id": "r"}
                server.client("StartWorkflowExecution", namespace="default", workflow_id="order-1", **order)
                assert eventually(lambda: logged(server, "order-1")) == EXPECTED

                eventually(lambda: register(port))
                request("POST", "/e/key", {"name": "paid", "data": {}}, address=server.http_address)
                runs = "/api/v1/namespaces/default/function-runs"
                [run] = eventually(lambda: request("GET", runs, address=server.http_address).json.get("runs") or None)
                assert eventually(lambda: logged(server, run["id"])) == EXPECTED
            finally:
                app.kill()
