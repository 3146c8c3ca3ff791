"""Runs one step of a job, unless an earlier attempt has stored its result (docs/guides/job-steps.md)."""

import asyncio
import inspect
import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from bullmq import Job, UnrecoverableError

from ._convert import Json, fields, text
from ._errors import RefusedError

# The server's limit. It only counts finished steps, so parallel ones would run before it refuses them.
STEPS_MAX = 1000


@dataclass(frozen=True)
class StepContext:
    """What the function of a step gets."""

    idempotency_key: str
    """The same in each attempt of this step."""


StepFunction = Callable[[StepContext], Any]


class Attempt:
    """The steps of one attempt of a job."""

    def __init__(self, call: Callable[[str, Json], Awaitable[Json]], job: Job) -> None:
        self._call = call
        self._lock = fields(id=text(job.id), token=text(job.token), startedAt=job.processedOn or None)
        self._names: set[str] = set()
        # Each is done when the result of its step is on disk, or the step has failed.
        self._running: set[asyncio.Future[None]] = set()
        self.has_ended = False

    async def step(self, name: str, function: StepFunction) -> Any:
        self._admit(name)
        running: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._running.add(running)
        try:
            return await self._run(name, function)
        except RefusedError as refusal:
            if refusal.code != "too-large":
                raise
            raise _final(name, refusal.message) from refusal
        finally:
            self._running.remove(running)
            running.set_result(None)

    def _admit(self, name: str) -> None:
        if self.has_ended:
            raise RuntimeError(f'The step "{name}" cannot begin, because this attempt of job {self._lock["id"]} has ended.')
        if name in self._names:
            raise ValueError(f'Job {self._lock["id"]} has two steps with the name "{name}". In a loop, add the item\'s id to the name.')
        if len(self._names) >= STEPS_MAX:
            raise _final(name, f"a job may have {STEPS_MAX} steps")
        self._names.add(name)

    async def _run(self, name: str, function: StepFunction) -> Any:
        named = self._lock | {"name": name}
        begun = await self._call("beginStep", named)
        if "done" in begun:
            return begun["done"].get("result")
        value = function(StepContext(begun["idempotencyKey"]))
        if inspect.isawaitable(value):
            value = await value
        try:
            # The first attempt also gets its value from the JSON, so that it sees what later attempts will.
            result = json.loads(json.dumps(value, allow_nan=False))
        except (TypeError, ValueError) as error:
            raise _final(name, f"its result is no JSON: {error}") from error
        await self._call("saveStep", named | {"result": result})
        return result

    async def end(self, timeout_s: float) -> None:
        """Comes before the report that ends the lock.

        `asyncio.gather` raises while other steps run, and these would run again if the report came before their results. The wait is
        limited, because the handler may have given up on a step that hangs.
        """
        self.has_ended = True
        if self._running:
            await asyncio.wait(self._running, timeout=timeout_s)


def _final(name: str, why: str) -> Exception:
    """Another attempt would do the step's work again, and fail again."""
    error: Exception = UnrecoverableError(f'The step "{name}" cannot be stored: {why}')
    return error


async def step(job: Job, name: str, function: StepFunction) -> Any:
    """Calls `function` and stores its result with the job. A later attempt gets that result, and does not call `function`.

    Args:
        job: The one that the processor has got.
        name: It must be unique in the attempt.
        function: It gets a `StepContext`, and may be async. If it is interrupted, it runs again with the same `idempotency_key`.

    Raises:
        RefusedError: The worker has lost the job's lock.
        UnrecoverableError: The result is no JSON, or too large.
    """
    if not isinstance(name, str) or text(name) != name or not callable(function):
        raise TypeError("A step needs a well-formed name and a function, as in step(job, 'charge', lambda step: charge(step.idempotency_key)).")
    # BullMQ makes a new job object for each attempt.
    if not hasattr(job, "_steadfast_attempt"):
        open_attempt = getattr(getattr(job, "backend", None), "open_attempt", None)
        if open_attempt is None or not getattr(job, "token", None):
            raise TypeError("The first argument of `step` must be the job that a worker on Steadfast has given to its processor.")
        vars(job)["_steadfast_attempt"] = open_attempt(job)
    attempt: Attempt = vars(job)["_steadfast_attempt"]
    return await attempt.step(name, function)
