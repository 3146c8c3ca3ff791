"""The rules of a workflow's own stream, with Python's Workflow Streams."""

import asyncio
import base64
import uuid
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta

import pytest
from client import eventually
from cold import await_cold, cold_flags, store_flags
from deadlines import responsive
from members import RepeatingClient
from own_server import Server
from readers import Reader, Site
from temporalio import activity, workflow
from temporalio.api.common.v1 import Payload
from temporalio.client import Client
from temporalio.common import RawValue, RetryPolicy
from temporalio.contrib.workflow_streams import (
    WorkflowStream,
    WorkflowStreamClient,
    WorkflowStreamState,
)
from temporalio.exceptions import ApplicationError
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

PUBLISH = "__temporal_workflow_stream_publish"


@dataclass
class Input:
    state: WorkflowStreamState | None = None


@workflow.defn
class Puppet:
    @workflow.init
    def __init__(self, given: Input):
        self.stream, self.ending = WorkflowStream(given.state), None

    @workflow.run
    async def run(self, given: Input):
        await workflow.wait_condition(lambda: self.ending)
        self.stream.topic("own").publish(self.ending)
        if self.ending == "continue":
            await self.stream.continue_as_new(lambda state: [Input(state)])
        if self.ending == "fail":
            raise ApplicationError("on purpose")

    @workflow.update
    def say(self, values: list, truncate: int):
        for value in values:
            self.stream.topic("own").publish(value)
        self.stream.truncate(truncate)

    @workflow.signal
    def end(self, how: str):
        self.ending = how


def item(value):
    payload = Payload(metadata={"encoding": b"json/plain"}, data=f'"{value}"'.encode())
    return {"topic": "sent", "data": base64.b64encode(payload.SerializeToString()).decode()}


class Run:
    def __init__(self, site, client):
        self.site, self.client, self.id = site, client, uuid.uuid4().hex
        self.handle = client.get_workflow_handle(self.id)

    async def start(self):
        retries = RetryPolicy(initial_interval=timedelta(milliseconds=1))
        options = {"id": self.id, "task_queue": self.id, "task_timeout": timedelta(minutes=2), "retry_policy": retries}
        await self.client.start_workflow(Puppet.run, Input(), **options)

    def worker(self):
        runner = UnsandboxedWorkflowRunner()
        return Worker(self.client, task_queue=self.id, workflows=[Puppet], workflow_runner=runner, debug_mode=True)

    async def publish(self, sequence, *values):
        await self.handle.signal(PUBLISH, {"items": [item(it) for it in values], "publisher_id": "p", "sequence": sequence})

    async def say(self, *values, truncate=0):
        # In a run's first task, an update overtakes the published signals.
        await self.handle.execute_update(Puppet.say, args=[[], 0])
        await self.handle.execute_update(Puppet.say, args=[values, truncate])

    async def end(self, how):
        run_id = (await self.handle.describe()).run_id
        await self.handle.signal(Puppet.end, how)
        closing = {"history_event_filter_type": "HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT", "wait_new_event": True}
        execution = {"workflow_id": self.id, "run_id": run_id}
        await asyncio.to_thread(self.site.call, "GetWorkflowExecutionHistory", execution=execution, **closing)

    async def read(self, **options):
        return await asyncio.to_thread(Reader(self.site, self.id, **options).to_end)

    @asynccontextmanager
    async def prompt_worker(self):
        """A block for reads of a closed run. The server gives a worker only 1.5 s to take its query, so one must poll and not stall."""
        await self.handle.query("__temporal_workflow_metadata")
        with responsive(*(RepeatingClient(node.address) for node in self.site.nodes), seconds=1.2):
            yield


@pytest.fixture
async def run(site):
    run = Run(site, await Client.connect(site.address))
    await run.start()
    return run


async def test_signals_need_no_worker_even_while_they_are_buffered(site, run):
    reader = Reader(site, run.id)
    await run.publish(1, "a", "b")
    site.call("PollWorkflowTaskQueue", task_queue={"name": run.id})
    await run.publish(1, "a", "b")
    await run.handle.signal(PUBLISH, "malformed")
    await run.handle.signal(PUBLISH, RawValue(Payload(metadata={"encoding": b"binary/encrypted"}, data=b"?")))
    await run.publish(2, "c")
    assert reader.until(lambda it: "c" in it.data).data == ["a", "b", "c"]
    await run.handle.terminate()
    assert reader.to_end().messages == [{"topic": "sent", "data": it} for it in "abc"]
    assert "encrypted" in reader.notices[-1] and "malformed" in reader.notices[-1]
    info = site.ask("DescribeStream", run.id)["info"]
    assert (info["closed"], info["messages"]) == (True, "3")
    assert len(site.ask("ListStreams", run.id)["streams"]) == 1


async def test_own_messages_come_when_a_worker_is_back(site, run):
    async with run.worker():
        await run.publish(1, "a")
        await run.say("own")
        await run.end("last")
    written, alone = site.written(run.id), await run.read()
    assert alone.data == ["a"] and "No worker" in alone.notices[-1]
    offset = site.entries(run.id)[-1]["offset"]
    async with run.worker():
        # The server asks for a worker again after a pause. The first answer with messages counts.
        rest = await asyncio.to_thread(eventually, lambda: Reader(site, run.id, last_id=offset).to_end().data, every=0.2)
    assert rest == ["own", "last"] and site.written(run.id) == written


async def test_each_offset_resumes_over_truncation_continue_as_new_a_retry_and_a_restart(site, run):
    async with run.worker():
        await run.publish(1, "a", "a")
        await run.say("own", truncate=1)
        await run.end("continue")
        await run.publish(1, "a", "a")
        await run.publish(2, "b")
        await run.say("more", truncate=4)
        await run.end("fail")
        await run.publish(3, "c")
        await run.say()
        await run.end("last")
        async with run.prompt_worker():
            reader = await run.read()
            entries = await asyncio.to_thread(site.entries, run.id)
        assert reader.data == ["a", "a", "own", "continue", "b", "more", "fail", "c", "last"]
        assert reader.marks == [{"producer": "workflow", "attempt": 2}]
    offsets = [entry["offset"] for entry in entries]
    assert offsets == sorted(set(offsets))
    site.restart()
    async with run.worker(), run.prompt_worker():
        rests = [await asyncio.to_thread(site.entries, run.id, offset) for offset in ["-1", *offsets]]
    assert rests == [entries[index:] for index in range(len(entries) + 1)]


async def test_more_messages_than_a_follower_keeps(run):
    sent, own = ([f"{prefix}{number}" for number in range(5000)] for prefix in "so")
    async with run.worker():
        await run.publish(1, *sent)
        await run.say(*own)
        await run.end("last")
        async with run.prompt_worker():
            reader = await run.read()
        assert reader.data == [*sent, *own, "last"], reader.notices


async def test_an_offset_that_is_not_of_the_stream_is_refused(site, run):
    async with run.worker():
        await run.publish(1, "a")
        await run.say()
    offset = site.entries(run.id)[-1]["offset"]
    assert site.get(run.id, offset=offset[:-8] + "999_0000").status == 400
    assert site.get("nobody", offset="-1").status == 404
    events = (await run.handle.fetch_history()).events
    task = next(it.event_id for it in events if it.HasField("workflow_task_completed_event_attributes"))
    site.call("ResetWorkflowExecution", workflow_execution={"workflow_id": run.id}, workflow_task_finish_event_id=task, request_id=run.id)
    refused = site.get(run.id, offset=offset)
    assert refused.status == 410 and "reset" in refused.text
    (entry,) = site.entries(run.id)
    await run.handle.terminate()
    await run.start()
    assert (entry["data"], site.get(run.id, offset=entry["offset"]).status, site.entries(run.id)) == ("a", 410, [])


@workflow.defn
class Answers:
    def __init__(self):
        self.stream = WorkflowStream()

    @workflow.run
    async def run(self):
        await workflow.execute_activity("answer", start_to_close_timeout=timedelta(hours=1))
        await workflow.wait_condition(lambda: False)


async def test_a_reset_keeps_the_messages_of_a_client_in_the_workers_process(site):
    client, id_, answers, interrupted = await Client.connect(site.address), uuid.uuid4().hex, ["yes", "no"], asyncio.Event()

    @activity.defn
    async def answer():
        async with WorkflowStreamClient.from_within_activity() as stream:
            stream.topic("chat").publish(answers.pop(0))
        await interrupted.wait()

    async def read_until(last):
        items = []
        async for it in WorkflowStreamClient.create(client, id_).subscribe(result_type=str):
            items.append(it.data)
            if it.data == last:
                break
        return items

    options = {"workflow_runner": UnsandboxedWorkflowRunner(), "debug_mode": True}
    async with Worker(client, task_queue=id_, workflows=[Answers], activities=[answer], **options):
        await client.start_workflow(Answers.run, id=id_, task_queue=id_, task_timeout=timedelta(minutes=2))
        await read_until("yes")
        async with WorkflowStreamClient.create(client, id_) as stream:
            stream.topic("chat").publish("really?")
        interrupted.set()
        site.call("ResetWorkflowExecution", workflow_execution={"workflow_id": id_}, workflow_task_finish_event_id=4, request_id=id_)
        assert await read_until("no") == ["yes", "really?", "no"]
        entries = await asyncio.to_thread(site.entries, id_)
        assert [it.get("data", "mark") for it in entries] == ["yes", "really?", "mark", "no"]


async def test_what_a_dropped_attempt_publishes_after_a_reset_has_the_marked_producer(site):
    client, id_, streams, done = await Client.connect(site.address), uuid.uuid4().hex, asyncio.Queue(), asyncio.Event()

    @activity.defn
    async def answer():
        streams.put_nowait(WorkflowStreamClient.from_within_activity())
        await done.wait()

    async def publish(stream, text):
        stream.topic("chat").publish(text)
        await stream.flush()

    options = {"workflow_runner": UnsandboxedWorkflowRunner(), "debug_mode": True}
    async with Worker(client, task_queue=id_, workflows=[Answers], activities=[answer], **options):
        await client.start_workflow(Answers.run, id=id_, task_queue=id_, task_timeout=timedelta(minutes=2))
        dropped = await streams.get()
        await publish(dropped, "yes")
        site.call("ResetWorkflowExecution", workflow_execution={"workflow_id": id_}, workflow_task_finish_event_id=4, request_id=id_)
        await publish(await streams.get(), "no")
        await publish(dropped, "in full")
        entries = await asyncio.to_thread(eventually, lambda: len(found := site.entries(id_)) == 4 and found)
        done.set()
    (mark,) = (it for it in entries if it.get("retry"))
    assert [it["data"] for it in entries if it["producer"] != mark["producer"]] == ["no"]


async def test_a_cold_run_with_chunks_is_read(tmp_path):
    store, values = tmp_path / "steadfast.db", [uuid.uuid4().hex * 1000 for _ in range(3)]
    server = Server("--headless", *store_flags(store), *cold_flags(tmp_path / "bucket"))
    try:
        run = Run(Site([server], None), await Client.connect(server.address))
        await run.start()
        for sequence, value in enumerate(values, 1):
            await run.publish(sequence, value)
        await run.handle.terminate()
        await_cold(store, 1)
        assert (await run.read()).data == values
    finally:
        server.kill()
