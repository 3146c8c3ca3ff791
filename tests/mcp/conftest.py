import os
import subprocess
import sys
import uuid
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from agent import Agent
from http_api import request
from members import Cluster, patiently
from own_server import Server, free_port


class Shop:
    """The nodes of a server with the worker and the app of shop.py."""

    def __init__(self, nodes, folder):
        self.nodes, self.folder, self.server = nodes, folder, nodes[0]

    def new_id(self):
        return f"n{uuid.uuid4().hex[:10]}"

    def mend(self, order):
        (self.folder / order).touch()

    def http(self, method, path, body=None, **headers):
        reply = request(method, path, body, headers, address=self.server.http_address)
        assert reply.status < 300, reply.text
        return reply

    def jobs(self, queue, operation, **arguments):
        return self.http("POST", f"/jobs/v1/default/{queue}/{operation}", arguments).json


@contextmanager
def opened(nodes, folder):
    port = free_port()
    variables = {**os.environ, "INNGEST_BASE_URL": f"http://{nodes[0].http_address}", "INNGEST_DEV": "1"}
    command = [sys.executable, Path(__file__).with_name("shop.py"), nodes[0].address, str(port), folder]
    with subprocess.Popen(command, env=variables) as child:
        try:
            patiently(lambda: request("PUT", "/api/inngest", {}, address=f"127.0.0.1:{port}").status == 200)
            yield Shop(nodes, folder)
        finally:
            child.kill()


@pytest.fixture(scope="module", params=["http", "stdio", "three-nodes"])
def way(request):
    return request.param


@pytest.fixture(scope="module")
def shop(way, request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("shop")
    with ExitStack() as stack:
        if way == "three-nodes":
            cluster = Cluster(request.getfixturevalue("postgres"), folder)
            stack.callback(cluster.end)
            nodes = cluster.start(3, {"--mcp-allow-writes": True, "--audit": True})
        else:
            nodes = [Server("--headless", "--audit", "-f", folder / "steadfast.db", f"--mcp-allow-writes={way == 'http'}")]
            stack.callback(nodes[0].kill)
        yield stack.enter_context(opened(nodes, folder))


@pytest.fixture(scope="module")
def agent(way, shop):
    with Agent.over_stdio(shop.server.address, "--allow-writes") if way == "stdio" else Agent.over_http(*shop.nodes) as agent:
        yield agent
