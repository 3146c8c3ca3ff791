"""The table of disturbances: how a workflow's runs end, and how they stall meanwhile."""

import asyncio
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import timedelta

import http_api
import pytest
import sdk
from checkpoints import fail
from client import until
from entity import Ending
from ledger import Reason
from temporalio.api.enums.v1 import EventType
from temporalio.api.workflowservice.v1 import ResetWorkflowExecutionRequest

# For stalls that end with the timeout of a workflow task. A busy machine only adds timeouts, which break no invariant.
SHORT_TASK_TIMEOUT = 4 * sdk.SECOND
# The seconds for which a pause lasts, and for which a load goes on after each stall.
INTERVAL = 0.3


async def next_run(stage, workflow_id):
    first = await stage.current_run(workflow_id)

    async def has_changed():
        return (await stage.current_run(workflow_id)).run_id != first.run_id

    await until(has_changed)


async def outlast_task_timeout():
    await asyncio.sleep(SHORT_TASK_TIMEOUT.total_seconds() + 1)


async def fail_task(stage, workflow_id):
    async with stage.checkpoints.next(workflow_id) as task:
        await task.reached()
        task.release(then=fail)


async def time_out_task(stage, workflow_id):
    async with stage.checkpoints.next(workflow_id) as task:
        await task.reached()
        task.release(then=outlast_task_timeout)


async def prolong_local_activity(stage, workflow_id):
    async with stage.checkpoints.next(workflow_id) as task:
        await task.reached()
        await outlast_task_timeout()


async def next_checkpoint(stage, workflow_id):
    async with stage.checkpoints.next(workflow_id) as task:
        await task.reached()


async def restart_worker(stage, workflow_id):
    await next_checkpoint(stage, workflow_id)
    await stage.restart_worker()


async def reset(stage, workflow_id, task=-1):
    """Resets to a completed task, by default the last. The server applies all later messages again, also those of later runs."""

    async def completed_task():
        run = await stage.current_run(workflow_id)
        events = (await run.fetch_history()).events
        # A reset repeats its task. One to a task that the run has only copied would go further back each time.
        copied = max((it.event_id for it in events if it.workflow_task_failed_event_attributes.new_run_id), default=0)
        completed = [it.event_id for it in events[copied:] if it.event_type == EventType.EVENT_TYPE_WORKFLOW_TASK_COMPLETED]
        return completed and (run.run_id, completed[task])

    run_id, event_id = await until(completed_task)
    request = ResetWorkflowExecutionRequest(
        namespace="default",
        workflow_execution={"workflow_id": workflow_id, "run_id": run_id},
        workflow_task_finish_event_id=event_id,
        request_id=str(uuid.uuid4()),
        reason="a race",
    )
    await stage.client.workflow_service.reset_workflow_execution(request, retry=True)


async def pause(stage, workflow_id):
    """Uses the HTTP API, because older SDKs do not have these calls."""

    async def post(verb):
        path = f"/api/v1/namespaces/default/workflows/{workflow_id}/{verb}"
        body = {"requestId": str(uuid.uuid4()), "identity": "operator", "reason": "a race"}
        reply = await asyncio.to_thread(http_api.repeating, lambda: http_api.post(path, body))
        assert reply.status == 200, f"{verb} was refused: {reply.text}"

    await post("pause")
    await asyncio.sleep(INTERVAL)
    await post("unpause")


@dataclass(frozen=True)
class Stall:
    """`strike(stage, workflow_id)` causes the stall once."""

    name: str
    strike: Callable | None
    task_timeout: timedelta = sdk.TASK_TIMEOUT
    worker_options: dict = field(default_factory=dict)


NO_STALL = Stall("", None)
TASK_TIMEOUT = Stall("task_timeout", time_out_task, SHORT_TASK_TIMEOUT)
# An SDK reports only the first of several failures in a row, and lets the other tasks time out.
FAILING_TASK = Stall("failing_task", fail_task, SHORT_TASK_TIMEOUT)
NO_CACHE = Stall("no_cache", next_checkpoint, worker_options={"max_cached_workflows": 0})
WORKER_RESTARTS = Stall("worker_restarts", restart_worker, SHORT_TASK_TIMEOUT, {"sticky_queue_schedule_to_start_timeout": sdk.SECOND})
LONG_LOCAL_ACTIVITIES = Stall("long_local_activities", prolong_local_activity, SHORT_TASK_TIMEOUT)
RESETS = Stall("resets", reset)
# A paused run refuses the heartbeat of a workflow task, and the SDK then lets that task time out.
PAUSES = Stall("pauses", pause, SHORT_TASK_TIMEOUT)
STALLS = [TASK_TIMEOUT, FAILING_TASK, NO_CACHE, WORKER_RESTARTS, LONG_LOCAL_ACTIVITIES, RESETS, PAUSES]


@dataclass(frozen=True)
class Disturbance:
    ending: Ending = Ending.NEVER
    stall: Stall = NO_STALL

    def __str__(self):
        return "-".join(filter(None, [self.ending, self.stall.name]))

    @property
    def start_options(self):
        return {"task_timeout": self.stall.task_timeout, **self.ending.start_options}

    @property
    def true_reasons(self):
        """The reasons for a refusal that this disturbance makes true."""
        is_true = {Reason.NOT_FOUND: self.ending is Ending.COMPLETION, Reason.PAUSED: self.stall is PAUSES}
        return [reason for reason in is_true if is_true[reason]]

    async def strike(self, stage, workflow_id):
        """Returns when a busy workflow has met the stall once, and has begun a new run."""
        if self.stall.strike:
            await self.stall.strike(stage, workflow_id)
            await asyncio.sleep(INTERVAL)
        if self.ending is not Ending.NEVER:
            await next_run(stage, workflow_id)


ENDINGS = [Disturbance(ending) for ending in Ending if ending is not Ending.NEVER]
STALLS_IN_ONE_RUN = [Disturbance(stall=stall) for stall in STALLS]
STALLS_IN_A_CHAIN = [Disturbance(Ending.CONTINUE_AS_NEW, stall) for stall in STALLS]
ALL = [*ENDINGS, *STALLS_IN_ONE_RUN, *STALLS_IN_A_CHAIN]
# A workflow gets a disturbance by its name.
BY_NAME = {str(disturbance): disturbance for disturbance in ALL}


def against(disturbances, in_ci):
    """Runs a test against each disturbance. Those that `in_ci` does not name are nightly."""
    assert set(in_ci) <= set(map(str, disturbances))
    cases = [pytest.param(it, id=str(it), marks=[] if str(it) in in_ci else [pytest.mark.nightly]) for it in disturbances]
    return pytest.mark.parametrize("disturbance", cases)
