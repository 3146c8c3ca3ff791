"""Partitions without root: a replica listens on a hidden address, and announces that of its relays."""

import asyncio
import socket
import threading
from collections.abc import Callable, Coroutine
from contextlib import closing, suppress
from functools import partial

# All connections come from 127.0.0.1, but a replica's first message has its address: after a magic number, flags and a length.
_SENDER = slice(9, 13)


class Relays:
    """Across a cut, a connection opens, but its bytes wait until the cut heals, as they do when a network drops packets."""

    def __init__(self) -> None:
        self.cut_from_replicas: frozenset[str] = frozenset()
        self.cut_from_clients: frozenset[str] = frozenset()
        self._changed = asyncio.Condition()
        self._listeners: list[asyncio.Server] = []
        self._connections: set[asyncio.Task[None]] = set()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def add(self, host: str, hidden_host: str, port: int, *, for_clients: bool) -> None:
        serve = partial(self._serve, host, (hidden_host, port), for_clients)

        def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = asyncio.create_task(serve(reader, writer))
            self._connections.add(task)
            task.add_done_callback(self._connections.discard)

        async def listen() -> None:
            self._listeners.append(await asyncio.start_server(accept, host, port))

        self._run(listen())

    def set_cut(self, host: str, *, replicas: bool, clients: bool) -> None:
        async def change() -> None:
            async with self._changed:
                self.cut_from_replicas = self.cut_from_replicas | {host} if replicas else self.cut_from_replicas - {host}
                self.cut_from_clients = self.cut_from_clients | {host} if clients else self.cut_from_clients - {host}
                self._changed.notify_all()

        self._run(change())

    def close(self) -> None:
        async def end() -> None:
            for listener in self._listeners:
                listener.close()
            for task in self._connections:
                task.cancel()
            await asyncio.gather(*self._connections, return_exceptions=True)

        self._run(end())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def _run(self, work: Coroutine[None, None, None]) -> None:
        asyncio.run_coroutine_threadsafe(work, self._loop).result()

    async def _serve(
        self, host: str, target: tuple[str, int], for_clients: bool, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        with closing(writer), suppress(OSError, EOFError):
            greeting = b"" if for_clients else await reader.readexactly(_SENDER.stop)
            is_open = partial(self._is_open, None if for_clients else socket.inet_ntoa(greeting[_SENDER]), host)
            await self._until(is_open)
            answers, replica = await asyncio.open_connection(*target)
            replica.write(greeting)
            await asyncio.gather(self._copy(reader, replica, is_open), self._copy(answers, writer, is_open))

    def _is_open(self, sender: str | None, host: str) -> bool:
        if sender is None:
            return host not in self.cut_from_clients
        return sender == host or self.cut_from_replicas.isdisjoint((sender, host))

    async def _copy(self, source: asyncio.StreamReader, target: asyncio.StreamWriter, is_open: Callable[[], bool]) -> None:
        with closing(target):
            with suppress(OSError):
                while sent := await source.read(1 << 16):
                    await self._until(is_open)
                    target.write(sent)
                    await target.drain()
            await self._until(is_open)

    async def _until(self, is_open: Callable[[], bool]) -> None:
        async with self._changed:
            await self._changed.wait_for(is_open)
