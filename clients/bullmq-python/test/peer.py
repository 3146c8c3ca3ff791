"""A Python worker in a process of its own, like that of peer.js: `peer.py URL QUEUE work [JSON]`."""

import asyncio
import json
import sys

from bullmq import Worker

import steadfast_bullmq


async def handle(job, token):
    if job.name == "heals" and job.attemptsMade == 0:
        raise ValueError("not yet")
    return {"by": "python", "data": job.data, "children": list((await job.getChildrenValues()).values())}


async def announce(job, token):
    print(json.dumps(job.id), flush=True)
    if job.name == "hang":
        await asyncio.Event().wait()
    return await handle(job, token)


async def main(url, name, role, options="{}"):
    steadfast_bullmq.register(url)
    worker = Worker(name, announce, json.loads(options))
    await asyncio.to_thread(sys.stdin.read)
    await worker.close(force=True)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
