"""The work in the fixtures, with one class for each kind of execution.

`write` runs on a released program, and leaves open and closed executions. `read` runs on both programs, and returns answers that
do not change by themselves. `finish` runs on today's program, and lets the open work end.

Fixtures are opened years after they were written, so whatever could expire lasts a century.
"""

import hashlib
import os
import random
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import commands
import nexus
from client import (
    Client,
    eventually,
    payload,
    payloads,
    refused,
    seconds,
    value_of,
    values_of,
)
from google.protobuf.json_format import MessageToDict
from history import event_name
from http_api import request
from job_load import bullmq_worker
from scene import Scene

HERE = Path(__file__).resolve().parent
PACKAGE = HERE.parents[1] / "clients/bullmq"
CENTURY = 36_500 * 24 * 3600
ATTRIBUTES = {"indexed_fields": {"Customer": payload("Ann"), "Total": payload(7)}}
# The data of each job that add_jobs.js leaves open.
OPEN_JOBS = {"waiting": 3, "prioritized": 4, "delayed": 5, "grouped": 6, "parent": 7, "child": 8}
# How often each agent has called its model.
CALLS = {"agent-closed": 3, "agent-open": 24}


class Kind:
    def __init__(self, server):
        self.server = server
        self.call = server.client

    def scene(self, name):
        """A workflow whose id and task queue have this name."""
        scene = Scene(self.call)
        scene.id = scene.queue = name
        return scene

    def ask(self, rpc, **fields):
        return MessageToDict(self.call(rpc, **fields))

    def describe(self, rpc, **fields):
        """A standalone execution, without the fields that show how a program holds it."""
        described = self.ask(rpc, include_input=True, include_outcome=True, **fields)
        described.pop("longPollToken", None)
        described["info"].pop("stateSizeBytes", None)
        return described

    def http(self, path, body=None, **query):
        reply = request("GET" if body is None else "POST", path, body, address=self.server.http_address, **query)
        assert reply.status == 200, reply.text
        return reply.json

    def api(self, path, body=None, **query):
        return self.http(f"/api/v1/namespaces/default/{path}", body, **query)

    def history(self, workflow_id):
        return [MessageToDict(event) for event in self.scene(workflow_id).events()]


class Namespace(Kind):
    def write(self):
        self.call("UpdateNamespace", config={"workflow_execution_retention_ttl": seconds(CENTURY)})
        types = {"Customer": "INDEXED_VALUE_TYPE_KEYWORD", "Total": "INDEXED_VALUE_TYPE_INT"}
        self.call("AddSearchAttributes", search_attributes=types)

    def read(self):
        described = self.ask("DescribeNamespace")
        return {
            "id": described["namespaceInfo"]["id"],
            "retention": described["config"]["workflowExecutionRetentionTtl"],
            "attributes": self.ask("ListSearchAttributes")["customAttributes"],
            "cluster": self.call("GetClusterInfo").cluster_id,
        }

    def finish(self):
        scene = self.scene("new")
        scene.begin(commands.complete(), search_attributes=ATTRIBUTES)
        assert scene.status() == "COMPLETED"


class Workflows(Kind):
    def write(self):
        memo = {"fields": {"note": payload("é")}}
        self.scene("completed").begin(commands.complete("done"), input=payloads(1), search_attributes=ATTRIBUTES, memo=memo)
        self.scene("failed").begin(commands.fail("no stock"))
        continued = self.scene("continued")
        continued.begin(commands.continue_as_new())
        continued.step(commands.complete())
        scene = self.scene("open")
        scene.begin(
            commands.activity("running", queue="running", start_to_close=CENTURY),
            commands.activity("waiting"),
            commands.timer(after=CENTURY),
            commands.child("child", task_queue={"name": "child"}),
            search_attributes=ATTRIBUTES,
        )
        scene.wait_for("ChildWorkflowExecutionStarted")
        scene.heartbeat(scene.poll_activity({"name": "running"}), "half")

    def read(self):
        closed = ("completed", "failed", "continued")
        queries = ("Customer = 'Ann' AND Total > 6", "WorkflowId = 'continued'", "ExecutionStatus = 'Failed'")
        return {
            "histories": {name: self.history(name) for name in (*closed, "open", "child")},
            "described": {name: MessageToDict(self.scene(name).describe()) for name in closed},
            "lists": {query: self.ask("ListWorkflowExecutions", query=query)["executions"] for query in queries},
        }

    def finish(self):
        scene = self.scene("open")
        assert values_of(scene.pending_activity("running").heartbeat_details) == ["half"]
        self.call("RespondActivityTaskCompletedById", workflow_id="open", activity_id="running")
        scene.complete_activity(scene.poll_activity(), "ok")
        self.scene("child").step(commands.complete())
        scene.wait_for("ChildWorkflowExecutionCompleted")
        scene.step(commands.cancel_timer(), commands.complete())
        assert scene.status() == "COMPLETED"
        names = [event_name(event) for event in scene.events()]
        assert (names.count("ActivityTaskCompleted"), names.count("TimerCanceled")) == (2, 1)


class Activities(Kind):
    def write(self):
        for name in ("closed", "open"):
            self.call(
                "StartActivityExecution",
                activity_id=name,
                activity_type={"name": "A"},
                task_queue={"name": "standalone"},
                input=payloads(name),
                start_to_close_timeout=seconds(3600),
                request_id=name,
            )
            if name == "closed":
                self.work()

    def work(self):
        scene = self.scene("standalone")
        task = scene.poll_activity()
        scene.complete_activity(task, *values_of(task.input))

    def read(self):
        return self.describe("DescribeActivityExecution", activity_id="closed")

    def finish(self):
        self.work()
        assert values_of(self.call("PollActivityExecution", activity_id="open").outcome.result) == ["open"]


class Schedules(Kind):
    def write(self):
        action = {"workflow_id": "nightly", "workflow_type": {"name": "T"}, "task_queue": {"name": "nightly"}}
        schedule = {"spec": {"calendar": [{"year": "2099", "month": "1", "day_of_month": "1"}]}, "action": {"start_workflow": action}}
        for name in ("deleted", "open"):
            self.call("CreateSchedule", schedule_id=name, schedule=schedule, request_id=name)
        self.call("DeleteSchedule", schedule_id="deleted")
        self.trigger(1)

    def trigger(self, count):
        patch = {"trigger_immediately": {"overlap_policy": "SCHEDULE_OVERLAP_POLICY_ALLOW_ALL"}}
        self.call("PatchSchedule", schedule_id="open", patch=patch, request_id=f"trigger-{count}")
        self.scene("nightly").step(commands.complete())
        eventually(lambda: self.call("DescribeSchedule", schedule_id="open").info.action_count == count)

    def read(self):
        listed = [entry.schedule_id for entry in self.call("ListSchedules").schedules]
        return {"listed": listed, "schedule": self.ask("DescribeSchedule", schedule_id="open")["schedule"]}

    def finish(self):
        self.trigger(2)
        with refused("NOT_FOUND", detail="any"):
            self.call("DescribeSchedule", schedule_id="deleted")


class Recurring(Kind):
    """A paused cron workflow whose run timeout would have passed, and a schedule with a grace period."""

    CRON = {"kind": "RECURRING_KIND_CRON_WORKFLOW", "id": "paused-cron"}  # noqa: RUF012
    SCHEDULE = {"kind": "RECURRING_KIND_SCHEDULE", "id": "open"}  # noqa: RUF012

    def change(self, key, action, **fields):
        self.api("recurring-work/change", {"key": key, "action": f"RECURRING_ACTION_{action}", **fields})

    def work(self, key):
        return self.api("recurring-work/describe", **{f"key.{name}": value for name, value in key.items()})["work"]

    def write(self):
        self.scene("paused-cron").start(cron_schedule="@every 1m", workflow_run_timeout=seconds(30))
        self.change(self.CRON, "PAUSE", reason="holidays")
        self.change(self.SCHEDULE, "SET_GRACE_PERIOD", gracePeriod="4321s")

    def read(self):
        cron, grace = self.work(self.CRON), self.work(self.SCHEDULE)["health"]["gracePeriod"]
        return {"state": cron["state"], "history": self.history("paused-cron"), "grace": grace}

    def finish(self):
        scene = self.scene("paused-cron")
        held = scene.describe().workflow_execution_info.execution.run_id
        self.change(self.CRON, "RESUME")
        # If its due time has passed during the pause, the run has begun already.
        run_now = {"key": self.CRON, "action": "RECURRING_ACTION_RUN"}
        reply = request("POST", "/api/v1/namespaces/default/recurring-work/change", run_now, address=self.server.http_address)
        assert reply.status == 200 or f"The run {held} is still open" in reply.text, reply.text
        assert scene.poll().workflow_execution.run_id == held


class NexusOperations(Kind):
    # A shard that moves sends its request again, and the answer to the earlier one does not count.
    moves = 0

    def write(self):
        endpoint = nexus.endpoint(self.scene("handler"))
        for name in ("closed", "open"):
            fields = {"endpoint": endpoint, "service": "svc", "operation": "op", "input": payload(name)}
            self.call("StartNexusOperationExecution", operation_id=name, request_id=name, **fields)
            if name == "closed":
                self.work(name)

    def work(self, name):
        scene = self.scene("handler")
        for _ in range(1 + self.moves):
            task = nexus.poll(scene)
            nexus.succeed(scene, task, value_of(task.request.start_operation.payload))
            outcome = self.call("PollNexusOperationExecution", operation_id=name, wait_stage="NEXUS_OPERATION_WAIT_STAGE_CLOSED")
            if outcome.HasField("result"):
                break
        assert value_of(outcome.result) == name

    def read(self):
        closed = self.describe("DescribeNexusOperationExecution", operation_id="closed")
        return {"closed": closed, "endpoints": self.ask("ListNexusEndpoints")}

    def finish(self):
        self.work("open")


class Jobs(Kind):
    def write(self):
        package = os.environ.get("STEADFAST_PACKAGE", PACKAGE)
        command = ["node", HERE / "add_jobs.js", package, f"http://{self.server.http_address}"]
        subprocess.run(command, env={**os.environ, "NODE_PATH": str(HERE.parents[1] / "node_modules")}, check=True)

    def operate(self, operation, **arguments):
        return self.http(f"/jobs/v1/default/mail/{operation}", arguments)

    def read(self):
        return {"jobs": self.operate("get", ids=["completed", "failed", *OPEN_JOBS]), "logs": self.operate("logs", id="completed")}

    def finish(self):
        def results():
            return [job.get("result") for job in self.operate("get", ids=list(OPEN_JOBS))["jobs"]]

        self.operate("promote", id="delayed")
        with bullmq_worker(self.server.http_address, "mail") as ran:
            eventually(lambda: None not in results())
        assert results() == [2 * data for data in OPEN_JOBS.values()]
        assert sorted(ran) == sorted(OPEN_JOBS.values())


class LimitRules(Kind):
    """One workflow holds the only permit, and another one waits for it."""

    def write(self):
        self.api("limit-rules/one", {"rule": {"subject": "SUBJECT_WORKFLOWS", "type": "Limited", "key": "'all'", "concurrency": 1}})
        self.scene("holder").begin(workflow_type={"name": "Limited"})
        self.scene("waiter").start(workflow_type={"name": "Limited"})
        eventually(self.waits)

    def waits(self):
        return int(self.api("limit-rules")["rules"][0].get("waiting", 0)) == 1

    def read(self):
        return self.api("limit-rules")

    def finish(self):
        assert self.waits()
        holder, waiter = self.scene("holder"), self.scene("waiter")
        holder.signal()
        holder.step(commands.complete())
        waiter.step(commands.complete())
        assert waiter.status() == "COMPLETED"


class Functions(Kind):
    """Events, a run that has ended, and a run that waits for an event."""

    @contextmanager
    def app(self, label):
        variables = {**os.environ, "INNGEST_BASE_URL": f"http://{self.server.http_address}", "INNGEST_DEV": "1"}
        app = subprocess.Popen([sys.executable, HERE / "app.py", label], env=variables)
        try:
            yield
        finally:
            app.kill()
            app.wait()

    def send(self, name, order):
        self.http("/e/any", {"name": name, "data": {"order": order}})

    def events(self):
        return self.http("/v1/events", received_after="2000-01-01T00:00:00Z")["data"]

    def run(self, order):
        [event] = [event for event in self.events() if (event["name"], event["data"]) == ("ordered", {"order": order})]
        runs = self.http(f"/v1/events/{event['internal_id']}/runs")["data"]
        assert len(runs) == 1
        return runs[0]

    def waits(self, order):
        return self.api(f"function-runs/{self.run(order)['run_id']}/why")["explanation"]["reason"] == "REASON_WAITS_FOR_EVENT"

    def pay(self, order):
        self.send("paid", order)
        eventually(lambda: self.run(order)["status"] == "Completed")
        assert self.run(order)["output"] == {"reservedBy": "released", "paid": {"order": order}}

    def write(self):
        with self.app("released"):
            eventually(lambda: self.api("functions").get("functions"))
            for order in ("closed", "open"):
                self.send("ordered", order)
            eventually(lambda: self.waits("closed") and self.waits("open"))
            self.pay("closed")

    def read(self):
        return {"events": self.events(), "runs": [self.run("closed"), self.run("open")]}

    def finish(self):
        with self.app("today"):
            self.pay("open")


class Batches(Kind):
    """The released program works on one target a second, so it has not finished the second batch when it ends."""

    TARGETS = 20

    def start(self, name, count):
        for number in range(count):
            self.scene(f"{name}-target-{number}").start(workflow_type={"name": name})
        query = f"WorkflowType = '{name}'"
        self.call("StartBatchOperation", job_id=name, reason="why", visibility_query=query, signal_operation={"signal": "go"})

    def has_ended(self, name):
        return self.call("DescribeBatchOperation", job_id=name).HasField("close_time")

    def write(self):
        self.start("closed", 1)
        eventually(lambda: self.has_ended("closed"))
        self.start("open", self.TARGETS)
        eventually(lambda: self.call("DescribeBatchOperation", job_id="open").complete_operation_count > 0)

    def read(self):
        return self.ask("DescribeBatchOperation", job_id="closed")

    def finish(self):
        eventually(lambda: self.has_ended("open"))
        assert self.call("DescribeBatchOperation", job_id="open").complete_operation_count == self.TARGETS
        for number in range(self.TARGETS):
            names = [event_name(event) for event in self.scene(f"open-target-{number}").events()]
            assert names.count("WorkflowExecutionSignaled") == 1


class Signals(Kind):
    """So many that the workflow gets a snapshot. As the last writes before a kill, they also fill the redo log."""

    COUNT = 150

    def write(self):
        scene = self.scene("signaled")
        scene.start()
        for number in range(self.COUNT):
            scene.signal("count", number)

    def read(self):
        return self.history("signaled")

    def finish(self):
        scene = self.scene("signaled")
        scene.step(commands.complete())
        signals = [event.workflow_execution_signaled_event_attributes for event in scene.events()]
        assert [values_of(signal.input) for signal in signals if signal.signal_name] == [[number] for number in range(self.COUNT)]


class Streams(Kind):
    OWNED, NAMED = "workflows/streaming/answer", "named/log"

    def stream(self, method, path, body=None, headers=None, **query):
        headers = {"Content-Type": "application/json", **(headers or {})}
        return request(method, f"/streams/default/{path}", body, headers, address=self.server.http_address, **query)

    def append(self, attempt, sequence, text):
        producer = {"Producer-Id": "model", "Producer-Epoch": str(attempt), "Producer-Seq": str(sequence)}
        return self.stream("POST", self.OWNED, [text], producer).status

    def write(self):
        self.scene("streaming").start()
        assert self.stream("PUT", self.OWNED).status == 201
        assert [self.append(0, 0, "Hel"), self.append(1, 0, "Hi"), self.append(1, 1, "é")] == [200] * 3
        assert self.stream("PUT", self.NAMED, [{"line": 1}], {"Stream-Closed": "true"}).status == 201

    def read(self):
        replies = {path: self.stream("GET", path, view="entries") for path in (self.OWNED, self.NAMED)}
        return {path: [reply.json, reply.headers["Stream-Closed"]] for path, reply in replies.items()}

    def finish(self):
        # The stream still knows its producer: a repeat, the fenced attempt, and the next append.
        assert [self.append(1, 1, "é"), self.append(0, 1, "lo"), self.append(1, 2, "!")] == [204, 403, 200]
        self.scene("streaming").terminate()
        reply = self.stream("GET", self.OWNED)
        assert (reply.json, reply.headers["Stream-Closed"]) == (["Hel", "Hi", "é", "!"], "true")


class LargePayloads(Kind):
    """Two agents whose inputs repeat their conversation. The open one has a snapshot, and an activity that waits."""

    @staticmethod
    def conversation(call):
        return random.Random(1).randbytes(40_000).hex()[: 40_000 + 1_000 * call]

    def call_model(self, call):
        return commands.activity(str(call), input=payloads(self.conversation(call)), start_to_close=CENTURY)

    def answer(self, scene, call):
        task = scene.poll_activity()
        assert values_of(task.input) == [self.conversation(call)]
        scene.complete_activity(task, call)

    def write(self):
        for name, calls in CALLS.items():
            scene = self.scene(name)
            scene.begin(self.call_model(0))
            for call in range(calls):
                self.answer(scene, call)
                is_last = name == "agent-closed" and call == calls - 1
                scene.step(commands.complete() if is_last else self.call_model(call + 1))

    def read(self):
        def digest(event):
            return hashlib.sha256(event.SerializeToString(deterministic=True)).hexdigest()[:16]

        return {name: [digest(event) for event in self.scene(name).events()] for name in CALLS}

    def finish(self):
        scene, calls = self.scene("agent-open"), CALLS["agent-open"]
        self.answer(scene, calls)
        scene.step(self.call_model(calls + 1))
        self.answer(scene, calls + 1)
        scene.step(commands.complete())
        scheduled = [event.activity_task_scheduled_event_attributes for event in scene.events()]
        assert [values_of(it.input) for it in scheduled if it.activity_id] == [[self.conversation(call)] for call in range(calls + 2)]


class Archives(Kind):
    """A run whose retention has ended, so that only the bucket has it."""

    def __init__(self, server):
        super().__init__(server)
        self.call = Client(server.address, "archived")

    def listed(self):
        return self.ask("ListArchivedWorkflowExecutions").get("executions", [])

    def archive(self, name, count):
        self.scene(name).begin(commands.complete(name))
        eventually(lambda: self.call("CountWorkflowExecutions").count == 0 and len(self.listed()) == count)

    def write(self):
        archival = {"history_archival_state": "ARCHIVAL_STATE_ENABLED", "visibility_archival_state": "ARCHIVAL_STATE_ENABLED"}
        self.call("RegisterNamespace", workflow_execution_retention_period=seconds(1), **archival)
        self.archive("released", 1)

    def read(self):
        [run] = self.listed()
        execution = {"workflow_id": "released", "run_id": run["execution"]["runId"]}
        return {"listed": run, "history": self.ask("GetWorkflowExecutionHistory", execution=execution)["history"]}

    def finish(self):
        self.archive("today", 2)


class Audit(Kind):
    def write(self):
        """The other kinds have filled the log."""

    def read(self):
        page = self.http("/api/v1/audit", pageSize=1000)
        assert not page.get("nextPageToken")
        return page["entries"]

    def finish(self):
        before = self.read()
        self.scene("audited").start()
        assert self.read()[1:] == before


# In the order of writing.
KINDS = {
    kind.__name__: kind
    for kind in (
        *(Namespace, Archives, Workflows, Activities, Schedules, Recurring, NexusOperations, Jobs, LimitRules, Functions),
        *(Streams, LargePayloads, Batches, Signals, Audit),
    )
}
