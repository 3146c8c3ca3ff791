"""Workflows that add jobs while a test kills servers."""

import asyncio
from datetime import timedelta

from job_load import bullmq_worker
from temporalio import workflow
from temporalio.client import Client
from temporalio.common import RetryPolicy
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

QUEUE = "of-workflows"


@workflow.defn
class AddsJobs:
    """Adds a job for every `step`th number, until it is told to stop. Returns these numbers."""

    def __init__(self):
        self.numbers, self.goes_on = [], True

    @workflow.signal
    def stop(self):
        self.goes_on = False

    @workflow.query
    def count(self) -> int:
        return len(self.numbers)

    @workflow.run
    async def run(self, number: int, step: int) -> list[int]:
        once = {"start_to_close_timeout": timedelta(hours=1), "retry_policy": RetryPolicy(maximum_attempts=1)}
        while self.goes_on:
            assert await workflow.execute_activity("double", number, task_queue=f"jobs://{QUEUE}", **once) == 2 * number
            self.numbers.append(number)
            number += step
        return self.numbers


async def each_job_runs_once(server, *faults):
    """Calls each fault after some progress. `server` has the addresses, which must serve again after a fault."""
    client = await Client.connect(server.address)
    options = {"workflow_runner": UnsandboxedWorkflowRunner(), "debug_mode": True, "workflow_failure_exception_types": [Exception]}
    async with Worker(client, task_queue=QUEUE, workflows=[AddsJobs], **options):
        with bullmq_worker(server.http_address, QUEUE) as ran:
            start = lambda first: client.start_workflow(AddsJobs.run, args=[first, 6], id=f"jobs-{first}", task_queue=QUEUE)
            handles = [await start(first) for first in range(6)]
            for fault in faults:
                before = await handles[0].query(AddsJobs.count)
                while await handles[0].query(AddsJobs.count) < before + 2:
                    await asyncio.sleep(0.05)
                await asyncio.to_thread(fault)
            await asyncio.gather(*(handle.signal(AddsJobs.stop) for handle in handles))
            numbers = [number for handle in handles for number in await handle.result()]
    assert sorted(ran) == sorted(numbers)
