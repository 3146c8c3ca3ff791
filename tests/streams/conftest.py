import pytest
from own_server import started
from secured import Secured

# Long polls and the times between heartbeats are as long as this.
SHORT_WAITS = 'history.longPollExpirationInterval="1s"'


@pytest.fixture(scope="session")
def server():
    with started([SHORT_WAITS]) as server:
        yield server


@pytest.fixture(scope="session")
def secured():
    server = Secured("--in-memory", "--headless", "--log-level", "debug")
    yield server
    server.kill()
