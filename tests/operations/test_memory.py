"""Requests that would take a hundred times their size in memory if the server had no limits."""

import base64
import json
import os
import subprocess

import pytest
from client import refused
from http_api import request
from own_server import Server, binary
from secured import ADMIN_KEY, Secured, Visitor

WORKFLOW = "/api/v1/namespaces/default/workflows/w"
JSON = {"content-type": "application/json"}
GROWTH_MAX_MIB = 200


def tree(size):
    """JSON of about so many bytes. Each five of them become an object."""
    item = '{"":' * 100 + "0" + "}" * 100
    return f"[{','.join([item] * (size // len(item)))}]"


def payload(text):
    return {"metadata": {"encoding": base64.b64encode(b"json/plain").decode()}, "data": base64.b64encode(text.encode()).decode()}


def start(**fields):
    return json.dumps({"workflowType": {"name": "t"}, "taskQueue": {"name": "q"}, **fields})


def app(name, functions):
    """`functions` has the JSON of the further fields of each."""
    each = [f'{{"id":"{f"{name}{number}":x<500}","steps":{{"s":{{"runtime":{{"url":"ws"}}}}}},{fields}}}' for number, fields in enumerate(functions)]
    return "/fn/register", f'{{"appName":"{name}","functions":[{",".join(each)}]}}'


def triggers(trigger):
    return f'"triggers":{json.dumps([trigger] * 50)}'


EVENTS, EMPTY = f"/e/{ADMIN_KEY}", lambda: ",".join(["{}"] * 1_300_000)
# The requests of each attack: a path, and a body or None. And the status of the last answer.
ATTACKS = {
    "api": (lambda: [(WORKFLOW, f'{{"x":{tree(4_000_000)}}}')], 400),
    "pretty": (lambda: [(WORKFLOW, start(input={"payloads": [payload("[" * 15_000 + "]" * 15_000)]})), (f"{WORKFLOW}/history?pretty", None)], 200),
    "search attribute": (lambda: [(WORKFLOW, start(searchAttributes={"indexedFields": {"TemporalChangeVersion": payload(tree(2_900_000))}}))], 400),
    "callback": (lambda: [("/nexus/callback", tree(4_000_000))], 400),
    "graphql": (lambda: [("/v0/gql", f'{{"query":"","variables":{tree(4_000_000)}}}')], 400),
    "signal": (lambda: [("/v1/signals", f'{{"signal":"s","data":{tree(4_000_000)}}}')], 400),
    "meta": (lambda: [(EVENTS, f'{{"name":"e","meta":{{"a":{tree(4_000_000)}}}}}')], 400),
    "data": (lambda: [(EVENTS, f'{{"name":"e","data":{{"a":{tree(3_000_000)}}}}}')], 400),
    "events": (lambda: [(EVENTS, f"[{EMPTY()}]")], 400),
    "stored events": (lambda: [(EVENTS, f'{{"name":"e","data":{{"a":{tree(400_000)}}}}}')] * 8 + [("/v1/events", None)], 200),
    "triggers": (lambda: [app("a", [f'"triggers":[{EMPTY()}]'])], 400),
    "wildcards": (lambda: [app("a", [triggers({"event": "*"})] * 1500)], 400),
    "expressions": (lambda: [app("a", [triggers({"event": "e", "expression": f"[{','.join(['1+1'] * 1000)}]"})] * 19)], 400),
    "stored apps": (lambda: [app(name, [f'"x":{tree(400_000)}']) for name in "abcdefgh"] + [("/dev", None)], 200),
}


@pytest.fixture
def server():
    """Fails if the peak of its memory grows too much."""
    server = Secured("--in-memory")
    before = server.megabytes()
    yield server
    grown = server.megabytes() - before
    server.kill()
    assert grown < GROWTH_MAX_MIB


@pytest.mark.parametrize("name", ATTACKS)
def test_json_does_not_become_a_large_tree(server, name):
    requests, status = ATTACKS[name]
    headers = {**JSON, "nexus-operation-state": "failed"}
    replies = [server.admin.http("POST" if body else "GET", path, body and body.encode(), headers) for path, body in requests()]
    assert [reply.status for reply in replies] == [200] * (len(replies) - 1) + [status], replies[-1].text[:300]


def test_a_page_takes_neither_a_large_memo_apart_nor_a_form_without_end(server):
    assert server.admin.http("POST", WORKFLOW, start(memo={"fields": {"m": payload(tree(2_000_000))}}).encode()).status == 200
    visitor = Visitor(server)
    assert visitor.sign_in(key=ADMIN_KEY)
    assert visitor.open("/namespaces/default/workflows/w").status == 200
    assert "more than 10000 fields" in visitor.open(f"/namespaces/default/workflows?{'a&' * 10_000}").text


def test_the_registry_keeps_no_long_text_that_has_no_meaning(secured, ours):
    spaces = " " * 100_000
    with refused("INVALID_ARGUMENT", contains="Reason"):
        ours("UpdateTaskQueueConfig", task_queue="q", task_queue_type=2, update_queue_rate_limit={"reason": spaces})
    event_rule = {"name": "r", "event": "e", "workflowType": "t", "taskQueue": "q", "condition": spaces}
    limit_rule = {"name": "r", "subject": "SUBJECT_WORKFLOWS", "concurrency": 1, "key": spaces}
    for rpc, rule in [("SetEventRule", event_rule), ("SetLimitRule", limit_rule)]:
        reply = ours.rpc(rpc, {"rule": rule}, namespace=ours.namespace, **{"rule.name": "r"})
        assert reply.status == 400 and "an expression has more than" in reply.text


def test_a_memory_limit_shrinks_the_cache(tmp_path):
    """The runs are open and have large memos, so they would all stay in a cache of the usual size."""
    def growth(limit):
        with Server("--headless", "--db-filename", tmp_path / limit, "--memory-limit", limit) as server:
            before = server.megabytes()
            for number in range(400):
                memo = {"fields": {"m": {"data": os.urandom(200_000)}}}
                fields = {"workflow_type": {"name": "t"}, "task_queue": {"name": "q"}, "memo": memo}
                server.client("StartWorkflowExecution", workflow_id=str(number), request_id=str(number), **fields)
            return server.megabytes() - before

    assert growth("256Mi") < growth("2Gi") * 2 / 3


@pytest.mark.parametrize(("limit", "count"), [("256Mi", 1), ("2Gi", 4)])
def test_a_memory_limit_shrinks_the_batch_of_a_worker(limit, count):
    with Server("--headless", "--in-memory", "--memory-limit", limit) as server:
        def post(operation, **body):
            return request("POST", f"/jobs/v1/default/q/{operation}", body, address=server.http_address).json

        for _ in range(4):
            post("add", name="n", data=os.urandom(150_000).hex())
        assert len(post("take", token="t", count=4)["jobs"]) == count


def test_a_full_server_refuses_new_jobs_but_obeys_its_operator_and_starts_again(tmp_path):
    """A task queue with a task cannot go to disk, so many of them fill the budget."""
    def job(operation, **body):
        return request("POST", f"/jobs/v1/default/mail/{operation}", body, address=server.http_address)

    def start_on_own_queue(number):
        body = {"workflowType": {"name": "t"}, "taskQueue": {"name": str(number)}}
        return request("POST", f"{WORKFLOW}{number}", body, address=server.http_address)

    flags = ["--headless", "--db-filename", tmp_path / "work.db", "--memory-limit"]
    with Server(*flags, "32Mi") as server:
        assert job("add", name="n").status == 200
        taken = next(number for number in range(5000) if start_on_own_queue(number).status != 200)
        assert "memory" in start_on_own_queue(taken).text
        assert "memory" in job("add", name="n").text
        assert job("pause").status == 200
        doctor = subprocess.run([binary(), "doctor", "--port", server.address.split(":")[1]], capture_output=True, text=True, check=False)
        assert "Calls are refused for a lack of memory" in doctor.stdout
    # The tasks would now need more than the whole budget.
    with Server(*flags, "8Mi") as server:
        assert request("GET", f"{WORKFLOW}0", address=server.http_address).status == 200
