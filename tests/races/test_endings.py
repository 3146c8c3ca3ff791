"""Each way to end a workflow meets a busy chain of runs. The chain must end, and a client that follows its result must hear how."""

import asyncio

import pytest
from client import IS_REFERENCE
from disturbances import BY_NAME, ENDINGS, NO_CACHE, STALLS_IN_A_CHAIN, against
from entity import Entity
from messages import Callers
from stage import together
from temporalio import workflow
from temporalio.client import WorkflowFailureError
from temporalio.common import WorkflowIDConflictPolicy
from temporalio.exceptions import (
    CancelledError,
    TerminatedError,
    WorkflowAlreadyStartedError,
)
from temporalio.service import RPCError, RPCStatusCode
from temporalio.workflow import ParentClosePolicy


@workflow.defn
class Parent:
    """Starts the entity as its child, and then follows one order."""

    has_child = False
    order = None

    @workflow.run
    async def run(self, child_id: str | None, queue: str, disturbance: str, policy: ParentClosePolicy):
        if child_id is None:
            return
        met = BY_NAME[disturbance]
        options = {"id": child_id, "task_queue": queue, "parent_close_policy": policy, **met.start_options}
        child = await workflow.start_child_workflow(Entity.run, args=[met.ending, []], **options)
        ended = asyncio.gather(child, return_exceptions=True)
        self.has_child = True
        await workflow.wait_condition(lambda: self.order)
        if self.order == "continue as new":
            workflow.continue_as_new(args=[None, queue, disturbance, policy])
        child.cancel()
        await ended

    @workflow.update
    async def wait_for_child(self):
        await workflow.wait_condition(lambda: self.has_child)

    @workflow.signal
    def give(self, order: str):
        self.order = order


@workflow.defn
class Canceller:
    @workflow.run
    async def run(self, workflow_id: str):
        await workflow.get_external_workflow_handle(workflow_id).cancel()


@workflow.defn
class Successor:
    @workflow.run
    async def run(self):
        pass


async def cancel(stage, entity, parent):
    await entity.cancel()


async def cancel_from_workflow(stage, entity, parent):
    await stage.steady.run(Canceller.run, entity.id)


async def cancel_from_parent(stage, entity, parent):
    await parent.signal(Parent.give, "cancel")
    await parent.result()


async def close_parent(stage, entity, parent):
    await parent.signal(Parent.give, "continue as new")
    await parent.result()


async def terminate(stage, entity, parent):
    await entity.terminate()


async def terminate_existing(stage, entity, parent):
    await stage.steady.run(Successor.run, id=entity.id, id_conflict_policy=WorkflowIDConflictPolicy.TERMINATE_EXISTING)


async def terminate_after_refused_start(stage, entity, parent):
    with pytest.raises(WorkflowAlreadyStartedError):
        await stage.start_entity(entity.id)
    await entity.terminate()


# What ends the chain, the policy of its parent, and the cause that its result must have.
ENDS = [
    (cancel, ParentClosePolicy.ABANDON, CancelledError),
    (cancel_from_workflow, ParentClosePolicy.ABANDON, CancelledError),
    (cancel_from_parent, ParentClosePolicy.ABANDON, CancelledError),
    (close_parent, ParentClosePolicy.REQUEST_CANCEL, CancelledError),
    (close_parent, ParentClosePolicy.TERMINATE, TerminatedError),
    (terminate, ParentClosePolicy.ABANDON, TerminatedError),
    (terminate_existing, ParentClosePolicy.ABANDON, TerminatedError),
    (terminate_after_refused_start, ParentClosePolicy.ABANDON, TerminatedError),
]


async def until_accepted(end, *arguments):
    """Temporal's server refuses a call as "busy" if it cannot lock the workflow in time. Steadfast must accept the first call."""
    while True:
        try:
            return await end(*arguments)
        except RPCError as error:
            if not (IS_REFERENCE and error.status == RPCStatusCode.RESOURCE_EXHAUSTED):
                raise


async def end_a_busy_chain(stage, end, policy, cause):
    entity = stage.client.get_workflow_handle(f"{stage.steady.id()}-{end.__name__}-{policy.name}")
    parent = await stage.steady.start(Parent.run, entity.id, stage.disturbed.queue, str(stage.disturbance), policy)
    await parent.execute_update(Parent.wait_for_child)
    callers = Callers(stage, entity.id)

    async def strike_and_end():
        await stage.disturbance.strike(stage, entity.id)
        assert callers.ledger.false_refusals() == []
        follower = await stage.current_run(entity.id)
        # The request is under way while a task tries to close the run.
        async with stage.checkpoints.next(entity.id) as task:
            await task.reached()
        await until_accepted(end, stage, entity, parent)
        with pytest.raises(WorkflowFailureError) as ended:
            await follower.result()
        assert isinstance(ended.value.cause, cause), f"{entity.id} has ended with {ended.value.cause!r}"

    await callers.during(strike_and_end(), [Callers.signal])


# A completion leaves no chain to end. A run that times out before its worker has seen a cancellation is retried without it.
CHAINS = [it for it in ENDINGS if it.ending.keeps_state] + STALLS_IN_A_CHAIN


@against(CHAINS, in_ci=["continue_as_new"])
async def test_a_busy_chain_ends(stage, disturbance):
    # A worker without a cache serves one workflow at a time, and lets the tasks of other busy ones time out.
    groups = [[end] for end in ENDS] if disturbance.stall is NO_CACHE else [ENDS]
    async with stage.disturbed_worker(Entity), stage.steady_worker(Parent, Canceller, Successor):
        for group in groups:
            await together(*(end_a_busy_chain(stage, *end) for end in group))
