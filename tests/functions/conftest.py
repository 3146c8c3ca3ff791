import signal
from types import SimpleNamespace

import pytest
from own_server import Server
from scripted_site import Site
from shop import ADMIN_KEY, Shop


def pytest_addoption(parser):
    parser.addoption("--three-nodes", action="store_true", help="each test gets three nodes on PostgreSQL in place of one server")


def flags(is_guarded):
    access = {"--auth": True, "--admin-key": ADMIN_KEY, "--admin-password": ADMIN_KEY[::-1]} if is_guarded else {}
    return {"--dynamic-config-value": "functions.eventChainMax=5", **access}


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
        shop = ClusterShop(request.getfixturevalue("cluster"), folder, is_guarded)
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
