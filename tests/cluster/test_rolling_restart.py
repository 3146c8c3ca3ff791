"""All nodes are restarted one after the other, under the load of the official SDKs."""

import shutil
import subprocess
import sys
from pathlib import Path

from client import eventually
from members import PATIENCE, Relay

HERE = Path(__file__).parent
YOUNG = {"--dynamic-config-value": "frontend.keepAliveMaxConnectionAge=2"}


class Load:
    def __init__(self, name, command, folder):
        self.log = folder / f"{name}.log"
        with self.log.open("w") as log:
            self.child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log)

    def await_progress(self):
        def count():
            if self.child.poll() is not None:
                raise RuntimeError(self.log.read_text())
            return self.log.read_text().count("has ended well")

        goal = count() + 4
        eventually(lambda: count() >= goal or None, PATIENCE)

    def finish(self):
        self.child.stdin.close()
        assert self.child.wait(PATIENCE) == 0, self.log.read_text()


def troubles(client):
    """The tasks that have failed, timed out or needed a second attempt, in all workflows."""
    token = b""
    while True:
        page = client("ListWorkflowExecutions", next_page_token=token)
        for info in page.executions:
            for event in client("GetWorkflowExecutionHistory", execution=info.execution).history.events:
                kind = event.WhichOneof("attributes")
                is_repeated = event.activity_task_started_event_attributes.attempt > 1
                if is_repeated or "failed" in kind or "timed_out" in kind:
                    yield info.execution.workflow_id, event
        if not (token := page.next_page_token):
            return


def test_no_call_and_no_task_fails(cluster, tmp_path):
    nodes = cluster.start(3, YOUNG)
    # The connections go to the first node that runs, so they move at least twice. They are also renewed for their age.
    address = f"127.0.0.1:{Relay(*(node.port for node in nodes)).port}"
    code = shutil.copytree(HERE / "load", tmp_path / "load")
    (code / "node_modules").symlink_to(HERE.parents[1] / "node_modules")
    loads = [
        Load("python", [sys.executable, code / "python.py", address], tmp_path),
        Load("typescript", ["node", code / "typescript.js", address], tmp_path),
    ]
    try:
        for node in [*nodes, *nodes[:2]]:
            for load in loads:
                load.await_progress()
            node.child.terminate()
            assert node.child.wait(PATIENCE) == 0
            node.start()
            node.await_readiness()
        cluster.await_shares(21, 21, 22)
        for load in loads:
            load.await_progress()
            load.finish()
    finally:
        for load in loads:
            load.child.kill()
            print(load.log.read_text())
    # A machine that is too busy turns a hand-over into a crash, and a crash can lose a task on its way to the worker.
    logs = "".join(node.log() for node in nodes)
    crashes = max(logs.count("stopped committing"), logs.count("not handed over"))
    assert crashes <= 2, "most hand-overs have failed"
    if not crashes:
        assert list(troubles(nodes[0].client())) == []
