import asyncio
import signal

from backend import use_steadfast
from bullmq import Worker
from greet import greet


async def main() -> None:
    stopping = asyncio.Event()
    loop = asyncio.get_running_loop()
    signal.signal(signal.SIGTERM, lambda *_: loop.call_soon_threadsafe(stopping.set))
    worker = Worker("greetings", greet)
    worker.on("failed", lambda job, error: print(f"Job {job.id} has failed: {error}"))
    await stopping.wait()
    await worker.close()


use_steadfast()
asyncio.run(main())
