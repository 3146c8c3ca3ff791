"""The kinds of message to an entity, and the callers that send them and keep the ledger."""

import asyncio
import itertools
from collections import Counter

import pytest
from client import IS_REFERENCE, value_of
from entity import Entity
from ledger import Ledger, Reason
from stage import together
from temporalio import workflow
from temporalio.api.workflowservice.v1 import QueryWorkflowRequest
from temporalio.client import (
    RPCTimeoutOrCancelledError,
    WithStartWorkflowOperation,
    WorkflowUpdateFailedError,
)
from temporalio.common import WorkflowIDConflictPolicy
from temporalio.exceptions import ApplicationError
from temporalio.service import RPCError, RPCStatusCode

# The seconds between two messages of a caller. They double with each so many acknowledgements, because a history that grows
# without a bound would soon take longer to replay than a task may last.
THINK_TIME = 0.1
MESSAGES_PER_DOUBLING = 80
USE_EXISTING = WorkflowIDConflictPolicy.USE_EXISTING


class Refused(Exception):
    """A refusal that does not come as an error of the SDK."""

    def __init__(self, reason, text):
        super().__init__(text)
        self.reason = reason


def reason_of(error):
    match error:
        case Refused():
            return error.reason
        case RPCError(status=RPCStatusCode.NOT_FOUND):
            return Reason.NOT_FOUND
        case RPCError(status=RPCStatusCode.RESOURCE_EXHAUSTED | RPCStatusCode.UNAVAILABLE):
            return Reason.TRANSIENT
        # An update fails with the task that has brought it to the worker.
        case RPCError(status=RPCStatusCode.FAILED_PRECONDITION) if "task failure" in error.message:
            return Reason.TRANSIENT
        case RPCError(status=RPCStatusCode.FAILED_PRECONDITION) if "paused" in error.message:
            return Reason.PAUSED
        # Temporal's server leaves some calls without an answer when their run ends.
        case RPCError(status=RPCStatusCode.CANCELLED | RPCStatusCode.DEADLINE_EXCEEDED) | RPCTimeoutOrCancelledError() if IS_REFERENCE:
            return Reason.TRANSIENT
        # A worker can miss an update that arrives beside a query. Steadfast sends it again, and Temporal's server rejects it.
        case WorkflowUpdateFailedError(cause=ApplicationError(type="UnprocessedUpdate")) if IS_REFERENCE:
            return Reason.TRANSIENT
    return Reason.OTHER


@workflow.defn
class Sender:
    @workflow.run
    async def run(self, workflow_id: str, message: str) -> str | None:
        """Returns the text of the refusal, if there is one."""
        try:
            await workflow.get_external_workflow_handle(workflow_id).signal("signal", message)
        except ApplicationError as error:
            return error.message
        return None


class Callers:
    """The callers of one entity. Each kind of message is a method, which returns once the server has taken the message."""

    def __init__(self, stage, workflow_id):
        self.stage = stage
        self.entity = stage.client.get_workflow_handle(workflow_id)
        self.ledger = Ledger(stage.disturbance.true_reasons)
        self.taken = Counter()
        self._numbers = itertools.count()

    async def send(self, kind):
        message = f"{kind.__name__}-{next(self._numbers)}"
        self.ledger.send(message)
        try:
            await kind(self, message)
            self.taken[kind] += 1
        except (RPCError, RPCTimeoutOrCancelledError, Refused, WorkflowUpdateFailedError) as error:
            self.ledger.refuse(message, reason_of(error), f"{error!r} {getattr(error, 'status', '')!r} {error.__cause__ or ''}")

    async def during(self, coroutine, kinds):
        """One caller for each of these kinds sends until the coroutine has returned, and waits for its last answer."""
        is_done = False

        async def lead():
            nonlocal is_done
            try:
                await coroutine
            finally:
                # A cancellation alone may not end a caller, because the SDK turns that of an update into an error.
                is_done = True

        async def keep_sending(kind):
            while not is_done:
                await self.send(kind)
                await asyncio.sleep(THINK_TIME * 2 ** (len(self.ledger.acknowledged) / MESSAGES_PER_DOUBLING))

        await together(lead(), *map(keep_sending, kinds))

    def _start_arguments(self):
        """They have no cron, which update-with-start does not allow. Only after a completion may they start a run."""
        options = self.stage.start_options | {"cron_schedule": ""}
        return {"args": [self.stage.disturbance.ending, []], "id": self.entity.id, **options}

    async def signal(self, message):
        await self.entity.signal(Entity.signal, message)
        self.ledger.acknowledge(message)

    async def signal_with_start(self, message):
        await self.stage.client.start_workflow(Entity.run, **self._start_arguments(), start_signal="signal", start_signal_args=[message])
        self.ledger.acknowledge(message)

    async def signal_from_workflow(self, message):
        if refusal := await self.stage.steady.run(Sender.run, self.entity.id, message):
            raise Refused(Reason.NOT_FOUND if "not found" in refusal else Reason.OTHER, refusal)
        self.ledger.acknowledge(message)

    async def update(self, message):
        assert await self.entity.execute_update(Entity.update, args=[message, True], id=message) == message
        self.ledger.acknowledge(message)

    async def update_with_start(self, message):
        start = WithStartWorkflowOperation(Entity.run, **self._start_arguments(), id_conflict_policy=USE_EXISTING)
        execute = self.stage.client.execute_update_with_start_workflow
        try:
            assert await execute(Entity.update, args=[message, True], id=message, start_workflow_operation=start) == message
        except RPCError:
            # The start has the same error. If nobody takes it, asyncio logs it from a finalizer, which can crash pytest's report.
            await start.workflow_handle()
            raise
        self.ledger.acknowledge(message)

    async def rejected_update(self, message):
        self.ledger.reject(message)
        with pytest.raises(WorkflowUpdateFailedError) as failed:
            await self.entity.execute_update(Entity.update, args=[message, False], id=message)
        if failed.value.cause.message != message:
            raise failed.value

    async def query(self, message):
        answer = self.ledger.begin_query(message)
        # Older SDKs cannot read the rejection by a paused run, so this uses the raw API.
        request = QueryWorkflowRequest(namespace="default", execution={"workflow_id": self.entity.id}, query={"query_type": "query"})
        response = await self.stage.client.workflow_service.query_workflow(request, retry=True)
        if response.HasField("query_rejected"):
            raise Refused(Reason.PAUSED, f"the query is rejected with the status {response.query_rejected.status}")
        if self.stage.disturbance.ending.keeps_state:
            answer(value_of(response.query_result.payloads[0]))

    async def describe(self, message):
        if (run := await self.stage.describe(self.entity.id)).HasField("close_time"):
            raise Refused(Reason.NOT_FOUND, f"the current run has closed with the status {run.status}")

    async def start_or_use_existing(self, message):
        await self.stage.client.start_workflow(Entity.run, **self._start_arguments(), id_conflict_policy=USE_EXISTING)


KINDS = [
    Callers.signal,
    Callers.signal_with_start,
    Callers.signal_from_workflow,
    Callers.update,
    Callers.update_with_start,
    Callers.rejected_update,
    Callers.query,
    Callers.describe,
    Callers.start_or_use_existing,
]
