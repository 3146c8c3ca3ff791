"""The work that a server does by itself after a call. A player waits for it, so that the next call finds one state at any speed."""

import time
from collections.abc import Iterator
from typing import Any

from client import Client
from consistency import RUNNING, described_run
from history import attributes, event_name, names
from plan import ABANDON, SOON, TERMINATE

# The states of a pending workflow task.
SCHEDULED = 1
STARTED = 2
# The states of a pending activity that a worker has: started, and asked to cancel or to pause.
_WITH_WORKER = (2, 3, 5)
PAUSED = 8
# The history does not show an event that waits for a started workflow task. It has come after this many seconds.
_BUFFERED_AFTER = SOON + 3


def read_history(client: Client, workflow_id: str, run_id: str = "") -> list[Any]:
    """The stored events, as the command line gets them."""
    events: list[Any] = []
    token = b""
    while True:
        page = client(
            "GetWorkflowExecutionHistory",
            execution={"workflow_id": workflow_id, "run_id": run_id},
            next_page_token=token,
            metadata=[("client-name", "temporal-cli"), ("client-version", "1.0.0")],
        )
        events += page.history.events
        if not (token := page.next_page_token):
            return events


def unfinished(client: Client, described: Any) -> Iterator[str]:
    """Yields what the server has yet to do for a run."""
    info = described.workflow_execution_info
    if info.status not in (RUNNING, PAUSED):
        return
    events = read_history(client, info.execution.workflow_id, info.execution.run_id)
    is_buffering = described.pending_workflow_task.state == STARTED
    for event in _unanswered(events):
        if not is_buffering or time.time() < event.event_time.ToNanoseconds() / 1e9 + _BUFFERED_AFTER:
            yield f"the answer to {event_name(event)}"
    start = attributes(events[0])
    if info.status == RUNNING and "WorkflowTaskScheduled" not in names(events) and start.first_workflow_task_backoff.seconds <= SOON:
        yield "the first workflow task"
    for activity in described.pending_activities:
        if activity.state in _WITH_WORKER and activity.activity_options.start_to_close_timeout.seconds == SOON:
            yield "the timeout of an activity"
    for child in described.pending_children:
        run = described_run(client, child.workflow_id)
        if run and _first_run(run) == child.run_id and run.workflow_execution_info.status not in (RUNNING, PAUSED):
            yield "the result of a child"
    if info.HasField("parent_execution") and _awaits_close_policy(client, described):
        yield "the parent close policy"


def _first_run(described: Any) -> str:
    return described.workflow_execution_info.first_run_id


def _unanswered(events: list[Any]) -> Iterator[Any]:
    """Yields the short timers and the requests to other workflows that no later event refers to."""
    answered = {getattr(attributes(event), field, 0) for event in events for field in ("started_event_id", "initiated_event_id")}
    for event in events:
        name = event_name(event)
        is_short_timer = name == "TimerStarted" and attributes(event).start_to_fire_timeout.seconds <= SOON
        if (is_short_timer or name.endswith("Initiated")) and event.event_id not in answered:
            yield event


def _awaits_close_policy(client: Client, child: Any) -> bool:
    execution = child.workflow_execution_info.parent_execution
    parent = described_run(client, execution.workflow_id, execution.run_id)
    if not parent or parent.workflow_execution_info.status in (RUNNING, PAUSED) or parent.workflow_extended_info.reset_run_id:
        return False
    events = read_history(client, execution.workflow_id, execution.run_id)
    start = attributes(read_history(client, child.workflow_execution_info.execution.workflow_id)[0])
    policy = attributes(events[start.parent_initiated_event_id - 1]).parent_close_policy
    return policy == TERMINATE or (policy != ABANDON and not child.workflow_extended_info.cancel_requested)
