import pytest
from programs import SDK
from servers import OneServer, ThreeNodes
from stage import Stage
from xdist.scheduler import LoadScopeScheduling

# So many random workflows share their crashes.
GROUP = 40


class Lanes(LoadScopeScheduling):
    """The tests mostly wait, so they run side by side. Those of one file and site stay together, and share their servers."""

    def _split_scope(self, nodeid):
        return nodeid.split("::")[0], "three_nodes" in nodeid


def pytest_xdist_make_scheduler(config, log):
    return Lanes(config, log)


def pytest_addoption(parser):
    parser.addoption("--sdk", default=SDK, help="the absolute path of another build of the small SDK")
    parser.addoption("--seeds", type=int, default=GROUP, help="the number of random workflows")
    parser.addoption("--first-seed", type=int, default=0, help="the seed of the first random workflow")


def pytest_generate_tests(metafunc):
    if "seeds" in metafunc.fixturenames:
        first = metafunc.config.getoption("first_seed")
        seeds = range(first, first + metafunc.config.getoption("seeds"))
        groups = [seeds[index : index + GROUP] for index in range(0, len(seeds), GROUP)]
        metafunc.parametrize("seeds", groups, ids=lambda it: f"seeds_{it[0]}_to_{it[-1]}")


@pytest.fixture(scope="session", params=["one_server", "three_nodes"])
def site(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    site = OneServer(folder) if request.param == "one_server" else ThreeNodes(request.getfixturevalue("postgres"), folder)
    yield site
    site.close()


@pytest.fixture
def stage(site, tmp_path, pytestconfig):
    site.revive()
    stage = Stage(site, tmp_path, pytestconfig.getoption("sdk"))
    yield stage
    stage.close()
