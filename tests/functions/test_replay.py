"""A replay runs each piece of failed work once (docs/reference/bulk-actions.md#replay)."""

import json
import uuid

import pytest
from client import eventually
from shop import PATIENCE
from test_bulk_actions import ended, preview, runs, start
from troubled_shop import open_troubled

ALL = {"verb": "VERB_REPLAY"}
CHARGES = {**ALL, "functionId": "bank-charge"}


@pytest.fixture
def fixed(shop, tmp_path):
    """The charges fail until this file exists."""
    open_troubled(shop, "bank")
    return tmp_path / "fixed"


def replay(shop, action):
    """Returns how many runs it has taken, and how many it has left out."""
    shown, job_id = preview(shop, action), uuid.uuid4().hex
    count = int(shown.get("count", 0))
    start(shop, action, shown["snapshot"], job_id)
    assert ended(shop, job_id) == (count, 0, 0)
    return count, int(shown.get("leftOutCount", 0))


def wait_for_work(shop, run, state):
    """A rerun reports its end to the bus in a later commit. Until then, the work of the original run is open."""
    path = f"function-runs/{run['id']}"
    eventually(lambda: shop.api(path, includesWorkState="true")["workState"] == f"WORK_STATE_{state}", PATIENCE)


def test_only_the_latest_failure_is_replayed_unless_that_is_forced(shop, fixed):
    shop.send("bank-charge", fixed=str(fixed))
    [first] = runs(shop, "bank-charge", "FAILED", 1)
    assert replay(shop, CHARGES) == (1, 0)
    runs(shop, "bank-charge", "FAILED", 2)
    fixed.touch()
    assert replay(shop, CHARGES) == (1, 1)
    assert replay(shop, CHARGES) == (0, 2)
    assert replay(shop, {**ALL, "ids": [first["id"]]}) == (0, 1)
    runs(shop, "bank-charge", "COMPLETED", 1)
    assert replay(shop, {**CHARGES, "force": True}) == (2, 0)
    runs(shop, "bank-charge", "COMPLETED", 3)


def test_why_advises_no_rerun_of_work_that_has_run_again(shop, fixed):
    shop.send("bank-charge", fixed=str(fixed))
    [first] = runs(shop, "bank-charge", "FAILED", 1)
    paths = [f"function-runs/{first['id']}/why", "functions/bank-charge/why"]
    assert all("RERUN_FUNCTION" in str(shop.api(path)) for path in paths)
    fixed.touch()
    replay(shop, CHARGES)
    [second] = runs(shop, "bank-charge", "COMPLETED", 1)
    assert not any("RERUN_FUNCTION" in str(shop.api(path)) for path in paths)
    assert second["id"] in str(shop.api(paths[0]))


def test_two_people_who_have_seen_the_same_preview_start_one_run(shop, fixed):
    shop.send("bank-charge", fixed=str(fixed))
    runs(shop, "bank-charge", "FAILED", 1)
    snapshot = preview(shop, CHARGES)["snapshot"]
    # A replay that has failed again before the second one begins would leave the work undone, so the second would rightly repeat it.
    fixed.touch()
    for job_id in "ab":
        start(shop, CHARGES, snapshot, job_id)
    assert sorted(ended(shop, job_id) for job_id in "ab") == [(0, 0, 1), (1, 0, 0)]


def test_an_invoked_run_is_left_to_the_replay_of_its_parent(shop, fixed):
    shop.send("bank-checkout", fixed=str(fixed))
    runs(shop, "", "FAILED", 2)
    assert replay(shop, CHARGES) == (1, 0)
    runs(shop, "", "FAILED", 3)
    fixed.touch()
    assert replay(shop, ALL) == (1, 2)
    runs(shop, "bank-checkout", "COMPLETED", 1)
    assert replay(shop, CHARGES) == (0, 2)
    runs(shop, "bank-charge", "COMPLETED", 1)


def test_failures_need_no_attention_after_their_replay(shop, fixed):
    def failing():
        return {problem.get("functionId") for problem in shop.api("problems").get("problems", [])}

    shop.send("bank-checkout", fixed=str(fixed))
    eventually(lambda: failing() == {"bank-checkout", "bank-charge"}, PATIENCE)
    fixed.touch()
    replay(shop, ALL)
    eventually(lambda: not failing(), PATIENCE)


def test_an_invoked_run_is_replayed_if_its_parent_has_caught_the_error(shop, fixed):
    assert shop.result(shop.send("bank-lenient", fixed=str(fixed))) == "later"
    runs(shop, "", "FAILED", 1)
    fixed.touch()
    assert replay(shop, ALL) == (1, 0)
    runs(shop, "bank-charge", "COMPLETED", 1)


def test_the_replay_of_a_parent_takes_the_result_of_an_invoked_run_that_was_replayed(shop, fixed):
    shop.send("bank-checkout", fixed=str(fixed))
    runs(shop, "", "FAILED", 2)
    [charge] = runs(shop, "bank-charge", "FAILED", 1)
    fixed.touch()
    assert replay(shop, CHARGES) == (1, 0)
    runs(shop, "bank-charge", "COMPLETED", 1)
    wait_for_work(shop, charge, "DONE")
    assert replay(shop, ALL) == (1, 1)
    [checkout] = runs(shop, "bank-checkout", "COMPLETED", 1)
    assert json.loads(shop.api(f"function-runs/{checkout['id']}")["run"]["outputJson"]) == ["packed", "paid"]
    runs(shop, "bank-charge", "COMPLETED", 1)


def test_an_invocation_that_has_timed_out_in_a_pause_is_not_made_again(shop, fixed):
    fixed.touch()
    shop.api("functions/bank-charge/pause", {})
    shop.send("bank-hasty", fixed=str(fixed))
    runs(shop, "bank-hasty", "FAILED", 1)
    start(shop, ALL)
    assert ended(shop) == (0, 1, 0)
    shop.api("functions/bank-charge/resume", {})
    runs(shop, "bank-charge", "COMPLETED", 1)
    assert replay(shop, ALL) == (1, 0)
    runs(shop, "bank-hasty", "COMPLETED", 1)
    runs(shop, "bank-charge", "COMPLETED", 1)


def test_a_replay_is_refused_if_it_would_repeat_a_replayed_run_further_down(shop, fixed):
    shop.send("bank-basket", fixed=str(fixed))
    runs(shop, "", "FAILED", 3)
    fixed.touch()
    replay(shop, CHARGES)
    runs(shop, "", "COMPLETED", 1)
    start(shop, ALL)
    assert ended(shop) == (0, 1, 0)
    replay(shop, {**ALL, "functionId": "bank-checkout"})
    runs(shop, "bank-checkout", "COMPLETED", 1)
    replay(shop, ALL)
    runs(shop, "bank-basket", "COMPLETED", 1)
    runs(shop, "bank-charge", "COMPLETED", 1)


def test_the_advice_for_a_failed_step_repeats_only_that_step_however_often_it_is_followed(shop, tmp_path):
    app = open_troubled(shop, "bank")
    shop.send("bank-order", fixed=str(tmp_path / "fixed"), shipped=str(tmp_path))
    [run] = runs(shop, "bank-order", "FAILED", 1)
    advice = json.loads(shop.steadfast("why", run["id"], "-o", "json"))["nextSteps"][0]["command"]
    (tmp_path / "fixed").touch()
    for _ in range(2):
        shop.steadfast(*advice.split()[1:])
    runs(shop, "bank-order", "COMPLETED", 1)
    assert [len(app.logged(step)) for step in ["reserve", "charge", "ship"]] == [1, 2, 1]
    eventually(lambda: json.loads(shop.steadfast("function", "show", run["id"], "-o", "json"))["work"] == "done")


CONTINUE = {**ALL, "fromFailedStep": True}


def test_an_invoked_run_with_results_is_continued_before_its_parent(shop, fixed):
    shop.send("bank-basket", fixed=str(fixed))
    runs(shop, "", "FAILED", 3)
    [basket], [checkout] = (runs(shop, f"bank-{name}", "FAILED", 1) for name in ["basket", "checkout"])
    steps = shop.api(f"function-runs/{basket['id']}/why")["explanation"]["nextSteps"]
    assert [step["action"]["name"] for step in steps] == [checkout["id"], basket["id"]]
    fixed.touch()
    for name in ["checkout", "basket"]:
        assert replay(shop, CONTINUE) == (1, 2)
        [run] = runs(shop, f"bank-{name}", "COMPLETED", 1)
        assert shop.api(f"function-runs/{run['id']}")["run"]["steps"][0]["isKept"]
    runs(shop, "", "COMPLETED", 3)


def test_a_run_whose_failure_has_triggered_a_function_is_not_continued(shop, fixed):
    shop.send("bank-watched", fixed=str(fixed))
    runs(shop, "bank-unpack", "COMPLETED", 1)
    [left_out] = preview(shop, {**CONTINUE, "functionId": "bank-watched"})["leftOutSample"]
    assert left_out["error"].endswith("may have undone earlier steps: bank-unpack.")


def test_a_canceled_replay_does_not_make_a_handled_failure_the_failed_step(shop, fixed):
    shop.send("bank-gift", fixed=str(fixed))
    [first] = runs(shop, "bank-gift", "FAILED", 1)
    slow = fixed.with_suffix(".slow")
    slow.touch()
    assert replay(shop, CONTINUE) == (1, 0)
    runs(shop, "bank-gift", "RUNNING", 1)
    replay(shop, {"verb": "VERB_CANCEL", "functionId": "bank-gift"})
    runs(shop, "bank-gift", "CANCELED", 1)
    wait_for_work(shop, first, "UNDONE")
    fixed.touch()
    slow.unlink()
    assert replay(shop, CONTINUE) == (1, 0)
    runs(shop, "bank-gift", "COMPLETED", 1)
    assert len(shop.apps[-1].logged("pay")) == 1
