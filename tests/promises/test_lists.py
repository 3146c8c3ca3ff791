"""Today's program and client packages have all that the lists in `released/` name.

Each test adds entries that never existed, and expects that just these are missing. So no check can pass by seeing nothing.
"""

import hashlib
import signal
import subprocess

import client_items
import pytest
import surface
from client import PATIENCE, Client, eventually
from grpc import RpcError
from kinds import PACKAGE
from own_server import binary, free_port
from process import Process
from stores import serving


def released(name):
    lines = (surface.HERE / f"released/{name}.txt").read_text().splitlines()
    entries = [line for line in lines if line and not line.startswith("#")]
    assert entries
    return entries


@pytest.fixture
def server():
    with serving("--in-memory") as server:
        yield server


def test_commands_flags_and_variables():
    invented = ["invented", "access invented", "dev --invented", "dev --port -x", "dev --port INVENTED", "dev --log-format =invented"]
    assert surface.missing_flags(released("flags") + invented) == invented


def test_hidden_flags():
    invented = ["dev --invented", "server invented"]
    assert surface.missing_hidden_flags(released("hidden-flags") + invented) == invented


def test_keys_of_the_configuration_file(tmp_path):
    assert surface.missing_keys([*released("keys"), "invented"], tmp_path) == ["invented"]


def test_dynamic_settings():
    flags = [f"--dynamic-config-value={entry}" for entry in [*released("dynamic-settings"), "invented=1"]]
    with serving("--in-memory", *flags) as server:
        server.child.terminate()
        server.child.wait(PATIENCE)
        unknown = [line for line in server.log().splitlines() if "is unknown" in line]
    assert ["setting invented is" in line for line in unknown] == [True], unknown


def test_http_routes(server):
    invented = ["GET /invented", "PUT /api/v1/namespaces", "PUT /v1/events", "POST /jobs/v1/default/{queue}/invented"]
    invented += ["GET /streams/default/invented/{name}", "PATCH /streams/default/named/{name}"]
    assert surface.missing_routes(released("routes") + invented, server.http_address) == invented


def test_pages():
    port, invented = free_port(), ["GET /invented", "POST /", "GET /namespaces/{namespace}/invented"]
    with serving("--in-memory", "--ui-port", str(port), is_headless=False):
        assert surface.missing_pages(released("pages") + invented, f"127.0.0.1:{port}") == invented


def test_rpcs(server):
    # The second one is in the API's definition, but no release has served it.
    invented = ["steadfast.api.v1.SteadfastService/Invented", "temporal.api.workflowservice.v1.WorkflowService/ListDeployments"]
    assert surface.missing_rpcs(released("rpcs") + invented, server.client.channel) == invented


def test_rpcs_of_the_test_server():
    port, invented = free_port(), ["temporal.api.testservice.v1.TestService/Invented"]
    with Process([binary(), str(port)]):
        eventually(lambda: Client(f"127.0.0.1:{port}")("GetSystemInfo"), despite=(RpcError,))
        channel = Client(f"127.0.0.1:{port}").channel
        assert surface.missing_rpcs(released("test-server-rpcs") + invented, channel) == invented


def test_exit_codes(tmp_path):
    (tmp_path / "text.db").write_text("This is no database.")
    lines = [entry.partition(" ")[2] for entry in released("exit-codes")]
    found = [f"{surface.steadfast(*line.split(), cwd=tmp_path).returncode} {line}" for line in lines]
    assert found == released("exit-codes")


@pytest.mark.parametrize("stop", [signal.SIGTERM, signal.SIGINT])
def test_a_server_that_is_told_to_stop_ends_with_0(server, stop):
    server.child.send_signal(stop)
    assert server.child.wait(PATIENCE) == 0


def test_mcp_tools():
    invented = ["invented", "why invented"]
    with serving("--in-memory", "--mcp-allow-writes") as server:
        assert surface.missing(released("mcp-tools") + invented, surface.mcp_tools(server.http_address)) == invented


def test_bullmq_package():
    invented = ["export invented", "type SteadfastOptions.invented"]
    assert surface.missing(released("npm") + invented, client_items.of_npm_package("bullmq")) == invented


def test_bullmq_package_for_python():
    invented = ["export invented", "parameter register.invented", "parameter register.url 1"]
    assert surface.missing(released("bullmq-python") + invented, client_items.of_python_package()) == invented


def test_workflows_package():
    invented = ["export Context", "type Context.invented", "type StartOptions.ifExists =invented"]
    assert surface.missing(released("workflows") + invented, client_items.of_npm_package("workflows")) == invented


def test_the_histories_that_the_workflows_package_must_replay_are_unchanged():
    invented = [f"values.json {'0' * 64}"]
    files = (client_items.CLIENTS / "workflows/test/recorded").glob("*.json")
    digests = [f"{file.name} {hashlib.sha256(file.read_bytes()).hexdigest()}" for file in files]
    assert surface.missing(released("workflows-histories") + invented, digests) == invented


def test_flags_of_the_copy_command():
    def run(*flags):
        return subprocess.run(["node", PACKAGE / "src/copy-command.js", *flags, "--help"], check=False, capture_output=True, text=True)

    flags = " ".join(released("npm-flags")).split()
    assert (done := run(*flags)).returncode == 0, done.stderr
    assert run(*flags, "--invented").returncode == 1
