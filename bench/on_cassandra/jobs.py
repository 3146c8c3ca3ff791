"""The CPU for a job that is added, taken and completed, while the finished jobs of its queue add up."""

import argparse
import json
import sys
import time
from typing import Any

from websockets.sync.client import ClientConnection, connect

from .stage import Stage, head, row

PARTS, BATCH = 10, 100
DATA = {"to": "ada@example.com", "subject": "Welcome", "body": "x" * 50}


class Queue:
    def __init__(self, connection: ClientConnection) -> None:
        self.connection, self.sent = connection, 0

    def call(self, operation: str, *arguments: dict[str, Any]) -> list[Any]:
        """Makes the calls in one frame, and returns their results in any order."""
        calls = [{"id": number, "queue": "bench", "op": operation, "args": own} for number, own in enumerate(arguments, self.sent + 1)]
        self.connection.send(json.dumps({"confirmed": self.sent, "calls": calls}))
        self.sent += len(calls)
        answers: list[Any] = []
        while len(answers) < len(calls):
            answers += json.loads(self.connection.recv(120))
        if errors := [answer["error"] for answer in answers if "error" in answer]:
            sys.exit(f"{operation} has failed: {errors[0]}")
        return [answer.get("result") for answer in answers]

    def finish(self, count: int, keep: int) -> None:
        self.call("addMany", {"jobs": [{"name": "send", "data": DATA, "keepCompleted": {"count": keep}}] * count})
        token = f"worker-{self.sent}"
        [taken] = self.call("take", {"token": token, "count": count})
        if len(taken["jobs"]) != count:
            sys.exit(f"{count} jobs wait, but a worker has got {len(taken['jobs'])}")
        self.call("complete", *({"id": job["id"], "token": token, "result": "sent"} for job in taken["jobs"]))


def measure(stage: Stage, options: argparse.Namespace) -> None:
    size = max(options.jobs // PARTS, 1)
    with stage.nodes() as [node], connect(f"ws://{node.http_address}/jobs/v1/default/connect?session=bench", proxy=None) as connection:
        queue, totals = Queue(connection), []
        head("finished jobs", "a second", "replicas, µs", "server, µs", "both, times the first", "times the least", "memory, MiB")
        for part in range(1, PARTS + 1):
            began, replicas, server = time.monotonic(), stage.replicas_cpu_ms(), node.cpu_ns()
            for done in range(0, size, BATCH):
                queue.finish(min(BATCH, size - done), options.keep)
            costs = [(stage.replicas_cpu_ms() - replicas) * 1000 / size, (node.cpu_ns() - server) / 1000 / size]
            totals.append(sum(costs))
            # The first part also pays for the JVM's compiler, which could hide a growth.
            ratios = [totals[-1] / totals[0], totals[-1] / min(totals)]
            row(part * size, round(size / (time.monotonic() - began)), *map(round, costs), *ratios, node.anonymous_mib())
