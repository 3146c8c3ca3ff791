"""An agent for the Python SDK that passes its whole conversation to each model call. The model is a mock."""

import random
import zlib
from datetime import timedelta

from temporalio import activity, workflow

HOUR = timedelta(hours=1)
_LETTERS = random.Random(0)
_WORDS = ["".join(_LETTERS.choices("etaoinshrdlucmfw", k=2 + number % 7)) for number in range(20_000)]


def text(seed: int, size: int) -> str:
    """Words that compress about as well as prose, and that no other seed repeats."""
    return " ".join(random.Random(seed).choices(_WORDS, k=size // 4))[:size]


def checksum(messages: list[str]) -> int:
    return zlib.crc32("".join(messages).encode())


@activity.defn
async def call_model(messages: list[str]) -> int:
    return checksum(messages)


@activity.defn
async def call_tool(seed: int, size: int) -> str:
    return text(seed, size)


@workflow.defn
class Agent:
    """Makes its calls, waits for the signal `finish`, and returns what the model answers to the whole conversation."""

    def __init__(self) -> None:
        self.calls, self.may_finish = 0, False

    @workflow.signal
    def finish(self) -> None:
        self.may_finish = True

    @workflow.query
    def calls_made(self) -> int:
        return self.calls

    @workflow.run
    async def run(self, prompt: str, calls: int, result_size: int) -> int:
        messages = [prompt]
        for self.calls in range(1, calls + 1):
            await workflow.execute_activity(call_model, messages, start_to_close_timeout=HOUR)
            result = workflow.execute_activity(call_tool, args=[self.calls, result_size], start_to_close_timeout=HOUR)
            messages.append(await result)
        workflow.upsert_memo({"waits": True})
        await workflow.wait_condition(lambda: self.may_finish)
        return await workflow.execute_activity(call_model, messages, start_to_close_timeout=HOUR)


def expected(prompt: str, calls: int, result_size: int) -> int:
    """The result of an agent with these arguments."""
    return checksum([prompt, *(text(seed, result_size) for seed in range(1, calls + 1))])
