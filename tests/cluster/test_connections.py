"""How many connections the nodes take, and what they do when the database has no more."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import PATIENCE, eventually
from own_server import binary
from scene import Scene


@pytest.fixture
def role(cluster):
    """The nodes connect as this role, so that it can have a limit."""
    name = cluster.database
    cluster.sql(f"CREATE ROLE {name} LOGIN; CREATE SCHEMA steadfast AUTHORIZATION {name}")
    cluster.url = cluster.url.replace("postgres@", f"{name}@")
    return name


def held(cluster, role):
    return int(cluster.sql(f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{role}'"))


def burst(node):
    """Starts and lists at the same time."""
    client = node.client()

    def call(number):
        return client("ListWorkflowExecutions") if number % 2 else Scene(client).start()

    with ThreadPoolExecutor(20) as threads:
        list(threads.map(call, range(60)))
    assert client("CountWorkflowExecutions").count == 30


def test_idle_connections_are_closed(cluster, role):
    [node] = cluster.start(1, {"--store": f"{cluster.url}?pool_idle=1"})
    burst(node)
    # That of the writer stays, and one for reads by a key.
    eventually(lambda: held(cluster, role) == 2)
    assert node.client()("ListWorkflowExecutions").executions


@pytest.mark.parametrize("size", ["pool_size=3", "connection_limit=1"])
def test_the_smallest_pool_serves_a_burst(cluster, role, size):
    [node] = cluster.start(1, {"--store": f"{cluster.url}?{size}&pool_idle=3600"})
    burst(node)
    eventually(lambda: held(cluster, role) == 3)
    assert ("a node needs up to 3" in node.log()) == (size != "pool_size=3")


def test_a_node_that_finds_no_connection_waits_and_doctor_says_why(cluster, role):
    def doctor():
        command = [binary(), "doctor", "--store", cluster.url, "--port", "0", "--http-port", "0", "--headless"]
        return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False).stdout

    def allow(count):
        cluster.sql(f"ALTER ROLE {role} CONNECTION LIMIT {count}")

    allow(0)
    assert "too many connections" in doctor()
    node = cluster.add()
    eventually(lambda: "no free connection; waiting" in node.log())
    # Now it can write, but not read.
    allow(1)
    eventually(lambda: "no new one can be opened" in node.log())
    allow(8)
    node.await_readiness()
    assert "allows 8 connections, but 1 node may open 9" in doctor()
