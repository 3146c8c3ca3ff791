"""BullMQ's objects and processes for one test, and a proxy that loses things."""

import asyncio
import json
import sys
import uuid
from contextlib import suppress
from pathlib import Path

from bullmq import Queue, Worker
from client import until

from steadfast_bullmq import register

HERE = Path(__file__).parent
PATIENCE = 90
PROGRAMS = {"node": ["node", HERE / "peer.js"], "python": [sys.executable, HERE / "peer.py"]}


async def echo(job, token):
    return job.data


def record(emitter, event):
    """The first argument of each such event from now on."""
    seen = []
    emitter.on(event, lambda first, *_: seen.append(first))
    return seen


class Peer:
    def __init__(self, child):
        self.child, self.lines = child, []
        self.reading = asyncio.create_task(self._read())

    async def _read(self):
        async for line in self.child.stdout:
            self.lines.append(json.loads(line))

    async def first(self):
        await until(lambda: self.lines or self.reading.done())
        return self.lines[0]

    async def kill(self):
        with suppress(ProcessLookupError):
            self.child.kill()
        await self.child.wait()
        await self.reading


class Proxy:
    """Passes each connection on to the next of its ports. The test can drop the answers, and break or freeze the connections."""

    def __init__(self, ports):
        self.ports, self.connections, self.dropped = ports, 0, b""
        self.is_mute = self.is_cut = False
        self._writers, self._frozen = set(), set()

    async def start(self):
        self.server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        self.url = f"http://127.0.0.1:{self.server.sockets[0].getsockname()[1]}"
        return self

    def cut(self):
        """Until `is_cut` is False again, it also turns new connections away."""
        self.is_cut, self.is_mute = True, False
        for writer in self._writers:
            writer.transport.abort()

    def freeze(self):
        """The present connections stay open, and pass nothing on."""
        self._frozen |= self._writers

    async def _serve(self, reader, writer):
        self.connections += 1
        with suppress(OSError, asyncio.CancelledError):
            if not self.is_cut:
                answers, calls = await asyncio.open_connection("127.0.0.1", self.ports[self.connections % len(self.ports)])
                self._writers |= {writer, calls}
                await asyncio.gather(self._copy(reader, calls, False), self._copy(answers, writer, True))
        writer.close()

    async def _copy(self, reader, writer, has_answers):
        with suppress(OSError):
            while sent := await reader.read(1 << 16):
                if has_answers and self.is_mute:
                    self.dropped += sent
                elif writer not in self._frozen:
                    writer.write(sent)
        writer.close()


class Scene:
    def __init__(self):
        self.name, self._made, self._peers, self._proxies = f"q-{uuid.uuid4().hex}", [], [], []

    def use(self, url, **options):
        """What is made from now on uses this server."""
        self.url = url
        register(url, **options)
        self.queue = self.make(Queue, self.name)
        return self.queue

    def make(self, kind, *args, **options):
        self._made.append(kind(*args, options))
        return self._made[-1]

    def worker(self, handle=echo, **options):
        return self.make(Worker, self.name, handle, **options)

    async def idle_worker(self, handle=echo, **options):
        worker = self.worker(handle, **options)
        await self.until_a_take_waits()
        return worker

    async def until_a_take_waits(self):
        async def waits():
            return (await self.queue.backend.call("clients"))["waitingTakes"]

        await until(waits)

    async def until(self, **counts):
        async def has_counts():
            found.update(await self.queue.getJobCounts(*counts))
            return found == counts

        found = {}
        with suppress(TimeoutError):
            await until(has_counts)
        assert found == counts, await self.queue.backend.call("list", {"state": "active"})

    async def peer(self, language, role, argument):
        pipes = {"stdin": asyncio.subprocess.PIPE, "stdout": asyncio.subprocess.PIPE}
        self._peers.append(Peer(await asyncio.create_subprocess_exec(*PROGRAMS[language], self.url, self.name, role, json.dumps(argument), **pipes)))
        return self._peers[-1]

    async def proxy(self, *servers):
        self._proxies.append(await Proxy([int(server.http_address.split(":")[1]) for server in servers]).start())
        return self._proxies[-1]

    async def end(self):
        await asyncio.gather(*(peer.kill() for peer in self._peers))
        await asyncio.gather(*(it.close(force=True) if isinstance(it, Worker) else it.close() for it in self._made))
        for proxy in self._proxies:
            proxy.cut()
            proxy.server.close()
