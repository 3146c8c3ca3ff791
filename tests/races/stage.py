"""The workers of one case: one that the case disturbs, and one on another task queue that it leaves alone."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace

import pytest
import sdk
from checkpoints import Checkpoints
from entity import Entity
from temporalio.api.workflowservice.v1 import (
    DescribeWorkflowExecutionRequest,
    ListWorkflowExecutionsRequest,
)
from temporalio.client import Client, WorkflowFailureError
from temporalio.converter import DataConverter
from temporalio.exceptions import CancelledError
from temporalio.service import RPCError


class Stage:
    def __init__(self, steady, disturbance, seconds):
        self._deadline = asyncio.get_running_loop().time() + seconds
        self.steady = steady
        self.client = steady.client
        self.disturbance = disturbance
        self.checkpoints = Checkpoints()
        converter = replace(DataConverter.default, payload_codec=self.checkpoints)
        self.disturbed = sdk.Sdk(Client(**self.client.config() | {"data_converter": converter}))
        self._workflows = ()
        self._worker = AsyncExitStack()
        self._restart = asyncio.Lock()

    @property
    def start_options(self):
        """The options of a workflow that meets the disturbance."""
        return {"task_queue": self.disturbed.queue, **self.disturbance.start_options}

    async def start_entity(self, workflow_id, **options):
        """Returns a handle that names no run, and so addresses the current one."""
        await self.client.start_workflow(Entity.run, args=[self.disturbance.ending, []], id=workflow_id, **self.start_options | options)
        return self.client.get_workflow_handle(workflow_id)

    async def describe(self, workflow_id, run_id=""):
        """Uses the raw API, because older SDKs cannot read the status of a paused run."""
        request = DescribeWorkflowExecutionRequest(namespace="default", execution={"workflow_id": workflow_id, "run_id": run_id})
        return (await self.client.workflow_service.describe_workflow_execution(request, retry=True)).workflow_execution_info

    async def current_run(self, workflow_id):
        return self.client.get_workflow_handle(workflow_id, run_id=(await self.describe(workflow_id)).execution.run_id)

    @asynccontextmanager
    async def disturbed_worker(self, *workflows):
        self._workflows = workflows
        async with self._worker:
            await self._start_worker()
            async with asyncio.timeout_at(self._deadline):
                yield

    @asynccontextmanager
    async def steady_worker(self, *workflows, **options):
        async with self.steady.worker(*workflows, **options), asyncio.timeout_at(self._deadline):
            yield

    async def _start_worker(self):
        # The grace lets a checkpoint finish, which a shutdown would cancel.
        options = {"graceful_shutdown_timeout": 5 * sdk.SECOND, **self.disturbance.stall.worker_options}
        await self._worker.enter_async_context(self.disturbed.worker(*self._workflows, activities=[self.checkpoints.checkpoint], **options))

    async def restart_worker(self):
        async with self._restart:
            await self._worker.aclose()
            await self._start_worker()

    async def terminate_open_workflows(self):
        """A cron or a retry would otherwise keep the shared server busy during later cases."""
        queues = f"TaskQueue IN ('{self.disturbed.queue}', '{self.steady.queue}')"
        request = ListWorkflowExecutionsRequest(namespace="default", query=f"{queues} AND CloseTime IS NULL")
        for run in (await self.client.workflow_service.list_workflow_executions(request, retry=True)).executions:
            with suppress(RPCError):
                await self.client.get_workflow_handle(run.execution.workflow_id).terminate()


async def together(*coroutines):
    """Like `gather`, but a failure cancels the others, so that no load outlives its case."""
    tasks = [asyncio.create_task(coroutine) for coroutine in coroutines]
    try:
        return await asyncio.gather(*tasks)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def ends_cancelled(handle):
    with pytest.raises(WorkflowFailureError) as ended:
        await handle.result()
    assert isinstance(ended.value.cause, CancelledError), repr(ended.value.cause)
