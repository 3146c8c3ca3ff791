"""The way of a job from the server's answer to its handler (docs/reference/job-protocol.md#idle-workers).

The answer may be old, because another job has blocked the event loop, or the process was frozen. Such a job only begins if its lock
still holds. And the server hears of each job that begins, because only those can stall.
"""

import asyncio
import itertools
import time
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from bullmq import Job, Worker

from ._caller import Caller
from ._convert import Json, text
from ._errors import RefusedError, UnreachableError

# An answer is fresh for an eighth of the lock, within these bounds. The server waits at least twice as long for the report.
FRESH_MIN_S, FRESH_MAX_S = 0.1, 1.0

# The token of the `getNextJob` that is under way. BullMQ does not pass it to `waitForJob`.
next_token: ContextVar[str | None] = ContextVar("next_token", default=None)


@dataclass
class Held:
    """A job that is locked for this worker, and has not begun."""

    job: Json
    token: str
    # When the call was made that has locked it, by `time.monotonic`.
    asked_at: float

    @property
    def lock(self) -> Json:
        return {"id": self.job["id"], "token": text(self.token)}


def keep_locks_while_closing(worker: Worker) -> None:
    """BullMQ stops renewing locks when its loop ends. At a `close`, jobs may still be running then, and would stall."""
    stop_renewing = worker.lockManager.close

    async def stop_after_jobs() -> None:
        if worker.closing and not worker.forceClosing and worker.processing:
            await asyncio.wait(worker.processing)
        await stop_renewing()

    vars(worker.lockManager).update(close=stop_after_jobs)


class HandOver:
    def __init__(self, caller: Caller, queue: str, lock_ms: int) -> None:
        self._caller, self._queue, self._lock_ms = caller, queue, lock_ms
        self._worker: Worker | None = None
        # The jobs that `waitForJob` has got for `moveToActive`, and those that wait for their handlers. By token.
        self.found: dict[str, Held] = {}
        self._queued: dict[str, Held] = {}

    @property
    def is_closing(self) -> bool:
        return bool(self._worker and self._worker.closing)

    @property
    def is_resting(self) -> bool:
        return bool(self._worker and (self._worker.closing or self._worker.paused))

    def is_own(self, token: str) -> bool:
        """Whether the worker's loop has made the token. Otherwise the program calls `getNextJob` itself."""
        return bool(self._worker and text(token).startswith(f"{self._worker.id}:own:"))

    def guard(self, worker: Worker) -> None:
        """Gives each job of this worker its own token, and checks the job just before its handler."""
        self._worker = worker
        get_next_job, process_job, numbers = worker.getNextJob, worker.processJob, itertools.count(1)

        async def guarded_get_next_job(token: str) -> Any:
            # BullMQ gives all calls of one round the same token, but the server tells a worker's takes apart by it.
            if worker.running and text(token).startswith(worker.id):
                # `close` and `pause` only end a wait that has begun.
                if self.is_resting:
                    return None
                token = f"{worker.id}:own:{next(numbers)}"
            before = next_token.set(token)
            try:
                return await get_next_job(token)
            except Exception:
                # BullMQ cannot read the job. It stalls, as on Redis.
                if self._queued.pop(token, None):
                    self._caller.server.connection().begin(token)
                raise
            finally:
                next_token.reset(before)
                if held := self.found.pop(token, None):
                    self.give_back(held)

        async def guarded_process_job(job: Job, token: str) -> Any:
            if self.is_own(token) and not ((held := self._queued.pop(token, None)) and await self.begin(held)):
                return None
            return await process_job(job, token)

        vars(worker).update(getNextJob=guarded_get_next_job, processJob=guarded_process_job)

    async def admit(self, held: Held) -> bool:
        """Whether BullMQ may get the job. One that the program has asked for begins now."""
        if not self.is_own(held.token) or self.is_closing:
            return await self.begin(held)
        self._queued[held.token] = held
        return True

    def give_back(self, held: Held) -> None:
        # Otherwise the job comes back when its lock ends.
        self._caller.tell(self._queue, "release", held.lock | {"untouched": True})

    def close(self) -> None:
        while self._queued:
            self.give_back(self._queued.popitem()[1])

    async def begin(self, held: Held) -> bool:
        """From now on, the job can stall. If this returns False, the job is another worker's."""
        is_fresh = time.monotonic() - held.asked_at < min(max(self._lock_ms / 8000, FRESH_MIN_S), FRESH_MAX_S)
        may_begin = False
        try:
            may_begin = not self.is_closing and (is_fresh or await self._renew(held))
        finally:
            if not may_begin:
                self.give_back(held)
        if may_begin:
            if not is_fresh:
                # It ends the mark `untouched`. If the lock is lost, the job's own report says so.
                self._caller.tell(self._queue, "extend", {"locks": [held.lock], "lockMs": self._lock_ms})
            self._caller.server.connection().begin(text(held.token))
        return may_begin

    async def _renew(self, held: Held) -> bool:
        """Whether the lock still holds, and is fresh again."""
        args = {"locks": [held.lock], "lockMs": self._lock_ms, "untouched": True}
        while True:
            fresh_until = time.monotonic() + max(self._lock_ms / 2000, FRESH_MIN_S)
            try:
                lost = (await self._caller.call(self._queue, "extend", args, patience=self.patience_s))["ids"]
            except (RefusedError, UnreachableError):
                return False
            if lost or self.is_closing:
                return False
            if time.monotonic() < fresh_until:
                return True

    def patience_s(self) -> float:
        """A worker that closes or pauses only waits for the server while a job runs."""
        return 0 if self.is_resting else self._caller.patience_s()
