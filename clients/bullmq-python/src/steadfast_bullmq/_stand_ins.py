"""Some methods of BullMQ go past its backend, and send commands to a client of Redis. These classes answer those commands."""

import asyncio
from typing import Any, NoReturn

from ._caller import Caller
from ._connection import Server
from ._convert import Json, event_entry, queue_of, rate_limit_of, text, whole
from ._errors import RefusedError, UnsupportedError, log
from ._getters import Getters
from ._worker import REFUSAL_PAUSE_S, WAIT_MAX_MS

# The fields of a queue's hash `meta`, and the settings that hold them.
SETTINGS = {"concurrency": "concurrency", "max": "rateLimit", "duration": "rateLimit"}


def _refuse(command: str) -> NoReturn:
    raise UnsupportedError(f"This queue is on Steadfast, so its `client` has no Redis for `{command}`. Make your own client of Redis for that.")


class _NoRedis:
    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return lambda *args, **options: _refuse(name)


class QueueCommands(_NoRedis):
    """For the global concurrency and the rate limits of a `Queue`."""

    def __init__(self, backend: Getters) -> None:
        self._backend = backend

    def _check(self, command: str, key: str, kind: str, *names: str) -> None:
        if key != self._backend.toKey(kind) or not SETTINGS.keys() >= {*names}:
            _refuse(" ".join([command, str(key), *names]))

    async def ping(self) -> bool:
        """Programs check their health with it."""
        return await self._backend.waitUntilReady()

    async def set(self, key: str, value: Any, px: int = 0, **options: Any) -> None:
        self._check("set", key, "limiter")
        await self._backend.call("holdBack", {"durationMs": whole(px)})

    async def delete(self, key: str, *more: str) -> int:
        self._check("delete", key, "limiter", *more)
        return int((await self._backend.call("holdBack"))["count"])

    async def hmget(self, key: str, *names: str) -> list[int | None]:
        self._check("hmget", key, "meta", *names)
        settings = (await self._backend.call("describe")).get("settings", {})
        limit = settings.get("rateLimit", {})
        values = {"concurrency": settings.get("concurrency"), "max": limit.get("max"), "duration": limit.get("durationMs")}
        return [values[name] for name in names]

    async def hget(self, key: str, name: str) -> int | None:
        return (await self.hmget(key, name))[0]

    async def hset(self, key: str, name: str = "", value: Any = None, mapping: Json | None = None) -> int:
        """Returns how many fields are new."""
        values = mapping or {name: value}
        before = await self.hmget(key, *values)
        if "concurrency" in values:
            await self._backend.call("configure", {"set": {"concurrency": whole(values["concurrency"])}})
        else:
            limit = rate_limit_of(values)
            await self._backend.call("configure", {"set": {"rateLimit": limit}} if limit else {"unset": ["rateLimit"]})
        return before.count(None)

    async def hdel(self, key: str, *names: str) -> int:
        before = await self.hmget(key, *names)
        await self._backend.call("configure", {"unset": sorted({SETTINGS[name] for name in names})})
        return len(before) - before.count(None)


class EventCommands(_NoRedis):
    """The `RedisConnection` of `QueueEvents` and `QueueEventsProducer`, and its client."""

    def __init__(self, server: Server) -> None:
        self.conn, self.caller = self, Caller(server)
        self._client: Json | None = None
        self._position: str | None = None
        self._fruitless_id: str | None = None

    async def getRedisVersion(self) -> None:
        """BullMQ takes an unknown version for a new one."""

    async def close(self) -> None:
        await self.caller.close(force=False)

    @staticmethod
    def _queue_of(command: str, key: str) -> str:
        return queue_of(key.removesuffix(":events")) if key.endswith(":events") else _refuse(f"{command} {key}")

    async def xadd(self, key: str, entry: Json, **trimming: Any) -> str:
        data = {name: text(value) if isinstance(value, bytes) else value for name, value in entry.items() if name != "event"}
        return str((await self.caller.call(self._queue_of("xadd", key), "publish", {"event": text(entry["event"]), "data": data}))["lastId"])

    async def xread(self, streams: dict[str, str], block: int = 0) -> list[Any]:
        [(key, after)] = streams.items()
        queue = self._queue_of("xread", key)
        try:
            events = await self._events(queue, after, whole(block, WAIT_MAX_MS) or WAIT_MAX_MS)
        except RefusedError as refusal:
            self.caller.warn(queue, refusal)
            if refusal.code == "invalid":
                raise
            # BullMQ would stop reading for good.
            self.caller.report(refusal)
            await asyncio.sleep(REFUSAL_PAUSE_S)
            return []
        return [(key, [(event["id"], event_entry(event)) for event in events])] if events else []

    async def _events(self, queue: str, after: str, wait_ms: int) -> list[Json]:
        """BullMQ asks for `$` until its first event. No event may get lost between two such calls."""
        self._client = self._client or self.caller.introduce(queue, None, is_worker=False)
        if self._position is None:
            self._position = (await self.caller.call(queue, "attend", {"client": self._client}, waits=True))["lastId"]
        # BullMQ repeats its id after an answer without events. The server would report a gap after that id again and again.
        position = self._position if after in ("$", self._fruitless_id) else after
        page = await self.caller.call(queue, "events", {"after": position, "waitMs": wait_ms, "listener": self._client["id"]}, waits=True)
        if page.get("missed") and position == self._position:
            log.warning("The listeners of the queue %s have missed %s events after %s, which the server no longer has", queue, page["missed"], position)
        self._position, self._fruitless_id = page["lastId"], None if page["events"] else after
        return list(page["events"])
