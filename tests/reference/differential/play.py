"""A player carries out a plan on one server and records the answers.

May depend on the suite's client, on `plan`, `settling` and `normal`.
"""

import time
import uuid
from collections import defaultdict
from contextlib import suppress

import grpc
from google.protobuf.any_pb2 import Any
from temporalio.api.update.v1 import message_pb2 as updates

import commands as c
import history
from client import TASK_TIMEOUT, Client, Error, eventually, payloads
from consistency import RUNNING, described_run, found, workflow_is_listed
from deadlines import call_with_deadline
from jobs import JobPlayer
from normal import Names
from plan import ROLES, SOON, failure
from schedules import SchedulePlayer
from settling import PAUSED, SCHEDULED, read_history, unfinished
from updates import stage_of
from windows import Window, no_stall

# The seconds after which the workflow task of an update times out, and after which its caller gets the current stage.
SPECULATIVE_TIMEOUT = 5
UPDATE_WAIT = 20
# The player takes such a task after this many further operations, so that the window is the same for all plans.
OPERATIONS_BEFORE_POLL = 2


def shape_of(described):
    if described is None:
        return None
    info = described.workflow_execution_info
    task = described.pending_workflow_task
    return (info.execution.run_id, info.status, info.history_length, task.state, task.attempt)


def has_only_the_rest_of_a_second(start):
    """A run that continues as new within a second delays the next one by the rest, which depends on the player's speed."""
    is_retry_or_cron = start.get("initiator", "").endswith(("_RETRY", "_CRON_SCHEDULE"))
    delay = float(start.get("firstWorkflowTaskBackoff", "0s")[:-1])
    return "continuedExecutionRunId" in start and not is_retry_or_cron and delay < 1


class RunNames(Names):
    def value(self, value, field=""):
        if field == "workflowExecutionStartedEventAttributes" and has_only_the_rest_of_a_second(value):
            value = value | {"firstWorkflowTaskBackoff": "0s"}
        return super().value(value, field)


class Player(JobPlayer, SchedulePlayer):
    def __init__(self, address, seed):
        self.unique = f"-{seed}-{uuid.uuid4().hex[:8]}"
        self.call = Client(address)
        namespace = self.call("DescribeNamespace").namespace_info
        self.names = RunNames(self.unique, {namespace.id: namespace.name})
        self.seen = []
        self.tasks = {}
        self.activities = {}
        self.updates = []
        self.deleted = {}
        self.run_ids = defaultdict(set)
        self.windows = {}
        self.waited = {}
        # The updates of deleted workflows.
        self.abandoned = []

    def play(self, operations):
        """Carries out all operations, and returns the answers in their order."""
        for number, (verb, arguments) in enumerate(operations):
            task_window = Window(SPECULATIVE_TIMEOUT, "the poll for an update")
            update_window = Window(UPDATE_WAIT, "the answer to an update")
            answer = self.answer(getattr(self, verb), **arguments)
            eventually(self.is_settled)
            self.take_overdue_tasks(number)
            self.check_windows()
            self.open_windows(task_window, update_window)
            self.seen.append((f"{number} {verb}", answer))
        self.finish()
        return self.seen

    def answer(self, verb, **arguments):
        try:
            answer = verb(**arguments)
        except grpc.RpcError as error:
            error = Error(error)
            details = [(type(d).__name__, self.names.message(d)) for d in error.details]
            return {"code": error.code, "message": self.names.text(error.message), "details": details}
        return self.names.message(answer) if hasattr(answer, "DESCRIPTOR") else answer

    def workflow_id(self, role):
        return self.named(role)

    def named(self, what):
        """Returns an id. After a deletion the next id is a new one, because it is unknown when the reference has
        finished the deletion."""
        return what * (1 + self.deleted.get(what, 0)) + self.unique

    def gone(self, what):
        self.deleted[what] = self.deleted.get(what, 0) + 1
        self.abandoned += [future for role, _, future in self.updates if role == what]
        self.tasks.pop(what, None)
        self.activities.pop(what, None)

    def execution(self, role):
        return {"workflow_id": self.workflow_id(role)}

    def queue(self, role):
        return {"name": "queue-" + self.named(role)}

    def is_settled(self):
        runs = {role: described_run(self.call, self.workflow_id(role)) for role in ROLES}
        for role, described in runs.items():
            if described:
                self.run_ids[self.workflow_id(role)].add(described.workflow_execution_info.execution.run_id)
                assert not (work := list(unfinished(self.call, described))), f"{role} still waits for {work}"
        for role, update_id, future in self.waiting_updates():
            assert self.is_admitted(role, update_id) or self.status(role) == PAUSED, f"{update_id} has no answer, and does not wait"
        return not any(runs.values()) or all(shape_of(runs[role]) == self.shape(role) for role in ROLES)

    def waiting_updates(self):
        return [(role, id_, future) for role, id_, future in self.updates if not future.done() and future not in self.abandoned]

    def is_admitted(self, role, update_id):
        ref = {"workflow_execution": self.execution(role), "update_id": update_id}
        answer = found(self.call, "PollWorkflowExecutionUpdate", update_ref=ref)
        return answer is not None and stage_of(answer) == "ADMITTED"

    def open_windows(self, task_window, update_window):
        """An update that waits has timeouts that no plan can switch off. The plan must go on before they fire."""
        needed = {}
        for role, _, future in self.waiting_updates():
            needed[future] = update_window
            if self.is_due(role) and (role in self.windows or self.has_speculative_task(role)):
                needed[role] = task_window
        self.windows = {key: self.windows.get(key, window) for key, window in needed.items()}

    def stored_task_events(self, role):
        return [name for name in history.names(self.events(role)) if name.startswith("WorkflowTask")]

    def has_speculative_task(self, role):
        return self.stored_task_events(role)[-1:] in ([], ["WorkflowTaskCompleted"])

    def take_overdue_tasks(self, number):
        self.waited = {role: self.waited.get(role, 0) + 1 for role in ROLES if role in self.windows}
        for role, operations in self.waited.items():
            # The first task of a continued run is left alone, because only Steadfast brings an update there.
            if operations >= OPERATIONS_BEFORE_POLL and self.is_due(role) and "WorkflowTaskCompleted" in self.stored_task_events(role):
                self.tasks.pop(role, None)
                self.seen.append((f"{number} poll of {role}", self.answer(self.poll, role=role)))

    def check_windows(self):
        for window in self.windows.values():
            window.check()

    def await_lists(self):
        ids = [self.workflow_id(role) for role in ROLES]
        eventually(lambda: all(workflow_is_listed(self.call, id_, self.run_ids[id_]) for id_ in ids))

    def status(self, role):
        shape = self.shape(role)
        return shape and shape[1]

    def is_due(self, role):
        """Whether a poll must get a workflow task."""
        shape = self.shape(role)
        return shape is not None and (shape[1], shape[3]) == (RUNNING, SCHEDULED)

    def shape(self, role):
        return shape_of(described_run(self.call, self.workflow_id(role)))

    # -- clients ---------------------------------------------------------------------------------

    def started(self, call, role, **fields):
        return self.call(
            call,
            workflow_id=self.workflow_id(role),
            workflow_type={"name": "T"},
            task_queue=self.queue(role),
            identity="client",
            workflow_task_timeout=TASK_TIMEOUT,
            **self.own_request(fields),
        )

    def own_request(self, fields):
        """Makes the request id unique, so that no other plan uses it."""
        if "request_id" in fields:
            fields = {**fields, "request_id": fields["request_id"] + self.unique}
        return fields

    def start(self, role, **fields):
        answer = self.started("StartWorkflowExecution", role, **fields)
        if answer.HasField("eager_workflow_task"):
            self.tasks[role] = answer.eager_workflow_task
        return answer

    def signal_with_start(self, role, **fields):
        return self.started("SignalWithStartWorkflowExecution", role, **fields)

    def to(self, call, role, **fields):
        fields = self.own_request({"identity": "client", **fields})
        return self.call(call, workflow_execution=self.execution(role), **fields)

    def signal(self, role, **fields):
        return self.to("SignalWorkflowExecution", role, **fields)

    def cancel(self, role, **fields):
        return self.to("RequestCancelWorkflowExecution", role, **fields)

    def terminate(self, role, **fields):
        return self.to("TerminateWorkflowExecution", role, **fields)

    def reset(self, role, **fields):
        fields.pop("identity", None)
        return self.to("ResetWorkflowExecution", role, **fields)

    def sent(self, role, update_id, future):
        """Returns the answer, unless the update waits for a worker."""
        if any((role, update_id) == waiting[:2] for waiting in self.waiting_updates()):
            # Nothing shows that a second request for a waiting update has arrived.
            with no_stall(0.5, lambda: self.shape(role)), suppress(grpc.FutureTimeoutError):
                future.exception(timeout=1)
        self.updates.append((role, update_id, future))
        eventually(lambda: future.done() or self.is_admitted(role, update_id))
        return future.result() if future.done() else "sent"

    def delete(self, role):
        answer = self.call("DeleteWorkflowExecution", workflow_execution=self.execution(role))
        self.gone(role)
        return answer

    def update_with_start(self, role, update_id, **fields):
        start = {
            "namespace": self.call.namespace,
            "workflow_id": self.workflow_id(role),
            "workflow_type": {"name": "T"},
            "task_queue": self.queue(role),
            "identity": "client",
            "workflow_task_timeout": TASK_TIMEOUT,
            **self.own_request(fields),
        }
        update = {
            "namespace": self.call.namespace,
            "workflow_execution": self.execution(role),
            "wait_policy": {"lifecycle_stage": "UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ACCEPTED"},
            "request": {
                "meta": {"update_id": update_id, "identity": "client"},
                "input": {"name": "up", "args": payloads(1)},
            },
        }
        future = self.call.future(
            "ExecuteMultiOperation",
            timeout=60,
            operations=[{"start_workflow": start}, {"update_workflow": update}],
        )
        return self.sent(role, update_id, future)

    def query(self, role):
        """Sends a query, and answers it as the worker."""
        if role in self.tasks:
            return "has a task"
        shape = self.shape(role)
        # If a run has had no workflow task, or has a pending one, it is unknown when the answer comes.
        if shape is None or shape[2] < 3 or shape[3] != 0 or shape[1] == 12:
            return "not now"
        future = self.call.future(
            "QueryWorkflow",
            execution=self.execution(role),
            query={"query_type": "q", "query_args": payloads(1)},
        )
        if shape[1] == PAUSED:
            return future.result()
        poll = self.call.future("PollWorkflowTaskQueue", timeout=8, task_queue=self.queue(role), identity="worker")
        eventually(lambda: future.done() or poll.done())
        if future.done():
            # A poll that is cancelled could still take a later task.
            poll.exception()
            return future.result()
        task = poll.result()
        if not task.HasField("query"):
            if task.task_token:
                self.tasks[role] = task
            return self.names.message(task)
        self.call(
            "RespondQueryTaskCompleted",
            task_token=task.task_token,
            completed_type="QUERY_RESULT_TYPE_ANSWERED",
            query_result=payloads("answer"),
        )
        return [self.names.message(task), self.names.message(future.result())]

    def operate(self, role, what, **fields):
        calls = {
            "pause": "PauseActivity",
            "unpause": "UnpauseActivity",
            "reset": "ResetActivity",
            "options": "UpdateActivityOptions",
        }
        return self.call(calls[what], execution=self.execution(role), identity="client", **fields)

    def pause_workflow(self, role, what, **fields):
        # A pause fails the task that waits for a worker. This is newer than the reference, and adds an event.
        shape = self.shape(role)
        if what == "pause" and shape is not None and shape[3] == 1:
            return "has a task"
        call = "PauseWorkflowExecution" if what == "pause" else "UnpauseWorkflowExecution"
        return self.call(call, workflow_id=self.workflow_id(role), identity="client", **self.own_request(fields))

    def options(self, role, **fields):
        return self.to("UpdateWorkflowExecutionOptions", role, **fields)

    def list(self, query):
        self.await_lists()
        ids = ", ".join(f"'{self.workflow_id(role)}'" for role in ("a", "b"))
        query = f"WorkflowId IN ({ids}) AND {query}"
        listed = self.call("ListWorkflowExecutions", query=query).executions
        counted = self.call("CountWorkflowExecutions", query=query + " GROUP BY ExecutionStatus")
        groups = sorted((str(self.names.message(group)) for group in counted.groups))
        return [sorted(self.names.text(run.execution.workflow_id) for run in listed), counted.count, groups]

    def query_closed(self, role):
        """Queries a run that is not open."""
        shape = self.shape(role)
        if shape is None or shape[1] == 1:
            return "open"
        return self.call(
            "QueryWorkflow",
            execution=self.execution(role),
            query={"query_type": "q"},
            query_reject_condition="QUERY_REJECT_CONDITION_NOT_OPEN",
        )

    def update(self, role, update_id):
        """Sends an update. The player reads its answer at the end."""
        future = self.call.future(
            "UpdateWorkflowExecution",
            timeout=60,
            workflow_execution=self.execution(role),
            wait_policy={"lifecycle_stage": "UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_ACCEPTED"},
            request={
                "meta": {"update_id": update_id, "identity": "client"},
                "input": {"name": "up", "args": payloads(1)},
            },
        )
        return self.sent(role, update_id, future)

    # -- workers ---------------------------------------------------------------------------------

    def poll(self, role):
        if role in self.tasks:
            return "has one"
        if not self.has_task(role):
            return "none"
        fields = {"task_queue": self.queue(role), "identity": "worker"}
        if self.is_due(role):
            task = self.call("PollWorkflowTaskQueue", **fields)
        else:
            task = call_with_deadline(self.call, "PollWorkflowTaskQueue", 3, **fields)
        if not task.task_token:
            return "none came"
        self.tasks[role] = task
        return self.names.message(task)

    def has_task(self, role):
        shape = self.shape(role)
        if any(r == role and not future.done() for r, _, future in self.updates):
            return True
        return shape is not None and shape[3] == 1

    def complete(self, role, commands, updates, **fields):
        task = self.tasks.pop(role, None)
        if task is None:
            return "no task"
        made = [self.command(role, command) for command in commands]
        messages = []
        for message in task.messages:
            messages += self.update_messages(message, updates)
        close = made and "workflow_execution" in made[-1]["command_type"].lower()
        orders = [
            {"command_type": "COMMAND_TYPE_PROTOCOL_MESSAGE", "protocol_message_command_attributes": {"message_id": m["id"]}}
            for m in messages
            if not m["id"].endswith("/reject")
        ]
        made = orders + made if close or updates == "both" else made + orders
        answer = self.call(
            "RespondWorkflowTaskCompleted",
            task_token=task.task_token,
            commands=made,
            messages=messages,
            identity="worker",
            **fields,
        )
        if answer.HasField("workflow_task") and answer.workflow_task.task_token:
            self.tasks[role] = answer.workflow_task
        return answer

    def update_messages(self, message, how):
        """The worker's messages for an update."""
        request = updates.Request()
        message.body.Unpack(request)
        about = message.protocol_instance_id
        common = {
            "accepted_request_message_id": message.id,
            "accepted_request_sequencing_event_id": message.event_id,
        }
        bodies = []
        if how in ("both", "accept"):
            bodies.append(("accept", updates.Acceptance(accepted_request=request, **common)))
        if how == "both":
            outcome = updates.Outcome(success=payloads("ok"))
            bodies.append(("complete", updates.Response(meta=request.meta, outcome=outcome)))
        if how == "reject":
            bodies.append(
                (
                    "reject",
                    updates.Rejection(
                        rejected_request_message_id=message.id,
                        rejected_request_sequencing_event_id=message.event_id,
                        rejected_request=request,
                        failure=failure(retryable=True),
                    ),
                )
            )
        made = []
        for name, body in bodies:
            packed = Any()
            packed.Pack(body)
            made.append({"id": f"{about}/{name}", "protocol_instance_id": about, "body": packed})
        return made

    def command(self, role, command):
        if isinstance(command, tuple):
            return getattr(self, "command_" + command[0])(role, *command[1:])
        attributes = command.get("schedule_activity_task_command_attributes")
        if attributes is not None:
            attributes = {"task_queue": self.activity_queue(role, attributes["activity_id"]), **attributes}
            return {**command, "schedule_activity_task_command_attributes": attributes}
        return command

    def command_cancel_activity(self, role, which):
        scheduled = [e for e in self.events(role) if history.event_name(e) == "ActivityTaskScheduled"]
        return c.cancel_activity(scheduled[which].event_id if which < len(scheduled) else 9999)

    def command_child(self, role, options):
        other = options["role"]
        return c.child(
            self.workflow_id(other),
            task_queue=self.queue(other),
            parent_close_policy=options["parent_close_policy"],
        )

    def command_external(self, role, what, other):
        workflow_id = self.workflow_id(other)
        if what == "signal":
            return c.signal_external(workflow_id, name="external")
        return c.cancel_external(workflow_id, reason="external")

    def fail_task(self, role, cause, **fields):
        task = self.tasks.pop(role, None)
        if task is None:
            return "no task"
        return self.call("RespondWorkflowTaskFailed", task_token=task.task_token, cause=cause, identity="worker", **fields)

    def activity(self, role, how):
        task = self.activities.pop(role, None)
        if task is None:
            pending = []
            if self.shape(role) is not None:
                pending = self.call("DescribeWorkflowExecution", execution=self.execution(role)).pending_activities
            ready = [a for a in pending if a.state == 1 and not a.HasField("next_attempt_schedule_time")]
            if not ready:
                return "none"
            return self.take_activity(role, min(ready, key=lambda a: a.activity_id), how)
        return self.report(role, task, how)

    def activity_queue(self, role, activity_id):
        """Each activity has its own, because the partitions of the reference give out tasks in any order."""
        return {"name": f"queue-{activity_id}-{self.named(role)}"}

    def take_activity(self, role, pending, how):
        fields = {"task_queue": self.activity_queue(role, pending.activity_id), "identity": "worker"}
        if self.status(role) == RUNNING:
            task = self.call("PollActivityTaskQueue", **fields)
        else:
            task = call_with_deadline(self.call, "PollActivityTaskQueue", 3, **fields)
        if not task.task_token:
            return "none came"
        age = time.time() - task.started_time.ToNanoseconds() / 1e9
        with Window(task.start_to_close_timeout.seconds - age, "the report of an activity"):
            return self.answer(self.report, role=role, task=task, how=how)

    def report(self, role, task, how):
        common = {"task_token": task.task_token, "identity": "worker"}
        if how == "keep":
            self.activities[role] = task
            return self.names.message(task)
        if how == "heartbeat":
            self.activities[role] = task
            return self.call("RecordActivityTaskHeartbeat", details=payloads("beat"), **common)
        if how == "complete":
            return self.call("RespondActivityTaskCompleted", result=payloads("r"), **common)
        if how == "cancel":
            return self.call("RespondActivityTaskCanceled", details=payloads("c"), **common)
        return self.call("RespondActivityTaskFailed", failure=failure(retryable=how == "fail"), **common)

    # -- time, invalid requests, the end -----------------------------------------------------------------

    def wait(self, seconds):
        if not self.windows:
            time.sleep(seconds)
        return None

    def bad(self, call, fields):
        if call.startswith("Start") or call.startswith("SignalWith"):
            base = {
                "workflow_id": "bad" + self.unique,
                "workflow_type": {"name": "T"},
                "task_queue": self.queue("bad"),
                "request_id": "bad" + self.unique,
            }
            if call.startswith("SignalWith"):
                base["signal_name"] = "s"
            if call.endswith("WorkflowExecution"):
                fields = {**base, **fields}
        return self.call(call, **fields)

    def events(self, role, run_id=""):
        return read_history(self.call, self.workflow_id(role), run_id)

    def finish(self):
        """Records the histories of all runs, the descriptions of the last ones, and the lists."""
        self.wait(SOON + 0.4)
        self.await_lists()
        self.finish_jobs()
        self.finish_schedules()
        for role in ("a", "b"):
            listed = self.call("ListWorkflowExecutions", query=f"WorkflowId = '{self.workflow_id(role)}'")
            runs = sorted(listed.executions, key=lambda run: run.start_time.ToNanoseconds())
            for number, run in enumerate(runs):
                events = self.answer(self.events, role=role, run_id=run.execution.run_id)
                for event in events if isinstance(events, list) else []:
                    name = f"{role}, run {number + 1}: event {event.event_id}"
                    self.seen.append((name, self.names.message(event)))
                self.seen.append((f"{role}, run {number + 1}: listed", self.answer(lambda run=run: run)))
                described = self.answer(
                    self.call, name="DescribeWorkflowExecution", execution={**self.execution(role), "run_id": run.execution.run_id}
                )
                self.seen.append((f"{role}, run {number + 1}: described", described))
        for role in ("a", "b"):
            try:
                self.call("TerminateWorkflowExecution", workflow_execution=self.execution(role))
            except grpc.RpcError:
                pass  # closed, or never started
        self.check_windows()
        for role, update_id, future in self.updates:
            self.seen.append((f"update {update_id} of {role}", self.answer(future.result)))
