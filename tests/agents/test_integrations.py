"""OpenAI Agents, Pydantic AI and the AI SDK, unmodified."""

import asyncio
import base64
import json
import os
import subprocess
import sys
import uuid
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path

import pytest
from client import PATIENCE, eventually
from model import HALF, TOKENS, Model
from readers import HISTORY_MAX, Reader
from temporalio.client import Client
from temporalio.contrib.workflow_streams import WorkflowStreamClient

HERE = Path(__file__).parent
# The worker of each, and the field and the value of the event with which each attempt of a model call begins.
INTEGRATIONS = {
    "openai_agents": ([sys.executable, "with_openai_agents.py"], "type", "response.created"),
    "pydantic_ai": ([sys.executable, "with_pydantic_ai.py"], "event_kind", "part_start"),
    "ai_sdk": (["node", "with_ai_sdk.js"], "type", "stream-start"),
}


@contextmanager
def running(command, **options):
    # The integrations take seconds to import without their compiled files.
    environment = os.environ | {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPATH": "", "OPENAI_AGENTS_DISABLE_TRACING": "1"}
    with subprocess.Popen(command, cwd=HERE, env=environment, **options) as process:
        try:
            yield process
        finally:
            process.kill()


async def start(site, prompt, is_streamed):
    client, name = await Client.connect(site.address), uuid.uuid4().hex
    options = {"id": name, "task_queue": name, "task_timeout": timedelta(minutes=2)}
    return client, await client.start_workflow("Chat", args=[prompt, is_streamed], **options)


def await_answer(site, workflow_id):
    def check():
        described = site.call("DescribeWorkflowExecution", execution={"workflow_id": workflow_id})
        info = described.workflow_execution_info
        return "answered" in info.memo.fields and not described.HasField("pending_workflow_task")

    eventually(check, 2 * PATIENCE, every=0.2)


def events(messages):
    """The AI SDK publishes its JSON as bytes."""
    return [json.loads(base64.b64decode(it["data"])) if "encoding" in it else it["data"] for it in messages]


def is_own(event):
    """Whether the workflow's code publishes it."""
    return event.get("event_kind") in ("function_tool_call", "function_tool_result", "agent_run_result")


async def subscribed(client, workflow_id):
    """What the library's own subscriber gets."""
    stream, found = WorkflowStreamClient.create(client, workflow_id), []
    count = await stream.get_offset()
    async for item in stream.subscribe():
        found.append(json.loads(item.data) if isinstance(item.data, bytes) else item.data)
        if len(found) == count:
            return found


@pytest.mark.parametrize("name", INTEGRATIONS)
async def test_readers_get_what_the_subscriber_of_the_library_gets(site, name):
    (command, field, first), model = INTEGRATIONS[name], Model(tool_calls=1)
    client, chat = await start(site, "Hello", True)
    readers = [Reader(site, chat.id, is_restless=number % 3 == 0) for number in range(15)]
    with running([*command, site.address, chat.id, model.url]):
        for reader in readers:
            reader.until(lambda it: TOKENS[HALF - 1] in json.dumps(events(it.messages)))
        model.go_on.set()
        await_answer(site, chat.id)
        written = site.written(chat.id)
        assert all(site.entries(chat.id) for _ in readers) and site.written(chat.id) == written
        history = (await chat.fetch_history()).to_json()
        assert "UPDATE" not in history and "__temporal_workflow_stream_poll" not in history

        expected = await subscribed(client, chat.id)
        await chat.signal("end")
        assert await chat.result() == "".join(TOKENS)
        for reader in readers:
            # On a busy machine, what the workflow's code publishes may come late.
            assert sorted(events(reader.to_end().messages), key=is_own) == sorted(expected, key=is_own)
        assert events(Reader(site, chat.id).to_end().messages) == expected
    # The tool call, the attempt that broke off, and its retry.
    assert [it[field] for it in expected].count(first) == 3
    producers = {entry["producer"] for entry in site.entries(chat.id)}
    assert len(producers - {"workflow"}) == 3

    if name == "openai_agents":
        port, path = site.port(), site.token_path(chat.id)
        with running(["node", "browser.js", f"http://{port}{path}"], stdout=subprocess.PIPE) as browser:
            assert events(json.loads(browser.communicate(timeout=PATIENCE)[0])) == expected


async def test_a_long_conversation_passes_the_limit_and_is_replayed(site):
    """With this share of the limit, a history that has each input in full ends after 54 model calls."""
    model, prompt = Model(tool_calls=64), base64.b64encode(os.urandom(HISTORY_MAX // 54 * 3 // 4)).decode()
    _, chat = await start(site, prompt, False)
    worker = [*INTEGRATIONS["openai_agents"][0], site.address, chat.id, model.url]
    with running(worker):
        await asyncio.to_thread(await_answer, site, chat.id)
    assert (await chat.describe()).raw_info.history_size_bytes > HISTORY_MAX
    with running(worker):
        await chat.signal("end")
        assert await chat.result() == "".join(TOKENS)
    assert model.calls == 65
