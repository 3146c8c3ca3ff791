"""The part of a backend that takes jobs and reports on them.

BullMQ first waits until there is a job, and then asks for it. The wait only locks a job that is there already. A worker that has been
idle may be blocked or gone, so the server only tells it of a later job.
"""

import asyncio
import json
import sys
import time
from typing import Any

from bullmq import Job, UnrecoverableError, Worker

from ._caller import Caller
from ._convert import (
    COUNT_MAX,
    Json,
    fields,
    job_hash,
    keep_of,
    queue_of,
    rate_limit_of,
    text,
    whole,
    whole_if_set,
)
from ._errors import RefusedError, UnreachableError
from ._getters import Getters
from ._hand_over import HandOver, Held, keep_locks_while_closing, next_token
from ._steps import Attempt

WAIT_MAX_MS = 60_000
LOCK_MS = 30_000
# BullMQ asks again almost at once, whatever the refusal is.
REFUSAL_PAUSE_S = 1.0
# What the server keeps of an error, and of the stack traces of a job. It cuts them, too, but a call has a limit.
ERROR_MAX, TRACES_MAX, TRACES_LENGTH_MAX = 64 << 10, 100, 256 << 10
METRICS_MINUTES_MAX = 366 * 24 * 60
# The server recovers at most so many stalled jobs in one call.
RECOVERED_MAX = 200
# With this token, BullMQ skips the check of the lock.
ANY_TOKEN = "0"


def _failure(reason: str | None, update: Json | None) -> Json:
    update = update or {}
    traces = [text(trace[:ERROR_MAX]) for trace in json.loads(update.get("stacktrace", "[]"))[-TRACES_MAX:]]
    while sum(map(len, traces)) > TRACES_LENGTH_MAX:
        del traces[0]
    return {"error": text(reason or update.get("failedReason") or "")[:ERROR_MAX], "stackTraces": traces}


def _kind_of_error(reason: str) -> Json:
    """For the retry policy of a workflow that waits for the job. BullMQ only passes on the text of the exception that it handles."""
    error = sys.exc_info()[1]
    if error is None or str(error) != reason:
        return {}
    return {"errorType": type(error).__name__[:200], "isUnrecoverable": isinstance(error, UnrecoverableError)}


class WorkerBackend(Getters):
    def __init__(self, caller: Caller, name: str, options: Json) -> None:
        super().__init__(caller, name, options)
        self._lock_ms = whole(options.get("lockDuration")) or LOCK_MS
        self._hand_over = HandOver(caller, self.queue, self._lock_ms)
        # Those that have steps, by the id of the job and the token.
        self._attempts: dict[tuple[str, str | None], Attempt] = {}

    def serve(self, worker: Worker) -> None:
        self._hand_over.guard(worker)
        keep_locks_while_closing(worker)
        self.caller.emit = worker.emit
        self.caller.introduce(self.queue, self.options.get("name"), is_worker=True)
        self.caller.server.workers.add(self.caller)

    def open_attempt(self, job: Job) -> Attempt:
        self._attempts[text(job.id), job.token] = attempt = Attempt(self.call, job)
        return attempt

    @property
    def minimumBlockTimeout(self) -> float:
        return 0.001

    @property
    def capabilities(self) -> dict[str, bool]:
        return {"canBlockFor1Ms": True, "canDoubleTimeout": True}

    async def setName(self, name: str) -> None:
        self.caller.attend()

    async def close(self, force: bool = False) -> None:
        self._hand_over.close()
        await self.caller.close(force)

    async def disconnect(self) -> None:
        await self.close(force=True)

    def _take_args(self, token: str) -> Json:
        get, group = self.options.get, self.options.get("group")
        return fields(
            token=text(token),
            lockMs=self._lock_ms,
            worker=text(get("name")) if get("name") else None,
            rateLimit=rate_limit_of(get("limiter")),
            groupLimits=fields(concurrency=whole(group.get("concurrency")) or None, rateLimit=rate_limit_of(group.get("limit"))) if group else None,
            stalledMax=whole_if_set(get("maxStalledCount"), COUNT_MAX),
            # The worker's own check comes first, because that emits its `stalled` event.
            graceMs=whole(2 * get("stalledInterval", 0)),
            takesDeferredErrors=True,
            reportsBegin=True,
        )

    async def _take(self, token: str, wait_ms: int = 0) -> tuple[Held | None, int]:
        """The job, if there is one, and how long a rate limit lasts."""
        args = self._take_args(token) | ({"waitMs": wait_ms, "lockWithinMs": 0} if wait_ms else {})
        asked_at = time.monotonic()
        taking = self.caller.call(self.queue, "take", args, waits=wait_ms > 0, patience=self._hand_over.patience_s)
        try:
            taken = await asyncio.shield(taking)
        except asyncio.CancelledError:
            self._abandon(taking, token)
            raise
        except UnreachableError:
            self._abandon(taking, token)
            if not self._hand_over.is_resting:
                raise
            return None, 0
        except RefusedError as refusal:
            self.caller.warn(self.queue, refusal)
            await asyncio.sleep(REFUSAL_PAUSE_S)
            raise
        return Held(taken["jobs"][0], token, asked_at) if taken["jobs"] else None, taken["limitedMs"]

    def _abandon(self, taking: asyncio.Future[Json], token: str) -> None:
        """Ends a `take`. A job that it has locked goes back."""

        def give_back(_: object) -> None:
            for job in [] if taking.cancelled() or taking.exception() else taking.result()["jobs"]:
                self._hand_over.give_back(Held(job, token, 0))

        # The program may use its own token for other jobs, too.
        self.caller.tell(self.queue, "endWait", {"token": text(token), "givesBack": self._hand_over.is_own(token)})
        taking.add_done_callback(give_back)
        if self.caller.server.connection().is_away:
            taking.cancel()

    async def _hand_out(self, held: Held | None, limited_ms: int) -> list[Any]:
        if held and await self._hand_over.admit(held):
            return [job_hash(held.job), held.job["id"], 0, 0]
        return [None, 0, limited_ms, 0]

    async def waitForJob(self, block_timeout: float) -> None:
        if (token := next_token.get()) is None:
            # It is no wait of `getNextJob`. A caller must expect to find no job after a wait.
            return await asyncio.sleep(min(block_timeout, 0.1))
        held, _ = await self._take(token, whole(block_timeout * 1000, WAIT_MAX_MS) or 1)
        if held:
            self._hand_over.found[token] = held
        return None

    async def moveToActive(self, token: str, opts: Json) -> list[Any]:
        if held := self._hand_over.found.pop(token, None):
            return await self._hand_out(held, 0)
        return await self._hand_out(*((None, 0) if self._hand_over.is_closing else await self._take(token)))

    async def _report(self, operation: str, command: str, job_id: str, token: str, args: Json, fetch_next: bool = False) -> Json:
        """A call that ends a lock. Its outcome gets the next job in `result`, as BullMQ wants it."""
        if attempt := self._attempts.pop((text(job_id), token), None):
            await attempt.end(self._lock_ms / 2000)
        lock = fields(token=None if token == ANY_TOKEN else text(token or ""), next=self._take_args(token) if fetch_next else None)
        asked_at = time.monotonic()
        outcome = await self._change(operation, command, job_id, args | lock)
        taken = outcome.get("next", {})
        held = next((Held(job, token, asked_at) for job in taken.get("jobs", [])), None)
        if held and await self._hand_over.begin(held):
            return outcome | {"result": [job_hash(held.job), held.job["id"], 0, 0]}
        return outcome | {"result": [None, 0, taken["limitedMs"], 0] if taken.get("limitedMs") else [None] * 4}

    async def _finish(self, operation: str, job: Job, token: str, remove: Any, fetch_next: bool, args: Json) -> Json:
        minutes = whole_if_set((self.options.get("metrics") or {}).get("maxDataPoints"), METRICS_MINUTES_MAX)
        args |= fields(keep=keep_of(remove), metricsMinutes=minutes)
        outcome = await self._report(operation, "moveToFinished", text(job.id), token, args, fetch_next)
        return {"result": outcome["result"], "finishedOn": outcome["at"]}

    async def moveToCompleted(self, job: Job, return_value: Any, remove_on_complete: Any, token: str, fetch_next: bool = True) -> Json:
        try:
            return await self._finish("complete", job, token, remove_on_complete, fetch_next, {"result": return_value})
        except RefusedError as refusal:
            if refusal.code != "too-large":
                raise
            # Another attempt would do the work again, and its result would be too large again.
            raise UnrecoverableError(refusal.message) from refusal

    async def moveToFailed(
        self, job: Job, failed_reason: str, remove_on_fail: Any, token: str, fetch_next: bool = True, fields_to_update: Json | None = None
    ) -> Json:
        args = _failure(failed_reason, fields_to_update) | _kind_of_error(failed_reason) | {"noRetry": True}
        return await self._finish("fail", job, token, remove_on_fail, fetch_next, args)

    async def moveToDelayed(self, job_id: str, timestamp: int, delay: int, token: str = ANY_TOKEN, opts: Json | None = None) -> Any:
        opts = opts or {}
        if opts.get("skipAttempt"):
            await self._report("postpone", "moveToDelayed", job_id, token, {"delayMs": whole(delay)})
            return None
        args = _failure(None, opts.get("fieldsToUpdate")) | {"retryInMs": whole(delay) or 1}
        result = (await self._report("fail", "moveToDelayed", job_id, token, args, bool(opts.get("fetchNext"))))["result"]
        return result if any(result) else None

    async def retryJob(self, job_id: str, lifo: bool, token: str = ANY_TOKEN, opts: Json | None = None) -> None:
        await self._report("fail", "retryJob", job_id, token, _failure(None, (opts or {}).get("fieldsToUpdate")) | {"retryInMs": 0})

    async def moveToWaitingChildren(self, job_id: str, token: str, opts: Json | None) -> bool:
        child = (opts or {}).get("child")
        args = {"child": {"queue": queue_of(child["queue"]), "id": text(child["id"])}} if child else {}
        attempt = self._attempts.get((text(job_id), token))
        waits = bool((await self._report("awaitChildren", "moveToWaitingChildren", job_id, token, args))["count"])
        if attempt and not waits:
            self._attempts[text(job_id), token] = attempt
            attempt.has_ended = False
        return waits

    async def extendLocks(self, job_ids: list[str], tokens: list[str], duration: int) -> list[str]:
        locks = [{"id": text(job_id), "token": text(token)} for job_id, token in zip(job_ids, tokens, strict=True)]
        return list((await self.call("extend", {"locks": locks, "lockMs": whole(duration)}))["ids"])

    async def extendLock(self, job_id: str, token: str, duration: int) -> int:
        return 1 - len(await self.extendLocks([job_id], [token], duration))

    async def moveStalledJobsToWait(self, max_stalled_count: int, stalled_interval: int) -> list[str]:
        stalled: list[str] = []
        while True:
            ids = (await self.call("recoverStalled", fields(stalledMax=whole_if_set(max_stalled_count, COUNT_MAX))))["ids"]
            stalled += ids
            if len(ids) < RECOVERED_MAX:
                return stalled
