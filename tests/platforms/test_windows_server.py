"""The server for Windows under Wine, with clients on Linux."""

import asyncio
import itertools
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import timedelta
from pathlib import Path

import pytest
import temporalio.client
from client import Client, eventually
from process import Process
from scene import Scene
from temporalio import activity, workflow
from temporalio.testing import WorkflowEnvironment
from temporalio.worker import Worker
from wine import EXE, Terminal

pytestmark = pytest.mark.nightly


@workflow.defn(sandboxed=False)
class Order:
    @workflow.run
    async def run(self) -> str:
        return await workflow.execute_activity("ship", start_to_close_timeout=timedelta(hours=1))


@workflow.defn(sandboxed=False)
class Subscription:
    @workflow.run
    async def run(self) -> int:
        await workflow.sleep(timedelta(days=365))
        return (workflow.now() - workflow.info().workflow_start_time).days


def kill_and_start(server, terminal):
    server.kill()
    server.start()
    server.wait_until(terminal.has_server)


async def test_a_workflow_in_flight_survives_a_kill(terminal):
    @activity.defn
    async def ship() -> str:
        await asyncio.to_thread(kill_and_start, server, terminal)
        return f"shipped in attempt {activity.info().attempt}"

    with terminal.serve() as server:
        client = await temporalio.client.Client.connect(terminal.address)
        async with Worker(client, task_queue="orders", workflows=[Order], activities=[ship]):
            order = await client.start_workflow(Order.run, id="order", task_queue="orders")
            assert await order.result() == "shipped in attempt 1"


def test_a_job_and_a_function_in_flight_survive_a_kill(terminal):
    command = ["node", Path(__file__).with_name("app.mjs")]
    variables = terminal.variables | {"INNGEST_DEV": terminal.url}
    with terminal.serve() as server, Process(command, env=variables, stdin=subprocess.PIPE) as app:
        app.wait_until(lambda: app.output().count("is in flight") == 2)
        kill_and_start(server, terminal)
        app.child.stdin.close()
        app.wait_until(lambda: "result of the job" in terminal.run(EXE, "job", "show", "orders", "1"))
        app.wait_until(lambda: "completed" in terminal.run(EXE, "function", "runs", "shop-order").lower())
        assert app.output().count("charged") == 1


def test_a_kill_under_load_loses_no_acknowledged_start(terminal):
    def start_workflows(client):
        while True:
            scene = Scene(client)
            scene.start()
            acknowledged[client].append(scene)

    with ThreadPoolExecutor() as pool, ExitStack() as connections, terminal.serve():
        acknowledged = {Client(terminal.address): [] for _ in range(4)}
        for client in acknowledged:
            # Wine can keep a connection of a killed process open.
            connections.enter_context(client.channel)
            pool.submit(start_workflows, client)
        eventually(lambda: all(len(scenes) >= 100 for scenes in acknowledged.values()))
    with terminal.serve():
        client = Client(terminal.address)
        for scene in itertools.chain(*acknowledged.values()):
            client("DescribeWorkflowExecution", execution=scene.execution())


def test_a_second_server_on_the_same_file_is_refused(terminal):
    second = Terminal(terminal.folder, terminal.variables)
    with terminal.serve():
        for spelling in ("steadfast.db", terminal.folder / "STEADFAST.DB"):
            assert "cannot share" in second.run(EXE, "dev", "--headless", "--db-filename", spelling, *second.port_flags, code=1)
        assert terminal.has_server()


def test_a_second_server_on_the_same_port_is_refused(terminal):
    with terminal.serve():
        assert "is in use" in terminal.run(EXE, "dev", "--headless", "--in-memory", *terminal.port_flags, code=1)


def test_ctrl_c_stops_the_server_gracefully(terminal):
    with terminal.serve() as server:
        server.press_ctrl_c()
        server.ends()
        assert "stopping" in server.log()


async def test_the_test_server_skips_time(terminal):
    script = terminal.folder / "test-server"
    settings = [f"{name}={value}" for name, value in terminal.variables.items() if name.startswith("WINE")]
    script.write_text(f'#!/bin/sh\nexec env {shlex.join([*settings, "wine", str(EXE)])} "$@"\n')
    script.chmod(0o755)
    async with (
        await WorkflowEnvironment.start_time_skipping(test_server_existing_path=str(script)) as environment,
        Worker(environment.client, task_queue="subscriptions", workflows=[Subscription]),
    ):
        assert await environment.client.execute_workflow(Subscription.run, id="ada", task_queue="subscriptions") == 365
