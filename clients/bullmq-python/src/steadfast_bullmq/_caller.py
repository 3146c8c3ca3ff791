"""What all users of a connection share: their calls, their attendance, and their end."""

import asyncio
import math
import os
import socket
import time
import uuid
from collections.abc import AsyncIterator, Callable
from typing import Any

from ._connection import Server
from ._convert import Json, encode, fields, text
from ._errors import RefusedError, log

# `close` waits so long for the calls whose outcomes nobody needs.
FAREWELL_S = 2.0
POLL_S = 0.05


class Caller:
    """The calls of one Queue, Worker, FlowProducer or QueueEvents. As on Redis, they still work after `close`."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.is_closed = False
        # Where errors go that belong to no call of the program.
        self.emit: Callable[[str, Exception], None] | None = None
        # The queue and the client of `attend`. A caller with these waits for the server without a limit.
        self._attendance: tuple[str, Json] | None = None
        self._open: dict[asyncio.Future[Json], bool] = {}
        self._last_warning = ""

    def patience_s(self) -> float:
        return math.inf if self._attendance and not self.is_closed else self.server.producer_patience_s

    def call(self, queue: str, operation: str, args: Json | bytes, *, waits: bool = False, patience: Callable[[], float] | None = None) -> asyncio.Future[Json]:
        return self._start(queue, operation, args, patience or self.patience_s, waits, False)

    def tell(self, queue: str, operation: str, args: Json) -> None:
        """A call that may get lost."""
        self._start(queue, operation, args, lambda: self.server.producer_patience_s, operation == "attend", True)

    def _start(self, queue: str, operation: str, args: Json | bytes, patience: Callable[[], float], waits: bool, is_optional: bool) -> asyncio.Future[Json]:
        connection = self.server.connection()
        outcome = connection.call(queue, operation, args if isinstance(args, bytes) else encode(args), patience, waits, is_optional)
        if not self.is_closed:
            connection.users.add(self)
        self._open[outcome] = is_optional or waits
        outcome.add_done_callback(self._ended)
        return outcome

    def _ended(self, outcome: asyncio.Future[Json]) -> None:
        del self._open[outcome]
        if not outcome.cancelled():
            # Otherwise asyncio logs the error of a call that nobody awaits.
            outcome.exception()

    async def pages(self, queue: str, operation: str, args: Json) -> AsyncIterator[Json]:
        """The outcomes of an operation that goes on with cursors."""
        while True:
            page = await self.call(queue, operation, args)
            yield page
            if "cursor" not in page:
                return
            args = args | {"cursor": page["cursor"]}

    def introduce(self, queue: str, name: Any, is_worker: bool) -> Json:
        """The server only keeps a client's id and name, so the id also says where the client runs, and since when."""
        client_id = f"{uuid.uuid4()}@{socket.gethostname()}:{os.getpid()}@{time.time_ns() // 1_000_000}"
        client = fields(id=client_id, name=text(name) if name else None, isWorker=is_worker)
        self._attendance = (queue, client)
        return client

    def attend(self) -> None:
        if self._attendance and not self.is_closed:
            self.tell(self._attendance[0], "attend", {"client": self._attendance[1]})

    def report(self, error: Exception) -> None:
        if self.emit and not self.is_closed:
            # A listener that raises must not end the connection.
            asyncio.get_running_loop().call_soon(self.emit, "error", error)

    def warn(self, queue: str, refusal: RefusedError) -> None:
        """BullMQ drops an event `error` that has no listener, so a worker could do nothing for ever without a word."""
        if refusal.message != self._last_warning:
            log.warning("Steadfast refuses a client of the queue %s: %s", queue, refusal)
        self._last_warning = refusal.message

    async def close(self, force: bool) -> None:
        if self.is_closed:
            return
        self.is_closed = True
        self.server.workers.discard(self)
        connection, loop = self.server.connection(), asyncio.get_running_loop()
        if self._attendance and not connection.is_away:
            self.tell(self._attendance[0], "attend", {"client": self._attendance[1], "leaves": True})
        farewell_ends = loop.time() + FAREWELL_S
        try:
            # A program that ends must not wait for a server that is away.
            while not (force or connection.is_away):
                is_early = loop.time() < farewell_ends
                awaited = [call for call, is_optional in list(self._open.items()) if call.get_loop() is loop and (is_early or not is_optional)]
                if not awaited:
                    break
                await asyncio.wait(awaited, timeout=POLL_S)
        finally:
            await connection.leave(self)
