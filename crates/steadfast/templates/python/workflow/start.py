import asyncio
import os
from uuid import uuid4

from settings import TASK_QUEUE, connect
from workflows import Greet


async def main() -> None:
    client = await connect()
    result = await client.execute_workflow(Greet.run, "Ada", id=f"greet-{uuid4()}", task_queue=TASK_QUEUE)
    print("Result:", result, flush=True)


asyncio.run(main())
# With this SDK, a normal exit right after a call sometimes crashes Python.
os._exit(0)
