"""What Inngest's SDKs for Go and Python rely on, with a scripted app (docs/reference/functions.md#the-go-sdk)."""

import gzip
import json
import re
from urllib.request import urlopen
from uuid import UUID

import pytest
from scripted_site import registration
from shop import PATIENCE

GO = "go:v0.16.0"
SEND_MAX = 16 << 20


def answer(status, value):
    return status, "application/json", json.dumps(value).encode(), ("x-inngest-sdk", GO)


def step(op, id="a", **fields):
    return answer(206, [{"id": id, "op": op, **fields}])


DONE = answer(200, 7)


def script(shop, site, *answers, sdk=GO, **options):
    """Registers a function without retries whose calls get these answers."""
    site.answers = list(answers)
    app = registration(site.url, **options) | {"sdk": sdk}
    app["functions"][0]["steps"]["step"]["retries"] = {"attempts": 0}
    headers = {"authorization": f"Bearer {shop.keys['INNGEST_SIGNING_KEY']}"} if shop.keys else {}
    assert shop.request("POST", "/fn/register", app, headers).status == 200


def calls(site):
    return [json.loads(body) for _, body in site.asked]


def test_a_function_has_one_uuid(shop, site):
    script(shop, site, DONE, DONE)
    assert [shop.result(shop.send("f")) for _ in range(2)] == [7, 7]
    assert len({UUID(call["ctx"]["fn_id"]) for call in calls(site)}) == 1


def test_a_connection_has_a_ulid(shop):
    with urlopen(f"http://{shop.server.http_address}/v0/connect/start", b"", PATIENCE) as reply:
        # Field 1 of the protobuf message, with 26 bytes.
        assert re.match(rb"\x0a\x1a[0-7][0-9A-HJKMNP-TV-Z]{25}", reply.read())


def test_a_wait_with_an_empty_event_uses_its_name(shop, site):
    script(shop, site, step("WaitForEvent", name="paid", opts={"event": "", "timeout": "1h"}), DONE)
    event = shop.send("f")
    shop.why(event, "WAITS_FOR_EVENT")
    shop.send("paid")
    assert shop.result(event) == 7


@pytest.mark.parametrize(("sdk", "status"), [(GO, "Completed"), ("js:v4", "Failed")])
def test_only_an_app_that_has_registered_as_go_may_answer_unsigned(guarded, site, sdk, status):
    script(guarded, site, DONE, sdk=sdk)
    guarded.run_of(guarded.send("f"), status)
    assert site.asked[0][0]["x-inngest-signature"]


def test_an_error_of_the_function_in_the_call_for_a_step_fails_the_run(shop, site):
    error = {"message": "function panicked: oops"}
    script(shop, site, step("StepPlanned"), answer(500, error), DONE)
    assert shop.run_of(shop.send("f"), "Failed")["output"] == error


@pytest.mark.parametrize("code", ["non_retriable_error", "retry_after_error"])
def test_python_can_catch_the_errors_of_a_step_that_it_reports_for_the_function(shop, site, code):
    error = {"code": code, "message": "declined"}
    script(shop, site, step("StepPlanned"), answer(500, error), DONE, sdk="inngest-py:v0.5")
    assert shop.result(shop.send("f")) == 7
    assert calls(site)[-1]["steps"] == {"a": {"error": error}}


def test_go_streams_json_and_gets_errors_with_data(shop, site):
    ends = [(206, [{"id": "a", "op": "StepPlanned"}]), (500, "error calling function: oops"), (200, "7")]
    script(shop, site, *(answer(201, {"status": status, "body": body, "headers": None}) for status, body in ends))
    assert shop.result(shop.send("f")) == "7"
    assert calls(site)[-1]["steps"] == {"a": {"error": {"name": "Error", "message": "oops", "data": None}}}


def test_go_gets_a_large_batch_in_its_call(shop, site):
    script(shop, site, DONE, batchEvents={"maxSize": 8, "timeout": "60s"})
    events = shop.send_all([{"name": "f", "data": {"text": "x" * (1 << 20)}}] * 8)
    assert shop.result(events[0]) == 7
    assert [(len(call["events"]), call["use_api"]) for call in calls(site)] == [(8, False)]


def test_the_headers_of_a_fetch_have_capitals(shop, site):
    script(shop, site, step("Gateway", opts={"url": site.url, "headers": {"x-api-key": "k"}}), DONE, DONE)
    assert shop.result(shop.send("f")) == 7
    assert ("X-Api-Key", "k") in site.asked[1][0].items()


def test_a_reserved_name_is_refused_in_the_words_of_inngest(shop):
    refused = shop.request("POST", "/e/any", {"name": "inngest/foo"})
    assert (refused.status, refused.json["error"]) == (400, "event name is reserved for internal use: inngest/foo")


def test_all_of_a_long_id_counts(shop, site):
    script(shop, site, DONE, DONE)
    one, other = ("é" * 5000 + end for end in "ab")
    first, second, repeat = (shop.send_all({"name": "f", "id": id})[0] for id in (one, other, one))
    assert first == repeat != second
    assert shop.result(first) == shop.result(second) == 7
    assert {call["event"]["id"] for call in calls(site)} == {one, other}


def test_a_send_may_have_16_mib(shop):
    body = json.dumps([{"name": "a", "data": {"text": "x" * 2_090_000}}] * 8).encode().ljust(SEND_MAX)
    assert len(shop.send_all(body)) == 8
    assert shop.request("POST", "/e/any", gzip.compress(body), {"content-encoding": "gzip"}).status == 200
    refused = shop.request("POST", "/e/any", body + b" ")
    assert (refused.status, refused.json["error"]) == (413, f"a request may have {SEND_MAX} bytes")
    assert shop.request("POST", "/fn/register", body[: 5 << 20]).status == 413


def test_only_programs_may_name_the_unspecified_address(shop):
    for headers, status in [({}, 200), ({"user-agent": "Mozilla/5.0"}, 403), ({"origin": "http://0.0.0.0:8288"}, 403)]:
        assert shop.request("GET", "/v1/events", None, {"host": "0.0.0.0:8288", "user-agent": "Go-http-client/1.1", **headers}).status == status
