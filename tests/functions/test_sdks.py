"""Each SDK, in each mode (docs/guides/functions.md)."""

import pytest
from client import eventually

SDKS = ["inngest", "inngest3", "python"]


@pytest.mark.parametrize("sdk", SDKS)
@pytest.mark.parametrize("mode, connects", [("shop", False), ("guarded", False), ("guarded", True)])
def test_a_function_with_all_kinds_of_steps(request, sdk, mode, connects):
    shop = request.getfixturevalue(mode)
    app = shop.open(sdk, connects)
    # A signature covers one spelling of the JSON, and these values have several.
    data = {"order": 7, "z": "é\u2028😀<&>", "a": [1.5, 1e21, None]}
    tour, doomed = shop.send("tour", **data), shop.send("doomed")
    assert "payment" in shop.why(tour, "WAITS_FOR_EVENT")
    shop.send("paid", order=8)
    shop.send("paid", order=7, by="card")
    assert shop.result(tour) == {"first": data, "paid": {"order": 7, "by": "card"}, "both": ["left", "right"], "flaky": 1, "doubled": 42}
    assert [app.logged(step) for step in ("first", "left", "right", "flaky")] == [[data], ["left"], ["right"], [0, 1]]
    assert len(shop.request("GET", "/v1/events", name="toured").json["data"]) == 1
    assert shop.run_of(doomed, "Failed")["output"]["message"] == "no such account"
    assert eventually(lambda: app.logged("onFailure") or None) == ["no such account"]


@pytest.mark.parametrize("sdk", SDKS)
def test_the_server_asks_an_app_for_its_functions(guarded, sdk):
    guarded.api("apps", {"url": guarded.start(sdk).url})
    assert guarded.result(guarded.send("double", n=2)) == 4


@pytest.mark.parametrize("sdk", ["inngest", "inngest3"])
def test_an_app_fetches_a_state_that_is_too_large_for_a_call(guarded, sdk):
    guarded.open(sdk)
    assert guarded.result(guarded.send("large")) == 6 << 20


def test_a_subscriber_gets_what_a_function_publishes(guarded):
    guarded.open()
    assert guarded.result(guarded.send("publish")) == ["news", "status", {"shipped": True}]
