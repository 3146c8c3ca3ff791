"""A workflow that sleeps. As a program, it is a user's test: it finds the server with one line, and skips a year."""

import asyncio
import os

from temporalio import workflow
from temporalio.testing import WorkflowEnvironment
from temporalio.worker import Worker


@workflow.defn(sandboxed=False)
class Sleeper:
    @workflow.run
    async def run(self, seconds: float) -> str:
        await asyncio.sleep(seconds)
        return "rested"


async def nap(client, seconds):
    async with Worker(client, task_queue="naps", workflows=[Sleeper]):
        return await client.execute_workflow(Sleeper.run, seconds, id="nap", task_queue="naps")


async def main():
    import steadfast_server

    async with await WorkflowEnvironment.start_time_skipping(test_server_existing_path=steadfast_server.binary_path()) as env:
        print(await nap(env.client, seconds=365.0 * 24 * 3600), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
    # On a busy machine, the SDK's native threads can crash the interpreter while it shuts down.
    os._exit(0)
