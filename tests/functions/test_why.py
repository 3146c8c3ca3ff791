"""Situations in which a function is stuck, or only seems to be. The first sentence of `why` must name the cause, and lists must agree."""

import re

import pytest
from client import eventually
from conftest import OwnShop
from own_server import Server
from shop import PATIENCE
from troubled_shop import function, open_troubled, runs

# The subject is the run of the event with this key, or a function. Then come its condition, and a pattern for its first sentence.
SITUATIONS = [
    ("run sync", "STUCK", r"^The step push has failed 5 times: .*CRM answered 401 for ann@example.com"),
    ("run flaky", "RETRYING", r"^The step load has failed 1 time: .*timeout"),
    ("run body", "STUCK", r"^The function has failed 5 times: .*config is undefined"),
    ("run parallel", "STUCK", r"^The step right has failed 5 times: .*disk full"),
    ("run doomed", "FAILED", r"^It has failed with .*no such account"),
    ("run slow", "RUNNING", r"^Nothing is wrong. The app shop runs"),
    ("run sleeper", "WAITING", r"^Nothing is wrong. The step a day sleeps until"),
    ("run payment", "WAITING", r"^Nothing is wrong. The step paid waits for an event paid"),
    ("run approval", "WAITING", r"^Nothing is wrong. The step approved waits for the signal boss"),
    ("run future", "WAITING", r"^It starts at 2099-.*the time of its event"),
    ("run exclusive", "WAITING", r"^Its flow control holds it back: concurrency: 1, for the key .*acme.*; the run {holder} has the slot"),
    ("run throttled", "WAITING", r"^Its flow control holds it back: throttle"),
    ("run parent", "STUCK", r"^The step ask waits for a run of shop-sync: the step push has failed 5 times: .*CRM answered 401"),
    ("run grandparent", "STUCK", r"^The step ask waits for a run of shop-parent, which waits for a run of shop-sync: .*CRM answered 401"),
    ("run patient", "WAITING", r"^Nothing is wrong. The step ask waits for a run of shop-sleeper"),
    ("run behind-pause", "WAITING", r"^The step ask waits for a run of shop-plain: the function is paused"),
    ("run behind-debounce", "WAITING", r"^The step ask waits for a run of shop-debounced: its flow control holds back 1 event: debounce"),
    ("run down", "STUCK", r"^The server cannot reach the app down"),
    ("run also down", "STUCK", r"^The server cannot reach the app down"),
    ("run worker", "STUCK", r"^The server cannot reach the app worker: no worker that has this function is connected"),
    ("run proxied", "STUCK", r"^The server cannot reach the app proxied: .*502"),
    ("run removed", "WAITING", r"^No app has the function removed-sleeper any more"),
    ("shop-sync", "STUCK", r"^4 runs are stuck: the step push has failed 5 times"),
    ("shop-flaky", "RETRYING", r"^A run is retrying: the step load has failed"),
    ("shop-doomed", "FAILED", r"^The most recent run failed with .*no such account"),
    ("shop-plain", "PAUSED", r"^The function is paused; 1 event waits for it"),
    ("shop-exclusive", "WAITING", r"^Its flow control holds back 1 call: concurrency: 1 per event.data.tenant"),
    ("shop-debounced", "WAITING", r"^Its flow control holds back 1 event: debounce"),
    ("shop-batched", "WAITING", r"^Its flow control holds back 1 event: batch"),
    ("shop-rated", "WAITING", r"^Its latest event has started no run: the rate limit is reached"),
    ("shop-single", "WAITING", r"^Its latest event has started no run: singleton"),
    ("shop-picky", "WAITING", r"^Its latest event has started no run: it did not match event.data.total > 100"),
    ("shop-idle", "WAITING", r"^Nothing is wrong. It waits for an event shop-idle"),
    ("shop-nightly", "WAITING", r"^Nothing is wrong. Its cron starts it next at"),
    ("shop-sleeper", "RUNNING", r"^Nothing is wrong. 2 runs are open"),
    ("down-plain", "STUCK", r"^20 runs are stuck: the server cannot reach the app down"),
    ("removed-sleeper", "WAITING", r"^No app has the function removed-sleeper any more"),
]


def make_situations(shop):
    """Returns the ids of the events."""
    app = open_troubled(shop, paths=("/api/inngest", "/removed", "/proxied"))
    open_troubled(shop, "down").kill()
    open_troubled(shop, "worker", connects=True).kill()
    shop.api("functions/shop-plain/pause", {})
    events = {"holder": shop.send("shop-exclusive", tenant="acme"), "removed": shop.send("removed-sleeper")}
    eventually(lambda: app.logged("export") or None, PATIENCE)
    shop.why(events["removed"], "SLEEPS")
    assert shop.request("DELETE", "/api/v1/namespaces/default/apps/removed").status == 200
    for name in ["throttled", "rated", "rated", "single", "single", "batched"]:
        shop.send(f"shop-{name}")
    plain = "flaky body parallel doomed slow sleeper approval throttled parent grandparent patient behind-pause behind-debounce"
    events |= {name: shop.send(f"shop-{name}") for name in plain.split()}
    events |= {name: shop.send(f"{name}-plain") for name in ["down", "worker", "proxied"]}
    shop.why(events["down"], "APP_UNREACHABLE")
    shop.send("shop-picky", total=7)
    shop.send("shop-sync", mail="bob@example.org")
    return events | {
        "also down": shop.send_all([{"name": "down-plain"}] * 19)[-1],
        "sync": shop.send("shop-sync", mail="ann@example.com"),
        "payment": shop.send("shop-payment", order=1),
        "exclusive": shop.send("shop-exclusive", tenant="acme"),
        "future": shop.send_all({"name": "shop-serial", "ts": 4_080_000_000_000})[0],
    }


@pytest.fixture(scope="module")
def troubled(tmp_path_factory):
    shop = OwnShop(tmp_path_factory.mktemp("troubled"), is_guarded=False)
    shop.options += ["--dynamic-config-value", 'functions.retryInterval="1ms"']
    shop.server.kill()
    shop.server = Server(*shop.options)
    try:
        yield shop, make_situations(shop)
    finally:
        shop.close()


def test_the_first_sentence_names_the_cause_and_all_lists_agree(troubled):
    shop, events = troubled
    holder = shop.run_of(events["holder"])["run_id"]
    for subject, condition, sentence in SITUATIONS:
        event = events.get(subject.removeprefix("run "))
        path = f"function-runs/{shop.run_of(event)['run_id']}" if event else f"functions/{subject}"

        def agrees(event=event, path=path, subject=subject, condition=condition, sentence=sentence):
            why = shop.api(f"{path}/why")["explanation"]
            assert re.search(sentence.format(holder=holder), why["summary"]), (subject, why["summary"])
            assert why["condition"] == f"CONDITION_{condition}", (subject, why["condition"])
            if event:
                [outcome] = shop.api(f"events/{event}")["event"]["outcomes"]
                is_listed = outcome["runId"] in [run["id"] for run in runs(shop, onlyStuck="true")]
                says = [is_listed, outcome.get("isRunStuck", False), shop.api(path)["run"].get("isStuck", False)]
                assert says == [condition == "STUCK"] * 3, subject
            else:
                assert (int((function(shop, subject) or {}).get("stuckCount", 0)) > 0) == (condition == "STUCK"), subject
            return True

        eventually(agrees, PATIENCE)
    overview_has_one_row_for_each_cause(shop)
    a_wait_names_the_event_that_did_not_match(shop, events["payment"])


def overview_has_one_row_for_each_cause(shop):
    def look():
        found = shop.api("problems")
        rows = sorted((it["functionId"], it["reason"].removeprefix("REASON_"), it["count"]) for it in found["problems"] if "functionId" in it)
        assert [row for row in rows if row[0] == "shop-sync"] == [("shop-sync", "FUNCTION_FAILS", "2")] * 2
        assert {("shop-plain", "PAUSED", "1"), ("shop-exclusive", "CONCURRENCY_LIMIT", "1"), ("shop-throttled", "RATE_LIMIT", "1")} <= set(rows)
        assert not [row for row in rows if row[0] in ("shop-parent", "shop-sleeper", "shop-flaky")]
        assert int(found["stuckFunctionCount"]) == len(runs(shop, onlyStuck="true"))
        return found["problems"]

    for problem in eventually(look, PATIENCE):
        if problem.get("functionId") == "shop-sync":
            assert len(runs(shop, functionId="shop-sync", onlyStuck="true", **{"filter.error": problem["error"]})) == 2


def a_wait_names_the_event_that_did_not_match(shop, event):
    path = f"function-runs/{shop.run_of(event)['run_id']}/why"
    assert "no event with this name" in str(shop.api(path))
    shop.send("paid", order=2)
    assert "did not match" in str(shop.api(path))
