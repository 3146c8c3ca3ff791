"""A flood leaves a server within its memory limit. tests/guest has a kernel that enforces one, but is too slow for these loads."""

import asyncio
import json
import re
import secrets
from collections import Counter
from contextlib import asynccontextmanager
from pathlib import Path
from urllib.request import urlopen

import grpc
import pytest
from client import PATIENCE, eventually
from own_server import Server
from temporalio.api.workflowservice.v1 import (
    StartWorkflowExecutionRequest,
    WorkflowServiceStub,
)

pytestmark = [pytest.mark.asyncio, pytest.mark.nightly]

# The rest of the 256 MiB is for the program's code and the kernel's buffers.
ANONYMOUS_MAX_MIB = 200
RUNS = 250


@pytest.fixture
def server(tmp_path):
    with Server("--headless", "--db-filename", tmp_path / "db", "--memory-limit", "256Mi") as server:
        yield server


async def flood(server, calls):
    """Makes all calls at once, checks the memory meanwhile, and counts their results."""
    results, peak = asyncio.gather(*calls), 0
    while not results.done():
        status = Path(f"/proc/{server.child.pid}/status").read_text()
        peak = max(peak, int(re.search(r"RssAnon:\s+(\d+)", status)[1]) >> 10)
        await asyncio.wait([results], timeout=0.02)
    counts = Counter(results.result())
    print(f"{peak} MiB, {counts}")
    assert peak < ANONYMOUS_MAX_MIB
    return counts


async def post(server, path, body):
    reader, writer = await asyncio.open_connection(*server.http_address.split(":"))
    writer.write(f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    try:
        return int((await reader.readuntil(b"\n")).split()[1])
    except (ConnectionError, asyncio.IncompleteReadError):
        return "closed"
    finally:
        writer.close()


@pytest.mark.parametrize("path", ["/jobs/v1/default/q/add", "/e/key"])
@pytest.mark.parametrize("size", [50_000, 500_000])
async def test_a_thousand_connections_add_work(server, path, size):
    body = json.dumps({"name": "n", "data": {"text": secrets.token_hex(size // 2)}})
    counts = await flood(server, [post(server, path, body) for _ in range(1000)])
    assert counts[200] and set(counts) <= {200, 429, 503, "closed"}
    assert await post(server, path, body) == 200


@pytest.mark.parametrize(("clients", "starts", "size"), [(10, 10_000, 1000), (100, 5000, 50_000), (10, 1000, 500_000), (1000, 1000, 500_000)])
async def test_many_clients_start_workflows(server, clients, starts, size):
    channels = [grpc.aio.insecure_channel(server.address, [("grpc.use_local_subchannel_pool", 1)]) for _ in range(clients)]
    stubs = [WorkflowServiceStub(channel) for channel in channels]
    fields = {"namespace": "default", "workflow_type": {"name": "t"}, "task_queue": {"name": "q"}}
    payloads = {"payloads": [{"data": secrets.token_bytes(size)}]}

    async def start(number):
        request = StartWorkflowExecutionRequest(workflow_id=str(number), request_id=str(number), input=payloads, **fields)
        return (await stubs[number % clients].StartWorkflowExecution(request, timeout=PATIENCE, wait_for_ready=True).code()).name

    counts = await flood(server, map(start, range(starts)))
    assert counts["OK"] and set(counts) <= {"OK", "RESOURCE_EXHAUSTED", "UNAVAILABLE"}
    assert await start(starts) == "OK"


@asynccontextmanager
async def function_of(server, answer):
    """Registers a function for the event `n`, which the event `stop` cancels. `answer` gets the writer of each call."""

    async def app(reader, writer):
        head = await reader.readuntil(b"\r\n\r\n")
        await reader.readexactly(int(re.search(rb"content-length: (\d+)", head)[1]))
        await answer(writer)

    listener = await asyncio.start_server(app, "127.0.0.1", backlog=RUNS)
    url = f"http://127.0.0.1:{listener.sockets[0].getsockname()[1]}/"
    function = {"id": "a-f", "triggers": [{"event": "n"}], "cancel": [{"event": "stop"}], "steps": {"step": {"runtime": {"url": url}}}}
    assert await post(server, "/fn/register", json.dumps({"appName": "a", "url": url, "functions": [function]})) == 200
    yield
    listener.close()
    listener.close_clients()


async def send_large_events(server):
    event = json.dumps({"name": "n", "data": {"text": secrets.token_hex(250_000)}})
    for _ in range(RUNS):
        assert await post(server, "/e/key", event) == 200


async def test_a_slow_function_gets_large_events(server):
    all_sent, calls = asyncio.Event(), asyncio.Queue()

    async def answer(writer):
        await all_sent.wait()
        writer.write(b"HTTP/1.1 200 OK\r\nx-inngest-sdk: test\r\nconnection: close\r\ncontent-length: 1\r\n\r\n1")
        writer.close()
        calls.put_nowait(None)

    async def send_and_await_calls():
        await send_large_events(server)
        all_sent.set()
        for _ in range(RUNS):
            await calls.get()

    async with function_of(server, answer):
        await flood(server, [send_and_await_calls()])


async def test_an_event_cancels_a_backlog_of_runs_with_large_events(server):
    unanswered = asyncio.Queue()

    def count_canceled():
        url = f"http://{server.http_address}/api/v1/namespaces/default/function-runs?status=FUNCTION_RUN_STATUS_CANCELED&pageSize={RUNS}"
        with urlopen(url, timeout=PATIENCE) as response:
            return len(json.load(response).get("runs", []))

    async def send_and_cancel():
        await send_large_events(server)
        assert await post(server, "/e/key", json.dumps({"name": "stop", "data": {}})) == 200
        await asyncio.to_thread(eventually, lambda: count_canceled() == RUNS, 2 * PATIENCE, every=1)

    async with function_of(server, unanswered.put):
        await flood(server, [send_and_cancel()])
