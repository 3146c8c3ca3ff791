"""A worker with OpenAI Agents. Its arguments are the server, the task queue and the model's URL."""

import asyncio
import sys
from datetime import timedelta

from agents import (
    Agent,
    OpenAIProvider,
    Runner,
    function_tool,
    set_trace_processors,
    set_tracing_disabled,
)
from openai import AsyncOpenAI
from temporalio import workflow
from temporalio.client import Client
from temporalio.contrib.workflow_streams import WorkflowStream
from temporalio.openai_agents import ModelActivityParameters, OpenAIAgentsPlugin
from temporalio.worker import UnsandboxedWorkflowRunner, Worker


@function_tool
async def look_up(word: str) -> str:
    return word * 10


@workflow.defn
class Chat:
    @workflow.init
    def __init__(self, prompt: str, is_streamed: bool):
        self.stream, self.may_end = WorkflowStream(), False

    @workflow.run
    async def run(self, prompt: str, is_streamed: bool) -> str:
        agent = Agent(name="assistant", model="mock", tools=[look_up])
        messages = [{"role": "user", "content": [{"type": "input_text", "text": prompt}]}]
        if is_streamed:
            result = Runner.run_streamed(agent, messages)
            async for _ in result.stream_events():
                pass
        else:
            result = await Runner.run(agent, messages, max_turns=1000)
        workflow.upsert_memo({"answered": True})
        await workflow.wait_condition(lambda: self.may_end)
        return result.final_output

    @workflow.signal
    def end(self):
        self.may_end = True


async def main(address, queue, url):
    set_trace_processors([])
    set_tracing_disabled(True)
    provider = OpenAIProvider(openai_client=AsyncOpenAI(base_url=url, api_key="none", max_retries=0), use_responses=False)
    parameters = ModelActivityParameters(start_to_close_timeout=timedelta(minutes=2), streaming_topic="events")
    client = await Client.connect(address, plugins=[OpenAIAgentsPlugin(model_params=parameters, model_provider=provider)])
    options = {"workflow_runner": UnsandboxedWorkflowRunner(), "sticky_queue_schedule_to_start_timeout": timedelta(seconds=2)}
    # In debug mode, a busy machine does not look like a deadlock.
    await Worker(client, task_queue=queue, workflows=[Chat], debug_mode=True, **options).run()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
