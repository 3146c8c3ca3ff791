"""Limits per key for workflows and activities, with Temporal's Python SDK (docs/guides/limits-per-key.md)."""

import asyncio
import collections
import signal
import time
from datetime import timedelta

import commands
import pytest
from client import eventually, payload
from members import RepeatingClient
from shop import PATIENCE, Shop
from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.common import Priority, RetryPolicy
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

HOUR = timedelta(hours=1)


@workflow.defn
class Calls:
    @workflow.run
    async def run(self, customers: list):
        retry = RetryPolicy(initial_interval=timedelta(milliseconds=10))
        calls = (workflow.execute_activity("call", {"customer": it}, start_to_close_timeout=HOUR, retry_policy=retry) for it in customers)
        await asyncio.gather(*calls)


@workflow.defn
class Holds:
    """Runs until its second signal. It continues as new at the first."""

    is_signalled = False

    @workflow.signal
    def go(self):
        self.is_signalled = True

    @workflow.run
    async def run(self):
        await workflow.wait_condition(lambda: self.is_signalled)
        if not workflow.info().continued_run_id:
            workflow.continue_as_new()


class Meter:
    """An activity that fails once, and notes the most attempts at a time for each customer."""

    def __init__(self):
        self.now, self.most = collections.Counter(), collections.Counter()

    @activity.defn
    async def call(self, argument: dict):
        customer = argument["customer"]
        self.now[customer] += 1
        self.most[customer] = max(self.most[customer], self.now[customer])
        await asyncio.sleep(0.15)
        self.now[customer] -= 1
        assert activity.info().attempt > 1


async def worker_of(shop, *activities, **options):
    client = await Client.connect(shop.server.address)
    return Worker(client, task_queue="q", workflows=[Calls, Holds], activities=activities, workflow_runner=UnsandboxedWorkflowRunner(), debug_mode=True, **options)


async def until(check):
    return await asyncio.to_thread(eventually, check, PATIENCE, despite=(OSError,))


def reason(shop, workflow_id):
    return shop.api(f"workflows/{workflow_id}/why")["explanation"]["reason"].removeprefix("REASON_")


async def test_the_attempts_of_each_key_take_turns(shop):
    shop.api("limit-rules/calls", {"rule": {"subject": "SUBJECT_ACTIVITIES", "type": "call", "key": "task.input[0].customer", "concurrency": 2}})
    meter = Meter()
    async with await worker_of(shop, meter.call) as worker:
        runs = [worker.client.execute_workflow("Calls", ["a", "b"] * 3, id=f"w{n}", task_queue="q") for n in range(2)]
        runs += [worker.client.execute_activity("call", {"customer": "a"}, id=f"a{n}", task_queue="q", start_to_close_timeout=HOUR) for n in range(3)]
        await asyncio.gather(*runs)
    assert meter.most == {"a": 2, "b": 2}


async def test_a_workers_own_rate_limit_holds_by_default(shop):
    starts = []

    @activity.defn
    async def call(_: dict):
        starts.append(time.monotonic())

    async with await worker_of(shop, call, max_activities_per_second=2) as worker:
        await worker.client.execute_workflow("Calls", ["a"] * 3, id="w", task_queue="q")
    assert starts[-1] - starts[0] > 0.4


async def workflows_take_turns(shop, fault):
    shop.api("limit-rules/customers", {"rule": {"subject": "SUBJECT_WORKFLOWS", "taskQueue": "q", "concurrency": 1}})
    async with await worker_of(shop) as worker:

        async def start(name, key, expected):
            handle = await worker.client.start_workflow("Holds", id=name, task_queue="q", priority=Priority(fairness_key=key), request_eager_start=True)
            await until(lambda: reason(shop, name) == expected)
            return handle

        first, other = await start("first", "x", "WAITS_FOR_SIGNAL"), await start("other", "y", "WAITS_FOR_SIGNAL")
        dropped, *_ = [await start(name, "x", "CONCURRENCY_LIMIT") for name in ("dropped", "paused", "last")]
        assert shop.api("limit-rules")["rules"][0]["waiting"] == "3"
        await asyncio.to_thread(fault)
        await dropped.terminate()
        RepeatingClient(shop.server.address)("PauseWorkflowExecution", workflow_id="paused", request_id="r")
        await first.signal("go")
        await until(lambda: shop.api("workflows/first")["workflowExecutionInfo"]["execution"]["runId"] != first.result_run_id)
        await until(lambda: reason(shop, "first") == "WAITS_FOR_SIGNAL")
        assert reason(shop, "last") == "CONCURRENCY_LIMIT"
        await first.signal("go")
        await until(lambda: reason(shop, "last") == "WAITS_FOR_SIGNAL")
        await other.terminate()
        await start("other", "y", "WAITS_FOR_SIGNAL")


async def test_a_workflow_keeps_its_slot_through_a_crash_and_when_it_continues_as_new(shop):
    await workflows_take_turns(shop, shop.restart)


async def test_the_same_on_three_nodes(cluster, tmp_path):
    own, *others = cluster.start(3)
    await workflows_take_turns(Shop(own, tmp_path), lambda: [node.restart(signal.SIGKILL) for node in others])


@pytest.mark.parametrize(
    "rule, words",
    [
        ({"concurrency": 0}, "a concurrency or a rate"),
        ({"key": "event.data.x"}, "only `task`"),
        ({"key": "task.("}, "column"),
        ({"subject": "ACTIVITY"}, "one of SUBJECT_WORKFLOWS, SUBJECT_ACTIVITIES"),
    ],
)
def test_a_rule_that_is_not_valid_is_refused(shop, rule, words):
    reply = shop.request("POST", "/api/v1/namespaces/default/limit-rules/r", {"rule": {"subject": "SUBJECT_WORKFLOWS", "concurrency": 1, **rule}})
    assert reply.status == 400 and words in reply.text, reply.text
    assert shop.api("limit-rules") == {}


async def test_neither_a_reset_nor_an_early_update_gets_around_a_rule(shop):
    shop.api("limit-rules/all", {"rule": {"subject": "SUBJECT_WORKFLOWS", "concurrency": 1}})
    async with await worker_of(shop) as worker:
        for name, expected in [("first", "WAITS_FOR_SIGNAL"), ("second", "CONCURRENCY_LIMIT")]:
            await worker.client.start_workflow("Holds", id=name, task_queue="q")
            await until(lambda: reason(shop, name) == expected)
        delayed = await worker.client.start_workflow("Holds", id="delayed", task_queue="q", start_delay=HOUR)
        update = asyncio.create_task(delayed.execute_update("any"))
        await until(lambda: shop.api("limit-rules")["rules"][0]["waiting"] == "2")
        first = worker.client.get_workflow_handle("first")
        await first.signal("go")
        await until(lambda: "CONTINUED_AS_NEW" in str(shop.api("workflows")) and reason(shop, "first") == "WAITS_FOR_SIGNAL")
        await first.signal("other")
        await until(lambda: len(shop.api("workflows/first/history")["history"]["events"]) == 8)
        reset = {"workflow_execution": {"workflow_id": "first"}, "workflow_task_finish_event_id": 8, "reason": "test", "request_id": "r"}
        shop.server.client("ResetWorkflowExecution", **reset)
        await until(lambda: reason(shop, "first") == "WAITS_FOR_SIGNAL")
        assert reason(shop, "second") == "CONCURRENCY_LIMIT"
        update.cancel()


def test_the_reset_of_an_ended_workflow_waits_for_a_slot_with_its_activities(shop):
    shop.api("limit-rules/all", {"rule": {"subject": "SUBJECT_WORKFLOWS", "concurrency": 1}})
    client, queue = shop.server.client, {"name": "q"}

    def begin(workflow_id, activity_queue):
        client("StartWorkflowExecution", workflow_id=workflow_id, workflow_type={"name": "W"}, task_queue=queue)
        step(workflow_id, commands.activity(queue=activity_queue))

    def step(workflow_id, *given):
        task = client("PollWorkflowTaskQueue", task_queue=queue)
        assert task.workflow_execution.workflow_id == workflow_id
        client("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=list(given), force_create_new_workflow_task=True)

    def owner_of_next_activity():
        return client("PollActivityTaskQueue", task_queue=queue).workflow_execution.workflow_id

    begin("ended", "q")
    step("ended", commands.timer())
    client("TerminateWorkflowExecution", workflow_execution={"workflow_id": "ended"})
    begin("holder", "elsewhere")
    client("ResetWorkflowExecution", workflow_execution={"workflow_id": "ended"}, workflow_task_finish_event_id=8, request_id="r")
    eventually(lambda: shop.api("limit-rules")["rules"][0].get("waiting") == "1", PATIENCE)
    step("holder", commands.activity("later", queue="q"))
    assert owner_of_next_activity() == "holder"
    client("TerminateWorkflowExecution", workflow_execution={"workflow_id": "holder"})
    assert owner_of_next_activity() == "ended"
    step("ended")


def test_an_activity_keeps_its_slot_when_it_is_reset_and_leaves_its_line_when_it_is_moved(shop):
    shop.api("limit-rules/q", {"rule": {"subject": "SUBJECT_ACTIVITIES", "taskQueue": "q", "concurrency": 1}})
    client, execution = shop.server.client, {"workflow_id": "w"}
    client("StartWorkflowExecution", workflow_id="w", workflow_type={"name": "W"}, task_queue={"name": "q"})
    options = {"activity_type": {"name": "A"}, "task_queue": {"name": "q"}, "start_to_close_timeout": HOUR, "retry_policy": {"initial_interval": HOUR / 1e6}}

    def schedule(activity_id):
        task = client("PollWorkflowTaskQueue", task_queue={"name": "q"})
        command = {"command_type": "COMMAND_TYPE_SCHEDULE_ACTIVITY_TASK", "schedule_activity_task_command_attributes": {"activity_id": activity_id, **options}}
        client("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=[command], force_create_new_workflow_task=True)

    def take(queue):
        return client("PollActivityTaskQueue", task_queue={"name": queue})

    def waiting():
        return shop.api("limit-rules")["rules"][0].get("waiting")

    schedule("holder")
    client("RespondActivityTaskFailed", task_token=take("q").task_token, failure={"application_failure_info": {}})
    assert take("q").attempt == 2
    client("ResetActivity", execution=execution, id="holder")
    schedule("moved")
    eventually(lambda: waiting() == "1")
    client("UpdateActivityOptions", execution=execution, id="moved", activity_options={"task_queue": {"name": "free"}}, update_mask={"paths": ["task_queue.name"]})
    eventually(lambda: waiting() is None)
    assert take("free").activity_id == "moved"


def waiting_of_a_hundred_activities(shop, **rules):
    """One workflow task schedules them. Returns a function that tells how many of them wait for a rule."""
    for name, (key, concurrency) in rules.items():
        shop.api(f"limit-rules/{name}", {"rule": {"subject": "SUBJECT_ACTIVITIES", "key": key, "concurrency": concurrency}})
    client, memo = shop.server.client, {"fields": {"text": payload("a" * 1900)}}
    client("StartWorkflowExecution", workflow_id="w", workflow_type={"name": "W"}, task_queue={"name": "q"}, memo=memo)
    task = client("PollWorkflowTaskQueue", task_queue={"name": "q"})
    client("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=[commands.activity(str(n), "q") for n in range(100)])
    return lambda: sum(int(rule.get("waiting", 0)) for rule in shop.api("limit-rules")["rules"])


# A debug build computes these keys for longer than a node's lease lasts, so these tests need a single server.
COSTLY_KEY = 'task.memo.text.matches("a{200}b") ? "" : task.activityId'


@pytest.mark.own_server
def test_the_keys_of_one_workflow_task_share_a_limit_of_work(shop):
    waiting = waiting_of_a_hundred_activities(shop, costly=(COSTLY_KEY, 1))
    # The first ones have keys of their own. The others share the empty key.
    assert 0 < eventually(lambda: waiting() or None) < 98


@pytest.mark.own_server
def test_a_costly_rule_does_not_break_a_simple_one(shop):
    waiting = waiting_of_a_hundred_activities(shop, costly=(COSTLY_KEY, 100), simple=("'all'", 1))
    eventually(lambda: waiting() == 99)
