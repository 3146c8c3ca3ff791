"""Time windows of gRPC calls. `windows` has the rule."""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import Any

import grpc
from client import Client
from scene import Scene
from windows import MissedWindow, Window, no_stall

# A server answers a long poll a second before its deadline. A stall of nearly that length makes the answer late.
MARGIN = 0.8


@contextmanager
def before_timeout(seconds: float) -> Iterator[Window]:
    """A block that starts a timeout and must end before it. Only after that time may a call find its task or run gone."""
    window = Window(seconds)
    try:
        yield window
    except grpc.RpcError as refusal:
        if refusal.code() == grpc.StatusCode.NOT_FOUND:
            try:
                window.check()
            except MissedWindow as missed:
                raise missed from refusal
        raise
    window.check()


def start_with_task(scene: Scene, **fields: Any) -> Any:
    """Starts a workflow, and returns its first task. The start is eager, so no timeout can come between the two."""
    return scene.start(request_eager_execution=True, **fields).eager_workflow_task


def poll_activity_within(window: Window, scene: Scene) -> Any:
    """Polls for an activity that is gone at the end of the window. Only a late poll or a stall explains that it does not come."""
    window.check()
    with responsive(scene.client, seconds=window.seconds_left() / 2):
        task = scene.poll_once(timeout=3, kind="Activity")
        while not task.task_token and window.seconds_left() > 0:
            task = scene.poll_once(timeout=3, kind="Activity")
    assert task.task_token, "the poll was in time and nothing stalled, but it got no activity"
    return task


def responsive(*clients: Client, seconds: float = MARGIN) -> AbstractContextManager[None]:
    """A block in which neither the test nor these servers may stall."""
    return no_stall(seconds, *(partial(client, "GetSystemInfo") for client in clients))


def call_with_deadline(client: Client, name: str, timeout: float, **fields: Any) -> Any:
    """Makes a call that the server must answer before a near deadline. A stall can explain a late answer, but no refusal."""
    return answer_in_time(client, lambda: client.future(name, timeout, **fields))


def answer_in_time(client: Client, begin: Callable[[], Any]) -> Any:
    """The same for the future that `begin` returns."""
    with responsive(client):
        call = begin()
        if call.code() not in (grpc.StatusCode.OK, grpc.StatusCode.DEADLINE_EXCEEDED):
            raise call.exception()
    return call.result()
