"""Fixtures: a connection for each test process, and a scene for each test."""

import os

import pytest
from client import Client
from cold_mode import STORE, ColdClient
from own_server import Server
from scene import Scene


@pytest.fixture(scope="session")
def client():
    return ColdClient() if STORE in os.environ else Client()


@pytest.fixture
def w(client):
    scene = Scene(client)
    yield scene
    scene.close()


@pytest.fixture
def w2(client):
    """A second scene, for tests with two workflows on different queues."""
    scene = Scene(client)
    yield scene
    scene.close()


@pytest.fixture
def servers(tmp_path):
    """Starts Steadfast servers, one after the other, on the same file."""
    started = []

    def start():
        started.append(Server("--db-filename", str(tmp_path / "steadfast.db")))
        return started[-1]

    yield start
    for server in started:
        server.kill()
