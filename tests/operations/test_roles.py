"""Every RPC and every HTTP route, called with every role.

The rules come from docs/reference/api-coverage.md, which a unit test keeps equal to the server's table. The requests are nearly
empty, so most allowed calls fail for another reason.
"""

import re
from pathlib import Path

import grpc
import pytest
from client import Error, eventually
from google.protobuf import descriptor_pool, json_format, message_factory
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)
from own_server import started
from secured import Caller, grants, reason

ROLES = ["read", "worker", "write", "admin"]
# The roles that allow each kind of access.
ALLOWS = {
    "read": {"read", "write", "admin"},
    "read or worker": set(ROLES),
    "worker": {"worker", "write", "admin"},
    "write": {"write", "admin"},
    "admin": {"admin"},
}
# Their handlers have rules of their own, because a caller may use them on itself.
DECIDED_BY_HANDLER = {"EndSessions", "ListPrincipals", "SetPassword"}
# A token for a stream only reads, and the server keeps nothing of it.
READING = "Count CreateStreamToken Describe Explain Fetch Find Get List Poll Preview Query Read Scan Summarize Validate".split()


def documented_rules():
    """The path, the access and the place of each RPC."""
    page = (Path(__file__).parents[2] / "docs/reference/api-coverage.md").read_text()
    rules = {}
    for line in page.split("<!-- generated -->")[1].splitlines():
        if heading := re.match(r"## ([\w.]+):", line):
            service = heading[1]
        elif row := re.match(r"\| (\w+) \| (?:not )?served \| ([\w ]+) \| (\w*) \|", line):
            rules[row[1]] = service, row[2], row[3]
    return rules


RULES = documented_rules()


@pytest.fixture(scope="module")
def methods():
    """The definition of each RPC, as a server describes it."""
    with started() as server:
        definitions = ProtoReflectionDescriptorDatabase(server.client.channel)
        pool = descriptor_pool.DescriptorPool(definitions)
        names = [name for name in definitions.get_services() if not name.startswith("grpc.")]
        services = [pool.FindServiceByName(name) for name in names if "Test" not in name]
        return {method.name: method for service in services for method in service.methods}


class World:
    """A namespace, and callers with each role in it, in another namespace, and in all."""

    def __init__(self, server):
        self.namespace, other = server.admin.create_namespace(), server.admin.create_namespace()
        places = {"here": self.namespace, "elsewhere": other, "everywhere": "*"}
        self.callers = {
            (role, where): server.admin.create_key(f"{place}:{role}")
            for where, place in places.items()
            for role in ROLES
        }
        self.callers[None, "no role"] = server.admin.create_key()
        self.callers[None, "no key"] = server.stranger
        self.callers[None, "wrong key"] = Caller(server, "steadfast_wrong")


def is_allowed(rpc, role, where):
    _, access, place = RULES[rpc]
    if access == "none":
        return True
    if access == "signed in":
        return where not in ("no key", "wrong key")
    has_place = where == "everywhere" or (where == "here" and place == "namespace")
    return has_place and role in ALLOWS[access]


def fields(method, namespace):
    """The fields by which a request names its namespace, as JSON."""
    has = method.input_type.fields_by_name
    named = {
        "namespace": namespace,
        "grant": grants(f"{namespace}:read")[0],
        "grants": grants(f"{namespace}:read"),
    }
    if method.name == "DeletePrincipal":
        return {"principal": f"key:{namespace}/none"}
    return {name: value for name, value in named.items() if name in has}


def refusal(caller, method, namespace):
    """Why access control refuses a call over gRPC; None if it does not."""
    request = message_factory.GetMessageClass(method.input_type)()
    json_format.ParseDict(fields(method, namespace), request)
    path = f"/{method.containing_service.full_name}/{method.name}"
    try:
        caller.raw(path, request.SerializeToString()).result()
    except grpc.RpcError as rpc_error:
        error = Error(rpc_error)
        if error.message == "Request unauthorized.":
            assert error.code == "PERMISSION_DENIED"
            return error.detail.reason
    return None


def with_worlds(server, rpcs):
    """Each RPC with a world. Those that end a namespace get a new one for each caller."""
    world = World(server)
    for rpc in rpcs:
        for who in world.callers:
            ends = rpc in ("DeleteNamespace", "DeprecateNamespace") and is_allowed(rpc, *who)
            yield rpc, who, World(server) if ends else world


def test_the_table_has_every_rpc_and_lets_no_reader_change_anything(methods):
    assert RULES.keys() == methods.keys()
    for rpc, (_, access, _) in RULES.items():
        if not rpc.startswith(tuple(READING)) and rpc not in DECIDED_BY_HANDLER:
            assert access in ("worker", "write", "admin"), rpc
    assert [rpc for rpc, rule in RULES.items() if rule[1] == "none"] == ["GetSystemInfo"]


def test_every_rpc_with_every_role(secured, methods):
    wrong = []
    for rpc, who, world in with_worlds(secured, RULES.keys() - DECIDED_BY_HANDLER):
        why = refusal(world.callers[who], methods[rpc], world.namespace)
        if (why is None) != is_allowed(rpc, *who):
            wrong.append((rpc, who, why))
    assert wrong == []


def test_only_admins_may_see_or_change_other_principals(secured):
    password = {"password": "long enough, really"}
    assert secured.admin.rpc("CreateUser", {"name": "other", **password}).status == 200
    for (role, where), caller in World(secured).callers.items():
        status = 200 if (role, where) == ("admin", "everywhere") else 403
        assert caller.rpc("SetPassword", password, name="other").status == status, (role, where)
        assert caller.rpc("EndSessions", {}, principal="user:other").status == status, (role, where)
        assert caller.rpc("ListPrincipals").status == (200 if role == "admin" else 403), (role, where)


def test_no_rpc_shows_whether_a_namespace_exists(ours, theirs, methods):
    for rpc, (_, _, place) in RULES.items():
        if place == "namespace":
            answers = {refusal(ours, methods[rpc], name) for name in (theirs.namespace, "none")}
            assert len(answers) == 1 and None not in answers, (rpc, answers)


def test_every_http_route_with_every_role(secured, methods):
    routes = {}
    for path, operations in secured.stranger.http("GET", "/swagger.json").json["paths"].items():
        if path.startswith("/jobs/"):  # test_jobs.py tries these.
            continue
        for verb, operation in operations.items():
            rpc = operation["operationId"].split("_")[-1].rstrip("0123456789")
            routes.setdefault(rpc, []).append((verb.upper(), path))
    assert len(routes) > 100
    wrong = []
    for rpc, who, world in with_worlds(secured, routes.keys() - DECIDED_BY_HANDLER):
        named = fields(methods[rpc], world.namespace)
        for verb, template in routes[rpc]:
            value = lambda part: named.get(part[1], "1").replace("/", "%2F")
            path = re.sub(r"{([\w.]+)}", value, template)
            in_query = {k: v for k, v in named.items() if f"{{{k}}}" not in template}
            more = {"body": named} if verb == "POST" else in_query
            reply = world.callers[who].http(verb, path, **more)
            is_refused = reply.status == 403 and "Request unauthorized." in reply.text
            if is_refused == is_allowed(rpc, *who):
                wrong.append((verb, path, who, reply.status))
    assert wrong == []


SPAN = {"spanId": "1", "attributes": [{"key": "sdk.run.id", "value": {"stringValue": "1"}}]}
# Inngest's paths, each with the access that it needs and a request that gets as far as the check.
INNGEST_ROUTES = [
    ("POST", "/e/{key}", "write", {"name": "a", "data": {}}),
    ("POST", "/fn/register", "write", {"appName": "a", "url": "http://127.0.0.1:1", "functions": []}),
    ("GET", "/dev", "read", None),
    ("POST", "/invoke/{function}", "write", None),
    ("POST", "/v0/connect/start", "signed in", None),
    ("POST", "/v0/connect/flush", "worker", b""),
    ("POST", "/v0/gql", "read or worker", {"query": '{ run(runID: "1") { id } }'}),
    ("GET", "/v0/runs/{run}/actions", "read or worker", None),
    ("GET", "/v0/runs/{run}/batch", "read or worker", None),
    ("GET", "/v1/cancellations", "read", None),
    ("POST", "/v1/cancellations", "write", {"function_id": "f"}),
    ("DELETE", "/v1/cancellations/{id}", "write", None),
    ("POST", "/v1/checkpoint/{run}/async", "worker", {"qi_id": "t", "steps": []}),
    ("POST", "/v1/checkpoint", "write", {"run_id": "1"}),
    ("POST", "/v1/checkpoint/{run}/steps", "worker", {"steps": []}),
    ("GET", "/v1/events", "read", None),
    ("GET", "/v1/events/{id}", "read", None),
    ("GET", "/v1/events/{id}/runs", "read", None),
    ("POST", "/v1/realtime/publish?channel=c&topic=t", "worker", {}),
    ("POST", "/v1/realtime/publish/tee?channel=1", "worker", b":\n\n"),
    ("POST", "/v1/realtime/token", "read", [{"channel": "c", "name": "t"}]),
    ("GET", "/v1/runs/{run}", "read or worker", None),
    ("DELETE", "/v1/runs/{run}", "write", None),
    ("GET", "/v1/runs/{run}/jobs", "read or worker", None),
    ("POST", "/v1/runs/{run}/metadata", "worker", {"metadata": []}),
    ("POST", "/v1/signals", "write", {"signal": "s"}),
    ("POST", "/v1/traces/userland", "worker", {"resourceSpans": [{"scopeSpans": [{"spans": [SPAN]}]}]}),
]
# `tests/functions` tries the two sockets, and the paths that take the token of a run.
OTHER_INNGEST_PATHS = {"/v0/connect", "/v1/realtime/connect", "/v1/realtime/sse", "/v1/http/runs/{run}/output"}


def test_every_path_for_inngest_with_every_role(secured):
    router = (Path(__file__).parents[2] / "crates/http-port/src/functions/mod.rs").read_text()
    untried = set(re.findall(r'\.route\("(.*?)"', router)) - {path for _, path, _, _ in INNGEST_ROUTES}
    assert untried == OTHER_INNGEST_PATHS
    world, wrong = World(secured), []

    def send(caller, verb, template, body=None):
        path = re.sub(r"{\w+}", "1", template.replace("{key}", caller.secret or "none"))
        return caller.http(verb, path, body, {"x-inngest-env": world.namespace})

    for verb, template, access, body in INNGEST_ROUTES:
        for (role, where), caller in world.callers.items():
            is_known = where not in ("no key", "wrong key")
            allowed = is_known and (access == "signed in" or (where != "elsewhere" and role in ALLOWS[access]))
            status = send(caller, verb, template, body).status
            if (status if status in (401, 403) else None) != (None if allowed else 403 if is_known else 401):
                wrong.append((verb, template, role, where, status))
    assert wrong == []

    [event] = send(world.callers["write", "here"], "POST", "/e/{key}", {"name": "a", "data": {}}).json["ids"]
    found = {where: send(world.callers["admin", where], "GET", f"/v1/events/{event}").status for where in ("here", "elsewhere")}
    assert found == {"here": 200, "elsewhere": 403}


def test_the_paths_outside_the_api(secured):
    world = World(secured)
    handler = f"/namespaces/{world.namespace}/task-queues/q/nexus-services/s/o"
    for (role, where), caller in world.callers.items():
        for path in ["/healthz", "/health", "/readyz", "/openapi.yaml"]:
            # A slow disk fails a probe now and then.
            eventually(lambda caller=caller, path=path: caller.http("GET", path).status == 200)
        may_read_all = where == "everywhere" and role in ALLOWS["read"]
        assert caller.http("GET", "/metrics").status == (200 if may_read_all else 403)
        # A GET is a bad request, once the caller is admitted.
        may_write = where in ("here", "everywhere") and role in ALLOWS["write"]
        assert caller.http("GET", handler).status == (400 if may_write else 403)
    assert secured.stranger.http("POST", "/nexus/endpoints/e/services/s/o").status == 403
    assert reason(secured.stranger.http("GET", "/metrics")) == "the request has no API key or token"


def test_the_services_outside_the_api(secured, ours):
    eventually(lambda: secured.stranger.raw("/grpc.health.v1.Health/Check", b"").result() == b"\x08\x01")
    reflection = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"
    list_services = b"\x3a\x00"
    assert b"WorkflowService" in ours.raw(reflection, list_services).result()
    assert secured.stranger.raw(reflection, list_services).code().name == "PERMISSION_DENIED"
