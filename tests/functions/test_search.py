"""The filters of runs and events (docs/guides/functions.md#find-runs, docs/reference/events.md#searching)."""

from client import eventually
from shop import PATIENCE
from troubled_shop import open_troubled, runs


def test_runs_are_found_by_their_event_their_error_and_their_time(shop):
    open_troubled(shop)
    # Python writes \u00fc. A list has only the beginning of the data.
    events = shop.send_all([{"name": "shop-plain", "id": f"Order-{n}", "data": {"a": "x" * 50 * n, "who": f"Müller {n % 2}"}} for n in range(12)])
    doomed = shop.run_of(shop.send("shop-doomed", order=1008), "Failed")["run_id"]
    eventually(lambda: len(runs(shop, status="FUNCTION_RUN_STATUS_COMPLETED")) == 12, PATIENCE)

    def found(**filters):
        return runs(shop, pageSize=2, **{f"filter.{name}": value for name, value in filters.items()})

    assert sorted(run["eventId"] for run in found(text="MÜLLER 1")) == events[1::2]
    assert found(text="order-1")[0]["eventId"] == events[1]
    assert len(found(text="order-1")) == 3
    [run] = found(error="NO SUCH account")
    assert (run["id"], run["eventName"], run["eventSummary"]) == (doomed, "shop-doomed", '{"order": 1008}')
    assert found(id=doomed.lower()) == found(id=doomed[8:]) == found(text="1008", name="Shop-Doomed") == [run]
    assert run in found(after=run["closeTime"], before=run["closeTime"])
    assert [len(found(after="in the last hour")), len(found(before="1 hour ago"))] == [13, 0]
    progress = shop.api("function-runs", **{"filter.id": "no such id"})["progress"]
    assert (progress["examined"], progress["total"]) == ("13", "13")
    refusal = shop.request("GET", "/api/v1/namespaces/default/function-runs", **{"filter.after": "soonish"})
    assert refusal.status == 400 and "filter.after" in refusal.text


def test_an_event_is_found_by_its_decoded_text_and_at_once_by_its_id(shop):
    [old] = shop.send_all({"name": "paid", "id": "Invoice-7", "data": {"who": "Müller", "mail": "Billing@Example.com"}})
    for text in ["müller", "billing@example.com"]:
        assert [event["id"] for event in shop.api("events", contains=text)["events"]] == [old]
    assert "events" not in shop.api("events", before="1 hour ago")
    shop.send_all([{"name": "noise"}] * 2100)
    for exact in ["invoice-7", old.lower()]:
        assert [event["id"] for event in shop.api("events", idPart=exact)["events"]] == [old]
    first = shop.api("events", idPart="voice-")
    assert ("events" in first, first["progress"]["examined"]) == (False, "2000")
    assert shop.api("events", idPart="voice-", receivedBefore=first["nextBefore"])["events"][0]["ownId"] == "Invoice-7"


def test_unknown_fields_are_kept_and_pointed_out(shop):
    open_troubled(shop)
    answer = shop.request("POST", "/e/any", {"name": "shop-plain", "Data": {"order": "R-48339"}, "payload": 1}).json
    assert answer["warning"].endswith("Data, payload")
    event = shop.api(f"events/{answer['ids'][0]}")["event"]
    assert event["unknownFields"] == ["Data", "payload"] and "R-48339" in event["json"]
    assert shop.result(event["id"]) == "done"


def test_the_answer_names_an_unknown_field_that_is_too_large_to_keep(shop):
    answer = shop.request("POST", "/e/key", {"name": "paid", "scan": "x" * 3_500_000}).json
    assert answer["warning"] == "These unknown fields are dropped, because they are too large: scan"
    assert "scan" not in shop.api(f"events/{answer['ids'][0]}")["event"]["json"]
