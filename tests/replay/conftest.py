from functools import partial

import pytest
from deploys import Deploy
from own_server import Server


@pytest.fixture(scope="session")
def builds(tmp_path_factory):
    return tmp_path_factory.mktemp("builds")


@pytest.fixture
def server():
    with Server("--in-memory", "--headless") as server:
        yield server


@pytest.fixture
def deploy_of(server, tmp_path, builds):
    """`deploy_of(sdk, changes, **switches)` makes the test's `Deploy`."""
    return partial(Deploy, server, tmp_path, builds)
