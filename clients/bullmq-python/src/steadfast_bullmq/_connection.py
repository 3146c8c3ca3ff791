"""The calls to the server (docs/reference/job-protocol.md#websocket).

Each new socket gets the open calls again, and the session makes sure that each takes effect only once.
"""

import asyncio
import json
import math
import os
import re
import ssl
import time
import uuid
import weakref
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, Protocol
from urllib.parse import quote, urlsplit

from ._convert import Json, encode
from ._errors import RefusedError, UnreachableError, log
from ._link import TICK_S, ApiKey, Link, checked_key

# The server takes frames of 16 MiB, and adds a little to each call.
CALL_BYTES_MAX = (16 << 20) - (16 << 10)
# A frame takes no further call beyond this size.
FRAME_BYTES = 64 << 10
REPEAT_PAUSE_S = 1.0
# If a call has been refused for so long, the log gets the reason, and then again after a pause.
WARN_AFTER_S, WARN_PAUSE_S = 5, 60
# The server keeps a session for an hour. A later repeat could add a job twice.
REPEAT_MAX_S = 30 * 60
ADDS = ("add", "addMany")
# The server counts a client for 30 seconds.
ATTEND_TICKS = 20


class Server:
    """The options of one `register`, and its connection in each event loop."""

    def __init__(self, url: str, namespace: str, api_key: ApiKey | None, tls: ssl.SSLContext | None, timeout_ms: float | None) -> None:
        parts = urlsplit(url)
        address = parts.netloc.rpartition("@")[2]
        self.origin = f"{parts.scheme}://{address}"
        is_secure = parts.scheme in ("https", "wss")
        if not (is_secure or parts.scheme in ("http", "ws")) or not parts.hostname or parts.port == 0:
            raise ValueError(f"Steadfast's url must be like http://HOST:PORT or https://HOST:PORT, but is {url.rpartition('@')[2]}")
        if tls is not None and not (is_secure and isinstance(tls, ssl.SSLContext)):
            raise ValueError("Steadfast's option tls must be an ssl.SSLContext, and needs a url that begins with https://")
        if timeout_ms is not None and not timeout_ms >= 0:
            raise ValueError(f"Steadfast's timeout_ms must be 0 or more, but is {timeout_ms}")
        self.url = f"{'wss' if is_secure else 'ws'}://{parts.netloc}{parts.path.rstrip('/')}/jobs/v1/{quote(namespace, safe='')}/connect"
        self.api_key = checked_key(api_key) if isinstance(api_key, str) else api_key
        self.tls = tls or (ssl.create_default_context() if is_secure else None)
        self.timeout_ms = timeout_ms
        # The workers that are open. Beside one, any call may be that of a running job.
        self.workers: weakref.WeakSet[User] = weakref.WeakSet()
        self._connections: dict[tuple[int, asyncio.AbstractEventLoop], Connection] = {}

    @property
    def producer_patience_s(self) -> float:
        if self.timeout_ms is not None:
            return self.timeout_ms / 1000
        return 300 if self.workers else 30

    def connection(self) -> "Connection":
        """A queue may outlive its event loop, or be used in several threads or after a fork. A socket and a session must not."""
        key = (os.getpid(), asyncio.get_running_loop())
        if key not in self._connections:
            for other in list(self._connections):
                if other[1].is_closed():
                    self._connections.pop(other, None)
            self._connections[key] = Connection(self)
        return self._connections[key]


class User(Protocol):
    def attend(self) -> None: ...

    def report(self, error: Exception) -> None: ...


@dataclass
class Call:
    operation: str
    text: bytes
    outcome: asyncio.Future[Json]
    # For how many seconds it waits for a server that is away. That can change while it waits.
    patience: Callable[[], float]
    # Nobody needs its outcome, so it does not keep the socket open.
    is_optional: bool
    sends: int = 0
    away_s: float = 0
    unavailable_since: float | None = None

    @property
    def limit_s(self) -> float:
        return min(self.patience(), REPEAT_MAX_S if self.sends and self.operation in ADDS else math.inf)


class Connection:
    """Its socket is open while it has a user or a call."""

    def __init__(self, server: Server) -> None:
        self.users: weakref.WeakSet[User] = weakref.WeakSet()
        self._server, self._loop = server, asyncio.get_running_loop()
        self._url = f"{server.url}?session={uuid.uuid4()}"
        self._last_id = 0
        self._calls: dict[int, Call] = {}
        # The ids of the calls that do not wait for a job or an event, in their order.
        self._unconfirmed: dict[int, None] = {}
        self._outbox: list[bytes] = []
        self._outbox_bytes = 0
        self._link: Link | None = None
        self._failure: str | None = None
        self._has_been_open = False
        self._warned_at = -math.inf

    @property
    def is_away(self) -> bool:
        return self._link is None or self._link.is_away

    def call(self, queue: str, operation: str, args: bytes, patience: Callable[[], float], waits: bool, is_optional: bool) -> asyncio.Future[Json]:
        """`waits` says that the call waits for a job or an event. A call whose future is cancelled is not sent again."""
        if len(args) > CALL_BYTES_MAX:
            raise RefusedError("too-large", f"the call has {len(args)} bytes, but at most {CALL_BYTES_MAX} are allowed")
        if self._link is None or self._link.task.done():
            self._link = Link(self._url, self._server.api_key, self._server.tls, self)
            self._loop.call_later(TICK_S, self._tick, self._link, 1)
        number = self._last_id = self._last_id + 1
        text = b'"id":%d,"queue":%s,"op":%s,"args":%s}' % (number, encode(queue), encode(operation), args)
        call = self._calls[number] = Call(operation, text, self._loop.create_future(), patience, is_optional)
        if not waits:
            self._unconfirmed[number] = None
        call.outcome.add_done_callback(lambda _: self._forget(number))
        self._send(call)
        return call.outcome

    def begin(self, token: str) -> None:
        """Says that a handler begins the job with this token."""
        self._flush()
        self._write(encode({"begun": [token], "calls": []}))

    async def leave(self, user: User) -> None:
        self.users.discard(user)
        if link := self._stop_if_unused():
            await asyncio.wait([link.task])

    def _stop_if_unused(self) -> Link | None:
        if not self._link or self.users or any(not call.is_optional for call in self._open_calls()):
            return None
        self._flush()
        link, self._link, self._failure = self._link, None, None
        link.stop()
        for call in self._open_calls():
            call.outcome.cancel()
        return link

    def _forget(self, number: int) -> None:
        del self._calls[number]
        self._unconfirmed.pop(number, None)

    def _open_calls(self) -> list[Call]:
        return [call for call in self._calls.values() if not call.outcome.done()]

    def _send(self, call: Call) -> None:
        if not (self._link and self._link.socket) or call.outcome.done():
            return
        if self._outbox_bytes + len(call.text) > FRAME_BYTES:
            self._flush()
        if not self._outbox:
            self._loop.call_soon(self._flush)
        self._outbox.append((b'{"again":true,' if call.sends else b"{") + call.text)
        self._outbox_bytes += len(call.text)
        call.sends += 1

    def _flush(self) -> None:
        if self._outbox:
            confirmed = next(iter(self._unconfirmed), self._last_id + 1) - 1
            self._write(b'{"confirmed":%d,"calls":[%s]}' % (confirmed, b",".join(self._outbox)))
            self._outbox, self._outbox_bytes = [], 0

    def _write(self, frame: bytes) -> None:
        if self._link and self._link.socket:
            self._link.socket.write(frame)

    def received(self, frame: str) -> None:
        for answer in _answers(frame):
            call, error = self._calls.get(answer["id"]), answer.get("error")
            if call is None or call.outcome.done():
                continue
            if error is None:
                call.outcome.set_result(answer.get("result", {}))
            elif error["code"] == "unavailable" or (error["code"] == "quota" and call.sends > 1):
                self._give_up_if_due(call, f"Steadfast at {self._server.origin} is unavailable: {error['message']}")
                self._loop.call_later(REPEAT_PAUSE_S, self._repeat, call, call.sends)
            else:
                call.outcome.set_exception(RefusedError(error["code"], error["message"]))

    def _repeat(self, call: Call, sends: int) -> None:
        if call.sends == sends:
            self._send(call)

    def _give_up_if_due(self, call: Call, why: str) -> None:
        """The server is there, but the call has got no outcome."""
        now = time.monotonic()
        call.unavailable_since = call.unavailable_since or now
        if now - call.unavailable_since >= WARN_AFTER_S and now - self._warned_at >= WARN_PAUSE_S:
            self._warned_at = now
            log.warning("%s", why)
        if now - call.unavailable_since >= call.limit_s:
            call.outcome.set_exception(UnreachableError(why))

    def opened(self, is_move: bool) -> None:
        self._failure, self._has_been_open = None, True
        self._outbox, self._outbox_bytes = [], 0
        for number, call in self._calls.items():
            # Nodes without a database send their clients on before they answer `unavailable`.
            if is_move and call.sends > 1 and number in self._unconfirmed and not call.outcome.done():
                self._give_up_if_due(call, self._why())
            self._send(call)
        # A server that has restarted knows no clients.
        self._attend()
        # The link's ping must come behind the calls.
        self._flush()

    def failed(self, why: str, refusal: RefusedError | None) -> None:
        # A restart of the server is no error. The first attempt to connect that fails is one.
        is_news, self._failure = self._failure is None, f"Steadfast at {self._server.origin} cannot be reached: {why}"
        if refusal:
            self._refuse(refusal)
        if is_news:
            log.warning("%s", self._failure)
            for user in list(self.users):
                user.report(UnreachableError(self._failure))

    def _refuse(self, refusal: RefusedError) -> None:
        # A call that was sent may have taken effect, so it waits for its answer. A proxy may answer anything while the server is away.
        may_pass = refusal.code in ("unavailable", "quota")
        for call in self._open_calls():
            if not call.sends and not (may_pass and (self._has_been_open or call.limit_s == math.inf)):
                is_absent = refusal.code == "unavailable"
                call.outcome.set_exception(UnreachableError(self._why()) if is_absent else RefusedError(*refusal.args))

    def _why(self) -> str:
        return self._failure or f"Steadfast at {self._server.origin} does not answer"

    def _attend(self) -> None:
        for user in list(self.users):
            user.attend()

    def _tick(self, link: Link, count: int) -> None:
        """Counts ticks and not time, because a job may keep the event loop busy for long."""
        if link is not self._link:
            return
        self._loop.call_later(TICK_S, self._tick, link, count + 1)
        for call in self._open_calls():
            if link.is_away and call.away_s >= max(call.limit_s, TICK_S):
                call.outcome.set_exception(UnreachableError(self._why()))
            call.away_s = call.away_s + TICK_S if link.is_away else 0
        if count % ATTEND_TICKS == 0 and not link.is_away:
            self._attend()
        self._stop_if_unused()


def _answers(frame: str) -> list[Json]:
    try:
        answers: list[Json] = json.loads(frame)
    except (RecursionError, ValueError):
        # Another language can store data that Python cannot read. That must fail no other call.
        return [_answer(text) for text in _items(frame)]
    return answers


def _answer(text: str) -> Any:
    try:
        return json.loads(text)
    except (RecursionError, ValueError) as error:
        number = re.findall(r'"id":\s*(\d+)', text[:100])[0]
        return {"id": int(number), "error": {"code": "invalid", "message": f"Python cannot read the JSON of a job: {error}"}}


def _items(array: str) -> Iterator[str]:
    """The texts of the objects in a JSON array."""
    depth = start = 0
    for token in re.finditer(r'"[^"\\]*(?:\\.[^"\\]*)*"|[{}]', array):
        if token[0] == "{":
            start, depth = start if depth else token.start(), depth + 1
        elif token[0] == "}" and (depth := depth - 1) == 0:
            yield array[start : token.end()]
