import asyncio

from backend import use_steadfast
from bullmq import Job, Queue


async def ended(queue: Queue, job: Job) -> Job:
    """Waits until the job has completed or failed, and reads it again."""
    while (state := await job.getState()) not in ("completed", "failed"):
        if state == "unknown":
            raise LookupError(f"job {job.id} has been removed")
        await asyncio.sleep(0.2)
    return await queue.getJob(job.id)


async def main() -> None:
    queue = Queue("greetings")
    job = await queue.add("greet", {"name": "Ada"}, {"attempts": 3, "backoff": 1000})
    print(f"Added job {job.id}.")
    job = await ended(queue, job)
    has_failed = await job.isFailed()
    await queue.close()
    if has_failed:
        raise SystemExit(f"The job has failed: {job.failedReason}")
    print("Result:", job.returnvalue)


if __name__ == "__main__":
    use_steadfast()
    asyncio.run(main())
