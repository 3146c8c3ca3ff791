"""Users, API keys and roles: who may change them, when a change takes effect, and how secrets are kept."""

import hashlib
import json
import re
import subprocess
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from queue import Queue
from threading import Event
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

import commands
import nexus
import pytest
import updates
from client import CALL_TIMEOUT, PATIENCE, WORKFLOW_SERVICE, eventually, refused
from deadlines import responsive
from own_server import Server, binary, free_port
from process import Process
from scene import Scene
from scraping import Scrape, reaches
from secured import ADMIN_KEY, ADMIN_PASSWORD, Caller, Secured, Visitor, grants, reason, unauthorized
from temporalio import activity, workflow
from temporalio.api.workflowservice.v1 import PollNexusTaskQueueRequest, StartWorkflowExecutionRequest
from temporalio.client import Client
from temporalio.service import RPCError
from temporalio.worker import UnsandboxedWorkflowRunner, Worker
from windows import Window, no_stall


def grant(admin, principal, role):
    return admin.rpc("GrantRole", {"grant": grants(role)[0]}, principal=principal)


def revoke(admin, principal, role):
    return admin.rpc("RevokeRole", {"grant": grants(role)[0]}, principal=principal)


def delete(admin, principal):
    return admin.rpc("DeletePrincipal", principal=principal)


def listed(admin):
    return {it["name"]: it for it in admin.rpc("ListPrincipals").json["principals"]}


def test_a_changed_role_counts_for_the_next_call(ours):
    key = ours.create_key(f"{ours.namespace}:read")
    with unauthorized() as error:
        Scene(key).start()
    assert error.detail.reason == (
        f"{key.principal} has the role read in {ours.namespace}; StartWorkflowExecution needs write"
    )
    assert grant(ours, key.principal, f"{ours.namespace}:write").status == 200
    Scene(key).start()
    assert revoke(ours, key.principal, f"{ours.namespace}:write").status == 200
    with unauthorized():
        Scene(key).start()


@pytest.mark.parametrize("lost", ["key", "role"])
def test_a_waiting_poll_ends_with_its_role(ours, lost):
    role = f"{ours.namespace}:write"
    key = ours.create_key(role)
    w = Scene(key)
    poll = w.waiting_poll()
    ours.create_key(role)
    assert not poll.done(), "the changes of others do not end it"
    reply = delete(ours, key.principal) if lost == "key" else revoke(ours, key.principal, role)
    assert reply.status == 200
    with unauthorized():
        poll.result(timeout=45)
    w.client = w.call = ours
    assert ours.rpc("ListAuditEntries", namespace=ours.namespace, principal=key.principal).json
    w.start()
    why = ours.rpc("ExplainExecution", namespace=ours.namespace, workflow_id=w.id)
    assert why.json["explanation"]["reason"] == "REASON_NO_WORKER"
    assert "access control refuses it" in why.text
    eventually(lambda: "access control began to refuse" in ours.rpc("ListProblems", namespace=ours.namespace).text or None)
    assert w.poll().attempt == 1


@pytest.mark.parametrize("lost", ["key", "role"])
def test_a_role_that_is_lost_between_the_headers_and_the_message_does_not_count(secured, ours, lost):
    role = f"{ours.namespace}:write"
    key, messages = ours.create_key(role), Queue()
    start = key.channel.stream_unary(f"/{WORKFLOW_SERVICE}/StartWorkflowExecution")
    call = start.future(iter(messages.get, None), timeout=CALL_TIMEOUT, metadata=[*key.headers.items()])
    eventually(lambda: listed(secured.admin)[key.principal].get("lastUseTime"))
    reply = delete(ours, key.principal) if lost == "key" else revoke(ours, key.principal, role)
    assert reply.status == 200
    messages.put(StartWorkflowExecutionRequest(namespace=ours.namespace).SerializeToString())
    messages.put(None)
    with unauthorized():
        call.result()


def test_a_waiting_update_ends_with_its_key(ours):
    key = ours.create_key(f"{ours.namespace}:write")
    w = Scene(key)
    w.begin()
    update = updates.send(w)
    assert w.poll().messages
    delete(ours, key.principal)
    with unauthorized():
        update.result(timeout=10)


def test_a_waiting_nexus_request_ends_with_its_key(ours):
    key, w = ours.create_key(f"{ours.namespace}:write"), Scene(ours)
    with ThreadPoolExecutor() as pool:
        call = pool.submit(key.http, "POST", f"/namespaces/{ours.namespace}/task-queues/{w.queue}/nexus-services/s/o")
        nexus.poll(w)
        delete(ours, key.principal)
        assert call.result().status == 403


def test_waiting_calls_end_when_their_key_expires(ours, short):
    w = Scene(ours)
    # The last third of the lifetime is for the arrival of the second call.
    with Window(2 * short):
        key = ours.create_key(f"{ours.namespace}:write", lifetime=f"{3 * short}s")
        poll = key.future("PollWorkflowTaskQueue", task_queue={"name": w.queue})
        eventually(lambda: poll.done() or ours("DescribeTaskQueue", task_queue={"name": w.queue}).pollers)
    path = f"/namespaces/{ours.namespace}/task-queues/unserved/nexus-services/s/o"
    request = Request(f"http://{key.server.http_address}{path}", b"", {**key.headers, "request-timeout": "50s"})
    with responsive(ours, seconds=short), pytest.raises(HTTPError) as refusal:
        build_opener(ProxyHandler({})).open(request)
    assert refusal.value.code == 503
    with refused("UNAVAILABLE", contains="has expired during the call"):
        poll.result()
    assert reason(key.rpc("DescribeCaller")) == "the API key has expired"
    assert Scrape(ours.server)("service_errors", namespace=ours.namespace.replace("-", "_")) == 0, "a tenant must not raise the server's alerts"


@pytest.mark.parametrize("revoked", ["role", "key"])
def test_an_admin_cannot_undo_its_revocation_with_calls_that_wait(tmp_path, revoked):
    def undo(eve, name):
        if revoked == "role":
            return grant(eve, eve.principal, "default:admin")
        return eve.rpc("CreateApiKey", {"name": name, "grants": grants("default:admin")})

    def revoke(eve):
        if revoked == "role":
            return server.admin.rpc("RevokeRole", {"grant": grants("default:admin")[0]}, principal=eve.principal)
        return delete(server.admin, eve.principal)

    # The calls must arrive during the commit of the revocation, so the store is a file.
    server = Secured("-f", str(tmp_path / "db"))
    try:
        owner = server.admin.create_key("default:admin")
        with ThreadPoolExecutor(8) as pool:
            for name in map(str, range(20)):
                eve = owner.create_key("default:admin", name=name)
                calls = [pool.submit(revoke, eve) if turn == 8 else pool.submit(undo, eve, name) for turn in range(20)]
                assert [call.result() for call in calls][8].status == 200
                assert "grants" not in listed(owner).get(eve.principal, {})
    finally:
        server.kill()


@pytest.mark.parametrize("revoked", ["key", "session"])
def test_a_flood_neither_delays_a_revocation_nor_holds_a_change_back_until_after_it(revoked):
    def pending(rpc):
        return Scrape(server)("service_pending_requests", operation=f"Steadfast{rpc}") or 0

    def revoke_during_a_flood():
        eve, visitor, friend, is_over = server.admin.create_key("*:admin"), Visitor(server), f"jwt:{uuid.uuid4()}", Event()
        assert visitor.sign_in(key=eve.secret)
        csrf = re.search(r'name="csrf" value="([^"]+)"', visitor.open("/account").text)[1]

        def flood():
            # Each of these waits for the hash of its password.
            while not is_over.is_set():
                eve.rpc("CreateUser", {"name": "admin", "password": "long enough, really"})

        with ThreadPoolExecutor(21) as pool:
            try:
                for _ in range(20):
                    pool.submit(flood)
                eventually(lambda: pending("CreateUser") > 17)
                # A page waits 25 s for its call.
                window = Window(25, "the flood")
                holding = Window(0.3, "the wait for the held change")
                if revoked == "key":
                    rpc, held = "SetQuota", pool.submit(eve.rpc, "SetQuota", {"namespace": "default", "quota": {"startsPerSecond": 1}})
                else:
                    rpc, held = "GrantRole", pool.submit(visitor.open, "/access/grant", {"csrf": csrf, "principal": friend, "namespace": "*", "role": "admin"})
                eventually(lambda: pending(rpc) == 1 or held.done(), every=0.01)
                with no_stall(0.3):
                    if held.done():
                        holding.check()
                        pytest.fail(f"the flood has not held the change back: {held.result().text}")
                    assert server.admin.rpc("DeletePrincipal" if revoked == "key" else "EndSessions", principal=eve.principal).status == 200
            finally:
                is_over.set()
        assert friend not in listed(server.admin)
        window.check()
        assert "during the call" in held.result().text

    server = Secured("--in-memory")
    try:
        revoke_during_a_flood()
    finally:
        server.kill()


def test_a_padded_poll_does_not_hold_up_large_changes(ours):
    request = PollNexusTaskQueueRequest(namespace=ours.namespace, task_queue={"name": "q"}).SerializeToString()
    # The unknown field 1000, with 2 MiB.
    poll = ours.raw(f"/{WORKFLOW_SERVICE}/PollNexusTaskQueue", request + b"\xc2\x3e\x80\x80\x80\x01" + bytes(2 << 20))
    reaches(ours.server, 1, "service_pending_requests", namespace=ours.namespace.replace("-", "_"), operation="PollNexusTaskQueue")
    Scene(ours).start(input={"payloads": [{"data": bytes(1_500_000)}]})
    assert poll.cancel()


def test_the_refused_poll_of_another_caller_leaves_a_worker_present(ours, theirs):
    w = Scene(ours.create_key(f"{ours.namespace}:write"))
    w.begin(commands.activity())
    w.poll_activity()
    poll = {"task_queue": {"name": w.queue}}
    with unauthorized():
        w.client("PollActivityTaskQueue", namespace=theirs.namespace, **poll)
    # The same connection, as behind a proxy.
    w.client.headers = {}
    with unauthorized():
        w.client("PollActivityTaskQueue", **poll)
    queues = ours.rpc("ListTaskQueues", namespace=ours.namespace).json["taskQueues"]
    assert [worker.get("connected") for it in queues for worker in it["workers"]] == [True, True]


def test_why_marks_a_name_as_unchecked_and_causes_no_refusal(ours):
    w = Scene(ours)
    w.start()
    w.terminate(identity="user:alice")
    assert "Callers choose their own name" in ours.run("why", w.id, "-n", ours.namespace).stdout
    refusals = {"principal": ours.principal, "outcome": "AUDIT_OUTCOME_REFUSED"}
    assert ours.server.admin.own("GET", "audit", **refusals) == {}


def test_the_variables_of_a_kubernetes_service_are_ignored():
    links = {f"STEADFAST_{name}": "tcp://10.96.0.7:7233" for name in ("UI_PORT", "METRICS_PORT")}
    Secured("--in-memory", env=links).kill()


@pytest.mark.parametrize("number, purpose", [(1, "events"), (2, "signing")])
def test_the_key_of_an_app_opens_neither_the_api_nor_the_web_ui(secured, ours, number, purpose):
    key = ours.run("access", "create-key", purpose, "--role", f"{ours.namespace}:write", "--for", purpose).stdout.strip()
    presented = hashlib.sha256(bytes.fromhex(key.removeprefix("signkey-prod-"))).hexdigest() if purpose == "signing" else key
    # The server stores the hash of the last text.
    for text in (key, presented, f"{number}.{presented}"):
        assert not Visitor(secured).sign_in(key=text)
        assert Caller(secured, text).rpc("DescribeCaller").status == 403


def test_a_key_expires(ours):
    key = ours.create_key(f"{ours.namespace}:read", lifetime="0.3s")
    ask = lambda: key.rpc("DescribeCaller")
    assert eventually(lambda: reason(ask())) == "the API key has expired"
    assert ours.create_key(f"{ours.namespace}:read", lifetime="600s").own("GET", "caller")


def test_the_admin_of_a_namespace_manages_nothing_else(secured, ours, theirs):
    mine, other = (
        ours.create_key(f"{ours.namespace}:read", name="ci"),
        theirs.create_key(f"{theirs.namespace}:read", name="ci"),
    )
    assert mine.principal == f"key:{ours.namespace}/ci"
    shared = secured.admin.create_key(f"{ours.namespace}:read", f"{theirs.namespace}:admin")
    seen = listed(ours)
    assert seen.keys() == {ours.principal, mine.principal, shared.principal}
    assert seen[shared.principal] == {
        "name": shared.principal,
        "grants": grants(f"{ours.namespace}:read"),
    }
    for roles in [["*:read"], [f"{ours.namespace}:read", f"{theirs.namespace}:read"], []]:
        assert ours.rpc("CreateApiKey", {"name": "k", "grants": grants(*roles)}).status == 403
    for role in ["*:admin", f"{theirs.namespace}:read"]:
        assert grant(ours, mine.principal, role).status == 403
    for principal in [other.principal, f"key:{theirs.namespace}/none"]:
        assert grant(ours, principal, f"{ours.namespace}:read").status == 404
    for principal in [other.principal, shared.principal, "user:admin"]:
        assert delete(ours, principal).status == 403
    assert ours.rpc("SetPassword", {"password": "x" * 20}, name="admin").status == 403
    assert ours.rpc("EndSessions", {}, principal="user:admin").status == 403
    assert mine.rpc("ListPrincipals").status == 403
    assert ours.run("access", "revoke-key", "ci").stdout == f"{mine.principal} is revoked.\n"


@pytest.mark.parametrize(
    "path, body, status",
    [
        ("api-keys", {"name": "admin"}, 409),
        ("api-keys", {"name": "a/b"}, 400),
        ("api-keys", {"name": ""}, 400),
        ("api-keys", {"name": "k", "lifetime": "-1s"}, 400),
        ("api-keys", {"name": "k", "grants": grants("none:read")}, 404),
        ("api-keys", {"name": "k", "grants": [{"namespace": "default"}]}, 400),
        ("api-keys", {"name": "k", "grants": grants("temporal-system:admin")}, 400),
        ("users", {"name": "u", "password": "short"}, 400),
        ("users/none/password", {"password": "long enough, really"}, 404),
        ("principals/alice/grant", {"grant": grants("default:read")[0]}, 400),
        ("principals/user:none/grant", {"grant": grants("default:read")[0]}, 404),
        ("principals/group:none/revoke", {"grant": grants("default:read")[0]}, 404),
    ],
)
def test_bad_input_changes_nothing(secured, path, body, status):
    before = listed(secured.admin).keys()
    assert secured.admin.http("POST", f"/api/v1/{path}", body).status == status
    assert listed(secured.admin).keys() == before


def test_the_commands(secured):
    admin, name = secured.admin, uuid.uuid4().hex

    def run(*arguments, caller=admin, **more):
        done = caller.run("access", *arguments, **more)
        assert done.returncode == 0, done.stderr
        return done.stdout

    key = Caller(
        secured, run("create-key", name, "--role", "default:read", "--expires-in", "1d").strip()
    )
    run("grant", f"key:{name}", "*:worker")
    assert run("whoami", caller=key) == f"key:{name}\nRoles: *:worker default:read\n"
    run("revoke", f"key:{name}", "default:read")
    assert json.loads(run("whoami", "-o", "json", caller=key))["grants"] == grants("*:worker")
    assert re.search(rf"^key:{name} +\*:worker +20\d\d-", run("list"), re.M)
    assert "needs admin" in key.run("access", "list").stderr
    run("revoke-key", name)
    assert "it may have been revoked" in key.run("access", "whoami").stderr
    assert len(run("create-user", name, "--role", "default:write").strip()) == 24
    assert "new password" in run("set-password", name, "--password-stdin", input="twelve or more\n")
    run("delete", f"user:{name}")
    assert name not in run("list")
    assert "CreateFirstAdmin" in admin.run("audit", "--principal", "server").stdout
    assert "steadfast access create-key?" in admin.run("access", "creat-key").stderr


def test_secrets_are_neither_stored_nor_logged_and_outlive_a_crash(tmp_path):
    options = ["-f", str(tmp_path / "s.db"), "--log-level", "trace", "--log-config"]
    server, password = Secured(*options), "the password of alice"
    try:
        kept, revoked = [server.admin.create_key("default:read") for _ in range(2)]
        assert server.admin.rpc("CreateUser", {"name": "alice", "password": password}).status == 200
        assert delete(server.admin, revoked.principal).status == 200
        assert revoked.rpc("DescribeCaller").status == 403
        kept("DescribeNamespace")
    finally:
        server.kill()
    written = server.log().encode() + b"".join(path.read_bytes() for path in tmp_path.iterdir())
    assert b"$argon2id$v=19$m=19456,t=2,p=1$" in written
    for secret in [ADMIN_KEY, ADMIN_PASSWORD, password, kept.secret, revoked.secret]:
        assert secret.encode() not in written
    server = Secured(*options, after=server)
    try:
        assert [key.rpc("DescribeCaller").status for key in (kept, revoked)] == [200, 403]
        assert delete(server.admin, "user:admin").status == 200
        assert grant(server.admin, "group:typo", "*:admin").status == 200
        assert "last admin" in delete(server.admin, "key:admin").text
        assert "last admin" in revoke(server.admin, "key:admin", "*:admin").text
    finally:
        server.kill()


def first_words(folder, *options):
    """What a server prints at its start, and which of the keys in there it accepts."""
    port = free_port()
    command = [binary(), "dev", "--headless", "--http-port", "0", "--port", str(port), *options]
    with Process(command, cwd=folder) as server:
        server.wait_until(server.has_greeted)
        server.terminate()
        return server.output()


def test_only_the_first_start_prints_how_to_sign_in(tmp_path):
    key = lambda text: re.search(r"export TEMPORAL_API_KEY=(\S+)", text)[1]
    first = first_words(tmp_path, "--auth")
    assert re.search(r"user admin, password \S{24}\n", first)
    assert "password" not in first_words(tmp_path, "--auth")
    reset = first_words(tmp_path, "--auth", "--reset-admin")
    server = Secured("-f", str(tmp_path / "steadfast.db"))
    try:
        statuses = [
            Caller(server, secret).rpc("DescribeCaller").status
            for secret in (key(first), key(reset), ADMIN_KEY)
        ]
        assert statuses == [403, 200, 403]
        entries = Caller(server, key(reset)).own("GET", "audit", action="CreateFirstAdmin")
        assert len(entries["entries"]) == 2
    finally:
        server.kill()
    assert ADMIN_KEY not in first_words(
        tmp_path, "--auth", "--reset-admin", "--admin-key", ADMIN_KEY
    )


def test_a_reset_ends_the_sessions_of_a_key_that_stays_the_same(tmp_path):
    options = ["-f", str(tmp_path / "s.db")]
    server = Secured(*options)
    try:
        admin, other = Visitor(server), Visitor(server)
        assert admin.sign_in(key=ADMIN_KEY) and other.sign_in(key=server.admin.create_key().secret)
    finally:
        server.kill()
    server = Secured(*options, "--reset-admin")
    try:
        admin.address = other.address = server.ui_address
        assert [it.open("/account").status for it in (admin, other)] == [303, 200]
    finally:
        server.kill()


def test_the_first_admin_replaces_no_account(tmp_path):
    options = ["-f", str(tmp_path / "s.db")]
    server = Server(*options)
    try:
        Caller(server, None).create_key("default:write", name="admin")
    finally:
        server.kill()
    command = [binary(), "dev", "--auth", "--port", "0", *options]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 1 and "key:admin exists" in done.stderr


@pytest.mark.parametrize(
    "options, words",
    [
        (["--ip", "0.0.0.0"], "--allow-anyone-full-access"),
        (["--ui-ip", "::"], "--allow-anyone-full-access"),
        (["--auth", "--allow-anyone-full-access"], "exclude each other"),
        (["--auth", "--admin-key", "sesame"], "at least 20 characters"),
        (["--auth", "--admin-password", "sesame"], "12 to 256 characters"),
        (["--jwt-audience", "a"], "--jwt-keys"),
        (["--in-memory", "--port", "0", "--jwt-keys", "none.json"], "none.json"),
    ],
)
def test_a_start_that_is_refused(tmp_path, options, words):
    done = subprocess.run(
        [binary(), "dev", *options], cwd=tmp_path, capture_output=True, text=True, timeout=PATIENCE
    )
    assert done.returncode == 1 and words in done.stderr and done.stderr.count("\n") == 1
    assert "sesame" not in done.stderr and not list(tmp_path.iterdir())


@activity.defn
async def double(number: int) -> int:
    activity.heartbeat()
    return 2 * number


@workflow.defn
class Doubles:
    @workflow.run
    async def run(self, number: int) -> int:
        return await workflow.execute_activity(
            double, number, start_to_close_timeout=timedelta(seconds=30)
        )


async def test_the_role_worker_is_all_that_an_sdk_needs(secured, ours):
    def connect(role):
        key = ours.create_key(f"{ours.namespace}:{role}").secret
        return Client.connect(secured.address, namespace=ours.namespace, api_key=key, tls=False)

    worker, writer = await connect("worker"), await connect("write")
    runner = UnsandboxedWorkflowRunner()
    async with Worker(
        worker, task_queue="q", workflows=[Doubles], activities=[double], workflow_runner=runner
    ):
        assert await writer.execute_workflow(Doubles.run, 21, id="w", task_queue="q") == 42
    refusals = f"namespaces/{ours.namespace}/audit"
    assert ours.own("GET", refusals, outcome="AUDIT_OUTCOME_REFUSED") == {}
    with pytest.raises(RPCError, match="Request unauthorized."):
        await worker.start_workflow(Doubles.run, 1, id="w2", task_queue="q")
