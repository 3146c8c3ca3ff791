"""Each scenario sees the same on Steadfast and on Redis, and a program can move from Redis."""

import asyncio
import json
import subprocess
import sys

import pytest
from client import eventually
from peer import handle
from scenarios import SCENARIOS
from support import HERE

pytestmark = pytest.mark.needs("redis")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Redis listens on the file `socket` in it."""
    folder = tmp_path_factory.mktemp("redis")
    command = ["redis-server", "--port", "0", "--unixsocket", "socket", "--save", ""]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as redis:
        try:
            eventually((folder / "socket").exists)
            yield folder
        finally:
            redis.kill()


@pytest.fixture(scope="module")
def seen(server, folder):
    sides = {"redis": "socket", "steadfast": f"http://{server.http_address}"}
    plays = {side: subprocess.Popen([sys.executable, HERE / "scenarios.py", side, sides[side]], cwd=folder, stdout=subprocess.PIPE) for side in sides}
    return {side: json.loads(play.communicate()[0]) for side, play in plays.items()}


@pytest.mark.parametrize("name", SCENARIOS)
def test_scenario(seen, name):
    assert seen["redis"][name]["crash"] is None
    assert seen["redis"][name]["seen"]
    assert seen["steadfast"][name] == seen["redis"][name]


ON_REDIS = """
import asyncio
from bullmq import FlowProducer, Queue

async def main():
    options = {"connection": {"unix_socket_path": "socket"}}
    queue, flows = Queue("moved", options), FlowProducer(options)
    await queue.add("heals", "plain", {"attempts": 2, "backoff": 5, "deduplication": {"id": "d"}})
    await queue.upsertJobScheduler("often", {"every": 100, "limit": 2}, "n", "scheduled")
    child = {"name": "heals", "queueName": "moved", "data": 0, "opts": {"ignoreDependencyOnFailure": True}}
    await flows.add({"name": "n", "queueName": "moved", "data": "parent", "children": [child]})
    await queue.close(), await flows.close()

asyncio.run(main())
"""


async def test_the_copy_takes_over_what_python_has_added_to_redis(folder, scene):
    copy = ["node", HERE.parents[1] / "bullmq/src/copy-command.js", "--redis", folder / "socket", "--url", scene.url, "--partial", "moved"]
    for command in ([sys.executable, "-c", ON_REDIS], copy):
        await asyncio.to_thread(subprocess.run, command, cwd=folder, check=True)
    scene.name = "moved"
    queue = scene.use(scene.url)
    scene.worker(handle)
    await scene.until(completed=4, failed=1)
    assert sorted(job.returnvalue["data"] for job in await queue.getCompleted()) == ["parent", "plain", "scheduled", "scheduled"]
