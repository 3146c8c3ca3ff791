"""The point inside a workflow task at which a test can hold, fail or stall that task.

A checkpoint is a local activity, so the task stays open while it runs. Its result is an order to the worker's codec, which then
fails or stalls the task. The workflow's code has no part in this, and stays deterministic.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from client import until
from temporalio import activity
from temporalio.converter import PayloadCodec

# The seconds of work in a checkpoint. Messages that come in this time make the server refuse the close that follows.
WORK = 0.05


@dataclass
class Hold:
    """A task that waits at its checkpoint."""

    is_reached: bool = False
    released: asyncio.Event = field(default_factory=asyncio.Event)
    then: Callable | None = None

    async def reached(self):
        await until(lambda: self.is_reached)

    def release(self, then=None):
        """The worker awaits `then()` after the checkpoint, when it sends no more heartbeats for the task."""
        self.then = then
        self.released.set()


class Checkpoints(PayloadCodec):
    def __init__(self):
        self.run_ids = defaultdict(set)
        self._holds = defaultdict(list)
        self._orders = {}

    @asynccontextmanager
    async def next(self, workflow_id):
        """Holds the next task of this workflow that reaches a checkpoint, until the block ends."""
        hold = Hold()
        self._holds[workflow_id].append(hold)
        try:
            yield hold
        finally:
            hold.released.set()

    @activity.defn
    async def checkpoint(self) -> str:
        info = activity.info()
        self.run_ids[info.workflow_id].add(info.workflow_run_id)
        if not self._holds[info.workflow_id]:
            await asyncio.sleep(WORK)
            return ""
        hold = self._holds[info.workflow_id].pop(0)
        hold.is_reached = True
        await hold.released.wait()
        order = f"order {info.workflow_run_id} {id(hold)}"
        self._orders[f'"{order}"'.encode()] = hold.then
        return order

    async def encode(self, payloads):
        return list(payloads)

    async def decode(self, payloads):
        for payload in payloads:
            if then := self._orders.pop(payload.data, None):
                await then()
        return list(payloads)


async def fail():
    raise RuntimeError("the test fails this workflow task")
