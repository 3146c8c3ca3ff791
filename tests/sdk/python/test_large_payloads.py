"""Long agents and large results. These tests are only for Steadfast: they need its settings, and the reference counts whole events."""

import json
import subprocess
import urllib.request
from contextlib import ExitStack

import pytest
import sdk
import why
from client import Client as RawClient
from deadlines import responsive
from long_agent import HOUR, Agent, call_model, call_tool, checksum, expected, text
from members import Cluster
from own_server import Server, binary, free_port, started
from postgres import Postgres
from temporalio import workflow
from temporalio.client import Client
from temporalio.service import GrpcCompression, RPCError
from temporalio.worker import Replayer, UnsandboxedWorkflowRunner

pytestmark = pytest.mark.own_server
ACTIVITIES = [call_model, call_tool]
# Its inputs have 9 MB.
AGENT = text(0, 400_000), 20, 5000
SMALL_HISTORIES = "limit.historySize.error=4000000"
LARGE_BLOBS = f"limit.blobSize.error={32 << 20}"
LARGE = 20_000_000


@workflow.defn
class LargeResult:
    @workflow.run
    async def run(self, size: int) -> tuple[int, str]:
        result = await workflow.execute_activity(call_tool, args=[1, size], start_to_close_timeout=HOUR)
        return await workflow.execute_activity(call_model, [result], start_to_close_timeout=HOUR), result


@workflow.defn
class Waits:
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: False)


async def connect(server):
    # A debug build needs seconds for each 20 MB of gzip.
    return sdk.Sdk(await Client.connect(server.address, grpc_compression=GrpcCompression.NONE))


async def waiting_agent(s):
    handle = await s.start(Agent.run, *AGENT)

    async def waits():
        return await (await handle.describe()).memo()

    await sdk.until(waits)
    return handle


async def evict_all(s):
    """Fills a cache of two workflows."""
    for _ in range(2):
        await sdk.until_event(await s.start(Waits.run), "WorkflowTaskCompleted")


@pytest.fixture
def small():
    with started([SMALL_HISTORIES]) as server:
        yield server


@pytest.fixture
def three_nodes(tmp_path):
    postgres = Postgres()
    cluster = Cluster(postgres, tmp_path)
    with ExitStack() as stack:
        stack.callback(postgres.stop)
        stack.callback(cluster.end)
        yield cluster


async def test_a_new_worker_and_a_replayer_replay_a_long_agent(small):
    s = await connect(small)
    async with s.worker(Agent, activities=ACTIVITIES):
        handle = await waiting_agent(s)
    async with s.worker(Agent, activities=ACTIVITIES):
        assert await handle.query(Agent.calls_made) == 20
        await handle.signal(Agent.finish)
        assert await handle.result() == expected(*AGENT)
    history = await handle.fetch_history()
    inputs = [event.activity_task_scheduled_event_attributes.input.payloads for event in history.events]
    assert checksum(json.loads([it for it in inputs if it][-1][0].data)) == expected(*AGENT)
    await Replayer(workflows=[Agent], workflow_runner=UnsandboxedWorkflowRunner(), debug_mode=True).replay_workflow(history)


async def after_evictions(server):
    s = await connect(server)
    async with s.worker(Agent, Waits, activities=ACTIVITIES, max_cached_workflows=2):
        handle = await waiting_agent(s)
        await evict_all(s)
        # The worker must ask for the history within 3 s after it has got the task.
        with responsive(RawClient(server.address), seconds=1.5):
            await handle.signal(Agent.finish)
            assert await handle.result() == expected(*AGENT)
        failures = [e.workflow_task_failed_event_attributes.failure.message async for e in handle.fetch_history_events()]
        assert ["brings a lean history" in message for message in failures if message] == [True]

        handle = await waiting_agent(s)
        await evict_all(s)
        assert await handle.query(Agent.calls_made) == 20


async def test_a_worker_that_has_evicted_a_long_agent_gets_a_lean_history(small):
    await after_evictions(small)


@pytest.mark.needs("postgres")
async def test_the_same_through_any_of_three_nodes(three_nodes):
    nodes = three_nodes.start(3, {"--dynamic-config-value": SMALL_HISTORIES})
    for node in nodes[:2]:
        await after_evictions(node)


async def large_result(s, reader):
    async with s.worker(LargeResult, activities=ACTIVITIES):
        handle = await s.start(LargeResult.run, LARGE)
        answer, result = await reader.client.get_workflow_handle(handle.id).result()
    assert len(result) == LARGE and answer == checksum([result]) == checksum([text(1, LARGE)])
    return handle


def assert_shown(server, ui_port, handle):
    command = [binary(), "why", handle.id, "--address", server.address]
    assert b"Completed" in subprocess.run(command, capture_output=True, check=True).stdout
    page = f"http://127.0.0.1:{ui_port}/namespaces/default/workflows/{handle.id}/{handle.result_run_id}"
    with urllib.request.urlopen(page) as answer:
        html = answer.read().decode()
    assert len(html) < 300_000 and "call_tool" in html and "call_model" in html
    with urllib.request.urlopen(f"{page}/data?event=11&field=input&index=all") as answer:
        assert checksum(json.load(answer)) == checksum([text(1, LARGE)])


async def test_a_result_of_20_megabytes_needs_one_setting(tmp_path):
    port = free_port()
    server = Server("--db-filename", str(tmp_path / "large.db"), "--ui-port", str(port), "--dynamic-config-value", LARGE_BLOBS)
    with ExitStack() as stack:
        stack.callback(server.kill)
        s = await connect(server)
        handle = await large_result(s, s)
        assert "WorkflowTaskFailed" not in await sdk.event_names(handle)

        assert_shown(server, port, handle)


@pytest.mark.needs("postgres")
async def test_a_result_of_20_megabytes_passes_between_nodes(three_nodes):
    nodes = three_nodes.start(3, {"--dynamic-config-value": LARGE_BLOBS})
    # The run has one owner, so its worker's reports or its result are forwarded.
    await large_result(await connect(nodes[0]), await connect(nodes[1]))


async def test_without_the_setting_errors_and_why_name_it(small):
    s = await connect(small)
    for size in [3_000_000, 5_000_000]:
        with pytest.raises(RPCError, match=r"setting limit\.blobSize\.error allows payloads of 2\.1 MB"):
            await s.start(Agent.run, "x" * size, 1, 1)
    at = {"address": small.http_address}
    async with s.worker(Agent, LargeResult, activities=ACTIVITIES):
        result = await s.start(LargeResult.run, 3_000_000)
        await why.until(f"workflows/{result.id}", "RETRYING", "ACTIVITY_FAILS", "limit.blobSize.error", **at)
        grown = await s.start(Agent.run, "x" * 1_500_000, 2, 1_000_000)
        await why.until(f"workflows/{grown.id}", "RETRYING", "WORKFLOW_CODE_FAILS", "limit.blobSize.error", **at)
