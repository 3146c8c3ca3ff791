"""Pause, resume and reruns, with the real SDK and kill -9 (docs/guides/functions.md#pause-and-resume-a-function)."""

import grpc
import pytest
from client import eventually
from shop import PATIENCE
from test_api import call
from troubled_shop import function, open_troubled, runs

__all__ = ["call"]


def test_no_event_is_lost_in_a_pause_and_all_keep_their_order(shop):
    app = open_troubled(shop)
    shop.api("functions/shop-serial/pause", {"reason": "the CRM is down"})
    events = shop.send_all([{"name": "shop-serial", "data": {"n": n}} for n in range(60)])
    shop.restart()
    assert app.register().status == 200
    assert shop.result(shop.send("shop-plain")) == "done"
    paused = function(shop, "shop-serial")
    assert (paused["isPaused"], paused["pauseReason"], paused["heldBack"]["paused"]) == (True, "the CRM is down", "60")
    assert shop.api(f"events/{events[0]}")["event"]["outcomes"][0]["detail"] == "the function is paused"
    assert (app.logged("serial"), runs(shop, functionId="shop-serial")) == ([], [])

    shop.api("functions/shop-serial/resume", {})
    shop.restart()
    shop.result(shop.send("shop-serial", n=60))
    eventually(lambda: function(shop, "shop-serial").get("completedCount") == "61", PATIENCE)
    # The kill may repeat a step.
    assert list(dict.fromkeys(app.logged("serial"))) == list(range(61))
    assert len(runs(shop, functionId="shop-serial")) == 61


def test_a_pause_needs_a_function_and_may_be_repeated(shop, call):
    open_troubled(shop)
    for rpc, is_paused in [("PauseFunction", True), ("ResumeFunction", False)]:
        with pytest.raises(grpc.RpcError, match="No app has registered this function"):
            call(rpc, function_id="shop-none")
        for _ in range(2):
            call(rpc, function_id="shop-plain")
            assert [it.is_paused for it in call("ListFunctions").functions if it.id == "shop-plain"] == [is_paused]


def test_a_rerun_from_a_step_keeps_the_earlier_results_over_a_kill(shop, tmp_path):
    app, fixed, shipped = open_troubled(shop), tmp_path / "fixed", tmp_path / "shipped"
    failed = shop.run_of(shop.send("shop-order", fixed=str(fixed), shipped=str(shipped)), "Failed")["run_id"]
    [attempt] = shop.api(f"function-runs/{failed}")["run"]["steps"][2]["attempts"]
    assert "the card was declined" in attempt["errorJson"] and attempt["beginTime"] and attempt["endTime"]
    refusal = shop.request("POST", f"/api/v1/namespaces/default/function-runs/{failed}/rerun", {"fromStep": "pay"})
    assert refusal.status == 400 and "reserve" in refusal.text

    fixed.touch()
    asked = {"fromStep": "charge", "requestId": "once"}
    new = shop.api(f"function-runs/{failed}/rerun", asked)["functionRunId"]
    eventually(lambda: app.logged("ship") or None, PATIENCE)
    shop.restart()
    assert shop.api(f"function-runs/{failed}/rerun", asked)["functionRunId"] == new
    shipped.touch()
    eventually(lambda: runs(shop, status="FUNCTION_RUN_STATUS_COMPLETED") or None, PATIENCE)
    run = shop.api(f"function-runs/{new}")["run"]
    assert ([float(run["outputJson"])], run["rerunOf"]) == (app.logged("reserve"), failed)
    assert [(step["name"], step.get("isKept", False)) for step in run["steps"]] == [("reserve", True), ("nap", True), ("charge", False), ("ship", False)]
    assert len(runs(shop)) == 2


def test_a_pause_is_in_the_audit_log(guarded):
    open_troubled(guarded)
    guarded.api("functions/shop-plain/pause", {"reason": "a migration"})
    guarded.api("functions/shop-plain/resume", {})
    entries = guarded.steadfast("audit")
    assert all(words in entries for words in ["PauseFunction", "ResumeFunction", "shop-plain"]), entries
