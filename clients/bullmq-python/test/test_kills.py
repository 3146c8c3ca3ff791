"""Python and Node.js go on together while servers are killed, and while nodes send their clients on."""

import asyncio
import itertools
import signal

import own_server
from bullmq import QueueEvents
from client import until
from support import record


async def each_job_runs_once(scene, *faults):
    """Adds jobs all the time, and calls each fault when both workers have made progress."""
    options = {"concurrency": 4, "lockDuration": 600_000}
    workers, added, numbers = [await scene.peer(language, "work", options) for language in ("python", "node")], {}, itertools.count()
    completed = record(scene.make(QueueEvents, scene.name, lastEventId="0"), "completed")
    goes_on = True

    async def produce():
        while goes_on:
            job = await scene.queue.add("n", next(numbers))
            added[job.id] = job.data
            await asyncio.sleep(0.03)
            # On a slow machine, the workers would fall ever further behind.
            await until(lambda: len(added) - sum(len(worker.lines) for worker in workers) < 20)

    producers = asyncio.gather(*(produce() for _ in range(4)))
    for fault in (*faults, lambda: None):
        for worker in workers:
            await until(lambda lines=worker.lines, goal=len(worker.lines) + 5: len(lines) >= goal or producers.done())  # noqa: B008
        await asyncio.to_thread(fault)
    goes_on = False
    await producers
    await scene.until(completed=len(added), waiting=0, active=0)
    await until(lambda: len(completed) >= len(added))
    assert sorted(job_id for worker in workers for job_id in worker.lines) == sorted(added)
    assert sorted((event["jobId"], event["returnvalue"]["data"]) for event in completed) == sorted(added.items())


async def test_kills_of_the_server(bare, tmp_path):
    options = ["--headless", "--db-filename", str(tmp_path / "steadfast.db")]
    servers = [own_server.Server(*options)]

    def restart():
        servers[-1].kill()
        servers.append(own_server.Server(*options, after=servers[-1]))

    try:
        bare.use(f"http://{servers[0].http_address}", timeout_ms=120_000)
        await each_job_runs_once(bare, restart, restart, restart)
    finally:
        servers[-1].kill()


async def test_kills_of_each_of_three_nodes(cluster, bare):
    nodes = cluster.start(3)
    bare.use((await bare.proxy(*nodes)).url, timeout_ms=120_000)
    await each_job_runs_once(bare, *(lambda node=node: node.restart(signal.SIGKILL) for node in nodes))


async def test_a_move_that_the_node_asks_for(cluster, bare):
    proxy = await bare.proxy(*cluster.start(2, {"--dynamic-config-value": "frontend.keepAliveMaxConnectionAge=1"}))
    queue, ran, added = bare.use(proxy.url), record(bare.worker(concurrency=3), "completed"), []

    async def add_until_moved():
        added.append((await queue.add("n", 0)).id)
        return proxy.connections > 2

    await until(add_until_moved)
    await bare.until(completed=len(added), waiting=0, active=0)
    await until(lambda: len(ran) >= len(added))
    assert sorted(job.id for job in ran) == sorted(added)
