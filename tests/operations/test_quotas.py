"""Quotas of namespaces and of callers (docs/operate/quotas.md)."""

import asyncio
import json
import threading
import uuid
from contextlib import contextmanager

import grpc
import pytest
from client import HOUR, TASK_TIMEOUT, eventually, payloads, refused, seconds
from http_api import request
from own_server import started
from secured import ADMIN_PASSWORD, Caller, Secured, Visitor, reason, unauthorized
from temporalio.api.enums.v1 import ResourceExhaustedCause, ResourceExhaustedScope
from temporalio.client import Client

# One call passes, and the next one long after the test.
ONCE = 0.001
QUEUE = {"name": "q"}


def limit(caller, **quota):
    """Sets the quota of the caller's namespace."""
    caller.server.admin.own("POST", "quotas", {"namespace": caller.namespace, "quota": quota})


def limit_caller(caller, **quota):
    caller.server.admin.own("POST", "quotas", {"principal": caller.principal, "quota": quota})


def status(caller):
    return caller.rpc("ListQuotas", namespace=caller.namespace).json["quotas"][0]


def exhausted(text):
    return refused("RESOURCE_EXHAUSTED", detail="ResourceExhaustedFailure", contains=text)


def start(caller, workflow_id=None, rpc="StartWorkflowExecution", **more):
    workflow_id = workflow_id or str(uuid.uuid4())
    caller(rpc, workflow_id=workflow_id, workflow_type={"name": "T"}, task_queue=QUEUE, workflow_task_timeout=TASK_TIMEOUT, **more)
    return {"workflow_id": workflow_id}


def start_job(caller):
    job = {"activity_id": str(uuid.uuid4()), "activity_type": {"name": "A"}, "task_queue": QUEUE}
    caller("StartActivityExecution", **job, start_to_close_timeout=seconds(HOUR))


def count(caller):
    return caller("CountWorkflowExecutions").count


def complete(worker, **command):
    """Takes the next workflow task, and answers it with one command."""
    task = worker("PollWorkflowTaskQueue", task_queue=QUEUE)
    (name,) = command
    command = {"command_type": f"COMMAND_TYPE_{name.upper()}", f"{name}_command_attributes": command[name]}
    worker("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=[command])


def test_a_refusal_names_the_quota_and_says_when_to_come_back(ours):
    limit(ours, requestsPerSecond=ONCE)
    count(ours)
    text = f"the namespace {ours.namespace} is used up: its limit of requests per second is 0.001."
    with exhausted(text) as error:
        start(ours)
    assert error.detail.cause == ResourceExhaustedCause.RESOURCE_EXHAUSTED_CAUSE_RPS_LIMIT
    assert error.detail.scope == ResourceExhaustedScope.RESOURCE_EXHAUSTED_SCOPE_NAMESPACE
    reply = ours.http("GET", f"/api/v1/namespaces/{ours.namespace}/workflows")
    assert reply.status == 429 and 900 < int(reply.headers["Retry-After"]) <= 1000
    nexus = ours.http("POST", f"/namespaces/{ours.namespace}/task-queues/q/nexus-services/s/o")
    assert nexus.status == 429 and text in nexus.text and int(nexus.headers["Retry-After"]) > 900
    assert status(ours)["refused"] == "3" and "lastRefusalTime" in status(ours)
    limit(ours)
    assert count(ours) == 0


def test_work_in_progress_ends_though_every_limit_is_reached(ours):
    execution = start(ours)
    once = {"requestsPerSecond": ONCE, "startsPerSecond": ONCE, "concurrentRequests": 1}
    limit(ours, **once, openExecutions=1)
    limit_caller(ours, **once)
    count(ours)
    with exhausted(f"the caller {ours.principal}"):
        ours("GetWorkflowExecutionHistory", execution=execution)

    ours("DescribeNamespace")
    activity = {"activity_id": "a", "activity_type": {"name": "A"}, "task_queue": QUEUE}
    complete(ours, schedule_activity_task={**activity, "start_to_close_timeout": seconds(HOUR)})
    token = ours("PollActivityTaskQueue", task_queue=QUEUE).task_token
    ours("RecordActivityTaskHeartbeat", task_token=token)
    ours("RespondActivityTaskCompleted", task_token=token, result=payloads(1))
    # A worker replays, but a client on its connection does not wait for free.
    ours("GetWorkflowExecutionHistory", execution=execution)
    with exhausted("requests per second"):
        ours("GetWorkflowExecutionHistory", execution=execution, wait_new_event=True)
    child = {"workflow_id": "child", "workflow_type": {"name": "T"}, "task_queue": {"name": "c"}}
    complete(ours, start_child_workflow_execution={**child, "parent_close_policy": 2})
    eventually(lambda: status(ours)["usage"]["openExecutions"] == "2" or None)
    complete(ours, complete_workflow_execution={})
    assert status(ours)["usage"]["openExecutions"] == "1"


def test_workers_for_jobs_and_apps_get_what_they_need_but_readers_do_not(ours):
    worker, reader = (ours.create_key(f"{ours.namespace}:{role}") for role in ("worker", "read"))
    limit(ours, requestsPerSecond=ONCE)
    count(ours)
    attend = lambda caller, **client: caller.http("POST", f"/jobs/v1/{ours.namespace}/q/attend", {"client": {"id": "a", **client}}).status
    assert [attend(worker, isWorker=True), attend(worker), attend(reader, isWorker=True)] == [200, 429, 429]
    run = "01ARZ3NDEKTSV4RRFFQ69G5FAV"
    for path in [f"/v0/runs/{run}/actions", f"/v0/runs/{run}/batch"]:
        assert [caller.http("GET", path).status for caller in (worker, reader)] == [404, 429]
    assert worker.http("GET", f"/v1/runs/{run}").status == 429


def test_a_refused_call_uses_up_no_share(secured, ours):
    reader = secured.admin.create_key(f"{ours.namespace}:read")
    limit(ours, requestsPerSecond=ONCE)
    limit_caller(reader, requestsPerSecond=ONCE)
    elsewhere = secured.admin.create_namespace()
    secured.admin.run("access", "grant", reader.principal, f"{elsewhere}:read")
    for caller in (Caller(secured, None, ours.namespace), reader):
        with unauthorized():
            start(caller)
    count(ours)
    with exhausted("the namespace"):
        count(reader)
    reader("CountWorkflowExecutions", namespace=elsewhere)
    limit(ours)
    limit(ours, startsPerSecond=ONCE)
    limit_caller(ours, requestsPerSecond=ONCE)
    count(ours)
    with exhausted("the caller"):
        start(ours)
    limit_caller(ours)
    start(ours)
    with exhausted("starts per second"):
        start_job(ours)
    assert count(ours) == 1


def test_only_an_admin_of_the_server_changes_quotas_and_is_never_locked_out(secured, ours):
    operator = secured.admin.create_key("*:admin")
    limit(ours, requestsPerSecond=ONCE)
    limit_caller(operator, requestsPerSecond=ONCE)
    operator("CountWorkflowExecutions", namespace=ours.namespace)
    count(ours)
    own = {"namespace": ours.namespace}
    assert "needs admin" in reason(ours.http("POST", "/api/v1/quotas", own))
    for path in ("quotas", "namespaces/default/quotas"):
        assert "needs read" in reason(ours.http("GET", f"/api/v1/{path}"))
    assert len(ours.own("GET", f"namespaces/{ours.namespace}/quotas")["quotas"]) == 1
    # The admin of a flooded namespace can still revoke a key.
    key = ours.create_key(f"{ours.namespace}:read")
    assert ours.run("access", "revoke-key", key.principal).returncode == 0
    assert operator.run("quota", "remove", "-n", ours.namespace).returncode == 0
    assert operator.run("quota", "remove", "--principal", operator.principal).returncode == 0
    assert count(ours) == count(operator) == 0


def test_a_flood_keeps_out_neither_autoscalers_nor_an_admin_of_the_server(secured, ours):
    execution = start(ours)
    limit(ours, requestsPerSecond=ONCE, startsPerSecond=ONCE)
    start(ours)
    ours("DescribeTaskQueue", task_queue=QUEUE, report_stats=True)
    operator = Caller(secured, secured.admin.secret, ours.namespace)
    operator("TerminateWorkflowExecution", workflow_execution=execution)
    with exhausted("starts per second"):
        start(operator)
    limit_caller(ours, requestsPerSecond=ONCE)
    ours("DescribeTaskQueue", task_queue=QUEUE)
    with exhausted("the caller"):
        ours("DescribeTaskQueue", task_queue=QUEUE)


def test_calls_that_wait_count_until_they_end(ours):
    execution = start(ours)
    limit(ours, concurrentRequests=2)
    wait = {"execution": execution, "wait_new_event": True, "history_event_filter_type": 2}
    waits = [ours.future("GetWorkflowExecutionHistory", 60, **wait) for _ in range(2)]

    def in_progress(number):
        eventually(lambda: status(ours)["usage"].get("concurrentRequests") == number or None)

    in_progress("2")
    with exhausted("concurrent requests is 2") as error:
        count(ours)
    assert error.detail.cause == ResourceExhaustedCause.RESOURCE_EXHAUSTED_CAUSE_CONCURRENT_LIMIT
    ours("SignalWorkflowExecution", workflow_execution=execution, signal_name="s")
    waits.pop().cancel()
    in_progress("1")
    count(ours)
    ours("TerminateWorkflowExecution", workflow_execution=execution)
    waits.pop().result()
    in_progress(None)


def test_open_executions_are_limited_exactly(ours):
    first = start(ours, request_id="first")
    start_job(ours)
    limit(ours, openExecutions=10)
    fields = {"workflow_type": {"name": "T"}, "task_queue": QUEUE}
    calls = [
        ours.future("StartWorkflowExecution", workflow_id=f"w{n}", **fields) for n in range(60)
    ]
    assert sum(call.exception() is None for call in calls) == 8
    with exhausted("open executions is 10"):
        start_job(ours)
    with exhausted("open executions"):
        start(ours, rpc="SignalWithStartWorkflowExecution", signal_name="s")
    # These open nothing.
    start(ours, **first, rpc="SignalWithStartWorkflowExecution", signal_name="s")
    start(ours, **first, request_id="first")
    ours("TerminateWorkflowExecution", workflow_execution=first)
    start(ours)
    with exhausted("open executions"):
        start(ours, **first)


def test_a_batch_operation_waits_instead_of_failing(ours):
    def still_open(number):
        eventually(lambda: status(ours)["usage"].get("openExecutions") == number or None)

    executions = [start(ours) for _ in range(12)]
    limit(ours, requestsPerSecond=ONCE)
    job = {"job_id": "job", "reason": "r", "termination_operation": {}}
    ours("StartBatchOperation", **job, executions=executions)
    still_open("11")
    limit(ours)
    still_open(None)
    assert "refused" not in status(ours)


@pytest.mark.parametrize(
    "operation, event",
    [
        ({"termination_operation": {}}, "terminated"),
        ({"cancellation_operation": {}}, "cancel_requested"),
        ({"signal_operation": {"signal": "s"}}, "signaled"),
    ],
)
def test_a_batch_operation_reaches_a_workflow_that_continues_as_new_while_it_waits(ours, operation, event):
    execution = start(ours)
    eventually(lambda: count(ours) == 1)
    job = {"job_id": "job", "reason": "r", "visibility_query": "WorkflowType = 'T'", **operation}
    name = ours.namespace.replace("-", "_")
    labels = f'namespace="{name}",service_name="frontend",operation="DescribeWorkflowExecution"'
    described = lambda: labels in ours.server.admin.http("GET", "/metrics").text
    limit(ours, requestsPerSecond=1)
    ours("StartBatchOperation", **job)
    eventually(described)
    limit(ours, requestsPerSecond=ONCE)
    complete(ours, continue_as_new_workflow_execution={})
    limit(ours)
    eventually(lambda: ours("DescribeBatchOperation", job_id="job").HasField("close_time"))
    events = ours("GetWorkflowExecutionHistory", execution=execution).history.events
    assert any(it.HasField(f"workflow_execution_{event}_event_attributes") for it in events)


def test_only_people_see_the_pages_of_a_namespace_whose_quota_is_used_up(secured, ours):
    execution = start(ours)
    limit(ours, requestsPerSecond=ONCE)
    count(ours)
    person, script = Visitor(secured), Visitor(secured)
    assert person.sign_in(name="admin", password=ADMIN_PASSWORD) and script.sign_in(key=ours.secret)
    path = f"/namespaces/{ours.namespace}/workflows"
    assert execution["workflow_id"] in person.open(path).text
    for visitor in (Visitor(secured, ours.headers), script):
        page = visitor.open(path).text
        assert "is used up" in page and execution["workflow_id"] not in page


async def test_the_sdk_waits_and_repeats(secured, ours):
    limit(ours, startsPerSecond=2)
    client = await Client.connect(
        secured.address, namespace=ours.namespace, api_key=ours.secret, tls=False
    )
    await asyncio.gather(*(client.start_workflow("T", id=f"w{n}", task_queue="q") for n in range(3)))
    await client.start_workflow("T", id="last", task_queue="q")
    assert count(ours) == 4


@contextmanager
def flooding(caller):
    """Starts workflows as fast as it can. Returns the list of outcomes so far."""
    outcomes, stop = [], threading.Event()

    def flood():
        while not stop.is_set():
            try:
                start(caller)
                outcomes.append("OK")
            except grpc.RpcError as error:
                outcomes.append(error.code().name)

    threads = [threading.Thread(target=flood) for _ in range(4)]
    for thread in threads:
        thread.start()
    try:
        yield outcomes
    finally:
        stop.set()
        for thread in threads:
            thread.join()


@pytest.mark.parametrize("flooder", ["namespace", "caller"])
def test_a_flood_does_not_starve_a_neighbour(secured, ours, flooder):
    home = ours.namespace if flooder == "caller" else secured.admin.create_namespace()
    neighbour = secured.admin.create_key(f"{home}:write")
    # Without a limit of its own, a flooding caller would take all of this.
    limit(neighbour, startsPerSecond=40)
    (limit_caller if flooder == "caller" else limit)(ours, startsPerSecond=ONCE)
    with flooding(ours) as outcomes:
        eventually(lambda: len(outcomes) > 100 or None)
        for _ in range(30):
            start(neighbour)
    assert set(outcomes) == {"OK", "RESOURCE_EXHAUSTED"}
    assert outcomes.count("OK") == 1


def test_bad_quotas_are_refused(secured):
    before = secured.admin.own("GET", "quotas").get("quotas", [])
    for body, code, words in [
        ({"quota": {}}, 400, "needs a namespace or a principal"),
        ({"namespace": "default", "principal": "*", "quota": {}}, 400, "not both"),
        ({"namespace": "nowhere", "quota": {}}, 404, "nowhere is not found"),
        ({"principal": "key:nobody", "quota": {}}, 404, "no principal"),
        ({"principal": "nobody", "quota": {}}, 400, "such as user:alice"),
        ({"namespace": "*", "quota": {"requestsPerSecond": -1}}, 400, "A rate"),
        ({"namespace": "*", "quota": {"startsPerSecond": "NaN"}}, 400, "A rate"),
        ({"namespace": "*", "quota": {"concurrentRequests": -1}}, 400, "A limit"),
        ({"principal": "*", "quota": {"openExecutions": 1}}, 400, "Only a namespace"),
    ]:
        reply = secured.admin.http("POST", "/api/v1/quotas", body)
        assert reply.status == code and words in reply.text, reply.text
    assert len(secured.admin.own("GET", "quotas").get("quotas", [])) == len(before)


def test_the_command_sets_quotas_that_outlive_the_server_but_not_their_namespace(tmp_path):
    options = ["-f", str(tmp_path / "steadfast.db"), "-n", "shop"]

    def quota(*arguments):
        done = server.admin.run("quota", *arguments)
        assert done.returncode == 0, done.stderr
        return " ".join(done.stdout.split())

    server = Secured(*options)
    try:
        assert quota("list").startswith("No quota applies")
        quota("set", "-n", "*", "--requests-per-second", "500")
        quota("set", "--principal", "*")
        quota("set", "--principal", "sso:Al@example.com", "--requests-per-second", "7")
        both = quota("set", "--principal", "sso:Al@example.com", "--starts-per-second", "2")
        assert "sso:al@example.com 0 of 7 0 of 2" in both
        start(server.admin.create_key("shop:write"))
        assert "0 of 500" not in quota("list", "-n", "shop")
        assert "of 500" in quota("set", "-n", "shop", "--open-executions", "1")
        server.kill()
        server = Secured(*options)
        shop = Caller(server, server.admin.secret, "shop")
        with exhausted("open executions"):
            start(shop)
        listed = quota("list")
        assert "each namespace (*) 500 - - - -" in listed
        assert "namespace shop 0 of 500 0 (no limit) 0 (no limit) 1 of 1 1" in listed
        assert "namespace default (default) 0 of 500" in listed and "key:admin (default)" in listed
        shop("DeleteNamespace")
        shop("RegisterNamespace", workflow_execution_retention_period=seconds(86400))
        (again,) = json.loads(quota("list", "-n", "shop", "-o", "json"))["quotas"]
        assert again["isDefault"] and again["quota"] == {"requestsPerSecond": 500}
        assert "deleted" not in quota("list")
    finally:
        server.kill()


def test_the_setting_of_the_reference_is_the_default():
    with started(["frontend.namespaceRPS=7"]) as server:
        listed = request("GET", "/api/v1/namespaces/default/quotas", address=server.http_address)
        assert listed.json["quotas"][0]["quota"] == {"requestsPerSecond": 7}
