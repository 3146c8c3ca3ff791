"""Why something is stuck: an activity fails, is late, is paused, or just takes its time."""

import pytest
import sdk
import stuck
from client import Client as RawClient
from temporalio.client import Client
from why import situation, until

pytestmark = [pytest.mark.asyncio, pytest.mark.ours]


async def order(s, what, **options):
    # Short, so that the worker soon says that it runs a local activity.
    task_timeout = 3 * sdk.SECOND if "local" in options else sdk.TASK_TIMEOUT
    return await s.begin("Order", what, options, task_timeout=task_timeout)


async def test_it_failed_once():
    s = await situation()
    async with s.worker():
        path = await order(s, "503 Service Unavailable", wait=3600)
        await until(
            path,
            "RETRYING",
            "ACTIVITY_FAILS",
            "has failed with 503 Service Unavailable",
            "the next at",
            "Already fixed?",
        )


async def test_it_keeps_failing():
    s = await situation()
    async with s.worker():
        path = await order(s, "503 Service Unavailable")
        await until(path, "STUCK", "ACTIVITY_FAILS", "keeps failing with 503 Service Unavailable")


async def test_it_is_at_its_last_attempt():
    s = await situation()
    async with s.worker():
        path = await order(s, "503", attempts=2, wait=3600)
        await until(path, "RETRYING", "ACTIVITY_FAILS", "The next attempt is the last one")


async def test_it_takes_too_long():
    s = await situation()
    async with s.worker():
        path = await order(s, "hang", start_to_close=0.2, wait=3600)
        await until(path, "RETRYING", "ACTIVITY_FAILS", "has timed out: no result within")


async def test_it_sends_no_heartbeat():
    s = await situation()
    async with s.worker():
        path = await order(s, "hang", heartbeat=0.2, wait=3600)
        await until(path, "RETRYING", "ACTIVITY_FAILS", "has timed out: no heartbeat for")


async def test_it_runs_and_reports_progress():
    s = await situation()
    async with s.worker():
        path = await order(s, "heartbeat", heartbeat=30)
        await until(path, "RUNNING", "ACTIVITY_RUNS", "last heartbeat", "at 64 %")


async def test_no_worker_knows_its_type():
    s = await situation()
    async with s.worker():
        path = await order(s, "fine", type="reserveStcok", wait=3600)
        await until(path, "RETRYING", "ACTIVITY_FAILS", "knows the activity type reserveStcok")


async def test_a_local_activity_runs_for_long():
    s = await situation()
    async with s.process():
        path = await order(s, "hang", local=True)
        await until(path, "RUNNING", "WORKFLOW_CODE_RUNS", "local activity")


async def test_a_local_activity_keeps_failing():
    s = await situation()
    async with s.process():
        path = await order(s, "503", local=True, wait=0.2)
        await until(path, "RUNNING", "WORKFLOW_CODE_RUNS", "local activity")


async def test_somebody_else_reports_the_result():
    s = await situation()
    async with s.worker():
        path = await order(s, "later", start_to_close=3600)
        await until(path, "RUNNING", "ACTIVITY_RUNS")


async def test_it_is_paused():
    s = await situation()
    async with s.worker():
        path = await order(s, "503", wait=3600)
        await until(path, "RETRYING", "ACTIVITY_FAILS")
        RawClient()(
            "PauseActivity",
            execution={"workflow_id": path.split("/")[1]},
            type="reserveStock",
            identity="oncall",
            reason="investigating",
            request_id="p",
        )
        await until(path, "PAUSED", "ACTIVITY_PAUSED", "paused by oncall", "investigating")


async def test_one_of_many_has_a_problem():
    s = await situation()
    async with s.worker():
        path = await order(s, "503", wait=3600, count=12)
        await until(path, "RETRYING", "ACTIVITY_FAILS", "11 others of this type")


async def test_a_standalone_activity():
    s = await situation()
    client: Client = s.client

    async def begin(what, **options):
        options = {"start_to_close_timeout": stuck.HOUR, "task_queue": s.queue} | options
        handle = await client.start_activity("reserveStock", what, id=s.id(), **options)
        return "activities/" + handle.id

    path = await begin("fine")
    await until(path, "STUCK", "NEVER_A_WORKER", s.queue)
    late = await begin("hang", schedule_to_close_timeout=stuck.timedelta(seconds=0.2))
    await until(late, "TIMED_OUT", "TIMED_OUT", "No worker took it")
    async with s.worker():
        await until(path, "COMPLETED", "COMPLETED")
        await until(await begin("refuse"), "FAILED", "FAILED", "card declined")
        await until(await begin("hang"), "RUNNING", "ACTIVITY_RUNS")
        retry = stuck.RetryPolicy(**stuck.QUICK)
        await until(await begin("503", retry_policy=retry), "STUCK", "ACTIVITY_FAILS", "503")
        await until(await begin("fine", start_delay=stuck.HOUR), "WAITING", "NOT_STARTED_YET")


async def test_a_local_activity_waits_for_its_next_attempt():
    s = await situation()
    async with s.worker():
        path = await s.begin("Order", "db refused", {"local": True, "wait": 3600})
        why = await until(path, "WAITING", "SLEEPS")
        assert "the local activity reserveStock failed with db refused" in why.sentence
