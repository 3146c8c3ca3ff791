"""An activity, a job and a function write with a retry. The reader is there before the stream, and gets the end from the owner."""

import asyncio
import json
import uuid
from datetime import timedelta

import httpx
import pytest
from client import eventually
from streams import JSON, Program, Stream
from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.common import RetryPolicy
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

OPTIONS = {"start_to_close_timeout": timedelta(minutes=5), "retry_policy": RetryPolicy(initial_interval=timedelta(milliseconds=10))}
STORY = ["wrong", {"producer": "model", "attempt": 2}, "right", "answer"]


def story(events):
    """The messages and the marks, up to the end of the stream."""
    events, told = list(events), []
    for event in events:
        if event.name in ("data", "retry"):
            told += json.loads(event.data) if event.name == "data" else [json.loads(event.data)]
    assert json.loads(events[-1].data)["streamClosed"]
    return told


@activity.defn
async def answer(url: str) -> None:
    attempt = activity.info().attempt
    async with httpx.AsyncClient(headers={"content-type": JSON}, trust_env=False) as http:
        (await http.put(url)).raise_for_status()
        for sequence, word in enumerate(["wrong"] if attempt == 1 else ["right", "answer"]):
            producer = {"producer-id": "model", "producer-epoch": str(attempt), "producer-seq": str(sequence)}
            (await http.post(url, json=word, headers=producer)).raise_for_status()
    if attempt == 1:
        raise RuntimeError("overloaded")


@workflow.defn
class Chat:
    @workflow.run
    async def run(self, url: str) -> None:
        await workflow.execute_activity(answer, url, **OPTIONS)


@pytest.mark.parametrize("owner", ["workflows", "activities"])
async def test_an_activity_streams_with_a_retry(server, owner):
    client, name = await Client.connect(server.address), uuid.uuid4().hex
    stream = Stream(server, f"{owner}/{name}/answer")
    if owner == "workflows":
        await client.start_workflow(Chat.run, stream.url, id=name, task_queue=name)
    else:
        await client.start_activity(answer, stream.url, id=name, task_queue=name, **OPTIONS)
    events = stream.events()
    async with Worker(client, task_queue=name, workflows=[Chat], activities=[answer], workflow_runner=UnsandboxedWorkflowRunner()):
        assert await asyncio.to_thread(story, events) == STORY
    late = stream.post("late")
    assert (late.status, late.headers["stream-closed"]) == (409, "true")
    if owner == "workflows":
        server.client("DeleteWorkflowExecution", workflow_execution={"workflow_id": name})
    else:
        server.client("DeleteActivityExecution", activity_id=name)
    eventually(lambda: stream.request().status == 404)


@pytest.mark.parametrize("kind", ["job", "function"])
def test_a_job_and_a_function_stream_with_a_retry(server, kind):
    with Program("writers.js", kind, server.http_address) as writer:
        stream = Stream(server, writer.next())
        events = stream.events()
        writer.send("go")
        assert story(events) == STORY
        assert story(stream.events()) == STORY
