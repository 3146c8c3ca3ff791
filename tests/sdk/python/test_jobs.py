"""Workflows and schedules add jobs, and jobs start and signal workflows (docs/guides/jobs-and-workflows.md)."""

import asyncio
import os

import pytest
import sdk
from client import eventually
from http_api import request
from job_load import bullmq_worker
from sdk import SECOND
from temporalio import workflow
from temporalio.client import (
    Schedule,
    ScheduleActionStartWorkflow,
    ScheduleCalendarSpec,
    ScheduleOverlapPolicy,
    SchedulePolicy,
    ScheduleRange,
    ScheduleSpec,
)
from temporalio.common import RetryPolicy
from temporalio.exceptions import ActivityError
from temporalio.service import RPCError

HTTP = os.environ["STEADFAST_HTTP_ADDRESS"]


def call(queue, operation, **arguments):
    reply = request("POST", f"/jobs/v1/default/{queue}/{operation}", arguments)
    assert reply.status == 200, reply.text
    return reply.json


async def take(queue):
    return (await asyncio.to_thread(call, queue, "take", token="t", waitMs=20_000))["jobs"][0]


async def until_waiting(queue, count):
    async def look():
        return call(queue, "describe")["counts"]["waiting"] == count

    await sdk.until(look)


def why(path):
    return request("GET", f"/api/v1/namespaces/default/{path}").json["explanation"]["summary"]


@workflow.defn
class AddsJob:
    @workflow.run
    async def run(self, queue: str, name: str, arguments: list):
        retry = RetryPolicy(initial_interval=SECOND / 100, maximum_attempts=2)
        try:
            return await workflow.execute_activity(
                name, args=arguments, task_queue=f"jobs://{queue}", start_to_close_timeout=sdk.HOUR, retry_policy=retry
            )
        except ActivityError as error:
            return [getattr(error.cause, "type", None), error.cause.message, error.retry_state and error.retry_state.name]


@workflow.defn
class Follows:
    def __init__(self):
        self.heard = []

    @workflow.signal
    def done(self, job: dict):
        self.heard.append(job)

    @workflow.run
    async def run(self, job: dict | None = None):
        await workflow.wait_condition(lambda: job or len(self.heard) == 2)
        return job or self.heard


async def test_a_workflow_gets_results_and_errors_of_a_bullmq_worker():
    s = await sdk.connect()
    async with s.worker(AddsJob):
        with bullmq_worker(HTTP, s.queue) as ran:
            run = lambda name, *arguments: s.run(AddsJob.run, s.queue, name, arguments)
            assert await run("describe", {"a": 1}, {"priority": 7}) == {"data": {"a": 1}, "priority": 7}
            kind, _, state = await run("mistype", "twice")
            assert (kind, state) == ("TypeError", "MAXIMUM_ATTEMPTS_REACHED")
            assert await run("refuse", "once") == ["UnrecoverableError", "the card is blocked", "NON_RETRYABLE_FAILURE"]
            assert "unknown field `priorty`" in (await run("double", 1, {"priorty": 7}))[1]
    assert ran == [{"a": 1}, "twice", "twice", "once"]
    assert set(call(s.queue, "describe")["counts"].values()) == {0}


async def test_a_job_goes_with_its_workflow_and_the_workflow_hears_of_its_removal():
    s = await sdk.connect()
    async with s.worker(AddsJob):
        canceled, terminated, removed = [await s.start(AddsJob.run, s.queue, "double", [1]) for _ in range(3)]
        await until_waiting(s.queue, 3)
        call(s.queue, "pause")
        assert why(f"workflows/{removed.id}/why") == f"The activity double runs as a job. The queue {s.queue} is paused."
        await canceled.cancel()
        await terminated.terminate()
        await until_waiting(s.queue, 1)
        [job] = call(s.queue, "list", state="waiting")["jobs"]
        assert job["requester"]["workflowId"] == removed.id
        call(s.queue, "remove", id=job["id"])
        assert (await removed.result())[1:] == ["the job was removed", "NON_RETRYABLE_FAILURE"]


async def test_a_job_starts_and_signals_a_workflow():
    s = await sdk.connect()
    start = {"workflowType": "Follows", "taskQueue": s.queue}

    async def work(then, operation, **report):
        call(s.queue, "add", then=then)
        job = await take(s.queue)
        call(s.queue, operation, id=job["id"], **report)
        return job["id"]

    async def exists(id):
        return request("GET", f"/api/v1/namespaces/default/workflows/{id}").status == 200

    started, signaled = s.id(), s.id()
    async with s.worker(Follows):
        await work({"workflowId": started, **start}, "fail", error="starts nothing")
        await work({"workflowId": started, **start}, "complete", result=[1])
        await work({"workflowId": signaled, "signal": "done", **start}, "complete")
        await sdk.until(lambda: exists(started))
        await sdk.until(lambda: exists(signaled))
        await work({"workflowId": signaled, "signal": "done", "alsoOnFailure": True}, "fail", error="no")
        assert await s.client.get_workflow_handle(started).result() == {"queue": s.queue, "id": "2", "result": [1]}
        heard = await s.client.get_workflow_handle(signaled).result()
        assert heard == [{"queue": s.queue, "id": "3"}, {"queue": s.queue, "id": "4", "error": "no"}]
    late = await work({"workflowId": signaled, "signal": "done"}, "complete")
    eventually(lambda: "no workflow with this id runs" in why(f"job-queues/{s.queue}/jobs/{late}/why"))


async def test_a_schedule_adds_jobs_by_its_policies():
    s = await sdk.connect()
    action = ScheduleActionStartWorkflow("report", {"day": 1}, id="report", task_queue=f"jobs://{s.queue}")
    never = ScheduleSpec(calendars=[ScheduleCalendarSpec(year=[ScheduleRange(2099)])])
    schedule = await s.client.create_schedule(s.id(), Schedule(action, never, SchedulePolicy(pause_on_failure=True)))

    async def described(wanted):
        found = await schedule.describe()
        return wanted(found) and found

    await schedule.trigger()
    await sdk.until(lambda: described(lambda it: it.info.running_actions))
    await schedule.trigger(overlap=ScheduleOverlapPolicy.SKIP)
    await schedule.trigger(overlap=ScheduleOverlapPolicy.CANCEL_OTHER)
    info = (await sdk.until(lambda: described(lambda it: it.info.num_actions == 2))).info
    assert (info.num_actions_skipped_overlap, call(s.queue, "describe")["counts"]["waiting"]) == (1, 1)
    job = await take(s.queue)
    assert (job["name"], job["data"], job["requester"]["scheduleId"]) == ("report", {"day": 1}, schedule.id)
    call(s.queue, "fail", id=job["id"], error="no paper")
    paused = await sdk.until(lambda: described(lambda it: it.schedule.state.paused))
    assert "no paper" in paused.schedule.state.note
    await schedule.unpause()
    assert "failed after 1 attempt: no paper" in why(f"schedules/{schedule.id}/why")
    await schedule.delete()


async def test_a_due_job_without_a_worker_is_a_problem_until_one_comes():
    queue = (await sdk.connect()).queue
    assert request("GET", f"/api/v1/namespaces/default/job-queues/{queue}/why").status == 404
    call(queue, "add", addedAt=0, delayMs=1)
    problems = lambda: request("GET", "/api/v1/namespaces/default/problems").json.get("problems", [])
    # After a start, the server gives workers 30 seconds to connect.
    problem = eventually(lambda: next((it for it in problems() if it.get("jobQueue") == queue), None), every=0.5)
    assert problem["reason"] == "REASON_NO_JOB_WORKER"
    assert why(f"job-queues/{queue}/jobs/1/why") == f"No worker is connected to the queue {queue}."
    call(queue, "add")
    await take(queue)
    assert why(f"job-queues/{queue}/why") == f"1 job waits for a free worker of {queue}."
    eventually(lambda: all(it.get("jobQueue") != queue for it in problems()), every=0.5)


async def test_no_workflow_starts_on_a_job_queue():
    s = await sdk.connect()
    with pytest.raises(RPCError, match="add the job to its queue"):
        await s.start("Any", task_queue="jobs://q")
    with pytest.raises(RPCError, match="add the job to its queue"):
        await s.start("Any", task_queue="jobs://q", start_signal="s")


async def test_a_schedule_with_a_bad_job_is_refused():
    s = await sdk.connect()
    action = ScheduleActionStartWorkflow("report", args=[1, {"priorty": 1}], id="report", task_queue="jobs://q")
    with pytest.raises(RPCError, match="unknown field `priorty`"):
        await s.client.create_schedule(s.id(), Schedule(action, ScheduleSpec()))
