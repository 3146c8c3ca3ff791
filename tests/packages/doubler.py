"""A user's typed program with the packed steadfast-bullmq. Each `type: ignore` must meet an error."""

import asyncio

import steadfast_bullmq
from bullmq import Job, Queue, Worker  # type: ignore[import-untyped]


async def double(job: Job, token: str) -> int:
    return 2 * int(job.data["number"])


async def main() -> None:
    queue, worker, done = Queue("sums"), Worker("sums", double), asyncio.Event()
    worker.on("completed", lambda *_: done.set())
    job = await queue.add("double", {"number": 21})
    await done.wait()
    print("job:", (await queue.getJob(job.id)).returnvalue)
    await worker.close()
    await queue.close()


def mistakes() -> None:
    steadfast_bullmq.register(7243)  # type: ignore[arg-type]
    steadfast_bullmq.register(api_key=lambda: 1)  # type: ignore[arg-type]
    steadfast_bullmq.register(name_space="shop")  # type: ignore[call-arg]


steadfast_bullmq.register(timeout_ms=60_000)
asyncio.run(main())
