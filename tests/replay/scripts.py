"""Workers of the Python SDK that a test writes itself. Their code differs by the variable NEW."""

import os
import sys
import uuid

from client import TASK_TIMEOUT, eventually, payloads
from deploys import TASK_QUEUE, Run, Worker

FRAME = """
import asyncio, os
from collections.abc import Sequence
from dataclasses import make_dataclass
from datetime import timedelta
from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.common import RawValue
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

IS_NEW = "NEW" in os.environ
ACTIVITIES = []

class Base:
    is_finished = False

    @workflow.signal
    def finish(self):
        self.is_finished = True

    async def end(self):
        await workflow.wait_condition(lambda: self.is_finished)

def effect(name):
    with open(os.environ["EFFECTS"], "a") as effects:
        print(name, file=effects)

async def connect():
    return await Client.connect(os.environ["TEMPORAL_ADDRESS"])

async def beside(client):
    return []

CODE

async def main():
    client = await connect()
    others = await beside(client)
    options = {"workflow_runner": UnsandboxedWorkflowRunner(), "debug_mode": True}
    worker = Worker(client, task_queue="orders", workflows=Base.__subclasses__(), activities=ACTIVITIES, **options)
    await asyncio.gather(*[it.run() for it in [worker, *others]])

asyncio.run(main())
"""


def python_workers(deploy, code):
    """The old worker and the new one. Each class of `code` that extends `Base` is a workflow."""
    file = deploy.folder / "worker.py"
    file.write_text(FRAME.replace("CODE", code))
    return both(deploy, sys.executable, file)


def both(deploy, *command):
    command = tuple(map(os.fspath, command))
    return Worker(command, deploy.old.env), Worker(command, deploy.old.env | {"NEW": "1"})


def begin(client, name, **signals):
    """Starts the workflow whose id and type are `name`, sends it these signals with their inputs, and waits for its tasks."""
    fields = {"workflow_type": {"name": name}, "task_queue": {"name": TASK_QUEUE}, "workflow_task_timeout": TASK_TIMEOUT}
    client("StartWorkflowExecution", workflow_id=name, request_id=str(uuid.uuid4()), **fields)
    run = Run(client, name)
    for signal, value in signals.items():
        client("SignalWorkflowExecution", workflow_execution=run.execution, signal_name=signal, input=payloads(value))
    eventually(lambda: not client("DescribeWorkflowExecution", execution=run.execution).HasField("pending_workflow_task"))
    return run


def summaries(report):
    return [finding["summary"] for finding in report["findings"]]
