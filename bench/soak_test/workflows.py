"""Starts and runs workflows over raw gRPC, which costs far less CPU than an SDK. Each workflow returns the text of its order."""

import asyncio
import json
import uuid
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import grpc
from client import CALL_TIMEOUT, payload, payloads
from ledger import check, text_of
from temporalio.api.workflowservice import v1 as api

SHAPES = {"activity": 0, "timer": 1, "child": 0, "signal": 0, "retry": 1, "continue": 1, "visitor": 0.0}
QUEUE = "soak"
ATTRIBUTE = "SoakOrder"
# A task that is lost with its connection comes again after this time.
TIMEOUT = {"seconds": 20}
POLLERS = 2

Command = dict[str, Any]


class Connection:
    def __init__(self, address: str) -> None:
        self.channel = grpc.aio.insecure_channel(address, options=[("grpc.use_local_subchannel_pool", 1)])
        self._stub = api.WorkflowServiceStub(self.channel)

    async def __call__(self, name: str, **fields: Any) -> Any:
        """As an SDK does, it repeats a call that ends with UNAVAILABLE."""
        request = getattr(api, f"{name}Request")(namespace="default", **fields)
        while True:
            try:
                return await getattr(self._stub, name)(request, timeout=CALL_TIMEOUT)
            except grpc.aio.AioRpcError as error:
                if error.code() != grpc.StatusCode.UNAVAILABLE:
                    raise
            await asyncio.sleep(0.5)


def command(kind: str, **attributes: Any) -> Command:
    return {"command_type": f"COMMAND_TYPE_{kind.upper()}", f"{kind}_command_attributes": attributes}


def attributes_of(order: str) -> dict[str, Any]:
    return {"indexed_fields": {ATTRIBUTE: payload(order)}}


def activity(name: str, text: Any, queue: str = QUEUE) -> Command:
    named = {"activity_id": "1", "activity_type": {"name": name}, "task_queue": {"name": queue}}
    return command("schedule_activity_task", **named, input=text, start_to_close_timeout=TIMEOUT)


def begin(shape: str, text: Any, queue: str) -> list[Command]:
    simple = {"workflow_type": {"name": "activity"}, "task_queue": {"name": queue}, "input": text}
    match shape:
        case "timer":
            return [command("start_timer", timer_id="1", start_to_fire_timeout={"seconds": 1})]
        case "child":
            return [command("start_child_workflow_execution", workflow_id=str(uuid.uuid4()), **simple)]
        case "signal":
            return []
        case "continue":
            return [command("continue_as_new_workflow_execution", **simple)]
    return [activity(shape, text, queue)]


def react(workflow_id: str, event: Any) -> list[Command]:
    """Each step follows from one event, so a worker needs no memory of a run."""
    kind = event.WhichOneof("attributes")
    details = getattr(event, kind)
    match kind.removesuffix("_event_attributes"):
        case "workflow_execution_started":
            return begin(details.workflow_type.name, details.input, details.task_queue.name)
        case "workflow_execution_signaled":
            return [activity("activity", details.input)]
        case "timer_fired":
            changed = command("upsert_workflow_search_attributes", search_attributes=attributes_of(str(uuid.uuid4())))
            return [changed, activity("activity", payloads(text_of(workflow_id)))]
        case "activity_task_completed" | "child_workflow_execution_completed":
            return [command("complete_workflow_execution", result=details.result)]
    return []


class Worker:
    def __init__(self, call: Connection, queue: str) -> None:
        self._call, self._identity = call, str(uuid.uuid4())
        self._queue = {"name": queue}
        self._sticky = {"name": self._identity, "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": queue}

    async def run(self) -> None:
        await self._call("RecordWorkerHeartbeat", worker_heartbeat=[{"worker_instance_key": self._identity}])
        polls = [("Workflow", self._queue, self._decide), ("Workflow", self._sticky, self._decide), ("Activity", self._queue, self._work)]
        async with asyncio.TaskGroup() as pollers:
            for poll in polls * POLLERS:
                pollers.create_task(self._poll(*poll))

    async def _poll(self, kind: str, queue: dict[str, str], handle: Callable[[Any], Any]) -> None:
        while True:
            task = await self._call(f"Poll{kind}TaskQueue", task_queue=queue, identity=self._identity)
            try:
                if task.task_token:
                    await handle(task)
            except grpc.aio.AioRpcError as error:
                # The task has timed out, and comes again.
                if error.code() != grpc.StatusCode.NOT_FOUND:
                    raise

    async def _decide(self, task: Any) -> None:
        news = (event for event in task.history.events if event.event_id > task.previous_started_event_id)
        commands = [it for event in news for it in react(task.workflow_execution.workflow_id, event)]
        sticky = {"worker_task_queue": self._sticky, "schedule_to_start_timeout": {"seconds": 5}}
        await self._call("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=commands, sticky_attributes=sticky)

    async def _work(self, task: Any) -> None:
        if task.activity_type.name == "retry" and task.attempt == 1:
            failure = {"message": f"{task.workflow_execution.workflow_id} fails once", "application_failure_info": {}}
            await self._call("RespondActivityTaskFailed", task_token=task.task_token, failure=failure)
        else:
            await self._call("RespondActivityTaskCompleted", task_token=task.task_token, result=task.input)


class Workflows:
    def __init__(self, address: str) -> None:
        self._address, self._call = address, Connection(address)

    @asynccontextmanager
    async def serving(self, retention: int) -> AsyncIterator[None]:
        await self._call("UpdateNamespace", config={"workflow_execution_retention_ttl": {"seconds": retention}})
        start = {"workflow_id": "scheduled", "workflow_type": {"name": "activity"}, "task_queue": {"name": QUEUE}}
        schedule = {"spec": {"interval": [{"interval": {"seconds": 10}}]}, "action": {"start_workflow": start}}
        await self._call("CreateSchedule", schedule_id="soak", request_id="soak", schedule=schedule)
        async with self._call.channel, working(self._call, QUEUE):
            yield

    async def run(self, order: str, shape: str) -> None:
        if shape != "visitor":
            return await self._execute(order, shape, QUEUE)
        own = Connection(self._address)
        async with own.channel, working(own, order):
            await self._execute(order, order, order)
        await self._look_around(order)

    async def _execute(self, order: str, workflow_type: str, queue: str) -> None:
        text, execution = payloads(text_of(order)), {"workflow_id": order}
        named = {"workflow_id": order, "request_id": order, "workflow_type": {"name": workflow_type}, "task_queue": {"name": queue}}
        await self._call("StartWorkflowExecution", **named, input=text, search_attributes=attributes_of(order))
        if workflow_type == "signal":
            await self._call("SignalWorkflowExecution", workflow_execution=execution, signal_name="go", input=text, request_id=order)
        only_end = {"wait_new_event": True, "history_event_filter_type": "HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT"}
        while True:
            events = (await self._call("GetWorkflowExecutionHistory", execution=execution, **only_end)).history.events
            if events and not events[0].HasField("workflow_execution_continued_as_new_event_attributes"):
                results = events[0].workflow_execution_completed_event_attributes.result.payloads
                return check(order, json.loads(results[0].data) if results else str(events[0]))

    async def _look_around(self, order: str) -> None:
        """Reads as an operator does. With a cold store, the history of the oldest run in the list comes from there."""
        if (await self._call("CountWorkflowExecutions", query=f"{ATTRIBUTE} = '{order}'")).count != 1:
            raise ValueError("a count does not find it")
        listed = await self._call("ListWorkflowExecutions", query="WorkflowType = 'child'", page_size=30)
        for old in listed.executions[-1:]:
            try:
                await self._call("GetWorkflowExecutionHistory", execution=old.execution)
            except grpc.aio.AioRpcError as error:
                # It has expired since the list.
                if error.code() != grpc.StatusCode.NOT_FOUND:
                    raise


@asynccontextmanager
async def working(call: Connection, queue: str) -> AsyncIterator[None]:
    async with asyncio.TaskGroup() as tasks:
        worker = tasks.create_task(Worker(call, queue).run())
        yield
        worker.cancel()
