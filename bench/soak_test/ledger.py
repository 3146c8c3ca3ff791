"""Orders work at a fixed rate, and knows what is open. It forgets an order when that has ended, so its memory does not grow."""

import asyncio
import itertools
import random
import time
import uuid
from collections.abc import Awaitable, Callable

# Work that has not ended so many seconds after it was ordered counts as lost.
PATIENCE = 100
# One order in so many has a queue, a worker and a name that the server has never seen.
# Metrics and charts keep up to 200 names. At this rate they reach that limit in the first half of the run.
VISITOR_EVERY = 25

# Takes the id and the shape of an order, and returns when its result is known to be right.
Run = Callable[[str, str], Awaitable[None]]


def text_of(order: str) -> str:
    """The payload of an order. Most are small, and one in five is so large that PostgreSQL stores it outside its row."""
    chance = random.Random(order)
    return chance.randbytes(chance.choice([50, 50, 50, 200, 2000])).hex()


class Ledger:
    """The orders of one kind. `shapes` has the seconds for which each shape waits by design, and these do not count as latency."""

    def __init__(self, shapes: dict[str, float], run: Run, complain: Callable[[str], None]) -> None:
        self._shapes, self._run, self._complain = shapes, run, complain
        self._latencies: list[float] = []
        self.ended = 0

    async def order_until(self, stop: asyncio.Event, rate: float) -> None:
        """Returns when all orders have ended."""
        shapes = itertools.cycle(shape for shape in self._shapes if shape != "visitor")
        async with asyncio.TaskGroup() as orders:
            for number in itertools.count(1):
                await asyncio.sleep(-time.monotonic() % (1 / rate))
                if stop.is_set():
                    return
                orders.create_task(self._order(next(shapes) if number % VISITOR_EVERY else "visitor"))

    async def _order(self, shape: str) -> None:
        order, began = str(uuid.uuid4()), time.monotonic()
        try:
            await asyncio.wait_for(self._run(order, shape), PATIENCE)
        except TimeoutError:
            self._complain(f"the order {order} ({shape}) has not ended in {PATIENCE} s")
        except Exception as error:  # noqa: BLE001
            self._complain(f"the order {order} ({shape}) has failed: {error!r}")
        else:
            self.ended += 1
            self._latencies.append(max(0, time.monotonic() - began - self._shapes[shape]))

    def take_p99(self) -> float | None:
        """In milliseconds, of the orders that have ended since the last call."""
        latencies, self._latencies = sorted(self._latencies), []
        return round(1000 * latencies[len(latencies) * 99 // 100], 1) if latencies else None


class Results:
    """Brings the result of an order from its worker to the task that waits for it."""

    def __init__(self, complain: Callable[[str], None]) -> None:
        self._complain = complain
        self._open: dict[str, asyncio.Future[str]] = {}

    def expect(self, order: str) -> asyncio.Future[str]:
        self._open[order] = asyncio.get_running_loop().create_future()
        return self._open[order]

    def deliver(self, order: str, result: str) -> None:
        waiting = self._open.pop(order, None)
        if waiting is None:
            self._complain(f"the order {order} has ended twice")
        elif not waiting.cancelled():
            waiting.set_result(result)


def check(order: str, result: str) -> None:
    if result != text_of(order):
        raise ValueError(f"its result is {result[:100]!r}")
