"""Runs the commands of `steadfast` as a script would."""

import json
import re
import subprocess

from own_server import binary
from terminal import Terminal

HOSTILE = "\x1b[2J\x9b31m\u202e"
CODES = re.compile("[\x1b\x9b\u202e]")


class Shell:
    """A caller at a shell, in the caller's namespace."""

    def __init__(self, caller):
        self.caller = caller
        self.env = {"TEMPORAL_ADDRESS": caller.server.address, "TEMPORAL_NAMESPACE": caller.namespace, "TEMPORAL_API_KEY": caller.secret or ""}

    def run(self, *arguments, code=0, input=b"", **env):
        done = subprocess.run([binary(), *map(str, arguments)], env=self.env | env, input=input, capture_output=True, check=False)
        assert done.returncode == code, done
        return done.stdout.decode(), done.stderr.decode()

    def text(self, *arguments, **more):
        return self.run(*arguments, **more)[0]

    def json(self, *arguments, **more):
        return json.loads(self.text(*arguments, "-o", "json", **more))

    def error(self, *arguments, **more):
        return self.run(*arguments, code=1, **more)[1]

    def ids(self, *arguments, **more):
        return sorted(it["id"] for it in self.json(*arguments, **more))

    def terminal(self, *arguments, **more):
        return Terminal(*arguments, env=self.env, **more)

    def jobs(self, queue, operation, **body):
        reply = self.caller.http("POST", f"/jobs/v1/{self.caller.namespace}/{queue}/{operation}", body)
        assert reply.status == 200, reply.text
        return reply.json

    def fail(self, queue, errors):
        """Adds a job for each error, and lets it fail."""
        self.jobs(queue, "addMany", jobs=[{"name": "welcome", "data": {"to": f"Müller-{n}"}} for n in range(len(errors))])
        for job, error in zip(self.jobs(queue, "take", token="t", count=len(errors))["jobs"], errors, strict=True):
            self.jobs(queue, "fail", id=job["id"], error=error)

    def fill(self, queue, thousands, **job):
        for _ in range(thousands):
            self.jobs(queue, "addMany", jobs=[{"name": "filler", **job}] * 1000)

    def counts(self, queue):
        [found] = [it for it in self.json("job", "queues") if it["name"] == queue]
        return {state: found[state] for state in ("waiting", "delayed", "completed", "failed") if found[state]}

    def audited(self):
        return [entry["action"] for entry in self.json("audit", "-n", self.caller.namespace, "--outcome", "done")]
