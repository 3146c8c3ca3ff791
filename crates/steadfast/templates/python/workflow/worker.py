import asyncio

from settings import TASK_QUEUE, connect
from temporalio.worker import Worker
from workflows import Greet, say


async def main() -> None:
    await Worker(await connect(), task_queue=TASK_QUEUE, workflows=[Greet], activities=[say]).run()


asyncio.run(main())
