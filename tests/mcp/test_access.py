"""Who may call which tool, and what the audit log shows."""

import json

import pytest
from agent import Agent
from certificates import authority
from client import eventually
from http_api import request
from own_server import Server, free_port
from secured import Secured

READS = {"overview", "needs_attention", "why", "search", "read_run", "read_stream", "runbook"}
ACTIONS = {"start", "signal", "retry", "set_paused", "stop"}
LIST = {"jsonrpc": "2.0", "id": 1, "method": "tools/list"}
START = {"kind": "workflow", "name": "T", "queue": "q"}


@pytest.fixture(scope="module")
def secured():
    server = Secured("--in-memory", "--headless", "--mcp-allow-writes", "--dynamic-config-value", 'frontend.httpAllowedHosts=["jobs.test"]')
    yield server
    server.kill()


@pytest.fixture(params=["http", "stdio"])
def connect(request, secured):
    if request.param == "http":
        return lambda key: Agent.over_http(secured, key=key, **{"client-name": "somebody-else"})
    return lambda key: Agent.over_stdio(secured.address, "--allow-writes", key=key)


def post(server, body, **headers):
    return request("POST", "/mcp", body, {"Content-Type": "application/json", **headers}, address=server.http_address)


def test_without_the_flag_the_tools_only_read():
    server = Server("--in-memory", "--headless")
    try:
        for agent, flag in (Agent.over_http(server), "--mcp-allow-writes"), (Agent.over_stdio(server.address), "mcp --allow-writes"):
            with agent:
                tools = agent.tools()
                assert set(tools) == READS
                assert all(tool["annotations"]["readOnlyHint"] for tool in tools.values())
                assert flag in agent.client("getInstructions")
                assert all(flag in agent.error(action, **START) for action in ACTIONS)
                assert agent("search", kind="workflow")["found"] == []
                assert not agent("needs_attention")["needs_attention"]
    finally:
        server.kill()


def test_roles_apply_and_the_audit_log_names_the_way(secured, connect):
    namespace = secured.admin.create_namespace()
    writer, reader = (secured.admin.create_key(f"{namespace}:{role}") for role in ("write", "read"))
    with connect(writer.secret) as writes, connect(reader.secret) as reads:
        hints = {name: tool["annotations"] for name, tool in writes.tools().items()}
        assert {name for name, it in hints.items() if not it["readOnlyHint"]} == ACTIONS
        assert {name for name, it in hints.items() if it["destructiveHint"]} == {"signal", "retry", "stop"}
        assert writes("start", **START, id="w")["namespace"] == namespace
        assert reads("overview")["namespaces"] == [namespace]
        reads("needs_attention")
        assert "needs write" in reads.error("stop", id="w", how="terminate")
        writes("stop", id="w", how="terminate", reason="a duplicate")
        assert reads("read_run", id="w")["summary"]["end"]["reason"] == "<untrusted>a duplicate</untrusted>"
        assert "no role in this namespace" in reads.error("search", kind="workflow", namespace="default")

        def check():
            entries = secured.admin.own("GET", f"namespaces/{namespace}/audit")["entries"]
            assert {(it["principal"], it["action"], it["outcome"]) for it in entries if it.get("client") == "steadfast-mcp"} == {
                (writer.principal, "StartWorkflowExecution", "AUDIT_OUTCOME_DONE"),
                (writer.principal, "TerminateWorkflowExecution", "AUDIT_OUTCOME_DONE"),
                (reader.principal, "TerminateWorkflowExecution", "AUDIT_OUTCOME_REFUSED"),
            }
            return True

        eventually(check)


def test_a_caller_without_a_valid_key_is_asked_for_one(secured):
    revoked = secured.admin.create_key("default:read")
    assert post(secured, LIST, **revoked.headers).status == 200
    assert secured.admin.rpc("DeletePrincipal", principal=revoked.principal).status == 200
    for headers, challenge in ({}, 'Bearer realm="steadfast"'), (revoked.headers, 'Bearer realm="steadfast", error="invalid_token"'):
        reply = post(secured, LIST, **headers)
        assert (reply.status, reply.headers["WWW-Authenticate"]) == (401, challenge)
        assert "steadfast access create-key" in reply.text
    with Agent.over_stdio(secured.address) as agent:
        assert "TEMPORAL_API_KEY" in agent.error("overview")


def test_the_guards_of_the_port_apply(secured):
    key = secured.admin.headers
    named = post(secured, LIST, Host="jobs.test", **key)
    assert len(named.json["result"]["tools"]) == len(READS | ACTIONS)
    assert "Mcp-Session-Id" not in named.headers
    assert post(secured, LIST, Host="other.test", **key).status == 403
    assert post(secured, LIST, Origin="https://other.test", **key).status == 403
    assert post(secured, {**LIST, "params": {"cursor": "x" * (1 << 20)}}, **key).status == 413
    assert 400 <= post(secured, b"{", **key).status < 500
    assert secured.admin.http("GET", "/mcp").status == 405


def test_the_command_outlasts_its_server():
    class Ports:
        ports = free_port(), free_port()

    with Agent.over_stdio(f"127.0.0.1:{Ports.ports[0]}") as agent:
        assert set(agent.tools()) == READS
        assert "Stuck jobs" in agent("runbook", name="stuck jobs")["markdown"]
        assert "no server answers at 127.0.0.1" in agent.error("why", id="w")
        for _ in range(2):
            server = Server("--in-memory", "--headless", after=Ports)
            try:
                assert "default" in agent("overview")["namespaces"]
            finally:
                server.kill()
            assert "Nothing was done" in agent.error("needs_attention")


def test_the_command_speaks_tls(tmp_path):
    ca = authority(tmp_path, "ca")
    own = ca.issue("server", "IP:127.0.0.1")
    server = Server("--in-memory", "--headless", "--tls-cert-file", own.cert, "--tls-key-file", own.key)
    try:
        with Agent.over_stdio(server.address, "--tls-ca-path", ca.cert) as agent:
            assert "default" in eventually(lambda: agent("overview"))["namespaces"]
        with Agent.over_stdio(server.address) as agent:
            assert "--tls" in json.loads(agent.error("overview"))["error"]
    finally:
        server.kill()
