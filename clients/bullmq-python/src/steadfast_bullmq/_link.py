"""Keeps one WebSocket to the server open (docs/reference/job-protocol.md#moving-to-another-node).

If the server is silent, or asks for it, the link opens another socket, and gives up the old one only then. So a false alarm costs a
handshake, and fails no call. It counts ticks and not time, because a job may keep the event loop busy for long.
"""

import asyncio
import inspect
import json
import random
import ssl
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Protocol, cast

from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import ConnectionClosed, InvalidMessage, InvalidStatus
from websockets.frames import Frame, Opcode
from websockets.http11 import Response
from websockets.protocol import Event, State

from ._errors import RefusedError

ApiKey = str | Callable[[], str | Awaitable[str]]

TICK_S = 0.5
# After so many ticks without a byte, the link pings, looks for another node, and gives the socket up without one.
PING_TICKS, MOVE_TICKS, SILENT_TICKS_MAX = 1, 4, 50
# An attempt to connect may hang on a silent node. Each open attempt delays a further one by so long.
ATTEMPT_S = 1.0
PAUSE_FIRST_S, PAUSE_MAX_S = 0.025, 1.0
CLOSE_S = 1.0


class Listener(Protocol):
    def opened(self, is_move: bool) -> None:
        """The open calls must be sent again."""

    def received(self, frame: str) -> None: ...

    def failed(self, why: str, refusal: RefusedError | None) -> None:
        """An attempt has failed while no socket was open. With a refusal, the next one will hardly do better."""


class Socket(ClientConnection):
    # Bytes and not frames, because a large answer takes its time.
    bytes_read = 0
    has_pong = False
    is_asked_to_move = False

    def data_received(self, data: bytes) -> None:
        self.bytes_read += len(data)
        super().data_received(data)

    def process_event(self, event: Event) -> None:
        if isinstance(event, Frame):
            self.has_pong |= event.opcode is Opcode.PONG
            self.is_asked_to_move |= event.opcode is Opcode.PING and event.data == b"reconnect"
        super().process_event(event)

    def write(self, frame: bytes | None) -> None:
        """Sends a text, or else a ping. Unlike `send`, it never waits, so the frame leaves before a handler can block the loop."""
        if self.state is not State.OPEN or self.transport.is_closing():
            return
        if frame is None:
            self.protocol.send_ping(b"")
        else:
            self.protocol.send_text(frame)
        self.send_data()

    async def end(self) -> None:
        try:
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.close(), CLOSE_S)
        finally:
            self.transport.abort()


class _Connect(connect):
    def process_redirect(self, exc: Exception) -> Exception | str:
        # The key and the session are for this server alone.
        return exc


def checked_key(key: str) -> str:
    """The library's own error would show the key."""
    key = key.strip()
    if not (key.isascii() and key.isprintable()):
        raise ValueError("Steadfast's api_key has a character that no key has")
    return key


class Link:
    def __init__(self, url: str, api_key: ApiKey | None, tls: ssl.SSLContext | None, listener: Listener) -> None:
        self._url, self._api_key, self._tls, self._listener = url, api_key, tls, listener
        self.socket: Socket | None = None
        self._silent_ticks = 0
        # It doubles with each move until a pong arrives. Otherwise a call that takes long to send would begin again for ever.
        self._move_ticks = MOVE_TICKS
        self.task = asyncio.create_task(self._run(), name="steadfast-bullmq")

    @property
    def is_away(self) -> bool:
        return self.socket is None or self._silent_ticks >= self._move_ticks

    def stop(self) -> None:
        self.socket = None
        self.task.cancel()

    async def _run(self) -> None:
        while True:
            socket: Socket | None = await self._dial()
            is_move = False
            while socket:
                socket, is_move = await self._use(socket, is_move), True
            await asyncio.sleep(PAUSE_FIRST_S * (0.5 + random.random()))

    async def _use(self, socket: Socket, is_move: bool) -> Socket | None:
        """Returns the socket that takes over, if there is one."""
        self.socket, self._silent_ticks = socket, 0
        reading = asyncio.create_task(self._read(socket))
        try:
            self._listener.opened(is_move)
            if self._move_ticks > MOVE_TICKS:
                # Its pong says that the server has read the repeated calls.
                socket.write(None)
            return await self._watch(socket, reading)
        except asyncio.CancelledError:
            await socket.end()
            raise
        finally:
            self.socket = None
            socket.transport.abort()
            reading.cancel()

    async def _read(self, socket: Socket) -> None:
        with suppress(ConnectionClosed):
            async for frame in socket:
                self._listener.received(cast(str, frame))

    async def _watch(self, socket: Socket, reading: asyncio.Task[None]) -> Socket | None:
        dialing: asyncio.Task[Socket] | None = None
        bytes_read = socket.bytes_read
        try:
            while self._silent_ticks <= SILENT_TICKS_MAX:
                await asyncio.wait([reading, dialing or reading], timeout=TICK_S, return_when=asyncio.FIRST_COMPLETED)
                if reading.done():
                    reading.result()
                    return None
                self._count_silence(socket, socket.bytes_read == bytes_read)
                bytes_read = socket.bytes_read
                if not (self.is_away or socket.is_asked_to_move):
                    _discard(dialing)
                    dialing = None
                elif dialing is None:
                    dialing = asyncio.create_task(self._dial())
                elif dialing.done():
                    await self._leave(socket, reading)
                    successor, dialing = dialing.result(), None
                    return successor
            return None
        finally:
            _discard(dialing)

    def _count_silence(self, socket: Socket, is_silent: bool) -> None:
        self._silent_ticks = self._silent_ticks + 1 if is_silent else 0
        if self._silent_ticks == PING_TICKS:
            socket.write(None)
        if socket.has_pong:
            self._move_ticks = MOVE_TICKS

    async def _leave(self, socket: Socket, reading: asyncio.Task[None]) -> None:
        if self.is_away:
            self._move_ticks *= 2
        else:
            # The server closes its side when it has carried out all calls, so that no repeat overtakes them.
            await socket.end()
            await reading

    async def _dial(self) -> Socket:
        """Tries until a socket is open."""
        attempts: set[asyncio.Task[Socket | None]] = set()
        pause = PAUSE_FIRST_S
        try:
            while True:
                attempts.add(asyncio.create_task(self._attempt()))
                done, _ = await asyncio.wait(attempts, timeout=ATTEMPT_S * len(attempts), return_when=asyncio.FIRST_COMPLETED)
                for attempt in done:
                    attempts.remove(attempt)
                    if socket := attempt.result():
                        return socket
                if done:
                    await asyncio.sleep(pause * (0.5 + random.random()))
                    pause = min(pause * 2, PAUSE_MAX_S)
        finally:
            for attempt in attempts:
                _discard(attempt)

    async def _attempt(self) -> Socket | None:
        try:
            return await self._connect()
        except Exception as error:  # noqa: BLE001 - the program's function for the key may raise anything
            if self.socket is None:
                self._listener.failed(*_explain(error))
            return None

    async def _connect(self) -> Socket:
        key = self._api_key() if callable(self._api_key) else self._api_key
        key = await key if inspect.isawaitable(key) else key
        headers = {"client-name": "steadfast-bullmq"} | ({"authorization": f"Bearer {checked_key(key)}"} if key else {})
        socket = await _Connect(
            self._url,
            ssl=self._tls,
            additional_headers=headers,
            create_connection=Socket,
            compression=None,
            proxy=None,
            ping_interval=None,
            max_size=None,
        )
        return cast(Socket, socket)


def _discard(task: asyncio.Task[Socket] | asyncio.Task[Socket | None] | None) -> None:
    """Ends an attempt, or the socket that it has opened."""
    if task and not task.cancel() and not task.cancelled() and (socket := task.result()):
        socket.transport.abort()


def _explain(error: Exception) -> tuple[str, RefusedError | None]:
    if isinstance(error, InvalidStatus):
        refusal = _refusal_of(error.response)
        return refusal.message, refusal if error.response.status_code < 500 else None
    why = str(error) or type(error).__name__
    if isinstance(error, InvalidMessage):
        why += "; is this the HTTP port of a Steadfast server, and does the URL have the right scheme?"
    return why, RefusedError("unavailable", why) if isinstance(error, ssl.SSLCertVerificationError) else None


def _refusal_of(response: Response) -> RefusedError:
    body = bytes(response.body or b"").decode(errors="replace")
    with suppress(ValueError, TypeError, KeyError):
        fields = json.loads(body)
        if isinstance(fields["code"], str):
            return RefusedError(fields["code"], fields["message"])
    # A proxy has answered, or another program.
    return RefusedError("unavailable", f"HTTP {response.status_code} ({body.strip()[:200]}); is this the HTTP port of a Steadfast server?")
