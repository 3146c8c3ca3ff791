"""Python and Node.js on the same queues, also while workers are killed."""

import signal
from datetime import timedelta

import pytest
from bullmq import FlowProducer, QueueEvents, UnrecoverableError, Worker
from client import until
from peer import handle
from support import record
from temporalio import workflow
from temporalio.client import Client
from temporalio.common import RetryPolicy
from temporalio.exceptions import ActivityError
from temporalio.worker import Worker as WorkflowWorker

DATA = {"text": "ü😀", "list": [1, 2.5, None], "nested": {"yes": True}}


async def test_python_works_for_node(scene):
    scene.worker(handle)
    jobs = [{"name": "n", "data": DATA}, {"name": "heals", "data": 1, "opts": {"attempts": 2, "backoff": 10}}, {"name": "heals", "data": 2}]
    producer = await scene.peer("node", "add", jobs)
    assert await producer.first() == [{"by": "python", "data": DATA, "children": []}, {"by": "python", "data": 1, "children": []}, "not yet"]


async def test_node_works_for_python(scene):
    completed = record(scene.make(QueueEvents, scene.name, lastEventId="0"), "completed")
    await scene.queue.add("heals", DATA, {"attempts": 2, "backoff": {"type": "exponential", "delay": 10}, "removeOnComplete": True})
    failing = await scene.queue.add("heals", None)
    await scene.peer("node", "work", {})
    await until(lambda: completed)
    await scene.until(completed=0, failed=1)
    assert completed[0]["returnvalue"] == {"by": "node", "data": DATA, "children": []}
    assert (await scene.queue.getJob(failing.id)).failedReason == "not yet"


async def test_a_flow_goes_through_both_languages(scene):
    other = "{other}" + scene.name
    flow = {"name": "top", "queueName": scene.name, "data": 1, "children": [{"name": "low", "queueName": other, "data": 2}]}
    ids = [(await scene.make(FlowProducer).add(flow))["job"].id, await (await scene.peer("node", "flow", flow)).first()]
    scene.make(Worker, other, handle)
    await scene.peer("node", "work", {})
    await scene.until(completed=2)
    for job_id in ids:
        assert (await scene.queue.getJob(job_id)).returnvalue == {"by": "node", "data": 1, "children": [{"by": "python", "data": 2, "children": []}]}


@pytest.mark.parametrize("repeat", [{"every": 100, "limit": 3}, {"pattern": "* * * * * *", "limit": 3}])
async def test_each_language_goes_on_with_the_other_ones_scheduler(scene, repeat):
    await (await scene.peer("node", "schedule", repeat)).first()
    worker = scene.worker()
    await scene.until(completed=3, delayed=0, waiting=0, active=0)
    await worker.close()
    await scene.queue.upsertJobScheduler("of-python", repeat)
    await scene.peer("node", "work", {})
    await scene.until(completed=6, delayed=0, waiting=0, active=0)


async def test_jobs_and_schedulers_of_the_protocol(scene):
    await scene.queue.backend.call("add", {"name": "heals", "attempts": 2, "backoff": {"delayMs": 5}})
    await scene.queue.backend.call("upsertScheduler", {"id": "s", "everyMs": 50, "limit": 2, "job": {"name": "n"}})
    scene.worker(handle)
    await scene.until(completed=3, delayed=0, waiting=0, active=0)


@workflow.defn(sandboxed=False)
class AddsJob:
    @workflow.run
    async def run(self, queue: str, name: str) -> str:
        retries = RetryPolicy(timedelta(milliseconds=10), non_retryable_error_types=["KeyError"])
        try:
            return await workflow.execute_activity(name, task_queue=f"jobs://{queue}", start_to_close_timeout=timedelta(hours=1), retry_policy=retries)
        except ActivityError as error:
            return error.cause.type


async def test_a_workflow_learns_the_type_of_an_error(scene, server):
    async def fail(job, token):
        raise {"KeyError": KeyError, "UnrecoverableError": UnrecoverableError}[job.name]("no")

    scene.worker(fail)
    client = await Client.connect(server.address)
    async with WorkflowWorker(client, task_queue=scene.name, workflows=[AddsJob], debug_mode=True):
        for name in ("KeyError", "UnrecoverableError"):
            assert await client.execute_workflow(AddsJob.run, args=[scene.name, name], id=name, task_queue=scene.name) == name


@pytest.mark.parametrize("victim", ["python", "node"])
async def test_the_job_of_a_killed_worker_runs_again(scene, victim):
    job = await scene.queue.add("hang", DATA)
    peer = await scene.peer(victim, "work", {"lockDuration": 3000})
    assert await peer.first() == job.id
    await peer.kill()
    stalled = record(scene.worker(stalledInterval=100), "stalled")
    await scene.until(completed=1)
    job = await scene.queue.getJob(job.id)
    assert (job.returnvalue, job.attemptsStarted, stalled) == (DATA, 2, [job.id])


async def test_a_frozen_idle_worker_holds_no_job_back(scene):
    frozen = await scene.peer("python", "work", {})
    await scene.until_a_take_waits()
    frozen.child.send_signal(signal.SIGSTOP)
    job = await scene.queue.add("n", 1)
    scene.worker()
    await scene.until(completed=1)
    assert (await scene.queue.getJob(job.id)).attemptsStarted == 1
