"""A client and a worker of Temporal's Python SDK, on one connection. `load.py` has the protocol."""

import asyncio
import os
import sys
from contextlib import suppress
from datetime import timedelta

from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.common import RetryPolicy, WorkflowIDReusePolicy
from temporalio.exceptions import WorkflowAlreadyStartedError
from temporalio.service import KeepAliveConfig, RPCError
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

# Only a timeout brings a task back that was lost on its way to the worker (docs/reference/cluster.md#tasks-lost-in-transit).
TIMEOUT = timedelta(seconds=3)


def report(line: str) -> None:
    """Makes one write, because threads of the SDK log to the same pipe."""
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


@activity.defn
async def work(number: int) -> None:
    report(f"ran {number} {activity.info().workflow_run_id} {activity.info().attempt}")


@workflow.defn
class Drill:
    @workflow.run
    async def run(self, number: int) -> None:
        retry = RetryPolicy(initial_interval=timedelta(milliseconds=100))
        await workflow.execute_activity(work, number, start_to_close_timeout=TIMEOUT, retry_policy=retry)


async def order(client: Client, number: int) -> None:
    """Repeats a call that the SDK gives up."""
    name, once, is_started = f"drill-{number}", WorkflowIDReusePolicy.REJECT_DUPLICATE, False
    while True:
        try:
            if not is_started:
                with suppress(WorkflowAlreadyStartedError):
                    await client.start_workflow(
                        Drill.run, number, id=name, task_queue="drill", task_timeout=TIMEOUT, id_reuse_policy=once
                    )
            is_started = True
            await client.get_workflow_handle(name).result()
            report(f"done {number}")
            return
        except RPCError as error:
            print(name, error, file=sys.stderr, flush=True)
            await asyncio.sleep(0.1)


async def main(address: str) -> None:
    client = await Client.connect(address, keep_alive_config=KeepAliveConfig(interval_millis=2000, timeout_millis=2000))
    worker = Worker(client, task_queue="drill", workflows=[Drill], activities=[work], workflow_runner=UnsandboxedWorkflowRunner())
    async with worker, asyncio.TaskGroup() as orders:
        while line := await asyncio.to_thread(sys.stdin.readline):
            orders.create_task(order(client, int(line)))
        # The worker would wait for servers that may be gone.
        os._exit(0)


asyncio.run(main(sys.argv[1]))
