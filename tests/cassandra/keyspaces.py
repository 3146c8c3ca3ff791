"""A keyspace with its nodes, and what an operator sees of them."""

import json
import subprocess
from contextlib import contextmanager

from cassandra_cql import execute
from cassandra_ring import fresh_keyspace
from client import PATIENCE
from members import Node, patiently
from moved import steadfast
from own_server import binary
from process import kill_all
from scraping import Scrape

SHARDS = 64


class Keyspace:
    """It does not exist before `migrate`."""

    def __init__(self, hosts):
        self.hosts, self.name = hosts, fresh_keyspace()
        self.url = f"cassandra://{hosts}/{self.name}"
        self.store = ["--store", self.url]

    def migrate(self):
        steadfast("migrate", *self.store)
        return self

    def cql(self, statement):
        return execute(self._addresses()[0], statement)

    def await_schema(self):
        """Waits until all hosts know of the last change."""
        select = "SELECT schema_version FROM system.local"
        patiently(lambda: len({execute(it, select, "ONE")[0]["schema_version"] for it in self._addresses()}) == 1)

    def _addresses(self):
        return [(host, int(port)) for host, port in (it.split(":") for it in self.hosts.split(","))]


@contextmanager
def running(url, count=1, **process):
    """Yields nodes that have shared the shards, and kills them at the end."""
    nodes = [Node(url, None, {}, **process) for _ in range(count)]
    try:
        for node in nodes:
            node.wait_until(node.has_greeted)
        await_shares(nodes)
        yield nodes
    finally:
        kill_all(nodes)


def await_shares(nodes):
    for node in nodes:
        node.await_readiness()
    await_metric(nodes, "numshards_gauge", SHARDS // len(nodes))


def metric(nodes, name):
    return [Scrape(node)(name) for node in nodes]


def await_metric(nodes, name, value):
    def check():
        assert (found := metric(nodes, name)) == [value] * len(nodes), f"{name} is {found}"
        return True

    patiently(check)


def shard_moves(nodes):
    return {name: metric(nodes, f"steadfast_cluster_{name}_total") for name in ("fences", "shards_taken", "shards_handed_over")}


def problems(node):
    """Those of `steadfast status`, as one text."""
    return json.dumps(json.loads(steadfast("status", "--address", node.address, "-o", "json"))["problems"])


def doctor(url):
    command = [binary(), "doctor", "--port=0", "--http-port=0", "--headless", "--store", url]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False, env={})
    return done.stdout + done.stderr
