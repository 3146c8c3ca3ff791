"""Apps behind hosts that redirect and compress, and senders of events that are no SDK."""

import gzip
import json

import pytest
from client import eventually
from scripted_site import registration
from shop import PATIENCE

OF_SDK = ("x-inngest-sdk", "js:v4")
RESULT = (200, "application/json", b"7", OF_SDK)


def redirect(status, location):
    return status, "text/plain", b"", ("location", location)


def call(shop, site, *answers):
    """Starts a run without retries whose call gets these answers, and returns its event."""
    site.answers = list(answers)
    app = registration(f"{site.url}api?fnId=f&stepId=step")
    app["functions"][0]["steps"]["step"]["retries"] = {"attempts": 0}
    assert shop.request("POST", "/fn/register", app).status == 200
    return shop.send("f")


def test_a_call_follows_redirects_on_its_host(shop, site):
    event = call(shop, site, redirect(308, "/api/"), redirect(301, "/api"), redirect(303, "?call=1"), RESULT)
    assert shop.result(event) == 7
    query = "fnId=f&stepId=step"
    assert site.lines == [f"POST /api?{query}", f"POST /api/?{query}", f"POST /api?{query}", f"GET /api?call=1&{query}"]
    assert len({body for _, body in site.asked}) == 1
    assert {(headers["user-agent"], headers["accept-encoding"]) for headers, _ in site.asked} == {("steadfast", "identity")}


def test_a_redirect_that_runs_nothing_fails_with_its_target(shop, site):
    introspection = json.dumps({"function_count": 1, "has_signing_key": False}).encode()
    for answers, words in [
        ([redirect(302, f"http://localhost:{site.server_port}/login?secret")], "/login, which is on another host"),
        ([redirect(301, "/new"), (200, "application/json", introspection, OF_SDK)], "/new has made it a GET"),
        ([redirect(307, "/api")] * 61, "more than 60 times"),
    ]:
        assert words in shop.run_of(call(shop, site, *answers), "Failed")["output"]["message"]


def test_an_answer_may_be_compressed(shop, site):
    assert shop.result(call(shop, site, (200, "application/json", gzip.compress(b"7"), OF_SDK, ("content-encoding", "gzip")))) == 7


def test_a_fetch_follows_redirects_and_unpacks_its_answer(shop, site):
    site.answers = [redirect(307, "/moved"), redirect(303, "/done"), (200, "text/plain", gzip.compress(b"pong"), ("content-encoding", "gzip"))]
    shop.open()
    assert shop.result(shop.send("fetch", url=site.url)) == [200, "yes", "pong"]
    assert site.lines == ["POST /", "POST /moved", "GET /done"]
    assert [body for _, body in site.asked] == [b"ping", b"ping", b""]


def test_events_may_be_compressed_up_to_the_limit_of_a_request(shop):
    for body, encoding, status in [
        (gzip.compress(b'{"name": "a"}'), "gzip", 200),
        (gzip.compress(b'{"name": "a"}')[:-9], "gzip", 400),
        (gzip.compress(b" " * (17 << 20)), "gzip", 413),
        (b"\x0b", "br", 415),
    ]:
        assert shop.request("POST", "/e/any", body, {"content-encoding": encoding}).status == status


@pytest.mark.parametrize(("server", "origin"), [("guarded", "https://shop.example"), ("shop", "http://localhost:3000")])
def test_a_page_sends_events(request, server, origin):
    shop = request.getfixturevalue(server)
    path = f"/e/{shop.keys['INNGEST_EVENT_KEY'] if shop.keys else 'any'}"
    asked = shop.request("OPTIONS", path, None, {"origin": origin, "access-control-request-headers": "content-type"})
    assert (asked.status, asked.headers["access-control-allow-headers"]) == (204, "content-type")
    sent = shop.request("POST", path, {"name": "a"}, {"origin": origin})
    assert (sent.status, sent.headers["access-control-allow-origin"], asked.headers["access-control-allow-origin"]) == (200, "*", "*")


@pytest.mark.parametrize(("server", "status"), [("guarded", 401), ("shop", 403)])
def test_a_foreign_page_sends_nothing_without_a_key(request, server, status):
    shop = request.getfixturevalue(server)
    assert shop.request("POST", "/e/any", {"name": "a"}, {"origin": "https://shop.example"}).status == status
    assert shop.request("POST", "/v1/signals", {"signal": "a"}, {"origin": "https://shop.example", **shop.headers}).status == 403


def test_the_rest_api_takes_the_signing_key_itself(guarded):
    key = guarded.keys["INNGEST_SIGNING_KEY"]
    for presented, status in [(key, 200), (key.removeprefix("signkey-prod-"), 200), (key[:-2], 401)]:
        assert guarded.request("GET", "/v1/events", None, {"authorization": f"Bearer {presented}"}).status == status


def test_a_rule_starts_one_workflow_for_an_id_and_signals_for_each_of_its_events(shop):
    start = {"event": "order", "workflowType": "Order", "taskQueue": "q"}
    shop.api("event-rules/start", {"rule": start})
    shop.api("event-rules/tell", {"rule": {**start, "workflowId": "'one'", "signal": "news"}})
    _, second = shop.send_all([{"name": "order", "id": "7", "data": {"status": status}} for status in ("open", "paid")])

    def kinds():
        return {outcome["rule"]: outcome["kind"] for outcome in shop.api(f"events/{second}")["event"].get("outcomes", [])}

    eventually(lambda: kinds() == {"start": "KIND_SKIPPED", "tell": "KIND_SENT_TO_WORKFLOW"}, PATIENCE)
