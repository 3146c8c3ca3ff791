"""What only a real server and a real app can show. The stories of the engine have the rules."""

import hashlib
import hmac
import itertools
import json
import time

import pytest
from client import eventually
from http_api import request
from own_server import free_port
from scripted_site import registration
from shop import PATIENCE, counts_survive


def answer_to_sync(url, *headers):
    body = {"app_id": "other", "url": url, "functions": registration(url)["functions"]}
    return 200, "application/json", json.dumps(body).encode(), ("x-inngest-sync-kind", "in_band"), *headers


@pytest.mark.parametrize("sdk, connects", [("inngest", False), ("inngest3", False), ("inngest", True)])
def test_no_step_is_lost_when_the_server_and_the_app_are_killed(shop, sdk, connects):
    app = shop.open(sdk, connects)

    def restart_app():
        app.kill()
        app.start()

    counts_survive(shop, app, shop.restart, restart_app, shop.restart)


def test_an_event_finds_its_wait_after_a_restart_and_before_the_wait_has_begun(shop):
    app = shop.open()
    early = shop.send("wait", order=1)
    shop.why(early, "WAITS_FOR_EVENT")
    app.kill()
    late = shop.send("wait", order=2)
    assert "shop" in shop.why(late, "APP_UNREACHABLE")
    [problem] = eventually(lambda: [it for it in shop.api("problems").get("problems", []) if it["reason"] == "REASON_APP_UNREACHABLE"] or None, PATIENCE)
    assert problem["since"] and "refused" in problem["errorText"]
    shop.send_all([{"name": "paid", "data": {"order": order}} for order in (1, 2)])
    shop.restart()
    app.start()
    assert [shop.result(early), shop.result(late)] == [{"order": 1}, {"order": 2}]
    eventually(lambda: not shop.api("problems").get("problems"), PATIENCE)


def test_a_limit_holds_for_each_key_and_explains_itself(shop, tmp_path):
    app = shop.open()
    slow = shop.send_all([{"name": "limited", "data": {"tenant": "slow", "ms": 600_000}}] * 2)
    eventually(lambda: app.logged("enter") == ["slow"] * 2, PATIENCE)
    assert "slow" in shop.why(shop.send("limited", tenant="slow", ms=0), "CONCURRENCY_LIMIT")
    assert "Nothing is wrong" in shop.steadfast("why", "--function-run", shop.run_of(slow[0])["run_id"])
    # The first steps wait for each other, so that they overlap on a busy machine too.
    gate = tmp_path / "gate"
    fast = shop.send_all([{"name": "limited", "data": {"tenant": "fast", "ms": 50, "until": str(gate)}}] * 10)
    eventually(lambda: app.logged("enter").count("fast") >= 2, PATIENCE)
    gate.touch()
    for event in fast:
        shop.result(event)
    changes = [{"enter": 1, "leave": -1}[what] for what, tenant in app.lines() if tenant == "fast"]
    assert max(itertools.accumulate(changes)) == 2


def test_runs_are_canceled_by_an_event_by_their_id_and_in_bulk(shop):
    shop.open()
    events = [shop.send("reminder", order=order) for order in range(4)]
    for event in events:
        shop.why(event, "SLEEPS")
    shop.send("paid", order=0)
    assert shop.request("DELETE", f"/v1/runs/{shop.run_of(events[1])['run_id']}").status == 200
    for mistyped in "startedBefore", "started_befor", "If", "condition":
        refusal = shop.request("POST", "/v1/cancellations", {"function_id": "shop-reminder", mistyped: "1h"})
        assert (refusal.status, mistyped in refusal.text) == (400, True)
    bulk = {"app_id": "shop", "function_id": "reminder", "if": "event.data.order == 2"}
    assert shop.request("POST", "/v1/cancellations", bulk).status == 200
    for event in events[:3]:
        shop.run_of(event, "Cancelled")
    shop.why(events[3], "SLEEPS")


def test_a_run_that_no_event_could_cancel_fails_before_its_first_call(shop):
    shop.open()
    run = shop.run_of(shop.send("reminder", order="7" * 70_000), "Failed")
    assert "cancelOn cannot wait for paid: its condition reads more than" in run["output"]["message"]


def test_a_signal_resumes_its_run(shop):
    shop.open()
    event = shop.send("signal", signal="approve-7")
    shop.why(event, "WAITS_FOR_SIGNAL")
    eventually(lambda: shop.request("POST", "/v1/signals", {"signal": "approve-7", "data": {"by": "ann"}}).status == 200)
    assert shop.result(event) == {"signal": "approve-7", "data": {"by": "ann"}}


def test_the_server_fetches_for_a_step(shop, site):
    shop.open()
    site.answers = [(201, "text/plain", b"pong")]
    assert shop.result(shop.send("fetch", url=site.url)) == [201, "yes", "pong"]
    assert [(headers["x-asked"], headers["user-agent"], body) for headers, body in site.asked] == [("yes", "steadfast", b"ping")]


def test_a_step_can_neither_hide_a_request_nor_share_its_connection(shop, site):
    shop.open()
    # With this version, the site keeps its connections open.
    site.RequestHandlerClass.protocol_version = "HTTP/1.1"
    site.answers = [(200, "text/plain", b"")] * 2
    for headers in [{"content-length": "1", "host": "other"}, {"transfer-encoding": "chunked", "expect": "100-continue"}]:
        shop.result(shop.send("fetch", url=site.url, headers=headers))
    framing = lambda headers: [headers[name] for name in ["host", "content-length", "transfer-encoding", "expect"]]
    assert [framing(headers) for headers, _ in site.asked] == [[site.url.split("/")[2], "4", None, None]] * 2
    assert len(site.callers) == 2


def test_a_long_chain_of_events_goes_on_with_pauses(shop):
    shop.open()
    shop.send("loop")

    def paused_runs():
        outcomes = [outcome for event in shop.api("events", name="loop")["events"] for outcome in event.get("outcomes", [])]
        return [outcome for outcome in outcomes if outcome["kind"] == "KIND_STARTED" and "pause" in outcome.get("detail", "")]

    eventually(lambda: len(paused_runs()) >= 3, PATIENCE)


def test_the_page_of_a_proxy_is_no_result(shop, site):
    site.answers = [(200, "text/html", b"<h1>Sign in</h1>"), (502, "text/html", b"<h1>Bad gateway</h1>")] * 5
    assert shop.request("POST", "/fn/register", registration(site.url)).status == 200
    event = shop.send("f")
    eventually(lambda: len(site.asked) >= 2, PATIENCE)
    assert shop.run_of(event)["status"] == "Running"


def test_an_app_with_an_invalid_expression_is_refused_and_changes_nothing(shop):
    reply = shop.request("POST", "/fn/register", registration("http://127.0.0.1:1/", concurrency=[{"limit": 1, "key": "event.data.a +* 1"}]))
    assert reply.status == 400 and "other-f" in reply.text and "column" in reply.text, reply.text
    assert shop.api("functions") == {}


def test_wrong_keys_do_nothing(guarded):
    wrong = {"INNGEST_EVENT_KEY": "wrong", "INNGEST_SIGNING_KEY": "signkey-prod-" + "ab" * 32}
    registered = guarded.start(keys=wrong).register()
    assert registered.status != 200 and "INNGEST_SIGNING_KEY" in registered.text, registered.text
    sent = guarded.request("POST", "/e/wrong", {"name": "double"}, headers={})
    assert sent.status == 401 and "INNGEST_EVENT_KEY" in sent.text, sent.text
    as_event_key = {"authorization": f"Bearer {guarded.keys['INNGEST_EVENT_KEY']}"}
    for method, path in [("GET", "/v1/events"), ("POST", "/fn/register"), ("GET", "/api/v1/namespaces/default/workflows")]:
        for headers in ({}, as_event_key):
            assert guarded.request(method, path, headers=headers).status in (401, 403), (path, headers)
    assert guarded.api("functions") == {} and guarded.api("events") == {}


def test_a_caller_with_roles_in_several_namespaces_must_name_one(guarded):
    day = {"seconds": 86400}
    guarded.server.client("RegisterNamespace", namespace="other", workflow_execution_retention_period=day, metadata=[*guarded.headers.items()])
    key = guarded.steadfast("access", "create-key", "both", "--role", "other:write", "--role", "default:write").strip()
    for headers, status in [({}, 400), ({"x-inngest-env": "a-branch"}, 403)]:
        reply = guarded.request("POST", f"/e/{key}", {"name": "e"}, headers)
        assert reply.status == status and "INNGEST_ENV" in reply.text, reply.text
    assert guarded.request("POST", f"/e/{key}", {"name": "e"}, {"x-inngest-env": "default"}).status == 200
    assert len(guarded.api("events")["events"]) == 1
    guarded.steadfast("access", "revoke", "key:both", "other:write")
    assert guarded.request("POST", f"/e/{key}", {"name": "e"}, {"x-inngest-env": "other"}).status == 403
    assert "SendEvents" in guarded.steadfast("audit", "-n", "other", "--outcome", "refused")
    assert len(guarded.api("events")["events"]) == 1


def test_nobody_can_own_the_key_that_sdks_send_if_they_have_none(guarded):
    key = {"name": "k", "grants": [{"namespace": "default", "role": "ROLE_WRITE"}], "purpose": "KEY_PURPOSE_EVENTS", "secret": "NO_EVENT_KEY_SET"}
    assert "placeholder" in guarded.request("POST", "/api/v1/api-keys", key).text


@pytest.mark.parametrize("query, is_quoted", [("", True), ("?token=secret", False)])
def test_the_page_of_a_proxy_is_not_quoted_if_it_may_repeat_a_secret(shop, site, query, is_quoted):
    site.answers = [(308, "text/html", b"Redirecting")] * 5
    assert shop.request("POST", "/fn/register", registration(site.url + query)).status == 200
    why = f"function-runs/{shop.run_of(shop.send('f'))['run_id']}/why"
    eventually(lambda: "not from the SDK" in str(shop.api(why)), PATIENCE)
    assert ("Redirecting" in str(shop.api(why))) == is_quoted


def test_an_answer_to_a_sync_needs_a_signature(guarded, site):
    for headers in ([], [("x-inngest-signature", f"t={int(time.time())}&s={'ab' * 32}")]):
        # The server asks with its key, and then without one.
        site.answers = [answer_to_sync(site.url, *headers)] * 2
        reply = guarded.request("POST", "/api/v1/namespaces/default/apps", {"url": site.url})
        assert reply.status == 400 and "not signed" in reply.text, reply.text
    guarded.steadfast("access", "revoke-key", "signing")
    site.answers = [answer_to_sync(site.url)]
    assert "not signed" in guarded.request("POST", "/api/v1/namespaces/default/apps", {"url": site.url}).text
    assert guarded.api("functions") == {}


def test_the_server_asks_the_app_of_app_url_until_it_answers(shop, site):
    site.answers = [(502, "text/html", b"<h1>Bad gateway</h1>"), *[answer_to_sync(site.url)] * 20]
    shop.options += ["--app-url", site.url]
    shop.restart()
    assert [function["id"] for function in eventually(lambda: shop.api("functions").get("functions"), PATIENCE)] == ["other-f"]


def test_an_app_keeps_the_keys_that_it_has(guarded):
    guarded.keys = {"INNGEST_EVENT_KEY": "an-event-key-of-another-server", "INNGEST_SIGNING_KEY": "signkey-prod-" + "cd" * 32}
    for purpose, key in zip(("events", "signing"), guarded.keys.values()):
        guarded.steadfast("access", "create-key", f"old-{purpose}", "--role", "default:write", "--for", purpose, "--key-stdin", stdin=f"{key}\n")
    guarded.open()
    assert guarded.result(guarded.send("double", n=2)) == 4


def test_a_rule_starts_a_workflow_and_signals_it(shop):
    rule = {"event": "order/*", "workflowId": "'order-' + string(event.data.order)", "workflowType": "Order", "taskQueue": "q", "signal": "news"}
    shop.api("event-rules/orders", {"rule": rule})
    shop.send_all([{"name": name, "data": {"order": 7}} for name in ("order/placed", "other", "order/paid")])

    def signals():
        events = shop.api("workflows/order-7/history")["history"]["events"]
        return [event for event in events if event["eventType"] == "EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED"]

    eventually(lambda: len(signals()) == 2)


def test_a_sender_hears_that_its_event_lacks_a_part_of_the_workflow_id(shop):
    rule = {"event": "order", "workflowId": "'order-' + event.data.order", "workflowType": "Order", "taskQueue": "q", "signal": "news"}
    shop.api("event-rules/orders", {"rule": rule})
    shop.api("event-rules/careful", {"rule": {**rule, "condition": "event.data.order != null"}})

    def send(data):
        return shop.repeating(lambda: shop.request("POST", "/e/any", {"name": "order", "data": data})).json

    assert "warning" not in send({"order": 7})
    for answer in map(send, [{}, {"order": None}]):
        assert answer["warning"].endswith(": orders")
        [outcome] = eventually(lambda: shop.api(f"events/{answer['ids'][0]}")["event"].get("outcomes"), PATIENCE)
        assert outcome["workflowId"] == "order-null" and "missing or null" in outcome["detail"]


@pytest.mark.parametrize("url", ["http://ann:secret@127.0.0.1:1/api", "http://127.0.0.1:1/api?token=secret"])
@pytest.mark.parametrize("of_app", [{}, {"url": "http://127.0.0.1:1/api"}, {"url": None}])
def test_readers_see_no_credentials_in_the_addresses_of_an_app(shop, url, of_app):
    assert shop.request("POST", "/fn/register", {**registration(url), **of_app}).status == 200
    assert shop.api("functions")["apps"][0].get("url") == of_app.get("url", "http://127.0.0.1:1/api")
    assert "secret" not in str(shop.api("functions")) + shop.request("GET", "/dev").text


@pytest.mark.parametrize("is_revoked", [False, True])
def test_an_answer_does_not_count_if_its_key_is_revoked_during_the_call(guarded, site, is_revoked):
    key = guarded.keys["INNGEST_SIGNING_KEY"].removeprefix("signkey-prod-")

    def answer():
        if is_revoked:
            guarded.steadfast("access", "revoke-key", "signing")
        signature = f"t=1&s={hmac.new(key.encode(), b'7' + b'1', 'sha256').hexdigest()}"
        return 200, "application/json", b"7", ("x-inngest-sdk", "js:v4"), ("x-inngest-signature", signature)

    site.answers = [answer]
    as_app = {"authorization": f"Bearer {hashlib.sha256(bytes.fromhex(key)).hexdigest()}"}
    assert guarded.request("POST", "/fn/register", registration(site.url), as_app).status == 200
    event = guarded.send("f")
    if is_revoked:
        why = f"function-runs/{guarded.run_of(event)['run_id']}/why"
        eventually(lambda: "revoked" in str(guarded.api(why)), PATIENCE)
        assert guarded.run_of(event)["status"] == "Running"
    else:
        assert guarded.result(event) == 7


def test_a_step_cannot_fetch_the_metrics_of_all_namespaces(guarded, site):
    address = f"127.0.0.1:{free_port()}"
    guarded.options += ["--metrics-port", address.split(":")[1]]
    guarded.restart()
    guarded.open()
    site.answers = [(200, "text/plain", b"")]
    guarded.result(guarded.send("fetch", url=site.url))
    # The app's step sends a POST, which that port refuses anyway. So the test repeats its headers in a GET.
    [(of_step, _)] = site.asked
    status = lambda headers: request("GET", "/metrics", None, headers, address=address).status
    assert [status({}), status({"via": "1.1 proxy"}), status({"via": f"{of_step['via']}, 1.1 proxy"})] == [200, 200, 403]


def test_a_request_that_finds_nothing_to_change_has_no_audit_entry(guarded):
    guarded.send("first")
    log = lambda: guarded.steadfast("audit", "--principal", "key:admin")
    before = log()
    assert guarded.request("DELETE", "/v1/cancellations/01ARZ3NDEKTSV4RRFFQ69G5FAV").status == 404
    assert guarded.request("DELETE", "/v1/runs/01ARZ3NDEKTSV4RRFFQ69G5FAV").status == 404
    assert guarded.request("POST", "/v1/signals", {"signal": "nobody-waits", "data": {}}).status == 404
    assert log() == before


@pytest.mark.parametrize("repeats", [0, 1, 300, 1000])
def test_new_events_have_one_audit_entry_however_many_repeats_come_first(guarded, repeats):
    key = guarded.steadfast("access", "create-key", "sender", "--role", "default:write").strip()
    # With the same seed, the first events count as an SDK's retry, and write nothing.
    old, seed = [{"name": "old"}] * repeats, {"x-inngest-event-id-seed": "1893456000000,AAAAAAAAAAAAAA=="}
    assert guarded.request("POST", f"/e/{guarded.keys['INNGEST_EVENT_KEY']}", old, seed).status == 200
    assert guarded.request("POST", f"/e/{key}", old + [{"name": "new"}] * 300, seed).status == 200
    assert guarded.steadfast("audit", "--principal", "key:sender").count("SendEvents") == 1


def test_a_run_that_is_canceled_while_it_waits_for_a_worker_runs_no_step(shop, tmp_path):
    app, release = shop.open(connects=True), tmp_path / "release"
    busy = shop.send_all([{"name": "held", "data": {"until": str(release)}}] * 5)
    eventually(lambda: len(app.logged("held")) == 5, PATIENCE)
    waiting = shop.send("count", run=0, steps=1)
    shop.why(waiting, "FUNCTION_RUNS")
    assert shop.request("DELETE", f"/v1/runs/{shop.run_of(waiting)['run_id']}").status == 200
    release.touch()
    for event in [*busy, shop.send("count", run=1, steps=1)]:
        shop.result(event)
    assert app.logged("count") == [[1, 0]]
