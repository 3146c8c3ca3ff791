import signal

import pytest
from members import Cluster
from own_server import Server
from readers import HISTORY_MAX, Site
from xdist.scheduler import LoadScopeScheduling

SETTING = f"limit.historySize.error={HISTORY_MAX}"


class Lanes(LoadScopeScheduling):
    """The tests of one site stay together, so each site starts once."""

    def _split_scope(self, nodeid):
        return "three_nodes" if "three_nodes" in nodeid else "one_server"


def pytest_xdist_make_scheduler(config, log):
    return Lanes(config, log)


def one_server(_, folder):
    options = ["--headless", "--db-filename", str(folder / "steadfast.db"), "--dynamic-config-value", SETTING]
    nodes = [Server(*options)]

    def restart():
        nodes[0].kill()
        nodes[0] = Server(*options, after=nodes[0])

    yield Site(nodes, restart)
    nodes[0].kill()


def three_nodes(request, folder):
    cluster = Cluster(request.getfixturevalue("postgres"), folder)
    nodes = cluster.start(3, {"--dynamic-config-value": SETTING})

    def restart():
        for node in nodes:
            node.restart(signal.SIGTERM)
        cluster.await_shares(21, 21, 22)

    yield Site(nodes, restart)
    cluster.end()


@pytest.fixture(scope="session", params=[one_server, three_nodes])
def site(request, tmp_path_factory):
    yield from request.param(request, tmp_path_factory.mktemp("site"))
