"""A worker of the Python SDK that interprets the programs of ../changes.py. ../deploys.py lists its variables."""

import asyncio
import json
import os
from datetime import timedelta
from pathlib import Path

from temporalio import activity, workflow
from temporalio.api.common.v1 import Payload
from temporalio.client import Client
from temporalio.converter import (
    DataConverter,
    DefaultFailureConverter,
    DefaultFailureConverterWithEncodedAttributes,
    PayloadCodec,
)
from temporalio.exceptions import ApplicationError
from temporalio.worker import Worker

PROGRAMS = json.loads(Path(os.environ["PROGRAMS"]).read_text())
ENCODING, NONCE_BYTES = b"binary/reversed", 8


async def interpret(program):
    for operation in program:
        if operation["op"] == "return":
            return
        await perform(operation)


async def perform(operation):
    match operation:
        case {"op": "activity", "name": name, "size": size, "seconds": seconds}:
            await workflow.execute_activity(name, size, start_to_close_timeout=timedelta(seconds=seconds))
        case {"op": "local", "name": name, "size": size, "seconds": seconds}:
            await workflow.execute_local_activity(name, size, start_to_close_timeout=timedelta(seconds=seconds))
        case {"op": "parallel", "body": body}:
            await asyncio.gather(*map(perform, body))
        case {"op": "repeat", "body": body, "times": times}:
            await interpret(body * times)
        case {"op": "timer", "milliseconds": milliseconds}:
            await workflow.sleep(milliseconds / 1000)
        case {"op": "signal", "name": name}:
            arrived = asyncio.Event()
            workflow.set_signal_handler(name, arrived.set)
            await arrived.wait()
        case {"op": "receive", "name": name, "kind": kind}:
            await receive(name, {"text": str, "number": int}[kind])
        case {"op": "child", "name": name}:
            await workflow.execute_child_workflow(name)
        case {"op": "onUpdate", "name": name, "body": body}:

            async def handler():
                await interpret(body)

            workflow.set_update_handler(name, handler)
        case {"op": "patch", "name": name, "old": old, "body": body}:
            await interpret(body if workflow.patched(name) else old)
        case {"op": "deprecatePatch", "name": name}:
            workflow.deprecate_patch(name)
        case {"op": "log"}:
            workflow.logger.warning("the order goes on")
        case {"op": "bug"}:
            raise TypeError("the order has no address")
        case {"op": "fail"}:
            raise ApplicationError("the order is refused")
        case _:
            raise NotImplementedError(operation)


async def receive(name, kind):
    arrived = asyncio.Event()

    def handler(_: kind):
        arrived.set()

    workflow.set_signal_handler(name, handler)
    await arrived.wait()


class Program:
    @workflow.run
    async def run(self):
        await interpret(PROGRAMS[workflow.info().workflow_type])


def workflow_named(name):
    # Each type needs its own class. The sandbox cannot import a class that is made here.
    return workflow.defn(name=name, sandboxed=False)(type("Program", (), {"run": Program.run}))


def activity_named(name):
    @activity.defn(name=name)
    async def act(size):
        record(name)
        if name.startswith("hold"):
            raise ApplicationError("not yet")
        return "x" * size

    return act


def record(name):
    with open(os.environ["EFFECTS"], "a") as effects:
        effects.write(f"{name}\n")


class Codec(PayloadCodec):
    async def encode(self, payloads):
        return [Payload(metadata={"encoding": ENCODING}, data=os.urandom(NONCE_BYTES) + p.SerializeToString()[::-1]) for p in payloads]

    async def decode(self, payloads):
        return [Payload.FromString(p.data[NONCE_BYTES:][::-1]) if p.metadata.get("encoding") == ENCODING else p for p in payloads]


async def main():
    codec = os.environ.get("CODEC")
    failures = DefaultFailureConverterWithEncodedAttributes if codec == "failures" else DefaultFailureConverter
    converter = DataConverter(payload_codec=Codec() if codec else None, failure_converter_class=failures)
    client = await Client.connect(os.environ["TEMPORAL_ADDRESS"], namespace=os.environ["TEMPORAL_NAMESPACE"], data_converter=converter)
    await Worker(
        client,
        task_queue=os.environ["TASK_QUEUE"],
        workflows=[workflow_named(name) for name in PROGRAMS],
        activities=[activity_named(name) for name in ("reserve", "charge", "ship", "hold", "holdAgain")],
        workflow_failure_exception_types=[workflow.NondeterminismError] if os.environ.get("FAIL_ON_NONDETERMINISM") else [],
        # Otherwise a busy machine looks like a deadlock.
        debug_mode=True,
    ).run()


if __name__ == "__main__":
    asyncio.run(main())
