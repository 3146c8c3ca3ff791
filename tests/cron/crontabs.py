"""Crontabs, their runners, and what the server knows of their lines."""

import subprocess
import uuid

from client import PATIENCE, Client, eventually, seconds
from http_api import request
from own_server import binary
from own_service import own
from process import Process, kill_all

# Times that do not come during a test. `Cron.trigger` runs such a line.
RARELY = "0 0 29 2 *"
IN_STEP = "is in step with the server"


def steadfast(*arguments, **options):
    return subprocess.run([binary(), *map(str, arguments)], check=False, capture_output=True, text=True, timeout=PATIENCE, **options)


class Cron:
    """One namespace of a server, and a folder. As a context manager, it kills its runners at the end."""

    def __init__(self, server, folder, namespace="default"):
        self.server, self.folder, self.namespace = server, folder, namespace
        self.client = Client(server.address, namespace)
        self.flags = ["--address", server.address, "--namespace", namespace]
        self.runners = []

    @classmethod
    def in_new_namespace(cls, server, folder):
        name = f"n-{uuid.uuid4().hex[:12]}"
        server.client("RegisterNamespace", namespace=name, workflow_execution_retention_period=seconds(86400))
        return cls(server, folder, name)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        kill_all(self.runners)

    def write(self, text, name="crontab"):
        """Replaces a file in one step, and returns its path."""
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_name("draft")
        draft.write_text(text)
        return draft.replace(path)

    def start(self, path, *flags, wait=True, **process):
        """Starts `steadfast cron`, and waits until its lines have their schedules."""
        runner = Process([binary(), "cron", str(path), *self.flags, *flags], **process)
        self.runners.append(runner)
        if wait:
            runner.wait_until(lambda: IN_STEP in runner.log())
        return runner

    def cli(self, *arguments):
        return steadfast(*arguments, *self.flags)

    def rpc(self, name, key=None, **fields):
        """Calls a method of Steadfast's own service that reads. The call must succeed."""
        fields |= {f"key.{part}": value for part, value in (key or {}).items()}
        reply = own(name, address=self.server.http_address, namespace=self.namespace, **fields)
        assert reply.status == 200, reply.text
        return reply.json

    def job(self, queue, operation, **arguments):
        path = f"/jobs/v1/{self.namespace}/{queue}/{operation}"
        return request("POST", path, arguments, address=self.server.http_address).json

    def problems(self, reason):
        """The present problems with this reason, each as its sentence in plain text."""
        found = [it for it in self.rpc("ListProblems").get("problems", []) if it["reason"] == f"REASON_{reason}"]
        return ["".join(span.get("text", span.get("code", "")) for span in it["sentence"]["spans"]) for it in found]

    def crontabs(self):
        return {it["name"]: it for it in self.rpc("ListCrontabs", includesRunners="true").get("crontabs", [])}

    def errors(self):
        """What the server's records say is wrong with the files."""
        return " ".join(file.get("error", "") for it in self.crontabs().values() for file in it["files"]).strip()

    def ids(self):
        return sorted(entry.schedule_id for entry in self.client("ListSchedules", maximum_page_size=1000).schedules)

    def describe(self, schedule_id):
        """The `RecurringWork` of a schedule."""
        return self.rpc("DescribeRecurringWork", key={"kind": "RECURRING_KIND_SCHEDULE", "id": schedule_id})["work"]

    def trigger(self, schedule_id):
        self.client("PatchSchedule", schedule_id=schedule_id, patch={"trigger_immediately": {}}, request_id=uuid.uuid4().hex)

    def ended_runs(self, schedule_id):
        return [run for run in self.describe(schedule_id).get("runs", []) if run["outcome"] != "RUN_OUTCOME_OPEN"]

    def run(self, schedule_id):
        """Runs a line now, and returns its `RecurringRun` when that has ended."""
        before = len(self.ended_runs(schedule_id))
        self.trigger(schedule_id)
        eventually(lambda: len(self.ended_runs(schedule_id)) > before)
        return self.ended_runs(schedule_id)[0]

    def log(self, run):
        entries = self.job(run["jobQueue"], "logs", id=run["id"], limit=1000).get("lines", [])
        return [line for entry in entries for line in entry.split("\n")]
