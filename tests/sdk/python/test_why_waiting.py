"""What only seems to be stuck, what waits for something else, and what has ended."""

import nexus
import pytest
import sdk
import stuck
from client import Client as RawClient
from nexusrpc import HandlerError, HandlerErrorType
from nexusrpc.handler import StartOperationContext, service_handler, sync_operation
from own_server import started
from scene import Scene
from temporalio.client import WorkflowUpdateStage
from temporalio.common import RetryPolicy
from temporalio.service import RPCError
from why import situation, until
from windows import Window

pytestmark = [pytest.mark.asyncio, pytest.mark.ours]


async def test_it_waits_for_a_signal():
    s = await situation()
    async with s.worker():
        path = await s.begin("Decision")
        await until(path, "WAITING", "WAITS_FOR_SIGNAL", "Nothing is wrong", "signal decide")
        path = await s.begin("Decision", 3600)
        await until(path, "WAITING", "WAITS_FOR_SIGNAL", "signal decide", "its timer fires at")


async def test_it_sleeps():
    s = await situation()
    async with s.worker():
        path = await s.begin("Reminder")
        await until(path, "WAITING", "SLEEPS", "Nothing is wrong. It sleeps until")


async def test_it_works_on_an_update():
    s = await situation()
    async with s.worker():
        handle = await s.start("Decision")
        await handle.start_update("setIncome", wait_for_stage=WorkflowUpdateStage.ACCEPTED)
        await until(
            "workflows/" + handle.id,
            "WAITING",
            "WAITS_FOR_SIGNAL",
            "an update that its code has accepted",
        )


def pause(path):
    RawClient()(
        "PauseWorkflowExecution",
        workflow_id=path.removeprefix("workflows/"),
        identity="oncall",
        reason="investigating",
        request_id="p",
    )


async def test_it_is_paused():
    s = await situation()
    async with s.worker():
        path = await s.begin("Decision")
        pause(path)
        await until(path, "PAUSED", "PAUSED", "Paused by oncall", "investigating")


async def test_it_was_cancelled_and_cleans_up():
    s = await situation()
    async with s.worker():
        for ignores in (False, True):
            handle = await s.start("Cleanup", ignores)
            path = "workflows/" + handle.id
            await until(path, "WAITING", "WAITS_FOR_SIGNAL")
            await handle.cancel()
            if ignores:
                await until(path, "WAITING", "CANCEL_REQUESTED", "has not ended", "Terminate it")
            else:
                await until(path, "RUNNING", "CANCEL_REQUESTED", "cleaning up: refundCard")
    handle = await s.start("Decision")
    await handle.cancel()
    await until("workflows/" + handle.id, "STUCK", "NO_WORKER", "shut down")


async def test_it_has_not_started_yet():
    s = await situation()
    async with s.worker():
        path = await s.begin("Reminder", start_delay=stuck.HOUR)
        await until(path, "WAITING", "NOT_STARTED_YET", "It starts at", "with a delay")
        path = await s.begin("Number", 1, cron_schedule="0 0 1 1 *")
        await until(path, "WAITING", "NOT_STARTED_YET", "cron schedule is 0 0 1 1 *")
        retry = RetryPolicy(initial_interval=stuck.HOUR)
        path = await s.begin("Faulty", "fail", retry_policy=retry)
        await until(path, "RETRYING", "NOT_STARTED_YET", "EmptyOrder: order 48213 is empty")


async def test_its_child_is_stuck():
    s = await situation()
    async with s.worker():
        for depth in (0, 1):
            path = await s.begin("Parent", depth, "gone-" + s.queue, 1, "Decision", [])
            await until(path, "STUCK", "WAITS_FOR_CHILD", f"no worker polls gone-{s.queue}")


async def test_it_waits_for_many_children():
    s = await situation()
    async with s.worker():
        path = await s.begin("Parent", 0, s.queue, 20, "Decision", [])
        signal = ", which is waiting for the signal decide"
        await until(path, "WAITING", "WAITS_FOR_CHILD", "20 children", signal)
        # One of them has a problem.
        pause(path + "/15")
        resume = "UNPAUSE_WORKFLOW " + path.removeprefix("workflows/") + "/15"
        await until(path, "WAITING", "WAITS_FOR_CHILD", "/15, which is paused by oncall", resume)
        # The answer follows a child to its latest run.
        path = await s.begin("Parent", 0, s.queue, 1, "Faulty", ["continue as new"])
        await until(path, "WAITING", "WAITS_FOR_CHILD", "which sleeps until")


@service_handler(name="Ledger")
class LedgerHandler:
    @sync_operation
    async def book(self, ctx: StartOperationContext, what: str) -> str:
        raise HandlerError("ledger is closed", type=HandlerErrorType.UNAVAILABLE)


async def test_a_nexus_endpoint_without_workers():
    s = await situation()
    scene = Scene(RawClient())
    endpoint = nexus.endpoint(scene, queue="ledger-" + s.queue)
    async with s.worker():
        path = await s.begin("Faulty", endpoint)
        await until(path, "STUCK", "NO_WORKER", f"No worker handles the Nexus endpoint {endpoint}")
        async with s.worker(queue="ledger-" + s.queue, nexus_service_handlers=[LedgerHandler()]):
            await until(path, "RETRYING", "NEXUS_OPERATION_FAILS", "ledger is closed")
        scene.close()
        # The endpoint is deleted, and the server gives up.
        await until(
            path, "FAILED", "FAILED", f"book of {endpoint} failed", "endpoint not registered"
        )


async def test_it_has_ended(short):
    s = await situation()
    async with s.worker():

        async def begin(*args, **options):
            return await s.start(*args, **options)

        path = "workflows/{}".format
        await until(path((await begin("Number", 1)).id), "COMPLETED", "COMPLETED")
        await until(path((await begin("Faulty", "fail")).id), "FAILED", "FAILED", "EmptyOrder")
        await until(
            path((await begin("Faulty", "signal")).id), "FAILED", "FAILED", "Unable to signal"
        )
        await until(
            path((await begin("Order", "refuse", {})).id),
            "FAILED",
            "FAILED",
            "reserveStock failed with card declined",
        )

        async def runs_or_has_ended():
            described = await late.describe()
            return described.close_time or any(it.HasField("last_started_time") for it in described.raw_description.pending_activities)

        with Window(short, "the start of the activity"):
            late = await begin("Order", "hang", {}, run_timeout=stuck.timedelta(seconds=short))
            await sdk.until(runs_or_has_ended)
        await until(path(late.id), "TIMED_OUT", "TIMED_OUT", "while reserveStock was running")
        handle = await begin("Decision")
        await handle.terminate(reason="test order")
        await until(path(handle.id), "TERMINATED", "TERMINATED", "test order")
        handle = await begin("Decision")
        await until(path(handle.id), "WAITING", "WAITS_FOR_SIGNAL")
        await handle.cancel()
        await until(path(handle.id), "CANCELED", "CANCELED")


async def test_a_limit_of_time_without_a_worker():
    s = await situation()
    path = await s.begin("Number", 1, run_timeout=stuck.timedelta(seconds=0.2))
    await until(path, "TIMED_OUT", "TIMED_OUT", "before a worker ran its code")


@pytest.mark.own_server
async def test_its_history_is_too_long():
    with started(["limit.historyCount.error=60"]) as server:
        s = await situation(server.address)
        handle = await s.start("Decision")
        path, at = "workflows/" + handle.id, {"address": server.http_address}
        for _ in range(50):
            await handle.signal("decide")
        await until(path, "STUCK", "NEVER_A_WORKER", "52 of at most 60 events", **at)
        with pytest.raises(RPCError):
            for _ in range(9):
                await handle.signal("decide")
        await until(path, "TERMINATED", "TERMINATED", "history count exceeds limit", **at)
