import asyncio
import signal

from backend import use_steadfast
from bullmq import Worker
from greet import greet


async def main() -> None:
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    worker = Worker("greetings", greet)
    worker.on("failed", lambda job, error: print(f"Job {job.id} has failed: {error}"))
    await stopping.wait()
    await worker.close()


use_steadfast()
asyncio.run(main())
