import os
import re
import signal
from contextlib import ExitStack
from types import SimpleNamespace

import http_api
import pytest
from members import patiently
from own_server import Server
from scripted_site import Site
from serve import CASSANDRA, nodes_on_cassandra
from shop import ADMIN_KEY, Shop


def pytest_addoption(parser):
    meaning = "each test gets three nodes in place of one server: on PostgreSQL, or on the replicas of `tests/run --cassandra`"
    parser.addoption("--three-nodes", action="store_true", help=meaning)


def flags(is_guarded):
    access = {"--auth": True, "--admin-key": ADMIN_KEY, "--admin-password": ADMIN_KEY[::-1]} if is_guarded else {}
    return {"--dynamic-config-value": "functions.eventChainMax=5", **access}


class CassandraCluster(ExitStack):
    """What a shop needs of `members.Cluster`, on a new keyspace."""

    def __init__(self, folder):
        super().__init__()
        self.folder, self.nodes = folder, []

    def start(self, count, options):
        self.nodes = self.enter_context(nodes_on_cassandra(os.environ[CASSANDRA], self.folder, count, options))
        self.await_shares(*((64 + index) // count for index in range(count)))
        return self.nodes

    def await_shares(self, *wanted):
        def share(node):
            reply = http_api.request("GET", "/metrics", headers={"Authorization": f"Bearer {ADMIN_KEY}"}, address=node.http_address)
            found = re.search(r"^numshards_gauge.* (\d+)$", reply.text, re.MULTILINE)
            assert found, reply.text
            return int(found[1])

        patiently(lambda: sorted(map(share, self.nodes)) == list(wanted))


@pytest.fixture
def cassandra_cluster(tmp_path):
    with CassandraCluster(tmp_path) as cluster:
        yield cluster


class ClusterShop(Shop):
    """Apps and clients use the first node. Two thirds of the shards are on the others."""

    def __init__(self, cluster, folder, is_guarded):
        self.node, *_ = cluster.start(3, flags(is_guarded))
        server = SimpleNamespace(address=self.node.address, http_address=self.node.http_address, client=self.node.client())
        self.options, self.cluster = self.node.command, cluster
        super().__init__(server, folder, is_guarded)

    def restart(self):
        self.node.restart(signal.SIGKILL)
        self.cluster.await_shares(21, 21, 22)


class OwnShop(Shop):
    def __init__(self, folder, is_guarded):
        self.options = ["--headless", "--db-filename", str(folder / "steadfast.db")]
        self.options += [flag if value is True else f"{flag}={value}" for flag, value in flags(is_guarded).items()]
        super().__init__(Server(*self.options), folder, is_guarded)

    def restart(self):
        self.server.kill()
        self.server = Server(*self.options, after=self.server)

    def close(self):
        super().close()
        self.server.kill()


def open_shop(request, folder, is_guarded):
    if request.config.getoption("--three-nodes"):
        cluster = request.getfixturevalue("cassandra_cluster" if os.environ.get(CASSANDRA) else "cluster")
        shop = ClusterShop(cluster, folder, is_guarded)
    else:
        shop = OwnShop(folder, is_guarded)
    yield shop
    shop.close()


@pytest.fixture
def shop(request, tmp_path):
    yield from open_shop(request, tmp_path, is_guarded=False)


@pytest.fixture
def guarded(request, tmp_path):
    yield from open_shop(request, tmp_path, is_guarded=True)


@pytest.fixture
def site():
    site = Site()
    yield site
    site.shutdown()
