"""The manual's commands for Docker and Compose, and a memory limit that the kernel enforces.

One emulated CPU is too slow for cluster.yaml, so tests/deploy runs its services as processes.
"""

import random
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from client import Client, eventually
from machine import PATIENCE, manual

pytestmark = [pytest.mark.nightly, pytest.mark.needs("linux"), pytest.mark.timeout(1800)]

ORDER = "/api/v1/namespaces/default/workflows/order-1"
QUEUE = "/jobs/v1/default/large"
CALLERS, CALLS, SIZE = 200, 400, 1_000_000
# Each health check takes seconds of the emulated CPU.
OBSERVED = "--env STEADFAST_LOG_LEVEL=info --health-interval 60s --health-start-interval 60s"


def run_container(docker, flags=""):
    docker.use_key_of(manual("docker run").replace("docker run", f"docker run {flags}") + "\nenv")
    docker.wait_until_ready()


def inspect(docker, template):
    return docker.run(f"docker inspect --format '{template}' steadfast")


def start_order(docker):
    docker.call(ORDER, {"workflowType": {"name": "order"}, "taskQueue": {"name": "orders"}})


def explains_order(docker, command):
    """`why` names the task queue that has no worker."""
    return "orders" in docker.run(f"STEADFAST_ADMIN_KEY={docker.key}; {command} || true")


def test_the_container_turns_healthy_and_explains_a_workflow(docker):
    run_container(docker)
    eventually(lambda: inspect(docker, "{{.State.Health.Status}}") == "healthy", PATIENCE, every=2)
    start_order(docker)
    assert explains_order(docker, manual("docker exec"))
    docker.key = ""
    assert docker.http("GET", ORDER).status == 403


def test_a_stop_waits_for_a_step_beyond_ten_seconds(docker):
    run_container(docker, OBSERVED)
    app = inspect(docker, "{{.NetworkSettings.Gateway}}:3000")
    docker.run(f"mkfifo /run/finish; systemd-run systemd-socket-activate --listen {app} --accept --inetd /mnt/slow-app")
    function = {"id": "shop-charge", "triggers": [{"event": "paid"}], "steps": {"step": {"runtime": {"url": f"http://{app}"}}}}
    docker.call("/fn/register", {"appName": "shop", "url": f"http://{app}", "functions": [function]})
    [event] = docker.call(f"/e/{docker.key}", {"name": "paid", "data": {}})["ids"]
    docker.wait_for("test -e /run/calls")

    docker.run("systemd-run docker stop steadfast")
    docker.wait_for("docker logs steadfast |& grep 'waiting for the calls to apps'")
    assert docker.run("timeout 15 docker wait steadfast || echo still runs").endswith("still runs")
    assert docker.run("echo >/run/finish; docker wait steadfast") == "0"

    docker.run("docker start steadfast")
    docker.wait_until_ready()
    [run] = docker.call(f"/v1/events/{event}/runs")["data"]
    assert (run["status"], run["output"], docker.run("cat /run/calls")) == ("Completed", 7, "called")


def data(number):
    return random.Random(number).randbytes(SIZE // 2).hex()


class Jobs:
    def __init__(self, guest):
        self.guest = guest

    def add(self, number):
        try:
            reply = self.guest.http("POST", f"{QUEUE}/add", {"id": f"job-{number}", "data": data(number)})
        except OSError:
            # A server without room closes connections.
            return False
        assert reply.status in (200, 408, 429, 503, 504), reply.text
        return reply.status == 200

    def read(self, number):
        return self.guest.call(f"{QUEUE}/get", {"ids": [f"job-{number}"]})["jobs"][0]["data"]


class Workflows:
    def __init__(self, guest):
        self.guest = guest

    def call(self, name, **fields):
        client = Client(self.guest.grpc_address)
        with client.channel:
            return client(name, PATIENCE, [("authorization", f"Bearer {self.guest.key}")], **fields)

    def add(self, number):
        fields = {"workflow_type": {"name": "t"}, "task_queue": {"name": "q"}, "input": {"payloads": [{"data": data(number).encode()}]}}
        try:
            self.call("StartWorkflowExecution", workflow_id=str(number), request_id=str(number), **fields)
        except grpc.RpcError as error:
            if error.code().name not in ("RESOURCE_EXHAUSTED", "UNAVAILABLE", "DEADLINE_EXCEEDED"):
                raise
            return False
        return True

    def read(self, number):
        first = self.call("GetWorkflowExecutionHistory", execution={"workflow_id": str(number)}).history.events[0]
        return first.workflow_execution_started_event_attributes.input.payloads[0].data.decode()


def test_a_flood_does_not_get_the_server_killed_in_256_mib(docker):
    run_container(docker, f"{OBSERVED} --memory 256m --memory-swap 256m")
    assert "a memory limit of 268.4 MB" in docker.run("docker logs steadfast")

    def kind(number):
        return Workflows(docker) if number % 4 else Jobs(docker)

    with ThreadPoolExecutor(CALLERS) as callers:
        answers = list(callers.map(lambda number: kind(number).add(number), range(CALLS)))
    acknowledged = [number for number in range(CALLS) if answers[number]]
    print(f"{len(acknowledged)} of {CALLS} calls were acknowledged")
    assert docker.run("dmesg | grep 'Killed process' || true") == ""
    assert inspect(docker, "{{.State.Status}} {{.RestartCount}}") == "running 0"
    print(docker.run(f"grep -E 'VmHWM|Rss' /proc/{inspect(docker, '{{.State.Pid}}')}/status"))
    assert acknowledged and Jobs(docker).add(CALLS) and Workflows(docker).add(CALLS)

    docker.run("docker restart --signal KILL steadfast")
    docker.wait_until_ready()
    assert [number for number in acknowledged if kind(number).read(number) != data(number)] == []


@pytest.fixture
def compose(docker):
    """The guest with a new copy of deploy/compose, and the secrets that the manual's command writes."""
    docker.use_key_of(f"rm -rf deploy; cp -r /mnt/deploy .; {manual('cd deploy/compose')}; cat .env")
    return docker


def test_compose_keeps_the_data_of_one_server(compose):
    up, why = (f"cd deploy/compose; {line}" for line in manual("docker compose up").splitlines())
    compose.run(up)
    start_order(compose)
    compose.run("cd deploy/compose; docker compose down")
    compose.run(up)
    assert explains_order(compose, why)
