"""Work that stops without an error reaches `status`, `why --check` and the alerts (docs/reference/alerts.md)."""

import asyncio
import json
import subprocess
from contextlib import closing
from datetime import timedelta

import grpc
import pytest
from client import Client, eventually
from http_api import request
from own_server import Server, binary, free_port
from receivers import Webhook
from temporalio import activity
from temporalio.client import Client as SdkClient
from temporalio.worker import Worker
from troubles import job_that_fails, jobs, post, send_to_new_function
from websockets.exceptions import InvalidStatus
from websockets.sync.client import connect


class Alerting(Server):
    def __init__(self, hook):
        self.hook = hook
        super().__init__("--in-memory", "--headless", "--alert-webhook", hook.url, "--alert-after", "200ms", "--alert-backlog-age", "1s")

    def reports(self, reason, *about):
        """Waits until all three report a problem. Returns what `why` says."""
        eventually(lambda: reason in reasons(self))
        why = command(self, "why", *about, "--check")
        assert why.returncode == 2, why
        self.hook.wait_for(reason.title().replace("_", ""))
        return why.stdout


def command(server, *arguments):
    return subprocess.run([binary(), *arguments, "--address", server.address], capture_output=True, text=True, check=False)


def reasons(server):
    return [it["reason"].removeprefix("REASON_") for it in json.loads(command(server, "status", "-o", "json").stdout)["problems"]]


@pytest.fixture
def server():
    with closing(Webhook()) as hook, Alerting(hook) as server:
        yield server


def worker(server, op, **args):
    """A WebSocket of the session `w` that has made one call to the queue `mail`."""
    socket = connect(f"ws://{server.http_address}/jobs/v1/default/connect?session=w")
    socket.send(json.dumps({"calls": [{"id": 1 + (op != "take"), "queue": "mail", "op": op, "args": args}]}))
    return socket


@pytest.mark.parametrize("group", [{}, {"group": "g"}])
def test_a_hung_job_is_a_backlog_until_the_timeout_of_its_queue_ends_it(server, group):
    jobs(server, "mail", "addMany", jobs=[{"name": "hangs"}, {"name": "waits", **group}])
    jobs(server, "mail", "take", token="w", lockMs=600_000)
    assert "steadfast job set mail --timeout DURATION" in server.reports("BACKLOG", "mail")
    assert command(server, "job", "set", "mail", "--timeout", "1s").returncode == 0
    assert eventually(lambda: jobs(server, "mail", "get", ids=["1"])["jobs"][0].get("error")) == "the attempt timed out after 1 s"
    assert "has no timeout" in command(server, "job", "set", "mail", "--timeout", "0").stdout


def test_new_jobs_that_overtake_an_old_one_do_not_hide_it(server):
    jobs(server, "mail", "add", name="old", priority=9)

    def overtake():
        jobs(server, "mail", "add", priority=1)
        jobs(server, "mail", "take", token="w", lockMs=600_000)
        return "BACKLOG" in reasons(server)

    eventually(overtake)


def test_a_job_whose_connection_is_gone_is_reported_until_its_worker_is_back(server):
    jobs(server, "mail", "add")
    with worker(server, "take", token="t", lockMs=600_000) as socket:
        socket.recv()
    assert "its connection has been closed" in server.reports("JOB_WORKER_GONE", "--job-queue", "mail", "--job-id", "1")
    with worker(server, "attend", client={"id": "w", "isWorker": True}):
        eventually(lambda: reasons(server) == [])


def test_a_failure_is_found_among_more_than_ten_thousand_queues(server):
    with connect(f"ws://{server.http_address}/jobs/v1/default/connect") as socket:
        for first in range(0, 10_500, 500):
            socket.send(json.dumps({"calls": [{"id": n + 1, "queue": f"q{n}", "op": "resume"} for n in range(first, first + 500)]}))
            answered = 0
            while answered < 500:
                answered += len(json.loads(socket.recv()))
    job_that_fails(server, "zebra", "boom")
    problems = request("GET", "/api/v1/namespaces/default/problems", address=server.http_address).json["problems"]
    assert [it["jobQueue"] for it in problems] == ["zebra"]


def test_events_that_nothing_listens_to_are_reported_until_they_are_expected(server):
    steps = {"step": {"runtime": {"url": "http://127.0.0.1:1/"}}}
    post(server, "/fn/register", {"appName": "a", "functions": [{"id": "a-f", "triggers": [{"event": "user.created"}], "steps": steps}]})
    post(server, "/e/any", {"name": "user/created"})
    why = server.reports("NO_EVENT_LISTENER", "user/created")
    assert "Did you mean user.created?" in why and "steadfast event expect user/created" in why
    command(server, "event", "expect", "user/created")
    assert reasons(server) == []
    server.hook.wait_for("NoEventListener", "resolved")


async def test_workers_with_different_activities_are_reported_while_both_are_there(server):
    @activity.defn
    async def charge():
        pass

    @activity.defn
    async def mail():
        pass

    has, lacks = [await SdkClient.connect(server.address, identity=name) for name in ["has", "lacks"]]
    async with Worker(has, task_queue="q", activities=[charge]):
        async with Worker(lacks, task_queue="q", activities=[mail]):
            for number in range(20):
                await has.start_activity("charge", id=str(number), task_queue="q", start_to_close_timeout=timedelta(minutes=1))
            why = await asyncio.to_thread(server.reports, "WORKERS_DIFFER", "--task-queue", "q")
            assert "lacks lacks charge, which has has" in why
        await asyncio.to_thread(eventually, lambda: "WORKERS_DIFFER" not in reasons(server))


@pytest.mark.parametrize("grace, status", [("1h", "FUNCTION_RUN_STATUS_RUNNING"), ("1s", "FUNCTION_RUN_STATUS_FAILED")])
def test_the_errors_of_a_proxy_use_up_no_attempt_for_a_time(grace, status):
    setting = f'--dynamic-config-value=functions.gatewayGracePeriod="{grace}"'
    with closing(Webhook([502, 503, 504] * 100)) as proxy, Server("--in-memory", "--headless", setting) as server:
        send_to_new_function(server, proxy.url, retries=1)

        def look():
            [run] = request("GET", "/api/v1/namespaces/default/function-runs", address=server.http_address).json["runs"]
            return run["status"] == status and len(proxy.requests) >= (3 if grace == "1h" else 2)

        eventually(lambda: proxy.requests)
        eventually(look)


def test_a_production_server_says_that_nobody_gets_its_alerts(tmp_path):
    class Production(Server):
        def program(self):
            return [binary(), "start"]

    for options, is_told in [([], True), (["--alert-webhook", "http://127.0.0.1:1/"], False)]:
        with Production("-f", str(tmp_path / "db"), "--headless", *options) as server:
            assert ("NoAlertReceiver" in reasons(server)) == is_told


def test_each_port_names_the_other_to_a_client_that_has_come_to_the_wrong_one(server):
    grpc_port, http_port = server.ports
    with pytest.raises(grpc.RpcError, match=f"the gRPC port, {grpc_port}"):
        Client(server.http_address)("GetSystemInfo")
    with pytest.raises(InvalidStatus) as refusal:
        connect(f"ws://{server.address}/jobs/v1/default/connect")
    assert f"the HTTP port, {http_port}" in json.loads(refusal.value.response.body)["message"]
    assert f"the gRPC port, {grpc_port}" in request("GET", "/", address=server.http_address).text
    wrong = subprocess.run([binary(), "status", "--address", server.http_address], capture_output=True, text=True, check=False)
    assert f"the gRPC port, {grpc_port}" in wrong.stderr


def test_the_port_of_the_web_ui_names_the_http_port_to_its_clients():
    port = free_port()
    with Server("--in-memory", "--ui-port", str(port)) as server:
        for path in ["/e/any", "/jobs/v1/default/mail/add"]:
            reply = request("POST", path, {}, address=f"127.0.0.1:{port}")
            assert reply.status == 421 and f"the HTTP port, {server.ports[1]}" in reply.json["message"]


def test_a_function_run_that_has_timed_out_is_reported(server):
    steps = {"step": {"runtime": {"url": "http://127.0.0.1:1/"}}}
    function = {"id": "a-f", "triggers": [{"event": "f"}], "steps": steps, "timeouts": {"start": "1s"}}
    post(server, "/fn/register", {"appName": "a", "functions": [function]})
    post(server, "/e/any", {"name": "f"})
    assert "steadfast function replay" in server.reports("TIMED_OUT", "--function-id", "a-f")
