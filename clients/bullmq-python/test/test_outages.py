"""Lost answers, silence, a server that is away, and a blocked event loop."""

import asyncio
import json
import time
from contextlib import suppress

import pytest
import redis.exceptions
from bullmq import QueueEvents
from client import until
from own_server import free_port
from support import record
from websockets import ConnectionClosed
from websockets.asyncio.server import ServerConnection, serve
from websockets.frames import Opcode

from steadfast_bullmq import UnreachableError


async def lose_answer(proxy, part):
    """Breaks the connection when it has dropped an answer with this part."""
    await until(lambda: part in proxy.dropped)
    proxy.cut()
    proxy.is_cut, proxy.dropped = False, b""


async def test_an_add_whose_answer_is_lost_adds_one_job(bare, proxy):
    await bare.queue.isPaused()
    proxy.is_mute = True
    adding = asyncio.create_task(bare.queue.add("n", 1))
    await lose_answer(proxy, b"result")
    assert ((await adding).id, await bare.queue.getWaitingCount()) == ("1", 1)


async def test_takes_and_reports_whose_answers_are_lost_take_effect_once(bare, proxy):
    ran, may_end = [], asyncio.Event()

    async def handle(job, token):
        ran.append(job.id)
        await may_end.wait()

    await bare.queue.addBulk([{"name": "n", "data": 0}] * 5)
    proxy.is_mute = True
    completed = record(bare.worker(handle, concurrency=5, lockDuration=600_000), "completed")
    await lose_answer(proxy, b'"active"')
    await until(lambda: len(ran) >= 5)
    # Not earlier: the answers that let the jobs begin may come one by one.
    proxy.is_mute = True
    may_end.set()
    await lose_answer(proxy, b'"state":"completed"')
    await until(lambda: len(completed) == 5)
    assert sorted(ran) == list("12345")


async def test_it_leaves_a_silent_connection(bare, proxy):
    await bare.idle_worker()
    proxy.freeze()
    await bare.queue.add("n", 1)
    await bare.until(completed=1, waiting=0)
    assert proxy.connections > 1


async def test_a_slow_server_gets_more_time_after_each_move(bare):
    """It needs four seconds for the call, and answers no ping that comes behind it before that."""

    class Slow(ServerConnection):
        def process_event(self, event):
            super().process_event(event)
            if getattr(event, "opcode", None) is Opcode.TEXT:
                self.transport.pause_reading()

        def data_received(self, data):
            for byte in data:
                if self.transport.is_reading():
                    super().data_received(bytes([byte]))

    async def answer(socket):
        with suppress(ConnectionClosed):
            [call] = json.loads(await socket.recv())["calls"]
            await asyncio.sleep(4)
            await socket.send(json.dumps([{"id": call["id"], "result": {"id": "1"}}]))

    async with serve(answer, "127.0.0.1", 0, create_connection=Slow, close_timeout=0) as slow:
        assert (await bare.use(f"http://127.0.0.1:{slow.sockets[0].getsockname()[1]}").add("n", 1)).id == "1"


async def test_workers_and_events_outlast_what_fails_a_producer(bare, proxy, server):
    queue = bare.use(proxy.url, timeout_ms=500)
    events = bare.make(QueueEvents, bare.name)
    completed, errors = record(events, "completed"), record(bare.worker(), "error")
    direct = bare.use(f"http://{server.http_address}")
    await bare.until_a_take_waits()
    proxy.cut()
    with pytest.raises(UnreachableError, match=f"{proxy.url} cannot be reached"):
        await queue.getJobCounts()
    job = await direct.add("n", 1)
    proxy.is_cut = False
    await until(lambda: completed)
    assert (completed[0]["jobId"], [type(error) for error in errors]) == (job.id, [UnreachableError])


async def test_an_unreachable_server(bare, caplog):
    url = f"http://127.0.0.1:{free_port()}"
    queue, worker = bare.use(url, timeout_ms=0), bare.worker(concurrency=3)
    with pytest.raises(redis.exceptions.ConnectionError, match=f"Steadfast at {url} cannot be reached"):
        await queue.add("n", 1)
    assert "cannot be reached" in caplog.text
    await worker.pause()
    worker.resume()
    await asyncio.sleep(0)
    await worker.close()


async def test_an_add_that_is_cancelled_before_it_was_sent_adds_nothing(bare, proxy):
    proxy.cut()
    with pytest.raises(asyncio.TimeoutError):
        await asyncio.wait_for(bare.queue.add("n", 1), 0.05)
    proxy.is_cut = False
    assert await bare.queue.getWaitingCount() == 0


async def test_close_waits_for_the_server_while_a_job_runs(bare, proxy):
    async def handle(job, token):
        proxy.cut()

    await bare.queue.add("n", 1)
    worker = bare.worker(handle, lockDuration=600_000)
    await until(lambda: proxy.is_cut)
    closing = asyncio.create_task(worker.close())
    await until(lambda: proxy.connections > 6)
    assert not closing.done()
    proxy.is_cut = False
    await closing
    assert await bare.queue.getCompletedCount() == 1


@pytest.mark.parametrize("force", [False, True])
async def test_a_worker_that_closes_gives_back_what_it_has_not_begun(scene, force):
    await scene.queue.addBulk([{"name": "n", "data": 0}] * 3)
    worker = scene.worker(concurrency=3, lockDuration=600_000)
    # Its calls are on their way then.
    while not worker.processing:
        await asyncio.sleep(0)
    await asyncio.sleep(0)
    await worker.close(force)
    await scene.until(waiting=3, active=0)
    assert [job.attemptsStarted for job in await scene.queue.getWaiting()] == [0, 0, 0]


async def test_a_job_behind_a_blocking_one_neither_stalls_nor_runs_twice(scene):
    ran = []

    async def block(job, token):
        ran.append(job.id)
        if len(ran) == 1:
            time.sleep(3)  # noqa: ASYNC251 - this is what the test is about

    await scene.queue.addBulk([{"name": "n", "data": 0}] * 2)
    scene.worker(block, concurrency=2, lockDuration=1000, stalledInterval=100)
    await scene.until(completed=2)
    behind = await scene.queue.getJob("2" if ran[0] == "1" else "1")
    assert (ran.count(behind.id), behind.stalledCounter, behind.attemptsStarted) == (1, 0, 1)


async def test_a_long_job_keeps_its_lock(scene):
    async def handle(job, token):
        await until(lambda: len(renewals) > 4)

    await scene.queue.add("n", 1)
    renewals = record(scene.worker(handle, lockDuration=4000, lockRenewTime=1000, stalledInterval=100), "locksRenewed")
    await scene.until(completed=1)
    assert (await scene.queue.getJob("1")).attemptsStarted == 1


async def test_a_job_keeps_its_lock_while_its_worker_closes(scene):
    async def handle(job, token):
        await until(lambda: worker.closing)
        renewals = record(worker, "locksRenewed")
        await until(lambda: len(renewals) > 1)

    await scene.queue.add("n", 1)
    worker = scene.worker(handle, concurrency=2, lockRenewTime=100)
    await until(lambda: worker.jobs and worker.waiting)
    await worker.close()
    assert await scene.queue.getCompletedCount() == 1


@pytest.mark.parametrize("stop", ["close", "pause"])
async def test_an_idle_worker_stops_at_once_at_any_moment(scene, stop):
    for turns in range(6):
        worker = scene.worker(drainDelay=60)
        while not worker.drained:
            await asyncio.sleep(0)
        for _ in range(turns):
            await asyncio.sleep(0)
        async with asyncio.timeout(30):
            await getattr(worker, stop)()
