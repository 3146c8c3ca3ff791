"""Measures an agent that passes its whole conversation to each model call: storage, the server's CPU and memory, and a replay.

The agent runs on the Python SDK, with the default timeout of workflow tasks. When it has made its calls, its worker ends and the
server restarts. A new worker must then replay the run to make one more call.
"""

import argparse
import asyncio
import contextlib
import sqlite3
import sys
import tempfile
import time
from pathlib import Path

from long_agent import Agent, call_model, call_tool, expected, text
from own_server import Server
from temporalio.api.enums.v1 import TimeoutType
from temporalio.api.workflowservice.v1 import GetWorkflowExecutionHistoryReverseRequest
from temporalio.client import Client, WorkflowExecutionStatus, WorkflowHandle
from temporalio.runtime import LoggingConfig, Runtime, TelemetryConfig
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

QUEUE = "agents"
# The SDK would warn of each large input.
QUIET = Runtime(telemetry=TelemetryConfig(logging=LoggingConfig(filter="error")))


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench/long_run", description=__doc__)
    parser.add_argument("--calls", type=int, default=1000, help="of the model, each followed by one of a tool")
    parser.add_argument("--prompt", type=int, default=800_000, help="bytes of the conversation at its start")
    parser.add_argument("--result", type=int, default=5000, help="bytes that each tool adds")
    return parser.parse_args()


def start_server(file: Path, options: argparse.Namespace) -> Server:
    # The last input must fit, with some room for its JSON.
    input_max = max(2 << 20, (options.prompt + options.calls * options.result) * 11 // 10)
    return Server("--headless", "--db-filename", str(file), "--dynamic-config-value", f"limit.blobSize.error={input_max}")


def stop(server: Server) -> None:
    server.child.terminate()
    server.child.wait()


def usage(server: Server) -> str:
    # The clock that clock_getcpuclockid(3) gives on Linux.
    seconds = time.clock_gettime(~server.child.pid << 3 | 2)
    return f"{seconds:.1f} s of CPU, at most {server.megabytes()} MiB of memory"


def worker(client: Client) -> Worker:
    runner = UnsandboxedWorkflowRunner()
    return Worker(client, task_queue=QUEUE, workflows=[Agent], activities=[call_model, call_tool], workflow_runner=runner)


async def converse(server: Server, prompt: str, options: argparse.Namespace) -> None:
    client, began = await Client.connect(server.address, runtime=QUIET), time.monotonic()
    async with worker(client):
        handle = await client.start_workflow(Agent.run, args=[prompt, options.calls, options.result], id="agent", task_queue=QUEUE)
        while not await (run := await handle.describe()).memo():
            if run.status != WorkflowExecutionStatus.RUNNING:
                sys.exit(f"the run has ended after {run.history_length} events: {run.status}")
            await asyncio.sleep(1)
    print(f"calls:    {options.calls} in {time.monotonic() - began:.0f} s")
    print(f"history:  {run.history_length} events, {run.raw_info.history_size_bytes / 1e6:.0f} MB")
    print(f"server:   {usage(server)}")


def storage(file: Path) -> str:
    with contextlib.closing(sqlite3.connect(file)) as database:
        size, pages, free = (database.execute(f"PRAGMA {it}").fetchone()[0] for it in ("page_size", "page_count", "freelist_count"))
    return f"{size * (pages - free) / 1e6:.1f} MB in use, in a file of {size * pages / 1e6:.1f} MB"


async def timeouts(client: Client, handle: WorkflowHandle[Agent, int]) -> int:
    """How many of the last workflow tasks a worker has not ended in time."""
    request = GetWorkflowExecutionHistoryReverseRequest(namespace=client.namespace)
    request.execution.workflow_id = handle.id
    kinds = []
    for _ in range(3):
        page = await client.workflow_service.get_workflow_execution_history_reverse(request)
        kinds += [event.workflow_task_timed_out_event_attributes.timeout_type for event in page.history.events]
        request.next_page_token = page.next_page_token
        if not page.next_page_token:
            break
    return kinds.count(TimeoutType.TIMEOUT_TYPE_START_TO_CLOSE)


async def replay(server: Server, prompt: str, options: argparse.Namespace) -> None:
    client = await Client.connect(server.address, runtime=QUIET)
    handle = client.get_workflow_handle_for(Agent.run, "agent")
    async with worker(client):
        began = time.monotonic()
        await handle.signal(Agent.finish)
        result, took = await handle.result(), time.monotonic() - began
    if result != expected(prompt, options.calls, options.result):
        sys.exit("the new worker has another conversation than the first one")
    print(f"replay:   {took:.1f} s until the result, with {await timeouts(client, handle)} timeouts")
    print(f"server:   {usage(server)}, for its start and the replay")


async def main() -> None:
    options = arguments()
    prompt = text(0, options.prompt)
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "long_run.db"
        for part in (converse, replay):
            server = start_server(file, options)
            try:
                await part(server, prompt, options)
            finally:
                stop(server)
        print(f"storage:  {storage(file)}")


asyncio.run(main())
