"""Starts the servers that the flags of `tests/run` ask for, runs a command with their addresses, and ends them."""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from functools import partial
from pathlib import Path

from cassandra_control import control_port
from cassandra_cql import execute
from cassandra_ring import Ring, fresh_keyspace
from members import Cluster, Node
from own_server import Reference, Server, binary, free_port, is_ready
from postgres import Postgres
from process import Process, kill_all

BALANCER = Path(__file__).resolve().parents[1] / "cluster/balancer"
CASSANDRA = "STEADFAST_TEST_CASSANDRA"
UNUSED_KEYSPACES: list[str] = []
TIME_SKIPPING = "frontend.WorkflowTimeSkippingEnabled=true"
EAGER = "system.enableActivityEagerExecution=true"
# By default, a server retires a connection after five minutes, and its polls end empty. An SDK polls again, but a wire test does not.
SETTINGS = [f"--dynamic-config-value={setting}" for setting in (TIME_SKIPPING, EAGER, "frontend.keepAliveMaxConnectionAge=0")]
# Steadfast has these features by default.
REFERENCE_FEATURES = [
    "frontend.WorkflowPauseEnabled=true",
    "history.enableStandaloneActivityOperatorCommands=true",
    "nexusoperation.enableStandalone=true",
]


def addresses(port, http_port, ui_port):
    return {
        "STEADFAST_ADDRESS": f"127.0.0.1:{port}",
        "STEADFAST_HTTP_ADDRESS": f"127.0.0.1:{http_port}",
        "STEADFAST_UI": f"http://127.0.0.1:{ui_port}",
    }


@contextmanager
def cassandra() -> Iterator[dict[str, str]]:
    relays, full_jit = (os.environ.get(f"{CASSANDRA}_{name}") == "1" for name in ("RELAYS", "FULL_JIT"))
    # A suite shares these replicas. Their memtables and a request of 16 MiB together take up to 500 MB of the heap.
    heap = os.environ.get(f"{CASSANDRA}_HEAP", "1g")
    with Ring(relays=relays, full_jit=full_jit, heap=heap) as ring, control_port(ring) as control:
        try:
            yield {CASSANDRA: ring.addresses(), f"{CASSANDRA}_CONTROL": control}
        finally:
            for replica in ring.replicas.values():
                print(f"Cassandra at {replica.host}", replica.log(), sep="\n")
        for replica in ring.replicas.values():
            replica.check()


def empty_keyspace(replicas: str) -> str:
    """A keyspace takes seconds to create, and its tables take memory. So one that is no longer used is emptied."""
    if UNUSED_KEYSPACES:
        name, (host, port) = UNUSED_KEYSPACES.pop(), replicas.split(",")[0].split(":")
        cql = partial(execute, (host, int(port)))
        # A write of a node that was just killed may arrive after a truncation.
        while used := [table for table in ("pages", "notes", "state") if cql(f"SELECT WRITETIME(value) FROM {name}.{table} LIMIT 1", "ALL")]:
            for table in used:
                cql(f"TRUNCATE {name}.{table}")
        return name
    name = fresh_keyspace()
    done = subprocess.run([binary(), "migrate", f"--store=cassandra://{replicas}/{name}"], check=False, capture_output=True, text=True)
    if done.returncode != 0:
        raise OSError(f"`steadfast migrate` has failed: {done.stderr.strip()}")
    return name


@contextmanager
def nodes_on_cassandra(replicas: str, folder: Path, count: int, options: dict[str, str | bool]) -> Iterator[list[Node]]:
    keyspace = empty_keyspace(replicas)
    url = f"cassandra://{replicas}/{keyspace}"
    nodes: list[Node] = []
    try:
        for index in range(count):
            nodes.append(Node(url, folder / f"node-{index}.log", options))
        for node in nodes:
            node.wait_until(partial(is_ready, node.http_address))
        yield nodes
    finally:
        kill_all(nodes)
        UNUSED_KEYSPACES.append(keyspace)


@contextmanager
def nodes_on_postgres(folder: Path, count: int, options: dict[str, str | bool]) -> Iterator[list[Node]]:
    with ExitStack() as stack:
        postgres = Postgres()
        stack.callback(postgres.stop)
        cluster = Cluster(postgres, folder)
        stack.callback(cluster.end)
        yield cluster.start(count, options)


@contextmanager
def one_server(folder: Path, replicas: str | None) -> Iterator[dict[str, str]]:
    if replicas:
        with nodes_on_cassandra(replicas, folder, 1, dict.fromkeys(SETTINGS, True)) as [node]:
            yield addresses(node.port, port_of(node.http_address), port_of(node.ui_address))
            assert node.child.poll() is None, "the server has ended"
        return
    ui_port = free_port()
    flags = ["--db-filename", folder / "steadfast.db", "--ui-port", str(ui_port), *SETTINGS]
    with Server(*flags) as server:
        yield addresses(*server.ports, ui_port)
        assert server.child.poll() is None, "the server has ended"


@contextmanager
def three_nodes(folder: Path, replicas: str | None) -> Iterator[dict[str, str]]:
    port, http_port, ui_port = (free_port() for _ in range(3))
    variables = addresses(port, http_port, ui_port)
    with ExitStack() as stack:
        start = partial(nodes_on_cassandra, replicas) if replicas else nodes_on_postgres
        nodes = stack.enter_context(start(folder, 3, {"--ui-url": variables["STEADFAST_UI"], **dict.fromkeys(SETTINGS, True)}))
        routes = [
            route("grpc", port, [node.address for node in nodes]),
            route("http", http_port, [node.http_address for node in nodes]),
            route("http", ui_port, [node.ui_address for node in nodes]),
        ]
        balancer = stack.enter_context(Process([BALANCER, *routes]))
        balancer.wait_until(lambda: is_ready(variables["STEADFAST_HTTP_ADDRESS"]))
        yield variables
        assert all(node.child.poll() is None for node in nodes), "a node has ended"


def port_of(address: str) -> str:
    return address.rsplit(":", 1)[1]


def route(protocol, port, targets):
    ports = ",".join(map(port_of, targets))
    return f"{protocol}:{port}={ports}"


@contextmanager
def reference(replaces_ours):
    flags = [f"--dynamic-config-value={setting}" for setting in (TIME_SKIPPING, EAGER, *REFERENCE_FEATURES)]
    with Reference(*flags) as server:
        if replaces_ours:
            yield {"STEADFAST_ADDRESS": server.address, "STEADFAST_HTTP_ADDRESS": server.http_address, "WIRE_REFERENCE": "yes"}
        else:
            yield {"REFERENCE_ADDRESS": server.address, "REFERENCE_HTTP_ADDRESS": server.http_address}


def run(asked, folder):
    variables = dict(os.environ)
    # A server prints its log when it ends.
    with (folder / "log").open("w") as log, redirect_stdout(log), ExitStack() as stack:
        if asked.cassandra and not variables.get(CASSANDRA):
            variables |= stack.enter_context(cassandra())
        if asked.ours:
            variables |= stack.enter_context(asked.ours(folder, variables[CASSANDRA] if asked.cassandra else None))
        if asked.reference:
            variables |= stack.enter_context(reference(replaces_ours=not asked.ours))
        command = subprocess.Popen(asked.command, env=variables)
        stack.callback(end, command)
        return command.wait()


def end(command):
    """After an interrupt, a test runner ends its own servers and prints its failures. With Ctrl-C, it has already got one."""
    for seconds, then in ((4, signal.SIGINT), (5, signal.SIGKILL)):
        try:
            command.wait(seconds)
        except subprocess.TimeoutExpired:
            command.send_signal(then)


def main():
    parser = argparse.ArgumentParser(prog="tests/run")
    ours = parser.add_mutually_exclusive_group()
    ours.add_argument("--server", dest="ours", action="store_const", const=one_server)
    ours.add_argument("--three-nodes", dest="ours", action="store_const", const=three_nodes)
    parser.add_argument("--reference", action="store_true")
    parser.add_argument("--cassandra", action="store_true")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    asked = parser.parse_args()

    for ending in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(ending, lambda number, _: sys.exit(128 + number))
    folder = Path(tempfile.mkdtemp(prefix="steadfast-test-"))
    code = 1
    try:
        code = run(asked, folder)
    except OSError as error:
        print(f"tests/run: {error}", file=sys.stderr)
    finally:
        if code == 0:
            shutil.rmtree(folder)
        else:
            print(f"The servers' log is {folder / 'log'}", file=sys.stderr)
    return code


if __name__ == "__main__":
    sys.exit(main())
