import asyncio
import os

from temporalio import activity
from temporalio.testing import WorkflowEnvironment
from temporalio.worker import Worker
from workflows import Greet


def test_greet_says_hello_and_goodbye() -> None:
    said: list[str] = []

    @activity.defn(name="say")
    async def record(text: str) -> None:
        said.append(text)

    async def greet(name: str) -> str:
        # This server skips time, so the workflow's pause takes none.
        program = os.environ.get("STEADFAST_BINARY", "steadfast")
        async with (
            await WorkflowEnvironment.start_time_skipping(test_server_existing_path=program) as environment,
            Worker(environment.client, task_queue="test", workflows=[Greet], activities=[record]),
        ):
            return await environment.client.execute_workflow(Greet.run, name, id="test", task_queue="test")

    assert asyncio.run(greet("Grace")) == "Greeted Grace"
    assert said == ["Hello, Grace!", "Goodbye, Grace!"]
