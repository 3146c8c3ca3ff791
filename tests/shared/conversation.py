"""The calls of an agent that gives its whole conversation to each activity, as raw calls. Its text does not compress."""

import random
from typing import Any

import commands
import history
from scene import Scene

FIRST, GROWTH = 400_000, 5_000
_TEXT = random.Random(0).randbytes(FIRST + 200 * GROWTH)


def binary(data: bytes) -> dict[str, Any]:
    return {"payloads": [{"metadata": {"encoding": b"binary/plain"}, "data": data}]}


def text(call: int) -> bytes:
    return _TEXT[: FIRST + call * GROWTH]


def schedule(scene: Scene, call: int) -> None:
    scene.step(commands.activity(str(call), input=binary(text(call))))


def answer(scene: Scene, call: int) -> None:
    """Checks the input of the pending activity, and completes it."""
    task = scene.poll_activity()
    is_same = task.input.payloads[0].data == text(call)
    assert is_same and task.activity_id == str(call)
    scene.complete_activity(task, "said")


def converse(scene: Scene, calls: range) -> None:
    for call in calls:
        schedule(scene, call)
        answer(scene, call)


def check_history(scene: Scene, calls: int, run_id: str | None = None) -> list[Any]:
    """Checks that the API returns each input byte for byte. Returns the events."""
    events: list[Any] = scene.events(run_id)
    scheduled = [history.attributes(it) for it in events if history.event_name(it) == "ActivityTaskScheduled"]
    assert [it.input.payloads[0].data == text(call) for call, it in enumerate(scheduled)] == [True] * calls
    return events


def stored_max(calls: int) -> int:
    """The bytes that a journal may have. It has more if the conversation is stored twice."""
    return FIRST + calls * 4 * GROWTH
