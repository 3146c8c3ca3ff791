"""Fixtures: a server for each test process, and a namespace on it for each test."""

import sys
from pathlib import Path

import pytest
from crontabs import Cron
from machines import Machines
from own_server import Server

# That folder has the receivers of alerts and mail.
sys.path.append(str(Path(__file__).parents[1] / "operations"))


@pytest.fixture(scope="session")
def server():
    with Server("--in-memory", "--headless") as started:
        yield started


@pytest.fixture
def cron(server, tmp_path):
    with Cron.in_new_namespace(server, tmp_path) as made:
        yield made


@pytest.fixture
def machines(tmp_path):
    return Machines(tmp_path)
