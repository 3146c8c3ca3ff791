"""Large runs stay cheap to read. The agent checks the size of each result."""

import pytest
from agent import Agent, inner
from client import payloads
from commands import activity, complete
from http_api import request
from own_server import started
from scene import Scene


@pytest.fixture(scope="module")
def server():
    with started(["limit.blobSize.error=30000000"]) as server:
        yield server


def test_a_batch_gets_an_answer_for_each_of_its_requests(server):
    def post(batch):
        return request("POST", "/mcp", batch, {"Content-Type": "application/json"}, address=server.http_address)

    ask, tell = {"jsonrpc": "2.0", "method": "tools/list"}, {"jsonrpc": "2.0", "method": "notifications/initialized"}
    answers = post([{**ask, "id": 1}, tell, 7, {**ask, "id": 2}, {"id": 3}]).json
    assert [(it.get("id"), "result" in it) for it in answers] == [(1, True), (None, False), (2, True), (3, False)]
    assert [post(batch).status for batch in ([tell], [tell] * 101)] == [202, 400]


def test_a_large_result_is_read_in_parts(server):
    w, result = Scene(server.client), "a" * 20_000_000 + "the end"
    w.start()
    w.step(complete(result))
    with Agent.over_http(server) as http, Agent.over_stdio(server.address) as stdio:
        for agent in http, stdio:
            [shown] = agent("read_run", id=w.id)["summary"]["end"]["result"]
            assert shown.endswith("</untrusted> [cut: bytes 0 to 500 of 20000009]")
        [last] = http("read_run", id=w.id, part="history", newest_first=True, limit=1)["history"]
        again = http("read_run", id=w.id, part="history", newest_first=True, limit=1, cursor=last["cursor"], text_from=20_000_000)
        assert inner(again["history"][0]["result"][0]) == 'athe end"'


def test_a_call_reads_only_some_of_many_large_inputs(server):
    w, conversation = Scene(server.client), "word " * 300_000
    w.start()
    for number in range(12):
        w.step(activity(str(number), input=payloads(conversation)))
        w.signal()
    with Agent.over_http(server) as agent:
        first = agent("read_run", id=w.id, part="history", limit=100)
        assert 1 <= sum("input" in it for it in first["history"]) < 12
        history = agent.pages("read_run", "history", id=w.id, part="history", text_bytes=16000)
        assert [it["event_id"] for it in history] == list(range(1, len(history) + 1))
        assert [it["activity_id"] for it in history if "activity_id" in it] == [str(number) for number in range(12)]
        assert len(agent("read_run", id=w.id)["summary"]["pending_activities"]) == 12
