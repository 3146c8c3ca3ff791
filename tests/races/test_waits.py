"""A busy workflow waits for children, their signals, Nexus operations and asynchronous activities. Each result must come once.

An ending applies to the children and to the operations' workflows, and a stall to the workflow that waits.
"""

import asyncio
from collections import defaultdict
from contextlib import closing

import nexus
import pytest
import sdk
from client import Client, until
from disturbances import ALL, NO_STALL, RESETS, against
from entity import Ending, Entity
from messages import Callers
from nexusrpc.handler import service_handler
from scene import Scene
from temporalio import activity, workflow
from temporalio.exceptions import ApplicationError
from temporalio.nexus import (
    WorkflowHandle,
    WorkflowRunOperationContext,
    workflow_run_operation,
)
from temporalio.service import RPCError, RPCStatusCode

ROUNDS = 4
KINDS = ["child", "signal_from_child", "operation", "activity_by_token", "activity_by_id"]
MESSAGES = [f"{kind}-{number}" for number in range(ROUNDS) for kind in KINDS]


class Rounds:
    """The activities that hold a result back until the test releases its round."""

    def __init__(self, stage):
        self.stage = stage
        self.released = defaultdict(asyncio.Event)
        self.completions = []

    @activity.defn
    async def wait_for_round(self, message: str):
        await self.released[int(message.rpartition("-")[2])].wait()

    @activity.defn
    async def complete_later(self, message: str):
        info = activity.info()
        by_id = {"workflow_id": info.workflow_id, "run_id": None, "activity_id": info.activity_id}
        handle = self.stage.client.get_async_activity_handle(**by_id if "by_id" in message else {"task_token": info.task_token})
        self.completions.append(asyncio.create_task(self._complete(handle, message)))
        activity.raise_complete_async()

    async def _complete(self, handle, message):
        await self.wait_for_round(message)
        try:
            await handle.heartbeat()
            await handle.complete(message)
        except RPCError as error:
            # After a reset, the activity runs again, and the earlier attempt is gone.
            if not (error.status == RPCStatusCode.NOT_FOUND and self.stage.disturbance.stall is RESETS):
                raise


@workflow.defn
class Errand:
    """Returns its message when the round is released. Before that, its first run ends in the given way."""

    @workflow.run
    async def run(self, message: str, ending: Ending) -> str:
        if workflow.info().continued_run_id is None:
            match ending:
                case Ending.CONTINUE_AS_NEW:
                    workflow.continue_as_new(args=[message, ending])
                case Ending.RETRY:
                    raise ApplicationError("the run ends")
                case Ending.RUN_TIMEOUT:
                    await workflow.wait_condition(lambda: False)
        await workflow.execute_activity("wait_for_round", message, start_to_close_timeout=sdk.HOUR)
        if message.startswith("signal_from_child"):
            await workflow.get_external_workflow_handle(workflow.info().parent.workflow_id).signal("signal", message)
            return ""
        return message


@service_handler
class Errands:
    def __init__(self, ending):
        self.ending = ending

    @workflow_run_operation
    async def run(self, context: WorkflowRunOperationContext, message: str) -> WorkflowHandle[str]:
        return await context.start_workflow(Errand.run, args=[message, self.ending], id=context.request_id, **self.ending.start_options)


@workflow.defn
class Waiter(Entity):
    """An entity that also notes the result of each errand."""

    @workflow.init
    def __init__(self, ending: Ending, queue: str, endpoint: str):
        super().__init__(Ending.NEVER, [])
        self.ending, self.queue, self.endpoint = ending, queue, endpoint
        self.has_started_all = False

    @workflow.run
    async def run(self, ending: Ending, queue: str, endpoint: str):
        results = await asyncio.gather(*map(self.start, MESSAGES))
        self.has_started_all = True
        await asyncio.gather(super().run(Ending.NEVER, []), *map(self.note, results))

    async def note(self, result):
        if message := await result:
            self.seen.append(message)

    @workflow.query
    def is_waiting(self) -> bool:
        return self.has_started_all

    async def start(self, message):
        child = {"id": f"{workflow.info().workflow_id}-{message}", "task_queue": self.queue}
        match message.rpartition("-")[0]:
            case "child":
                return await workflow.start_child_workflow(Errand.run, args=[message, self.ending], **child, **self.ending.start_options)
            case "signal_from_child":
                return await workflow.start_child_workflow(Errand.run, args=[message, Ending.NEVER], **child)
            case "operation":
                return await workflow.create_nexus_client(service=Errands, endpoint=self.endpoint).start_operation(Errands.run, message)
        return workflow.start_activity("complete_later", message, task_queue=self.queue, start_to_close_timeout=sdk.HOUR)


@pytest.fixture
def endpoint(stage):
    with closing(Scene(Client())) as scene:
        yield nexus.endpoint(scene, queue=stage.steady.queue)


async def release_during_stalls(stage, rounds, waiter):
    stall = stage.disturbance.stall
    for number in range(ROUNDS):
        rounds.released[number].set()
        if stall is not NO_STALL:
            await stall.strike(stage, waiter.id)

    async def has_all_results():
        return set(MESSAGES) <= set(await waiter.query(Entity.query))

    await until(has_all_results)


# A cron never has a result, and a completion is how each errand ends.
@against([it for it in ALL if it.ending not in (Ending.CRON, Ending.COMPLETION)], in_ci=["continue_as_new-resets"])
async def test_each_result_comes_once(stage, disturbance, endpoint):
    rounds = Rounds(stage)
    helpers = {"activities": [rounds.wait_for_round, rounds.complete_later], "nexus_service_handlers": [Errands(disturbance.ending)]}
    async with stage.disturbed_worker(Waiter), stage.steady_worker(Errand, **helpers):
        started = await stage.disturbed.start(Waiter.run, disturbance.ending, stage.steady.queue, endpoint, task_timeout=disturbance.stall.task_timeout)
        waiter = stage.client.get_workflow_handle(started.id)
        # A reset to before a start would start the child again, and find its id in use.
        await until(lambda: waiter.query(Waiter.is_waiting))
        callers = Callers(stage, waiter.id)
        for message in MESSAGES:
            callers.ledger.send(message)
        await callers.during(release_during_stalls(stage, rounds, waiter), [Callers.signal])
        await asyncio.gather(*rounds.completions)
        callers.ledger.check(await waiter.query(Entity.query))
        await waiter.terminate()
