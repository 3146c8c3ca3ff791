"""Orders jobs from `jobs.js`, which has the real BullMQ."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path

from ledger import Results, check, text_of

SHAPES = {"age": 0, "count": 0, "gone": 0, "delay": 1, "retry": 1, "fail": 0, "flow": 0, "visitor": 0.0}


class Jobs:
    def __init__(self, http_address: str, complain: Callable[[str], None]) -> None:
        self._address, self._results = http_address, Results(complain)

    @asynccontextmanager
    async def serving(self, retention: int) -> AsyncIterator[None]:
        command, pipe = [str(Path(__file__).with_name("jobs.js")), self._address, str(retention)], asyncio.subprocess.PIPE
        # In a session of its own, it outlives a Ctrl-C, and finishes the open orders. It ends when its input does.
        child = await asyncio.create_subprocess_exec("node", *command, stdin=pipe, stdout=pipe, start_new_session=True)
        assert child.stdin and child.stdout
        self._input = child.stdin
        listening = asyncio.create_task(self._listen(child.stdout))
        try:
            yield
        finally:
            with suppress(ProcessLookupError):
                child.kill()
            await asyncio.gather(child.wait(), listening)

    async def _listen(self, output: asyncio.StreamReader) -> None:
        async for line in output:
            order, _, result = line.decode().strip().partition(" ")
            self._results.deliver(order, result)

    async def run(self, order: str, shape: str) -> None:
        result = self._results.expect(order)
        self._input.write(f"{order} {shape} {text_of(order)}\n".encode())
        check(order, await result)
