"""A worker with Pydantic AI. Its arguments are the server, the task queue and the model's URL."""

import asyncio
import sys
from datetime import timedelta

from openai import AsyncOpenAI
from pydantic_ai import Agent
from pydantic_ai.durable_exec.temporal import (
    AgentEventStream,
    AgentPlugin,
    PydanticAIPlugin,
    TemporalDurability,
)
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider
from temporalio import workflow
from temporalio.client import Client
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

ADDRESS, QUEUE, URL = sys.argv[1:]


async def look_up(word: str) -> str:
    return word * 10


provider = OpenAIProvider(openai_client=AsyncOpenAI(base_url=URL, api_key="none", max_retries=0))
durability = TemporalDurability(event_stream_topic="events")
agent = Agent(OpenAIChatModel("mock", provider=provider), name="assistant", tools=[look_up], capabilities=[durability])


@workflow.defn
class Chat:
    @workflow.init
    def __init__(self, prompt: str, is_streamed: bool):
        self.events, self.may_end = AgentEventStream(drain_timeout=timedelta(milliseconds=1)), False

    @workflow.run
    async def run(self, prompt: str, is_streamed: bool) -> str:
        async with self.events:
            result = await agent.run(prompt)
            workflow.upsert_memo({"answered": True})
            await workflow.wait_condition(lambda: self.may_end)
        return result.output

    @workflow.signal
    def end(self):
        self.may_end = True


async def main():
    client = await Client.connect(ADDRESS, plugins=[PydanticAIPlugin()])
    # In debug mode, a busy machine does not look like a deadlock.
    options = {"workflow_runner": UnsandboxedWorkflowRunner(), "debug_mode": True}
    await Worker(client, task_queue=QUEUE, workflows=[Chat], plugins=[AgentPlugin(agent)], **options).run()


asyncio.run(main())
