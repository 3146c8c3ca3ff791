"""What the SDK tests share: a connection, and a worker for a test's workflows and activities."""

import uuid
from contextlib import asynccontextmanager
from datetime import timedelta

from client import ADDRESS, until
from history import event_name
from temporalio.client import Client
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

SECOND = timedelta(seconds=1)
# A timeout that must not fire during a test.
HOUR = timedelta(hours=1)
# Long enough for a busy machine. But a worker that ends can lose a task, and then a test waits for so long.
TASK_TIMEOUT = timedelta(seconds=60)


class Sdk:
    """A client with its own task queue, and ids that no other test uses."""

    def __init__(self, client):
        self.client = client
        self.queue = "sdk-" + uuid.uuid4().hex[:12]
        self.count = 0

    def id(self):
        self.count += 1
        return f"{self.queue}-{self.count}"

    @asynccontextmanager
    async def worker(self, *workflows, activities=(), **options):
        # The sandbox imports all modules again for each workflow class. This is slow and does not test the server.
        options.setdefault("workflow_runner", UnsandboxedWorkflowRunner())
        options.setdefault("graceful_shutdown_timeout", timedelta(seconds=0))
        # Otherwise the SDK fails a workflow task whose thread gets no CPU for 2 s.
        options.setdefault("debug_mode", True)
        # Otherwise only a short heartbeat timeout would make an activity hear of its cancellation soon.
        options.setdefault("max_heartbeat_throttle_interval", SECOND / 20)
        worker = Worker(
            self.client,
            task_queue=options.pop("queue", self.queue),
            workflows=workflows,
            activities=activities,
            **options,
        )
        async with worker:
            yield worker

    async def start(self, workflow, *args, **options):
        options.setdefault("id", self.id())
        options.setdefault("task_queue", self.queue)
        options.setdefault("task_timeout", TASK_TIMEOUT)
        return await self.client.start_workflow(workflow, args=args, **options)

    async def run(self, workflow, *args, **options):
        return await (await self.start(workflow, *args, **options)).result()


async def connect(namespace="default"):
    return Sdk(await Client.connect(ADDRESS, namespace=namespace))


async def event_names(handle):
    """The event types in a workflow's history, in their order."""
    return [event_name(event) async for event in handle.fetch_history_events()]


async def until_event(handle, *names):
    """Waits for an event of one of these types."""

    async def look():
        return set(names) & set(await event_names(handle))

    await until(look)
