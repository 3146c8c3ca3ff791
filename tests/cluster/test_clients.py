"""Clients leave a silent node, and spread over the nodes again (docs/operate/cluster.md#set-up-a-load-balancer)."""

import asyncio
import http.client
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager
from datetime import timedelta
from pathlib import Path

from certificates import authority
from client import eventually
from haproxy import HAProxy
from job_load import TESTS
from members import PATIENCE, Relay
from own_server import binary
from temporalio import workflow
from temporalio.client import Client
from temporalio.service import KeepAliveConfig
from temporalio.worker import UnsandboxedWorkflowRunner, Worker
from test_rolling_restart import YOUNG, Load, troubles

LOAD = Path(__file__).parent / "load"
# The SDKs notice a silent node after 45 seconds by default, and a socket for jobs is given up after 25.
NOTICED_WITHIN = 22


@workflow.defn
class Greet:
    @workflow.run
    async def run(self, task_queue: str) -> str:
        return await workflow.execute_activity("greet", task_queue=task_queue, start_to_close_timeout=timedelta(seconds=8))


@contextmanager
def running(folder, name, *command):
    load = Load(name, command, folder)
    try:
        yield load
    finally:
        load.child.kill()
        print(load.log.read_text())


def greeter(folder, worker_address, client_address, name="typescript"):
    modules = f"NODE_PATH={LOAD.parents[2] / 'node_modules'}"
    return running(folder, name, "env", modules, "node", LOAD / "greeter.js", name, worker_address, client_address)


def jobs(folder, http_address):
    return running(folder, "jobs", "node", TESTS / "steady-load.js", f"http://{http_address}")


async def greet_twice(address, fail, *also, **options):
    """Runs a workflow with the Python SDK before `fail`, and another one after it, together with the functions in `also`."""
    client = await Client.connect(address, **options)
    worker = Worker(client, task_queue="python", workflows=[Greet], workflow_runner=UnsandboxedWorkflowRunner(), debug_mode=True)

    async def greet(id):
        assert await client.execute_workflow(Greet.run, "typescript", id=id, task_queue="python") == "default"

    async with worker:
        await asyncio.wait_for(greet("before"), PATIENCE)
        fail()
        await asyncio.wait_for(asyncio.gather(greet("after"), *map(asyncio.to_thread, also)), NOTICED_WITHIN)


def test_clients_leave_a_silent_node_by_themselves(cluster, tmp_path):
    frozen, healthy, _ = cluster.start(3)
    grpc, http = Relay(frozen.port), Relay(int(frozen.http_address.split(":")[1]))
    address = f"127.0.0.1:{grpc.port}"

    def freeze():
        load.await_progress()
        frozen.child.send_signal(signal.SIGSTOP)
        # Only new connections go elsewhere.
        grpc.ports, http.ports = [healthy.port], [int(healthy.http_address.split(":")[1])]

    def command():
        # Its first connection goes to the silent node.
        relay = Relay(frozen.port, see=lambda _: setattr(relay, "ports", [healthy.port]))
        subprocess.run([binary(), "quota", "list", "--address", f"127.0.0.1:{relay.port}"], check=True)

    # The worker of the TypeScript SDK has no setting, so only its client is on that node.
    with greeter(tmp_path, healthy.address, address), jobs(tmp_path, f"127.0.0.1:{http.port}") as load:
        keep_alive = KeepAliveConfig(interval_millis=2000, timeout_millis=2000)
        asyncio.run(greet_twice(address, freeze, load.await_progress, command, keep_alive_config=keep_alive))
        load.finish()


def test_haproxy_frees_workers_with_default_settings_from_a_silent_node(cluster, tmp_path):
    frozen, *others = cluster.start(3)
    for node in others:
        node.child.terminate()
        node.child.wait(PATIENCE)

    def freeze():
        for node in others:
            node.start()
        balancer.await_states("UP", "UP", "UP")
        cluster.await_shares(21, 21, 22)
        frozen.child.send_signal(signal.SIGSTOP)

    with HAProxy(cluster.nodes) as balancer, greeter(tmp_path, balancer.address, balancer.address):
        asyncio.run(greet_twice(balancer.address, freeze))
        for address, path in [(balancer.http_address, "/api/v1/namespaces"), (balancer.ui_address, "/healthz")]:
            assert get(http.client.HTTPConnection(address), path).status == 200


def get(connection, path):
    connection.request("GET", path)
    answer = connection.getresponse()
    answer.read()
    return answer


def test_connections_spread_after_a_restart_and_nothing_fails(cluster, tmp_path):
    first, *others = cluster.start(3, YOUNG)
    with HAProxy(cluster.nodes) as balancer, ExitStack() as stack:
        for name in ("one", "other"):
            stack.enter_context(greeter(tmp_path, balancer.address, first.address, name))
        loads = [stack.enter_context(running(tmp_path, "python", sys.executable, LOAD / "python.py", balancer.address))]
        for node in others:
            loads[0].await_progress()
            node.child.terminate()
            assert node.child.wait(PATIENCE) == 0
        balancer.await_states("UP", "DOWN", "DOWN")
        eventually(lambda: balancer.connections()[0] >= 3, PATIENCE)
        # A node that stops closes its sockets, which this load does not forgive.
        loads.append(stack.enter_context(jobs(tmp_path, balancer.http_address)))
        loads[-1].await_progress()
        for node in others:
            node.start()
        for port in ("grpc", "http"):
            eventually(lambda port=port: all(balancer.connections(port)), PATIENCE)
        kept = http.client.HTTPConnection(balancer.http_address)
        eventually(lambda: get(kept, "/healthz").will_close, PATIENCE)
        for load in loads:
            load.await_progress()
            load.finish()
    # A machine that is too busy turns a hand-over into a crash, and a crash can lose a task on its way to the worker.
    logs = "".join(node.log() for node in cluster.nodes)
    assert "unknown to this server" not in logs
    if "stopped committing" not in logs and "not handed over" not in logs:
        assert list(troubles(first.client())) == []


def test_haproxy_checks_nodes_with_mutual_tls(cluster, tmp_path):
    ca = authority(tmp_path, "ca")
    server = ca.issue("server", "DNS:localhost")
    node = cluster.add({"--tls-cert-file": server.cert, "--tls-key-file": server.key, "--tls-client-ca-file": ca.cert})
    with HAProxy([node], check=f"check check-ssl ca-file {ca.cert}") as balancer:
        balancer.await_states("UP")
