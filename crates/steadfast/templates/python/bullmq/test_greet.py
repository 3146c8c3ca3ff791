import asyncio
from uuid import uuid4

from backend import use_steadfast
from bullmq import Job, Queue, Worker
from greet import greet
from start import ended

use_steadfast()


async def process(data: dict[str, str]) -> Job:
    """Runs one job on a new queue."""
    queue = Queue(f"test-{uuid4()}")
    worker = Worker(queue.name, greet)
    try:
        return await ended(queue, await queue.add("greet", data, {"attempts": 2}))
    finally:
        await worker.close()
        await queue.close()


def test_a_job_greets() -> None:
    assert asyncio.run(process({"name": "Grace"})).returnvalue == "Greeted Grace"


def test_a_job_without_a_name_fails_after_all_its_attempts() -> None:
    job = asyncio.run(process({}))
    assert "no name" in job.failedReason
    assert job.attemptsMade == 2
