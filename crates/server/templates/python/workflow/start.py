import asyncio
from uuid import uuid4

from settings import TASK_QUEUE, connect
from workflows import Greet


async def main() -> None:
    client = await connect()
    print("Result:", await client.execute_workflow(Greet.run, "Ada", id=f"greet-{uuid4()}", task_queue=TASK_QUEUE))


asyncio.run(main())
