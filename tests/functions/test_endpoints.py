"""Durable endpoints (docs/guides/durable-endpoints.md). The stories of the engine have the rules."""

import json
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pytest
from attached_shop import described, open_app, waits_for
from client import eventually
from shop import PATIENCE

RUN = "01ARZ3NDEKTSV4RRFFQ69G5FAV"


def ask(url, method="GET", body=None, **headers):
    """As the client of an endpoint, which has no credential. Follows no redirect."""
    parts = urlsplit(url)
    connection = HTTPConnection(parts.netloc, timeout=PATIENCE)
    connection.request(method, f"{parts.path}?{parts.query}", body, headers)
    return connection.getresponse()


def events(response):
    """The server-sent events, each as its name and its data."""
    for line in response:
        if line.startswith(b"event: inngest."):
            yield line.decode().strip().removeprefix("event: inngest."), json.loads(next(response).removeprefix(b"data: "))


def test_an_endpoint_without_a_wait_answers_its_own_request(shop):
    app = open_app(shop)
    answer = ask(f"http://{app.address}/plain")
    assert (answer.status, json.load(answer)) == (201, "shipped")
    [listed] = eventually(lambda: shop.api("function-runs", onlyEndpoints="true").get("runs"), PATIENCE)
    run = described(shop, listed["id"], lambda run: run["status"] == "FUNCTION_RUN_STATUS_COMPLETED")
    assert (run["functionId"], [step["name"] for step in run["steps"]]) == ("GET /plain", ["charge", "ship"])
    assert shop.run_of(run["eventIds"][0], "Completed")["run_id"] == run["id"]
    assert app.logged("step") == ["charge", "ship"]


def test_a_redirect_leads_to_the_result_after_a_crash_of_both_sides(guarded):
    app = open_app(guarded)
    requests = [("order=1", "GET", None), ("order=2", "POST", '{"b": 1, "a": "\\u00e9"}'), ("order=3", "POST", "a=1"), ("fails=1", "PATCH", "{}")]
    answers = [ask(f"http://{app.address}/waits?{query}", method, body) for query, method, body in requests]
    assert [answer.status for answer in answers] == [302] * 4
    urls = [answer.headers["location"] for answer in answers]
    for url in urls:
        described(guarded, url.split("/")[-2], waits_for("paid"))
    app.kill()
    guarded.restart()
    app.start()
    guarded.send("paid", amount=5)
    results = [(answer.status, json.load(answer)) for answer in map(ask, urls)]
    assert results == [*[(200, {"order": order, "paid": 5}) for order in "123"], (500, "no stock")]
    assert [ask(urls[0], method).status for method in ("OPTIONS", "PUT")] == [204, 200]
    assert sorted(app.logged("step")) == ["a"] * 4 + ["b"] * 4
    first, second = (url.split("/")[-2] for url in urls[:2])
    assert [ask(url).status for url in (urls[0][:-1], urls[0].replace(first, second), urls[0].replace(first, second, 1))] == [401] * 3


@pytest.mark.parametrize("is_canceled", [False, True])
def test_a_late_reader_gets_the_whole_stream_and_its_end(guarded, is_canceled):
    app = open_app(guarded)
    early = dict(events(ask(f"http://{app.address}/streams", accept="text/event-stream")))
    run_id, url = early["redirect_info"]["runId"], early["redirect_info"]["url"]
    assert early["stream"]["data"] == "early"
    live = ask(url)
    guarded.send("paid")
    assert live.headers["access-control-allow-origin"] == "*"
    assert next(name for name, _ in events(live) if name == "commit")
    described(guarded, run_id, waits_for("shipped"))
    guarded.restart()
    if is_canceled:
        guarded.api(f"function-runs/{run_id}/cancel", {"reason": "too late"})
    else:
        guarded.send("shipped")
    *streamed, (name, end) = events(ask(url))
    assert [data["data"] for name, data in streamed if name == "stream"] == list(range(200))
    expected = (500, "The run was canceled: too late") if is_canceled else (202, "done")
    assert (name, end["response"]["statusCode"], json.loads(end["response"]["body"])) == ("response", *expected)


def test_an_unknown_operation_fails_the_run_and_stops_the_app(shop):
    request = {"domain": "http://127.0.0.1:1", "method": "GET", "path": "/"}
    first = {"run_id": RUN, "event": {"data": request}, "steps": [{"id": "a", "op": "StepRun"}]}
    assert shop.request("POST", "/v1/checkpoint", first).status == 200
    assert "in the request of its client" in shop.api(f"function-runs/{RUN}/why")["explanation"]["summary"]
    refused = shop.request("POST", f"/v1/checkpoint/{RUN}/steps", {"steps": [{"id": "b", "op": "Teleport"}]})
    assert refused.status == 409 and "Teleport" in refused.text
    run = described(shop, RUN)
    assert run["status"] == "FUNCTION_RUN_STATUS_FAILED" and "does not know" in run["outputJson"]
