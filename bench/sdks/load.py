"""Like load.js, for Temporal's Python SDK: `python load.py both ADDRESS [SETTING ...]`. Its workflows have one step."""

import asyncio
import json
import sys
import time

from temporalio import activity
from temporalio.client import Client
from temporalio.service import GrpcCompression
from temporalio.worker import PollerBehaviorAutoscaling, UnsandboxedWorkflowRunner, Worker

import workflows

LATE_SECONDS_MAX = 30
WORKER_OPTIONS = {
    "no-eager-activities": {"disable_eager_activity_execution": True},
    "no-cache": {"max_cached_workflows": 0},
    "no-sandbox": {"workflow_runner": UnsandboxedWorkflowRunner()},
    "autoscaling": {f"{kind}_task_poller_behavior": PollerBehaviorAutoscaling() for kind in ("workflow", "activity")},
}


class Load:
    def __init__(self, client: Client, settings: list[str]):
        self.client = client
        self.type = "local" if "local-activity" in settings else "remote"
        self.options = {"task_queue": "bench", "request_eager_start": "eager-start" in settings}
        self.started = self.steps = 0

    @activity.defn
    async def step(self, number: int) -> int:
        self.steps += 1
        return number + 1

    async def loop(self, end: float, latencies: list[float]) -> None:
        while (began := time.monotonic()) < end:
            number, self.started = self.started, self.started + 1
            result = await self.client.execute_workflow(self.type, number, id=f"w{number}", **self.options)
            assert result == number + 1, f"workflow {number} returned {result}"
            latencies.append((time.monotonic() - began) * 1000)


async def main(role: str, address: str, *settings: str) -> None:
    assert role == "both", "this program is caller and worker"
    compression = GrpcCompression.NONE if "no-gzip" in settings else GrpcCompression.GZIP
    client = await Client.connect(address, grpc_compression=compression)
    load = Load(client, list(settings))
    options = {name: value for setting in settings for name, value in WORKER_OPTIONS.get(setting, {}).items()}
    async with Worker(client, task_queue="bench", workflows=[workflows.Remote, workflows.Local], activities=[load.step], **options):
        while line := await asyncio.to_thread(sys.stdin.readline):
            _steps, in_flight, seconds = line.split()
            end, latencies = time.monotonic() + float(seconds), []
            loops = asyncio.gather(*(load.loop(end, latencies) for _ in range(int(in_flight))))
            await asyncio.wait_for(loops, float(seconds) + LATE_SECONDS_MAX)
            print(json.dumps({"latencies": latencies, "steps": load.steps}), flush=True)


asyncio.run(main(*sys.argv[1:]))
