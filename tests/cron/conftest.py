"""Fixtures: a server for each test process, and a namespace on it for each test."""

import pytest
from crontabs import Cron
from own_server import Server


@pytest.fixture(scope="session")
def server():
    with Server("--in-memory", "--headless") as started:
        yield started


@pytest.fixture
def cron(server, tmp_path):
    with Cron.in_new_namespace(server, tmp_path) as made:
        yield made
