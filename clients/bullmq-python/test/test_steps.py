"""Steps in a handler."""

import asyncio

import pytest
from client import until

from steadfast_bullmq import RefusedError, step


async def ended(scene, handle, **options):
    queue = scene.queue
    scene.worker(handle)
    job = await queue.add("job", {}, options)

    async def read():
        [found] = (await queue.backend.call("get", {"ids": [job.id]}))["jobs"]
        return "finishedAt" in found and found

    return await until(read)


async def test_a_later_attempt_only_runs_the_step_that_has_failed(scene):
    runs, seen = [], []

    async def handle(job, token):
        has_failed = asyncio.Event()

        async def slow(context):
            runs.append(("slow", context.idempotency_key))
            await has_failed.wait()
            await asyncio.sleep(0.05)
            return "late"

        def flaky(context):
            runs.append(("flaky", context.idempotency_key))
            has_failed.set()
            if job.attemptsMade == 0:
                raise ValueError("no")

        seen.append(await step(job, "tuple", lambda _: {1: (2, 2**70)}))
        return await asyncio.gather(step(job, "slow", slow), step(job, "flaky", flaky))

    job = await ended(scene, handle, attempts=2)
    assert (job["result"], job["steps"]) == (["late", None], 3)
    assert seen == [{"1": [2, 2**70]}] * 2
    assert [name for name, _ in runs] == ["slow", "flaky", "flaky"]
    assert runs[0][1] != runs[1][1] == runs[2][1]


async def test_a_worker_that_has_lost_its_lock_stores_nothing_and_begins_no_step(scene):
    seen = []

    async def handle(job, token):
        for name, function in [("a", lambda _: job.backend.call("terminate", {"id": job.id})), ("b", seen.append)]:
            with pytest.raises(RefusedError) as refused:
                await step(job, name, function)
            seen.append(refused.value.code)

    job = await ended(scene, handle)
    await until(lambda: len(seen) == 2)
    assert (seen, job.get("steps")) == (["lock-lost", "lock-lost"], None)


async def test_a_repeated_name_is_an_error(scene):
    async def handle(job, token):
        for _ in range(2):
            await step(job, "mail", lambda _: 1)

    assert 'two steps with the name "mail"' in (await ended(scene, handle))["error"]


@pytest.mark.parametrize("make", [object, lambda: float("nan"), lambda: "x" * (17 << 20)])
async def test_a_result_that_cannot_be_stored_fails_the_job_for_good(scene, make):
    async def handle(job, token):
        await step(job, "charge", lambda _: make())

    job = await ended(scene, handle, attempts=3)
    assert ("cannot be stored" in job["error"], job["attemptsMade"]) == (True, 1)


async def test_steps_go_on_if_the_job_need_not_wait_for_children(scene):
    async def handle(job, token):
        return [await step(job, "a", lambda _: 1), await job.moveToWaitingChildren(token, {}), await step(job, "b", lambda _: 2)]

    assert (await ended(scene, handle))["result"] == [1, False, 2]
