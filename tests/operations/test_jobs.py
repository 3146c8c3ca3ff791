"""Job queues on a server that is killed, protected, moved or cleaned up (docs/guides/jobs.md). `clients/bullmq` tests their rules."""

import asyncio
import json
import resource
import sqlite3
import subprocess
from contextlib import closing
from urllib.parse import quote

import grpc
import pytest
from client import CALL_TIMEOUT, eventually
from google.protobuf import descriptor_pool, message_factory
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase
from http_api import request
from job_load import TESTS, job_load
from moved import serving, steadfast
from own_server import Server
from secured import ADMIN_KEY, Caller
from websockets.exceptions import ConnectionClosed, InvalidStatus
from websockets.sync.client import connect
from workflow_jobs import each_job_runs_once

READING = set("get list search count describe queues groups logs children deduplication schedulers metrics events attend clients flow errors steps".split())
WORKING = set("take endWait complete fail postpone release awaitChildren extend recoverStalled progress log clearLogs".split())
WORKING |= set("changeData holdBack advanceScheduler beginStep saveStep".split())


def call(server, path, body=None, namespace="default", **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    return request("POST", f"/jobs/v1/{namespace}/{path}", body, headers, address=server.http_address)


def send(server, rpc, operations):
    """Sends a batch over gRPC."""
    pool = descriptor_pool.DescriptorPool(ProtoReflectionDescriptorDatabase(server.client.channel))
    service = pool.FindServiceByName("steadfast.api.v1.SteadfastService")
    kind = message_factory.GetMessageClass(service.methods_by_name[rpc].input_type)
    message = kind(namespace="default", batch={"operations": operations})
    return server.client.channel.unary_unary(f"/{service.full_name}/{rpc}")(message.SerializeToString())


def test_no_job_is_lost_or_doubled_when_server_and_workers_are_killed(tmp_path):
    options = ["-f", str(tmp_path / "db")]
    server = Server(*options)
    try:
        with job_load(server.http_address) as progress:
            for _ in range(4):
                progress()
                server.kill()
                server = Server(*options, after=server)
            progress()
    finally:
        server.kill()


def test_each_job_of_a_workflow_runs_once_when_the_server_is_killed(tmp_path):
    servers = [Server("-f", str(tmp_path / "db"))]

    def restart():
        servers[-1].kill()
        servers.append(Server("-f", str(tmp_path / "db"), after=servers[-1]))

    try:
        asyncio.run(asyncio.wait_for(each_job_runs_once(servers[0], *[restart] * 3), 120))
    finally:
        servers[-1].kill()


def test_each_role_may_do_its_part_in_its_namespace(secured):
    admin = Caller(secured, ADMIN_KEY)
    namespace, other = admin.create_namespace(), admin.create_namespace()
    paths = [path for path in admin.http("GET", "/swagger.json").json["paths"] if path.startswith("/jobs/")]
    paths = {path.rsplit("/", 1)[1]: path.split("/", 4)[4].replace("{queue}", "q") for path in paths}

    def admitted(namespace, **headers):
        names = {name for name, path in paths.items() if call(secured, path, {}, namespace, **headers).status != 403}
        assert (call(secured, "q/take", {"token": "t", "waitMs": 1}, namespace, **headers).status == 200) == ("take" in names)
        own_key = call(secured, "q/endDeduplication", {"id": "d", "jobId": "1"}, namespace, **headers)
        assert (own_key.status == 200) == ("take" in names)
        return names

    for role, expected in [("write", set(paths)), ("worker", READING | WORKING), ("read", READING)]:
        key = f"Bearer {admin.create_key(f'{namespace}:{role}').secret}"
        assert admitted(namespace, Authorization=key) == expected
        assert not admitted(other, Authorization=key)
    assert not admitted(namespace)
    keys = [f"Bearer {admin.create_key(f'{namespace}:write').secret}" for _ in range(2)]
    assert [call(secured, "own/add", {}, namespace, Authorization=key, Idempotency_Key="42").json["id"] for key in keys] == ["1", "2"]
    assert call(secured, "queues", None, other, Authorization=f"Bearer {ADMIN_KEY}").json == {"queues": []}


def test_a_socket_has_the_present_roles_of_its_key(secured, ours, theirs):
    def socket(caller):
        return connect(f"ws://{secured.http_address}/jobs/v1/{ours.namespace}/connect", additional_headers=caller.headers)

    def errors(socket):
        socket.send(json.dumps({"calls": [{"id": id, "queue": "q", "op": op} for id, op in enumerate(["describe", "recoverStalled", "add"])]}))
        answers = []
        while len(answers) < 3:
            answers += json.loads(socket.recv(CALL_TIMEOUT))
        return [answer.get("error", {}).get("code") for answer in sorted(answers, key=lambda answer: answer["id"])]

    for stranger in (secured.stranger, Caller(secured, "steadfast_wrong")):
        with pytest.raises(InvalidStatus, match="403"):
            socket(stranger)
    reader, worker, writer = (ours.create_key(f"{ours.namespace}:{role}") for role in ("read", "worker", "write"))
    for allowed, caller in enumerate([theirs, reader, worker, writer]):
        with socket(caller) as opened:
            assert errors(opened) == [None] * allowed + ["permission-denied"] * (3 - allowed)
    with socket(writer) as opened:
        assert errors(opened) == [None] * 3
        assert ours.rpc("DeletePrincipal", principal=writer.principal).status == 200
        with pytest.raises(ConnectionClosed, match="1008"):
            errors(opened)
    assert call(secured, "q/describe", {}, ours.namespace, **ours.headers).json["counts"]["waiting"] == 2


def test_bullmq_sends_its_key(secured, ours):
    program = """
        const queue = new (require('bullmq').Queue)('q', { connection: {} }, require('..').steadfast(JSON.parse(process.argv[1])));
        queue.on('error', () => {});
        queue.add('name', {}).then((job) => job.id, (error) => error.code).then(console.log).then(() => queue.close());
    """
    for key, printed in [(ours.secret, "1"), ("steadfast_wrong", "permission-denied")]:
        options = {"url": f"http://{secured.http_address}", "namespace": ours.namespace, "apiKey": key}
        assert subprocess.check_output(["node", "-e", program, json.dumps(options)], cwd=TESTS, text=True).strip() == printed


def test_a_caller_without_a_key_hears_what_is_missing(secured):
    reply = call(secured, "q/describe")
    assert reply.status == 403
    assert "has no API key" in reply.json["message"] and "Authorization: Bearer" in reply.json["message"]


def test_a_reader_creates_nothing(secured, ours):
    reader = Caller(secured, ADMIN_KEY).create_key(f"{ours.namespace}:read")
    events = call(secured, "%7Bnew%7D/events", {"waitMs": 1}, ours.namespace, Authorization=f"Bearer {reader.secret}")
    assert events.json == {"events": [], "lastId": "0-0"}
    query = "TemporalNamespaceDivision = 'SteadfastQueueSet' AND WorkflowId = '{new}'"
    assert reader("CountWorkflowExecutions", query=query).count == 0
    call(secured, "%7Bnew%7D/add", {}, ours.namespace, Authorization=f"Bearer {ADMIN_KEY}")
    assert reader("CountWorkflowExecutions", query=query).count == 1


def test_a_reader_can_neither_pass_for_a_worker_nor_hide_one(secured, ours):
    worker, reader = (f"Bearer {ours.create_key(f'{ours.namespace}:{role}').secret}" for role in ("worker", "read"))
    attend = lambda key, body: call(secured, "q/attend", body, ours.namespace, Authorization=key).status
    as_worker = {"client": {"id": "w", "isWorker": True}}
    assert [attend(reader, as_worker), attend(worker, as_worker), attend(reader, {"client": {"id": "w"}, "leaves": True})] == [403, 200, 200]
    assert call(secured, "q/clients", {}, ours.namespace, Authorization=reader).json["clients"] == [as_worker["client"]]


def test_a_worker_cannot_advance_a_scheduler_that_the_server_advances(secured, ours):
    as_worker = {"Authorization": f"Bearer {ours.create_key(f'{ours.namespace}:worker').secret}"}
    first = call(secured, "q/upsertScheduler", {"id": "s", "pattern": "0 0 1 1 *", "job": {}}, ours.namespace, **ours.headers).json["id"]
    advanced = call(secured, "q/advanceScheduler", {"id": "s", "jobId": first, "nextAt": 1000}, ours.namespace, **as_worker)
    assert (advanced.status, advanced.json.get("id")) == (200, None)


def test_a_worker_cannot_use_a_fake_clock(secured, ours):
    worker = ours.create_key(f"{ours.namespace}:worker")
    with connect(f"ws://{secured.http_address}/jobs/v1/{ours.namespace}/connect", additional_headers=worker.headers) as socket:
        socket.send(json.dumps({"now": 1, "calls": [{"id": 1, "queue": "q", "op": "take", "args": {"token": "t"}}]}))
        assert json.loads(socket.recv())[0]["error"]["code"] == "permission-denied"
    [entry] = ours.own("GET", f"namespaces/{ours.namespace}/audit", outcome="AUDIT_OUTCOME_REFUSED")["entries"]
    assert entry["action"] == "UseFakeClock"


def test_a_writer_cannot_hide_a_change_from_the_audit_log():
    with serving("--in-memory", "--audit") as server:
        log = lambda: steadfast("audit", "--address", server.address)
        assert call(server, "decoy/add", {"queue": "payments"}).status == 200
        assert call(server, "decoy/addMany", {"jobs": [{"queue": "payroll"}] * 2}).status == 200
        assert "add payments" in log() and "payroll (2 times)" in log()
        decoys = [{"queue": letter * 900, "obliterate": {"force": True}} for letter in "abcxyz"]
        send(server, "ChangeJobs", [*decoys, {"queue": "payments", "pause": {}}, {"queue": "payroll", "obliterate": {"force": True}}])
        for fact in ["obliterate payroll", "pause payments", *(f"obliterate {decoy['queue']}" for decoy in decoys)]:
            assert fact in log()
        send(server, "ChangeJobs", [{"queue": "payroll", "pause": {}}, *({"queue": "payroll", "remove": {"id": f"job-{n}"}} for n in range(30))])
        assert "id job-29" in log()
        job = lambda workflow: {"then": {"workflowId": workflow, "signal": "go"}}
        assert call(server, "q/add", job("first")).status == 200
        assert call(server, "q/upsertScheduler", {"id": "s", "everyMs": 10**7, "job": job("second")}).status == 200
        assert call(server, "q/add", {"deduplication": {"id": "once"}}).status == 200
        assert call(server, "q/endDeduplication", {"id": "once"}).status == 200
        for fact in ["then workflow first", "then workflow second", "endDeduplication q, id once"]:
            assert fact in log()
        too_many = {"jobs": [{"queue": f"refused-{n}"} for n in range(101)]}
        send(server, "ChangeJobs", [{"queue": "valid", "pause": {}}, {"queue": "valid", "add_many": too_many}])
        assert "pause valid" in log() and "refused-" not in log()


def test_each_rpc_only_takes_the_operations_of_its_role():
    operations = {
        "ChangeJobs": {"add": {}},
        "ProcessJobs": {"take": {"token": "t"}},
        "PollJobs": {"take": {"token": "t", "wait_ms": 1}},
        "ReadJobs": {"describe": {}},
    }
    with serving("--in-memory") as server:
        for rpc in operations:
            for owner, operation in operations.items():
                if owner == rpc or (rpc, owner) == ("ChangeJobs", "ProcessJobs"):
                    assert send(server, rpc, [{"queue": "q", **operation}])
                else:
                    with pytest.raises(grpc.RpcError, match="belongs to another method"):
                        send(server, rpc, [{"queue": "q", **operation}])


def test_a_full_disk_refuses_jobs_and_loses_none(tmp_path):
    with serving("-f", tmp_path / "db") as server:
        add = lambda: call(server, "q/add", {"data": "x" * 50_000})
        waiting = lambda: call(server, "q/describe").json["counts"]["waiting"]
        resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE, (2 << 20, resource.RLIM_INFINITY))
        added = 0
        while (reply := add()).status == 200:
            added += 1
        assert (reply.json["code"], waiting()) == ("unavailable", added)
        resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        eventually(lambda: add().status == 200)
        assert waiting() == added + 1


def test_a_script_adds_a_job_once_and_hears_what_is_wrong():
    with serving("--in-memory", "--audit") as server:
        assert [call(server, "q/add", {"data": "s3cret"}, Idempotency_Key=key).json["id"] for key in "aab"] == ["1", "1", "2"]
        reused = call(server, "q/add", {"data": "other"}, Idempotency_Key="a")
        assert reused.json["id"] == "1" and "other arguments" in reused.json["warning"]
        assert "warning" not in call(server, "q/add", b'{ "data":"s3cret" }', Idempotency_Key="a").json
        for path, body, status, code in [
            ("q/add", b"{", 400, "invalid"),
            ("q/add", [], 400, "invalid"),
            ("q/add", {"priorty": 1}, 400, "invalid"),
            ("q/add", {"id": ""}, 400, "invalid"),
            ("q/add", {"data": "x" * 5_000_000}, 413, "too-large"),
            ("q/addMany", {"jobs": [{}, {"queue": "{other}"}]}, 400, "invalid"),
            ("q/add", {"then": {"workflowId": "w"}}, 400, "invalid"),
            ("q/nothing", {}, 400, "invalid"),
            ("q/promote", {"id": "9"}, 404, "job-not-found"),
            ("q/complete", {"id": "1", "token": "t"}, 409, "lock-lost"),
        ]:
            reply = call(server, path, body)
            assert (reply.status, reply.json["code"]) == (status, code), reply.text
        call(server, "%7Btag%7D/pause")
        queues = call(server, "queues").json["queues"]
        assert [(queue["name"], queue["counts"]["waiting"]) for queue in queues] == [("q", 2), ("{tag}", 0)]
        metrics = request("GET", "/metrics", address=server.http_address).text
        assert 'steadfast_jobs{namespace="default",queue="q",state="waiting"} 2' in metrics
        log = steadfast("audit", "--address", server.address)
        assert (log.count("pause"), "s3cret" in log) == (1, False), log


def test_jobs_move_to_postgres_and_go_with_their_namespace(tmp_path, postgres):
    file, export = tmp_path / "db", tmp_path / "export"
    store = ["--store", postgres.url(postgres.create_database())]
    with serving("-f", file, "--namespace", "shop") as server:
        call(server, "q/addMany", {"jobs": [{"data": number} for number in range(500)]}, "shop")
    steadfast("export", "-f", file, export)
    steadfast("import", *store, export)
    with serving(*store) as server:
        assert [job["data"] for job in call(server, "q/take", {"token": "t", "count": 500}, "shop").json["jobs"]] == list(range(500))

    def is_empty():
        with closing(sqlite3.connect(file)) as database:
            return database.execute("SELECT (SELECT count(*) FROM owned_rows) + count(*) FROM executions").fetchone() == (0,)

    with serving("-f", file) as server:
        assert not is_empty()
        server.client("DeleteNamespace", namespace="shop")
        eventually(is_empty)


def test_no_answer_grows_with_what_a_namespace_has(secured, ours):
    ask = lambda path, body: call(secured, path, body, ours.namespace, Authorization=f"Bearer {ADMIN_KEY}").json
    url = f"ws://{secured.http_address}/jobs/v1/{ours.namespace}/connect"
    with pytest.raises(InvalidStatus, match="400"):
        connect(f"{url}?session={'s' * 1001}", additional_headers=ours.headers)
    queues = [f"{{{number % 3}}}{number:04}" for number in range(1500)]
    clients = [{"id": f"{number:01000}", "isWorker": number == 1099} for number in range(1100)]
    with connect(url, additional_headers=ours.headers) as socket:
        for calls in [
            [{"queue": queue, "op": "pause"} for queue in queues],
            [{"queue": queues[0], "op": "attend", "args": {"client": client}} for client in clients],
        ]:
            socket.send(json.dumps({"calls": [{"id": id, **call} for id, call in enumerate(calls, 1)]}))
            answers = []
            while len(answers) < len(calls):
                answers += json.loads(socket.recv(CALL_TIMEOUT))
            assert all("result" in answer for answer in answers)
    first = ask("queues", {})
    pages = [first["queues"], ask("queues", {"cursor": first["cursor"]})["queues"]]
    assert [[queue["name"] for queue in page] for page in pages] == [sorted(queues)[:1000], sorted(queues)[1000:]]
    shown = ask(f"{quote(queues[0])}/clients", {})["clients"]
    assert shown[0] == clients[-1] and 1000 < len(shown) < len(clients)


def test_a_large_answer_comes_in_small_frames_so_that_an_idle_socket_keeps_no_large_buffer(secured, ours):
    data = "€" * 100_000
    added = call(secured, "q/add", {"data": data}, ours.namespace, Authorization=f"Bearer {ADMIN_KEY}").json
    with connect(f"ws://{secured.http_address}/jobs/v1/{ours.namespace}/connect", additional_headers=ours.headers) as socket:
        socket.send(json.dumps({"calls": [{"id": 1, "queue": "q", "op": "get", "args": {"ids": [added["id"]]}}]}))
        frames = list(socket.recv_streaming())
    assert max(map(len, frames)) <= 16 << 10
    assert json.loads("".join(frames))[0]["result"]["jobs"][0]["data"] == data
