"""The audit log: what it records, that a change and its entry commit together, and how people read it."""

import csv
import io
import itertools
import json
import resource
import subprocess
import threading
from collections import Counter
from contextlib import contextmanager

import commands as c
import grpc
import nexus
import pytest
import updates as u
from client import PATIENCE, Client, eventually, payloads, refused, seconds
from http_api import request
from own_server import Server, binary, free_port
from scene import Scene
from secured import ADMIN_KEY, ADMIN_PASSWORD, Caller, Secured, Visitor, grants, unauthorized

SECRET = "s3cret-payload"


@contextmanager
def running(*options, **more):
    ui_port = free_port()
    server = Server("--ui-port", str(ui_port), *options, **more)
    server.ui_address = f"127.0.0.1:{ui_port}"
    try:
        yield server
    finally:
        server.kill()


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with running("--audit", "-f", str(tmp_path_factory.mktemp("audit") / "db")) as server:
        yield server


@pytest.fixture(scope="module")
def secured():
    server = Secured("--in-memory")
    yield server
    server.kill()


@pytest.fixture
def w(server):
    return Scene(server.client)


def page(server, namespace="", key=ADMIN_KEY, **filters):
    path = f"/api/v1/namespaces/{namespace}/audit" if namespace else "/api/v1/audit"
    headers = {"Authorization": f"Bearer {key}"}
    return request("GET", path, headers=headers, address=server.http_address, **filters)


def entries(server, namespace="", **filters):
    """The entries of all pages, the oldest first."""
    found, token = [], {}
    while True:
        reply = page(server, namespace, oldestFirst="true", **filters, **token)
        assert reply.status == 200, reply.text
        found += reply.json.get("entries", [])
        if not reply.json.get("nextPageToken"):
            return found
        token = {"nextPageToken": reply.json["nextPageToken"]}


def told(server, subject, **filters):
    found = entries(server, subject=subject, **filters)
    return [(entry["action"], entry.get("detail", "")) for entry in found]


def command(server, *arguments):
    line = [binary(), "audit", "--address", server.address, *arguments]
    return subprocess.run(line, capture_output=True, text=True, timeout=PATIENCE)


def register(server, name, days=3):
    period = seconds(days * 86400)
    server.client("RegisterNamespace", namespace=name, workflow_execution_retention_period=period)
    return Scene(Client(server.address, name))


def test_changes_are_recorded_but_not_reads_repeats_rejections_or_workers(server, w):
    w.start(request_id="once", input=payloads(SECRET))
    w.start(request_id="once", input=payloads(SECRET))
    with refused("ALREADY_EXISTS", detail="any"):
        w.start()
    w.step(c.activity("a"), c.activity("b"))
    w.complete_activity(w.poll_activity(), SECRET)
    second = w.poll_activity().activity_id
    by_id = {"workflow_id": w.id, "activity_id": second, "result": payloads(SECRET)}
    w.call("RespondActivityTaskCompletedById", **by_id)
    for _ in range(2):
        w.signal("approve", SECRET, request_id="once too", metadata=[("client-name", "a-tool")])
    w.describe()
    w.terminate(reason="asked by Bob", details=payloads(SECRET))
    with refused("NOT_FOUND", detail="any"):
        w.signal()
    w.call("DeleteWorkflowExecution", workflow_execution=w.execution())
    assert told(server, w.id) == [
        ("StartWorkflowExecution", f"type T, task queue {w.queue}"),
        ("RespondActivityTaskCompletedById", f"activity {second}"),
        ("SignalWorkflowExecution", "signal approve"),
        ("TerminateWorkflowExecution", 'reason "asked by Bob"'),
        ("DeleteWorkflowExecution", f"run {w.run_id}"),
    ]
    (signal,) = entries(server, "default", subject=w.id, action="SignalWorkflowExecution")
    assert signal.pop("time") and signal == {
        "principal": "anonymous",
        "action": "SignalWorkflowExecution",
        "outcome": "AUDIT_OUTCOME_DONE",
        "namespace": "default",
        "subject": f"Workflow {w.id}",
        "detail": "signal approve",
        "address": "127.0.0.1",
        "client": "a-tool",
    }


def test_an_update_is_recorded_when_it_is_accepted_even_if_its_caller_has_left(server, w):
    w.begin()
    rejected = u.send(w, "no", "ACCEPTED", "add")
    u.complete(w, w.poll(), u.reject("no"))
    assert rejected.result().outcome.HasField("failure")
    left = u.send(w, "yes", "ACCEPTED", "add", SECRET)
    task = w.poll()
    left.cancel()
    assert told(server, w.id)[1:] == []
    u.complete(w, task, u.accept(task, "yes"), u.respond("yes", 1))
    u.send(w, "yes", "COMPLETED", "add").result()
    assert told(server, w.id)[1:] == [("UpdateWorkflowExecution", "update add, id yes")]


def test_a_batch_operation_has_one_entry(server, w):
    w.start()
    query = f"WorkflowId = '{w.id}'"
    job = {"job_id": f"job-{w.id}", "visibility_query": query, "reason": "cleanup"}
    w.call("StartBatchOperation", termination_operation={}, **job)
    w.wait_for("WorkflowExecutionTerminated")
    assert told(server, w.id)[1:] == [
        ("StartBatchOperation", f'terminate, query "{query}", reason cleanup')
    ]


def test_nexus_over_http_is_recorded(server, w):
    name = nexus.endpoint(w)
    w.begin(nexus.schedule(name))
    task = nexus.poll(w)
    nexus.start(w, task)
    w.wait_for("NexusOperationStarted")
    headers = {"Nexus-Operation-State": "succeeded", "Content-Type": "application/json"}
    headers |= task.request.start_operation.callback_header
    post = {"body": SECRET, "headers": headers, "address": server.http_address}
    assert request("POST", "/namespaces/default/nexus/callback", **post).status == 200
    assert told(server, w.id)[1:] == [("CompleteNexusOperation", "state succeeded")]
    path = f"/nexus/endpoints/{w.endpoints[name].id}/services/billing/charge"
    caller = threading.Thread(target=request, args=("POST", path), kwargs=post)
    caller.start()
    task = nexus.poll(w)
    dispatched = ("DispatchNexusTask", f"start charge, service billing, endpoint {name}")
    assert told(server, w.queue) == [dispatched]
    nexus.succeed(w, task)
    caller.join()
    outside = nexus.endpoint(w, external={"url": f"https://example.com/hook?token={SECRET}"})
    w.close()
    assert told(server, outside) == [
        ("CreateNexusEndpoint", "host example.com"),
        ("DeleteNexusEndpoint", ""),
    ]


def test_entries_outlive_a_namespace_but_a_new_one_with_its_name_has_its_own(server):
    w = register(server, "shop")
    config = {"workflow_execution_retention_ttl": seconds(30 * 86400)}
    for _ in range(2):
        w.call("UpdateNamespace", config=config)
    w.call("DeleteNamespace")
    register(server, "shop", days=5)
    assert told(server, "Namespace shop") == [
        ("RegisterNamespace", "retention 3d"),
        ("UpdateNamespace", "retention 30d"),
        ("DeleteNamespace", ""),
        ("RegisterNamespace", "retention 5d"),
    ]
    assert [entry["detail"] for entry in entries(server, "shop")] == ["retention 5d"]


def test_pages_filters_and_tokens(server):
    w = register(server, "pages")
    for number in range(5):
        w.start(workflow_id=f"w{number}")
    every = entries(server, "pages")
    assert len(every) == 6 and entries(server, "pages", pageSize=2) == every
    span = {"startTime": every[2]["time"], "endTime": every[4]["time"]}
    assert entries(server, "pages", **span) == every[2:4]
    assert entries(server, "pages", outcome="AUDIT_OUTCOME_REFUSED") == []
    assert entries(server, "pages", principal="user:nobody") == []
    newest = page(server, "pages", pageSize=2).json
    assert newest["entries"] == every[:-3:-1]
    token = newest["nextPageToken"]
    assert page(server, "pages", nextPageToken=token).json["entries"] == every[-3::-1]
    assert page(server, "default", nextPageToken=token).status == 400


def test_exports_have_all_pages_and_hostile_text_forges_nothing(server):
    w = register(server, "export")
    forged = '"\r\n2026,user:admin,GrantRole;=1+1\x1b[2J\u2028'
    w.start(workflow_id=forged, metadata=[("client-name", "=cmd|'/c calc'!A1")])
    w.terminate(workflow_execution={"workflow_id": forged}, reason=forged + "x" * 100_000)
    w.start()
    signal = {"workflow_execution": w.execution(run_id=""), "signal_name": "s"}
    for _ in range(10):
        calls = [w.call.future("SignalWorkflowExecution", **signal) for _ in range(51)]
        assert all(call.result() is not None for call in calls)
    for ending in ("csv", "jsonl"):
        text = command(server, "-n", "export", "--oldest-first", "-o", ending).stdout
        file = request("GET", f"/namespaces/export/audit.{ending}", address=server.ui_address)
        assert file.text.splitlines() == text.splitlines()
        assert len(text.splitlines()) == 514 + (ending == "csv")
        assert max(map(len, text.splitlines())) < 3000
    lines = [json.loads(line) for line in text.splitlines()]
    assert json.loads(command(server, "-n", "export", "-o", "json").stdout) == lines[::-1]
    text = command(server, "-n", "export", "--subject", "GrantRole", "-o", "csv").stdout
    _, start = csv.DictReader(io.StringIO(text))
    assert start["client"] == "'=cmd|'/c calc'!A1" and ";=" not in text
    people = command(server, "-n", "export", "--since", "1h")
    assert len(people.stdout.splitlines()) == 100 and "--limit 0" in people.stderr
    assert "\x1b" not in command(server, "-n", "export", "--limit", "0").stdout
    assert command(server, "-n", "export", "--until", "1h").stdout == "No entry matches.\n"
    assert SECRET not in command(server, "-o", "jsonl").stdout


def test_after_kills_under_load_each_change_has_exactly_one_entry(tmp_path):
    options = ["--audit", "-f", str(tmp_path / "db")]
    numbers, acknowledged = itertools.count(), []

    def change(w):
        """Makes changes in shards and in the registry until the server is gone."""
        try:
            while True:
                w.id, w.run_id = f"w{next(numbers)}", ""
                w.start()
                acknowledged.append(f"Workflow {w.id} StartWorkflowExecution")
                w.signal()
                acknowledged.append(f"Workflow {w.id} SignalWorkflowExecution")
                if w.id.endswith("0"):
                    register(server, w.id)
                    acknowledged.append(f"Namespace {w.id} RegisterNamespace")
        except grpc.RpcError:
            pass

    for kill in range(1, 5):
        with running(*options) as server:
            scenes = [Scene(server.client) for _ in range(12)]
            threads = [threading.Thread(target=change, args=(w,)) for w in scenes]
            for thread in threads:
                thread.start()
            eventually(lambda: len(acknowledged) > 100 * kill or None, every=0.003)
        for thread in threads:
            thread.join()
    with running(*options) as server:
        w, stored = Scene(server.client), []
        for execution in w.call("ListWorkflowExecutions", page_size=1000).executions:
            id_ = execution.execution.workflow_id
            stored.append(f"Workflow {id_} StartWorkflowExecution")
            for event in w.events(run_id="", workflow_id=id_):
                if event.HasField("workflow_execution_signaled_event_attributes"):
                    stored.append(f"Workflow {id_} SignalWorkflowExecution")
        for found in w.call("ListNamespaces", page_size=100).namespaces:
            if found.namespace_info.name.startswith("w"):
                stored.append(f"Namespace {found.namespace_info.name} RegisterNamespace")
        recorded = Counter(f"{entry['subject']} {entry['action']}" for entry in entries(server))
    assert recorded == Counter(stored)
    assert set(acknowledged) <= set(recorded)


def test_a_commit_that_fails_leaves_no_entry(tmp_path):
    with running("--audit", "-f", str(tmp_path / "db")) as server:
        w = Scene(server.client)
        w.start()
        unlimited = resource.RLIM_INFINITY
        resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE, (4096, unlimited))
        for change in (lambda: w.signal("lost"), lambda: register(server, "lost")):
            with refused("UNAVAILABLE", detail="any"):
                change()
        assert len(entries(server)) == 1
        resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE, (unlimited, unlimited))

        def signal():
            try:
                return w.signal("kept")
            except grpc.RpcError:
                return None

        eventually(signal)
        assert told(server, "")[1:] == [("SignalWorkflowExecution", "signal kept")]


def test_the_command_refuses_a_part_of_a_name(server):
    for flag, part, whole in [
        ("--principal", "shop", "key:shop"),
        ("--action", "terminate", "TerminateWorkflowExecution"),
        ("--action", "signin", "SignIn"),
        ("--action", "TerminateWorkflowExcution", "TerminateWorkflowExecution"),
        ("--action", "connect", "Connect"),
        ("--action", "various", "(various)"),
    ]:
        answer = command(server, flag, part)
        assert answer.returncode != 0 and whole in answer.stderr
        assert command(server, flag, whole).returncode == 0


def test_a_log_that_is_off_says_so():
    with running("--in-memory") as server:
        answer = command(server)
        assert answer.returncode == 1 and "--audit" in answer.stderr
        assert "The audit log is off" in request("GET", "/audit", address=server.ui_address).text
    wrong = [binary(), "dev", "--audit-retention", "soon"]
    assert "--audit-retention" in subprocess.run(wrong, capture_output=True, text=True).stderr


def test_the_log_shows_who_got_which_role_and_no_secret(secured):
    name = secured.admin.create_namespace()
    owner = secured.admin.create_key(f"{name}:admin", name="owner", lifetime="7200s")
    ci = owner.create_key(f"{name}:write", name="ci")
    user = {"name": "alice", "password": SECRET, "grants": grants(f"{name}:read", "default:write")}
    secured.admin.own("POST", "users", user)
    Scene(ci).start(workflow_id="order-1", task_queue={"name": "orders"})
    found = entries(secured, name, key=owner.secret)[1:]
    assert [(e["principal"], e["action"], e["subject"], e["detail"]) for e in found] == [
        ("key:admin", "CreateApiKey", "Principal key:owner", f"role admin in {name}, lifetime 2h"),
        ("key:owner", "CreateApiKey", f"Principal key:{name}/ci", f"role write in {name}"),
        (ci.principal, "StartWorkflowExecution", "Workflow order-1", "type T, task queue orders"),
    ]
    assert told(secured, "user:alice") == [
        ("CreateUser", f"role write in default, role read in {name}")
    ]
    everything = secured.admin.run("audit", "-o", "jsonl").stdout
    assert "order-1" in everything
    for secret in (SECRET, ADMIN_KEY, ADMIN_PASSWORD, owner.secret, ci.secret):
        assert secret not in everything
    for caller, namespace in [(ci, name), (owner, "default"), (owner, "")]:
        assert page(secured, namespace, key=caller.secret).status == 403
    assert "needs admin" in ci.run("audit", "-n", name).stderr
    for words in (["audit"], ["quota", "list"]):
        assert "-n NAMESPACE" in owner.run(*words).stderr
        assert "--api-key" in secured.stranger.run(*words).stderr


def test_a_refusal_is_in_the_log_at_once(secured):
    name = secured.admin.create_namespace()
    reader = secured.admin.create_key(f"{name}:read")
    with unauthorized() as refusal:
        Scene(reader).terminate(workflow_execution={"workflow_id": "order-1"})
    (entry,) = entries(secured, name, outcome="AUDIT_OUTCOME_REFUSED")
    assert (entry["principal"], entry["subject"]) == (reader.principal, "Workflow order-1")
    assert (entry["action"], entry["detail"]) == ("TerminateWorkflowExecution", refusal.detail.reason)
    with unauthorized():
        Caller(secured, SECRET)("ListSchedules")
    (entry,) = entries(secured, action="ListSchedules")
    assert entry["principal"] == "anonymous" and SECRET not in json.dumps(entry)


def test_sign_ins_and_quotas_are_recorded(secured):
    name = secured.admin.create_namespace()
    user = {"name": "bob", "password": SECRET, "grants": grants(f"{name}:read")}
    secured.admin.own("POST", "users", user)
    bob = Visitor(secured)
    assert not bob.sign_in(name="bob", password="a wrong password")
    assert bob.sign_in(name="bob", password=SECRET)
    bob.sign_out()
    found = entries(secured, principal="user:bob")
    assert [(e["action"], e["outcome"], e.get("detail")) for e in found] == [
        ("SignIn", "AUDIT_OUTCOME_REFUSED", "The name or the password is wrong."),
        ("SignIn", "AUDIT_OUTCOME_DONE", "with a password"),
        ("SignOut", "AUDIT_OUTCOME_DONE", None),
    ]
    for whose in ({"namespace": name}, {"principal": "user:bob"}):
        for quota in ({"quota": {"startsPerSecond": 5}}, {}):
            secured.admin.own("POST", "quotas", {**whose, **quota})
    limits = "requests per second 0, starts per second 5, concurrent requests 0, open executions 0"
    changes = [("SetQuota", limits), ("SetQuota", "quota removed")]
    assert told(secured, f"Namespace {name}", namespace=name, action="SetQuota") == changes
    assert told(secured, "Principal user:bob", action="SetQuota") == changes


def test_a_stranger_writes_nothing_into_the_log_of_a_namespace(secured):
    name = secured.admin.create_namespace()
    w = Scene(Caller(secured, ADMIN_KEY, name))
    w.begin(nexus.schedule(nexus.endpoint(w, worker={"namespace": name, "task_queue": w.queue})))
    callback_header = nexus.poll(w).request.start_operation.callback_header
    token = json.loads(callback_header["temporal-callback-token"])
    unsigned = json.dumps({"v": token["v"], "d": token["d"]})
    headers = {"Temporal-Callback-Token": unsigned, "Nexus-Operation-State": "succeeded"}
    for path, action in [
        (f"/namespaces/{name}/task-queues/any-text/nexus-services/s/o", "DispatchNexusTask"),
        ("/nexus/callback", "CompleteNexusOperation"),
    ]:
        assert secured.stranger.http("POST", path, headers=headers).status == 403
        (entry,) = entries(secured, action=action)
        assert entry.keys().isdisjoint({"namespace", "subject"})
    assert entries(secured, name, outcome="AUDIT_OUTCOME_REFUSED") == []


def test_the_keys_of_one_tenant_cannot_hide_the_refusals_of_others(secured):
    owner = secured.admin.create_key(f"{secured.admin.create_namespace()}:admin")
    kinds = ("Workflow", "Activity", "NexusOperation")
    rpcs = [f"{verb}{kind}Execution" for verb in ("Describe", "Terminate") for kind in kinds]
    for _ in range(45):
        key = owner.create_key(f"{owner.namespace}:read")
        calls = [key.future(rpc, namespace=f"made-up-{n}") for rpc in rpcs for n in range(8)]
        assert {call.code().name for call in calls} == {"PERMISSION_DENIED"}
    found = entries(secured, outcome="AUDIT_OUTCOME_REFUSED")
    assert sum(entry["principal"].startswith(f"key:{owner.namespace}/") for entry in found) == 400
    reader = secured.admin.create_key(f"{secured.admin.create_namespace()}:read")
    with unauthorized():
        Scene(reader).terminate()
    (entry,) = entries(secured, reader.namespace, outcome="AUDIT_OUTCOME_REFUSED")
    assert entry["principal"] == reader.principal


def test_a_flood_of_refusals_is_counted_in_a_few_entries_also_at_a_stop(tmp_path):
    def flood(caller, count):
        signals = [{"workflow_execution": {"workflow_id": f"w{n}"}} for n in range(count)]
        calls = [caller.future("SignalWorkflowExecution", **signal) for signal in signals]
        assert {call.code().name for call in calls} == {"PERMISSION_DENIED"}

    def counts():
        found = entries(server, outcome="AUDIT_OUTCOME_REFUSED")
        return [1 + int(entry.get("repeats", 0)) for entry in found]

    options = ["--headless", "-f", str(tmp_path / "db")]
    server = Secured(*options)
    try:
        reader = server.admin.create_key("default:read")
        for caller in [reader, server.stranger] * 5:
            flood(caller, 100)
        eventually(lambda: sum(counts()) > 900 or None)
        flood(reader, 3)
        server.child.terminate()
        server.child.wait()
        server = Secured(*options)
        assert sum(counts()) == 1003 and len(counts()) < 40
    finally:
        server.kill()


def test_padding_hides_nothing(server, w):
    details = lambda subject: ", ".join(detail for _, detail in told(server, subject))
    roles = grants(*["default:read"] * 300, "*:admin")
    assert Caller(server, "").rpc("CreateApiKey", {"name": "padded", "grants": roles}).status == 200
    assert details("key:padded") == "role admin in *, role read in default"
    no_batch_runs = lambda: all(it.HasField("close_time") for it in w.call("ListBatchOperations").operation_info)
    eventually(no_batch_runs)
    query = f"WorkflowId = 'harmless'{' ' * 3000}OR WorkflowId = 'payroll'"
    w.call("StartBatchOperation", job_id="padded-query", visibility_query=query, reason="r", termination_operation={})
    assert "OR WorkflowId = 'payroll'" in details("padded-query")
    eventually(no_batch_runs)
    w.call("StartBatchOperation", job_id="padded-signal", visibility_query="WorkflowId = 'payroll'", reason="r", signal_operation={"signal": "\x1b" * 500})
    assert "WorkflowId = 'payroll'" in details("padded-signal")
    eventually(no_batch_runs)
    with refused("INVALID_ARGUMENT", contains="at most 524288 bytes"):
        w.call("StartBatchOperation", job_id="too-long", visibility_query="ActivityId = 'a'".rjust(600_000), reason="r", cancel_activities_operation={})
    ids = [f"{n}-{'x' * 200}" for n in range(30)]
    w.call("StartBatchOperation", job_id="padded-ids", executions=[{"workflow_id": id} for id in ids], reason="r", termination_operation={})
    assert details("padded-ids").split(", workflow ")[1:] == ids
    w.signal_with_start(workflow_id_conflict_policy="WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING")
    assert "terminates an open run" in details(w.id)


def test_the_log_has_each_of_many_roles_and_callers(secured):
    admin, long = secured.admin, "n" * 200
    names = [f"{long}{number}" for number in range(100, 130)]
    for name in names:
        admin("RegisterNamespace", namespace=name, workflow_execution_retention_period=seconds(86400))
    admin.create_key(*(f"{name}:write" for name in names), name="wide", lifetime="3600s")
    admin("CreateNexusEndpoint", spec={"name": "shared", "target": {"worker": {"namespace": "default", "task_queue": "q"}}})
    assert admin.rpc("SetEndpointCallers", {"namespaces": names}, endpoint="shared").status == 200

    def facts(action, subject):
        entries = json.loads(admin.run("audit", "--action", action, "--subject", subject, "--output", "json").stdout)
        return sorted(fact for entry in entries for fact in entry["detail"].split(", "))

    assert facts("CreateApiKey", "key:wide") == ["lifetime 1h", *(f"role write in {name}" for name in names)]
    assert facts("SetEndpointCallers", "shared") == [f"caller {name}" for name in names]


def test_the_log_of_a_namespace_has_the_end_of_a_key_with_roles_only_there(secured):
    for roles, is_there in [(["default:read", "default:worker"], True), (["default:read", "*:read"], False)]:
        key = secured.admin.create_key(*roles)
        assert secured.admin.rpc("DeletePrincipal", principal=key.principal).status == 200
        assert bool(entries(secured, "default", subject=key.principal, action="DeletePrincipal")) == is_there
