"""A workflow whose result shows what its worker remembers, for tests in which the database loses commits."""

import asyncio
from datetime import timedelta

from client import PATIENCE
from temporalio import workflow
from temporalio.worker import UnsandboxedWorkflowRunner, Worker


@workflow.defn
class Basket:
    def __init__(self):
        self.items = []

    @workflow.run
    async def run(self):
        await workflow.wait_condition(lambda: "last" in self.items)
        return self.items

    @workflow.signal
    def add(self, item):
        self.items.append(item)


def worker(client):
    return Worker(
        client,
        task_queue="q",
        workflows=[Basket],
        workflow_runner=UnsandboxedWorkflowRunner(),
        # A busy machine is no deadlock.
        debug_mode=True,
        sticky_queue_schedule_to_start_timeout=timedelta(seconds=2),
    )


async def add(basket, *items):
    """Each item has reached the worker before the next one is sent."""
    async with asyncio.timeout(PATIENCE):
        for item in items:
            await basket.signal(Basket.add, item)
            while (await basket.describe()).raw_description.HasField("pending_workflow_task"):
                await asyncio.sleep(0.05)


async def start(client, id="basket"):
    basket = await client.start_workflow(Basket.run, id=id, task_queue="q")
    await add(basket, "kept")
    return basket


async def finish(basket):
    await add(basket, "new", "last")
    return await basket.result()
