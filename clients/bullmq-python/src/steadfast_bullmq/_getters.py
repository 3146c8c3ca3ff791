"""The part of a backend that has its names, and reads."""

import asyncio
import json
import re
import time
from collections.abc import Awaitable, Callable
from typing import Any

from bullmq.backend import Backend
from bullmq.queue_keys import QueueKeys

from ._caller import Caller
from ._convert import (
    NUMBER_MAX,
    PREFIX,
    Json,
    job_hash,
    key_of,
    queue_of,
    scheduler_hash,
    text,
    whole,
)
from ._errors import RefusedError, as_bullmq

PAGE = 1000
STATES = ("waiting", "prioritized", "delayed", "waiting-children", "active", "completed", "failed")


def state_of(kind: str) -> str:
    return "waiting" if kind == "wait" else kind


async def _span(start: int, end: int, length: Callable[[], Awaitable[int]]) -> tuple[int, int]:
    """How many items to skip and to take for a range of Redis, which includes its end, and counts negative positions from the back."""
    size = await length() if start < 0 or end < -1 else 0
    skip = whole(size + start if start < 0 else start)
    return skip, NUMBER_MAX if end == -1 else max(0, (size + end if end < 0 else end) + 1 - skip)


class Getters(Backend):
    def __init__(self, caller: Caller, name: str, options: Json) -> None:
        self.caller, self.name, self.options = caller, name, options
        self.prefix: str = options.get("prefix", PREFIX)
        self.queue = queue_of(self.qualifiedName)

    @property
    def qualifiedName(self) -> str:
        return f"{self.prefix}:{self.name}"

    @property
    def keys(self) -> dict[str, str]:
        return QueueKeys(self.prefix).getKeys(self.name)

    def toKey(self, type: str) -> str:
        return f"{self.qualifiedName}:{type}"

    def clientName(self, suffix: str | None = None) -> str:
        return f"{self.qualifiedName}{suffix or ''}"

    async def call(self, operation: str, args: Json | None = None) -> Json:
        """Any operation of docs/reference/job-protocol.md, on this queue."""
        return await self.caller.call(self.queue, operation, args or {})

    async def _change(self, operation: str, command: str, job_id: str, args: Json, state: str = "active") -> Json:
        """A change of one job or scheduler. `command` and `state` are for the texts of BullMQ's errors."""
        try:
            return await self.call(operation, {"id": text(job_id), **args})
        except RefusedError as refusal:
            raise as_bullmq(refusal, command, job_id, state) from None

    async def _list(self, operation: str, field: str, args: Json, skip: int = 0, count: int = NUMBER_MAX) -> list[Json]:
        """A span of the items that an operation lists under `field`."""
        items: list[Json] = []
        position: Json = {"skip": skip}
        while len(items) < count:
            page = await self.call(operation, args | position | {"limit": min(count - len(items), PAGE)})
            items += page[field]
            if not page.get("cursor"):
                break
            position = {"cursor": page["cursor"]}
        return items

    async def waitUntilReady(self) -> bool:
        await self.call("describe")
        return True

    async def _job(self, job_id: str) -> Json | None:
        return next(iter((await self.call("get", {"ids": [text(job_id)]}))["jobs"]), None)

    async def getJobData(self, job_id: str) -> Json | None:
        job = await self._job(job_id)
        return job and job_hash(job)

    async def getState(self, job_id: str) -> str:
        jobs = (await self.call("get", {"ids": [text(job_id)], "isBrief": True}))["jobs"]
        return str(jobs[0]["state"]) if jobs else "unknown"

    async def isJobInState(self, state: str, job_id: str) -> bool:
        return await self.getState(job_id) == state_of(state)

    async def getCounts(self, types: list[str]) -> list[int]:
        queue = await self.call("describe")
        counts = queue["counts"] | {"waiting-children": queue["counts"]["waitingChildren"], "repeat": queue["schedulers"]}
        return [counts.get(state_of(kind), 0) for kind in types]

    async def getCountsPerPriority(self, priorities: list[int]) -> list[int]:
        async def count(priority: int) -> int:
            return sum([page["count"] async for page in self.caller.pages(self.queue, "count", {"priority": priority})])

        return await asyncio.gather(*map(count, priorities))

    async def jobs(self, types: list[str], start: int, end: int, asc: bool, ids_only: bool = False) -> list[Json]:
        """The same range of each state. A job that moves meanwhile is only listed once."""

        async def of_state(state: str) -> list[Json]:
            async def length() -> int:
                return (await self.getCounts([state]))[0]

            return await self._list("list", "jobs", {"state": state, "reverse": not asc, "idsOnly": ids_only}, *await _span(start, end, length))

        lists = await asyncio.gather(*(of_state(state) for state in map(state_of, types) if state in STATES))
        return list({job["id"]: job for jobs in lists for job in jobs}.values())

    async def getRanges(self, types: list[str], start: int = 0, end: int = 1, asc: bool = False) -> list[str]:
        return [job["id"] for job in await self.jobs(types, start, end, asc, ids_only=True)]

    async def getJobLogs(self, job_id: str, start: int = 0, end: int = -1, asc: bool = True) -> Json:
        async def page(skip: int, limit: int) -> Json:
            return await self.call("logs", {"id": text(job_id), "reverse": not asc, "skip": skip, "limit": limit})

        async def length() -> int:
            return int((await page(0, 1))["count"])

        skip, count = await _span(start, end, length)
        logs: list[str] = []
        while True:
            found = await page(skip + len(logs), min(count - len(logs), PAGE))
            logs += found["lines"][:count]
            if not found["lines"] or len(logs) >= min(count, found["count"] - skip):
                return {"logs": logs, "count": found["count"]}

    async def getDeduplicationJobId(self, id: str) -> str | None:
        return next(iter((await self.call("deduplication", {"id": text(id)}))["ids"]), None)

    async def getProcessedChildrenValues(self, job_id: str) -> dict[str, str]:
        children = await self._list("children", "children", {"id": text(job_id), "state": "completed"})
        return {key_of(child): json.dumps(child.get("result")) for child in children}

    async def isPaused(self) -> bool:
        return bool((await self.call("describe"))["paused"])

    async def getRateLimitTtl(self) -> int:
        """Like PTTL in Redis, it is -2 if there is no window."""
        return (await self.call("describe"))["windowMs"] or -2

    async def getClientList(self) -> list[Any]:
        return [[self._client_entry(client) for client in (await self.call("clients"))["clients"]]]

    def _client_entry(self, client: Json) -> dict[str, str]:
        """An entry of Redis's `CLIENT LIST`."""
        parts = re.fullmatch(r"(.+)@(.+)@(\d+)", client["id"])
        client_id, address, since = parts.groups() if parts else (client["id"], "unknown", None)
        suffix = ":qe" if not client["isWorker"] else f":w:{client['name']}" if client.get("name") else ""
        age = whole(time.time() - int(since) / 1000) if since else 0
        return {"id": client_id, "addr": address, "name": self.clientName(suffix), "age": str(age)}

    async def getJobScheduler(self, job_scheduler_id: str) -> tuple[dict[str, str] | None, int | None]:
        found = (await self.call("schedulers", {"id": text(job_scheduler_id)}))["schedulers"]
        return (scheduler_hash(found[0]), found[0].get("nextAt")) if found else (None, None)

    async def isJobScheduler(self, job_scheduler_id: str) -> bool:
        return (await self.getJobScheduler(job_scheduler_id))[0] is not None

    async def getJobSchedulers(self, start: int = 0, end: int = -1, asc: bool = False) -> list[tuple[str, dict[str, str], int | None]]:
        skip, count = await _span(start, end, self.getJobSchedulersCount)
        if end == -1:
            # A list of all must lack none, but the times may change between two pages. The ids stay.
            found = await self._list("schedulers", "schedulers", {"byId": True})
            found = sorted(found, key=lambda scheduler: (scheduler.get("nextAt", 0), scheduler["id"]), reverse=not asc)[skip:]
        else:
            found = await self._list("schedulers", "schedulers", {"reverse": not asc}, skip, count)
        return [(scheduler["id"], scheduler_hash(scheduler), scheduler.get("nextAt")) for scheduler in found]

    async def getJobSchedulersCount(self) -> int:
        return int((await self.call("describe"))["schedulers"])
