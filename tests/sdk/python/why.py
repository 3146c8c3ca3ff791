"""Asks the server why an execution is not progressing, and checks the answer."""

import asyncio
import subprocess
import sys
import time
from contextlib import asynccontextmanager
from pathlib import Path
from urllib.parse import quote

import http_api
import sdk
import stuck
from client import ADDRESS, PATIENCE
from temporalio.client import Client


def plain(text):
    """A text as a line. Times and durations are marks."""
    spans = text.get("spans", [])
    return "".join(span.get("text") or span.get("code") or "…" for span in spans)


def named(action):
    """The kind of an action, and the workflow that it is for if that is another one."""
    return f"{action.get('kind', '')} {action.get('execution', {}).get('workflowId', '')}".strip()


class Why:
    """An explanation. `text` has all of it, as a person reads it."""

    def __init__(self, answer):
        answer = answer.get("explanation", {})
        self.condition = answer.get("condition", "").removeprefix("CONDITION_")
        self.reason = answer.get("reason", "").removeprefix("REASON_")
        self.sentence = answer.get("summary", "")
        self.evidence = [plain(one["text"]) for one in answer.get("evidence", [])]
        steps = answer.get("nextSteps", [])
        self.steps = [plain(one["text"]) + " " + named(one.get("action", {})) for one in steps]
        lines = [f"{self.condition} {self.reason}: {self.sentence}"]
        lines += ["  - " + line for line in self.evidence] + ["  > " + line for line in self.steps]
        self.text = "\n".join(lines)

    def __str__(self):
        return self.text


async def ask(path, address=None):
    """`path` is that of an execution below its namespace."""
    path = quote(f"/api/v1/namespaces/default/{path}/why", safe="/")
    reply = await asyncio.to_thread(http_api.get, path, address=address)
    assert reply.status == 200, f"{path}: {reply.status} {reply.text}"
    return Why(reply.json)


async def until(path, condition, reason, *words, timeout=PATIENCE, never=(), address=None):
    """Asks until the answer has this condition, this reason and these words. No earlier answer may have a reason of
    `never`."""
    wanted = f"{condition} {reason}: "
    end = time.monotonic() + timeout
    while True:
        why = await ask(path, address)
        assert why.reason not in never, f"wrong for a moment:\n{why}"
        missing = [word for word in words if word not in why.text]
        if why.text.startswith(wanted) and not missing:
            print(why)
            return why
        assert time.monotonic() < end, f"expected {wanted}, with {missing}:\n{why}"
        await asyncio.sleep(0.1)


class Situation(sdk.Sdk):
    """A test's queue, with workers that the test can stop in each way."""

    def worker(self, *workflows, **options):
        """A worker of this process, for all workflows and activities unless some are named."""
        if not workflows and "activities" not in options:
            workflows, options["activities"] = stuck.WORKFLOWS, stuck.ACTIVITIES
        return super().worker(*workflows, **options)

    @asynccontextmanager
    async def process(self, runs="both", queue=None, identity="", address=ADDRESS):
        """A worker in its own process, which the test may kill."""
        queue = queue or self.queue
        identity = identity or f"{queue}-worker"
        program = [sys.executable, str(Path(__file__).parent / "stuck.py")]
        child = subprocess.Popen([*program, address, queue, runs, identity])
        try:
            yield child
        finally:
            child.kill()
            child.wait()

    async def begin(self, kind, *args, **options):
        """Starts a workflow by the name of its type, and returns its path."""
        return "workflows/" + (await self.start(kind, *args, **options)).id


async def situation(address=ADDRESS, **options):
    return Situation(await Client.connect(address, **options))
