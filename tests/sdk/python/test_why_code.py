"""Why something is stuck: the workflow's code fails, blocks, or does not fit."""

import asyncio

import pytest
import sdk
import stuck
from temporalio import workflow
from temporalio.api.common.v1 import Payload
from temporalio.converter import (
    DataConverter,
    DefaultFailureConverterWithEncodedAttributes,
    PayloadCodec,
)
from why import ask, situation, until
from windows import Window

pytestmark = [pytest.mark.asyncio, pytest.mark.ours]
SHORT = {"task_timeout": stuck.timedelta(seconds=1)}


async def test_an_unknown_workflow_type():
    s = await situation()
    async with s.worker():
        path = await s.begin("OrderPaymnet")
        await until(path, "STUCK", "UNKNOWN_WORKFLOW_TYPE", "knows the workflow type OrderPaymnet")


async def test_code_that_raises(short):
    s = await situation()
    async with s.worker():
        with Window(short, "the first workflow task"):
            handle = await s.start("Faulty", "raise", task_timeout=stuck.timedelta(seconds=short))
            await sdk.until_event(handle, "WorkflowTaskFailed", "WorkflowTaskTimedOut")
            path = f"workflows/{handle.id}"
            first = await ask(path)
        assert (first.condition, first.reason) == ("RETRYING", "WORKFLOW_CODE_FAILS"), first
        assert "TypeError: 'NoneType'" in first.text and "handle_order, line" in first.text
        # The SDK reports only the first failure. The next attempts time out, for the same cause.
        await until(
            path,
            "STUCK",
            "WORKFLOW_CODE_FAILS",
            "TypeError: 'NoneType'",
            "handle_order, line",
            never=["WORKFLOW_CODE_TIMES_OUT"],
        )


async def test_code_that_blocks(monkeypatch):
    # Otherwise the SDK reports a deadlock after 2 s, in a race with the timeout.
    monkeypatch.setenv("TEMPORAL_DEBUG", "1")
    s = await situation()
    async with s.process():
        path = await s.begin("Faulty", "block", task_timeout=stuck.timedelta(seconds=4))
        await until(path, "RETRYING", "WORKFLOW_CODE_TIMES_OUT", "did not answer in time")


async def test_code_that_blocks_until_the_worker_notices():
    s = await situation()
    async with s.process():
        path = await s.begin("Faulty", "block")
        await until(path, "RETRYING", "WORKFLOW_CODE_TIMES_OUT", "blocks its worker in run, line")


@workflow.defn(name="Changed")
class Before:
    @workflow.run
    async def run(self) -> None:
        await workflow.execute_activity("reserveStock", "fine", start_to_close_timeout=stuck.HOUR)
        await workflow.wait_condition(lambda: False)

    @workflow.signal
    def go(self):
        pass


@workflow.defn(name="Changed")
class After:
    @workflow.run
    async def run(self) -> None:
        await workflow.sleep(1)

    @workflow.signal
    def go(self):
        pass


async def test_code_that_was_changed():
    s = await situation()
    async with s.worker(Before, activities=stuck.ACTIVITIES):
        handle = await s.start("Changed")
        path = "workflows/" + handle.id
        await until(path, "WAITING", "WAITS_FOR_SIGNAL", "signal go")
    async with s.worker(After):
        await handle.signal("go")
        await until(path, "STUCK", "NONDETERMINISM", "no longer matches event 5 of its history")


async def test_an_input_that_the_worker_cannot_decode():
    s = await situation()
    async with s.worker():
        path = await s.begin("Number", {"not": "a number"})
        await until(
            path, "RETRYING", "WORKFLOW_CODE_FAILS", "Failed decoding arguments", "The cause: "
        )


async def test_a_search_attribute_that_does_not_exist():
    s = await situation()
    async with s.worker():
        path = await s.begin("Faulty", "attribute")
        await until(path, "RETRYING", "WORKFLOW_CODE_FAILS", "NoSuchAttribute")


async def test_a_nexus_endpoint_that_does_not_exist():
    s = await situation()
    async with s.worker():
        path = await s.begin("Faulty", "no-such-endpoint")
        await until(path, "RETRYING", "WORKFLOW_CODE_FAILS", "no-such-endpoint")


async def test_signals_do_not_keep_the_workflow_from_ending():
    """With other servers, signals that arrive while the code ends can delay the end for ever."""
    s = await situation()
    async with s.process():
        handle = await s.start("Faulty", "busy end")

        async def signal():
            while True:
                await handle.signal("more")
                await asyncio.sleep(0.1)

        signals = asyncio.create_task(signal())
        await until("workflows/" + handle.id, "COMPLETED", "COMPLETED")
        signals.cancel()


async def test_the_answer_is_about_the_run_that_continues_as_new():
    s = await situation()
    async with s.worker():
        path = await s.begin("Faulty", "continue as new")
        await until(path, "WAITING", "SLEEPS")


class Reversed(PayloadCodec):
    """Stands for encryption: only the workers can read the payloads."""

    async def encode(self, payloads):
        return [
            Payload(metadata={"encoding": b"reversed"}, data=p.SerializeToString()[::-1])
            for p in payloads
        ]

    async def decode(self, payloads):
        return [Payload.FromString(payload.data[::-1]) for payload in payloads]


async def test_everything_is_encrypted():
    converter = DataConverter(
        payload_codec=Reversed(),
        failure_converter_class=DefaultFailureConverterWithEncodedAttributes,
    )
    s = await situation(data_converter=converter)
    async with s.worker():
        path = await s.begin("Decision")
        await until(path, "WAITING", "WAITS_FOR_SIGNAL", "waiting for a signal or an update")
        path = await s.begin("Order", "503", {"wait": 3600})
        await until(path, "RETRYING", "ACTIVITY_FAILS", "has failed with an encrypted error")


async def test_a_result_that_is_too_large():
    s = await situation()
    async with s.worker():
        path = await s.begin("Faulty", "large")
        await until(path, "RETRYING", "WORKFLOW_CODE_FAILS", "exceeded the error limit")
