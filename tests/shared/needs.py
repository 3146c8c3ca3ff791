"""A pytest plugin with the marks by which the table of suites divides a folder's cases among the tiers, and with PostgreSQL's fixtures."""

import sys
from contextlib import closing

import pytest
from members import Cluster
from postgres import Postgres

MARKS = [
    "needs(*names): needs a program such as temporal, or linux, so it is not in the first tier",
    "slow: takes more than about 10 seconds, so it is not in the first tier",
    "nightly: compiles for minutes or needs another toolchain, so it is in the third tier",
]


def pytest_configure(config):
    for mark in MARKS:
        config.addinivalue_line("markers", mark)


def pytest_itemcollected(item):
    if "postgres" in item.fixturenames:
        item.add_marker(pytest.mark.needs("postgres"))


def pytest_collection_modifyitems(config, items):
    """A nightly case runs only if `-m` names its mark."""
    if "nightly" not in config.getoption("markexpr"):
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("nightly")])
        items[:] = [item for item in items if not item.get_closest_marker("nightly")]


def pytest_runtest_setup(item):
    if sys.platform != "linux" and any("linux" in mark.args for mark in item.iter_markers("needs")):
        pytest.skip("it needs Linux")


@pytest.fixture(scope="session")
def postgres():
    database = Postgres()
    yield database
    database.stop()


@pytest.fixture
def cluster(postgres, tmp_path):
    """A new database without nodes."""
    cluster = Cluster(postgres, tmp_path)
    yield cluster
    cluster.end()


@pytest.fixture
def leases(cluster):
    """Judges the fences in `cluster`, by the stalls that it has measured."""
    # The environment of the old SDK also loads this plugin, and lacks the packages of that module.
    from leases import Leases

    with closing(Leases(cluster)) as leases:
        yield leases
