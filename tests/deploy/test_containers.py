"""The manual's `docker run` and the Compose files. Compose reads the files, and their services run as processes."""

import http.client
import json
import os
import re
import shlex
import shutil
import subprocess
import tomllib
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from client import PATIENCE, eventually
from containers import Container, name_server
from postgres import program
from process import Process
from programs import (
    ADMIN_KEY,
    ADMIN_PASSWORD,
    ROOT,
    get,
    own_ip,
    passes,
    steadfast,
    tool,
)

MANUAL = (ROOT / "docs/operate/deployment.md").read_text().replace("\\\n", " ")
IMAGE = "steadfast:" + tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
# The drain, and the rest of a shutdown.
STOP_SECONDS = 60 + 8


@pytest.fixture
def project(tmp_path):
    """A copy of deploy/compose, with the secrets that the manual's command writes."""
    folder = shutil.copytree(ROOT / "deploy/compose", tmp_path / "deploy/compose", ignore=shutil.ignore_patterns(".env"))
    subprocess.run(["sh", "-ec", re.search(r"cd deploy/compose\n.*?\n\n", MANUAL, re.DOTALL)[0]], cwd=tmp_path, check=True)
    return folder


def config(file):
    # No engine is needed, so the socket does not exist.
    env = {"PATH": os.environ["PATH"], "HOME": str(file.parent), "DOCKER_HOST": f"unix://{file.parent.parent.parent}/s"}
    command = ["docker-compose", "--file", file, "config", "--format", "json"]
    return subprocess.run(command, env=env, capture_output=True, text=True, check=False)


def services_of(file):
    return json.loads(passes(config(file)))["services"]


def start_order(ip, key):
    body = json.dumps({"workflowType": {"name": "order"}, "taskQueue": {"name": "orders"}})
    headers = {"Authorization": f"Bearer {key}", "Content-Type": "application/json"}
    with closing(http.client.HTTPConnection(ip, 7243, timeout=PATIENCE)) as connection:
        connection.request("POST", "/api/v1/namespaces/default/workflows/order-1", body, headers)
        assert connection.getresponse().status == 200


def explains_order(result):
    assert "orders" in result.stdout, result.stdout + result.stderr
    return True


def test_each_documented_docker_run_leaves_time_to_drain():
    files = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob(".github/workflows/*")]
    text = "\n".join(file.read_text() for file in files).replace("\\\n", " ")
    commands = re.findall(r"docker run .*steadfast:\S+ (?:start|dev)\b", text)
    assert commands
    for command in commands:
        timeout = re.search(r"--stop-timeout (\d+)", command)
        assert timeout and int(timeout[1]) > STOP_SECONDS, command


def test_the_manuals_container_is_healthy_and_explains_a_workflow(tmp_path):
    shell = {"STEADFAST_ADMIN_KEY": ADMIN_KEY, "STEADFAST_ADMIN_PASSWORD": ADMIN_PASSWORD}
    flags, command = re.search(rf"docker run (.*) {IMAGE} (.*)", MANUAL).groups()
    variable, source, name, why = re.search(r"(\w+)=\$(\w+) docker exec --env \1 (\S+) (.*)", MANUAL).groups()
    assert f"--name {name} " in flags
    with Container(shlex.split(command), {it: shell[it] for it in re.findall(r"--env (\w+)", flags)}, tmp_path) as server:
        server.wait_until(server.is_healthy)
        start_order(server.ip, ADMIN_KEY)
        assert explains_order(server.exec(*why.split(), env={variable: shell[source]}))
        assert server.terminate() == 0
        assert not server.is_healthy()


@pytest.mark.parametrize("file, count", [("compose.yaml", 1), ("cluster.yaml", 3)])
def test_compose_drains_stays_on_loopback_and_needs_secrets(file, count, project):
    services, known = services_of(project / file), passes(steadfast("start", "--help"))
    servers = {name: it for name, it in services.items() if it["image"] == IMAGE}
    assert len(servers) == count
    for server in servers.values():
        minutes, seconds = re.fullmatch(r"(\d+)m(\d+)s", server["stop_grace_period"]).groups()
        assert 60 * int(minutes) + int(seconds) > STOP_SECONDS
        assert set(server.get("depends_on", [])) == set(services) - set(servers), "the others must stop later"
        assert all(name in known for name in server["environment"] if name.startswith("STEADFAST_"))
    ports = [(port["host_ip"], port["target"]) for it in services.values() for port in it.get("ports", [])]
    assert ports == [("127.0.0.1", port) for port in (7233, 7243, 8233)]
    (project / ".env").unlink()
    assert "set it in .env" in config(project / file).stderr


def test_one_server_keeps_its_data_in_the_volume(project):
    name, *why = re.search(r"docker compose exec (.*)", MANUAL)[1].split()
    service = services_of(project / "compose.yaml")[name]
    assert [it["target"] for it in service["volumes"]] == ["/data"]
    with Container(service["command"], service["environment"], project) as server:
        server.wait_until(server.is_healthy)
        assert get(server.ip, 7243, "/api/v1/namespaces") == 403
        start_order(server.ip, server.env["STEADFAST_ADMIN_KEY"])
        assert server.terminate() == 0
        server.start()
        server.wait_until(server.is_healthy)
        assert explains_order(server.exec(*why))


def test_the_balancer_is_configured_as_in_the_manual():
    manual = re.search(r"```haproxy\n(.*?)```", (ROOT / "docs/operate/cluster.md").read_text(), re.DOTALL)[1]
    own = re.sub(r" +default-server resolvers .*\n", "", (ROOT / "deploy/compose/haproxy.cfg").read_text())
    assert own.endswith(manual.replace("10.0.0.", "node"))


def prepare_database(service, postgres):
    """Does what PostgreSQL's image does with its variables, and runs the health check."""
    postgres.sql("CREATE ROLE {POSTGRES_USER} LOGIN SUPERUSER".format_map(service["environment"]))
    postgres.sql("CREATE DATABASE {POSTGRES_DB}".format_map(service["environment"]))
    _, check, *arguments = service["healthcheck"]["test"]
    passes(tool(program(check), *arguments, "--port", str(postgres.port)))


def start_balancer(service, ip, dns_port):
    [mount] = service["volumes"]
    file = Path(mount["source"])
    file.write_text(file.read_text().replace("bind :", f"bind {ip}:").replace("parse-resolv-conf", f"nameserver own 127.0.0.1:{dns_port}"))
    return Process([word.replace(mount["target"], str(file)) for word in service["command"]])


def test_the_cluster_serves_after_each_node_has_got_a_new_address(project, postgres):
    services, nodes, ip = services_of(project / "cluster.yaml"), {}, own_ip()
    database, balancer = services.pop("postgres"), services.pop("balancer")
    key = services["node1"]["environment"]["STEADFAST_ADMIN_KEY"]
    prepare_database(database, postgres)

    def start(name):
        env = services[name]["environment"]
        assert env["PGPASSWORD"] == database["environment"]["POSTGRES_PASSWORD"] and "@postgres:5432/" in env["STEADFAST_STORE"]
        store = env["STEADFAST_STORE"].replace("@postgres:5432/", f"@127.0.0.1:{postgres.port}/")
        nodes[name] = running.enter_context(Container(services[name]["command"], env | {"STEADFAST_STORE": store}, project))
        return nodes[name]

    with name_server(nodes) as dns_port, start_balancer(balancer, ip, dns_port) as haproxy, ExitStack() as running:
        for node in [start(name) for name in services]:
            node.wait_until(node.is_healthy)
        haproxy.wait_until(lambda: get(ip, 7243, "/api/v1/namespaces/default", key=key) == 200)
        start_order(ip, key)
        for name in services:
            assert nodes[name].terminate() == 0
            node = start(name)
            node.wait_until(node.is_healthy)
        assert explains_order(nodes["node1"].exec("steadfast", "why", "order-1"))
        eventually(lambda: explains_order(steadfast("why", "order-1", "--address", f"{ip}:7233", env={"TEMPORAL_API_KEY": key})))
        haproxy.wait_until(lambda: get(ip, 7243, "/api/v1/namespaces") == 403 and get(ip, 8233, "/") == 303)
