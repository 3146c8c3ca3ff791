"""Deferred functions, scores, metadata and spans (docs/guides/defer-and-scores.md). The stories of the engine have the rules."""

import json

import pytest
from attached_shop import described, open_app, waits_for
from client import eventually
from shop import PATIENCE


@pytest.fixture
def app(guarded):
    app = open_app(guarded)
    assert (reply := app.register()).status == 200, reply.text
    return app


def trace_of(shop, run_id):
    return shop.request("POST", "/v0/gql", {"query": f'{{ run(runID: "{run_id}") {{ trace }} }}'}).json["data"]["run"]["trace"]


def test_a_deferred_function_outlasts_a_crash_and_runs_once_however_its_run_ends(guarded, app):
    events = [guarded.send("order", fails=fails) for fails in (False, True)]
    runs = [guarded.run_of(event)["run_id"] for event in events]
    for run_id in runs:
        described(guarded, run_id, waits_for("paid"))
    guarded.restart()
    assert app.logged("receipt") == []
    guarded.send("paid")
    for event, run_id, status in zip(events, runs, ["Completed", "Failed"], strict=True):
        guarded.run_of(event, status)
        receipt, reminder = described(guarded, run_id)["deferred"]
        assert guarded.result(receipt["eventId"]) == [{"order": 7}, run_id]
        assert reminder["isAborted"] and "eventId" not in reminder
    assert len(app.logged("receipt")) == 2


def test_scores_and_metadata_reach_their_run_and_their_step(guarded, app):
    run_id = guarded.run_of(guarded.send("answer"), "Completed")["run_id"]
    described(guarded, run_id, lambda run: len(run["metadata"]) == 4)
    guarded.restart()
    described(guarded, run_id)
    trace = trace_of(guarded, run_id)
    ask = trace["childrenSpans"][0]
    assert [{it["kind"]: it["values"] for it in span["metadata"]} for span in (trace, ask)] == [
        {"userland.default": {"customer": 7}, "inngest.score.helpful": {"value": True}},
        {"userland.llm": {"model": "small"}, "inngest.score." + "length".ljust(128, "-"): {"value": 2}},
    ]
    refused = guarded.request("POST", f"/v1/runs/{run_id}/metadata", {"metadata": [{"kind": "inngest.score", "values": {"s": "high"}}]})
    assert refused.status == 400 and "a number or a boolean" in refused.text


def test_spans_are_nested_in_their_step(guarded, app):
    run_id = guarded.run_of(guarded.send("traced"), "Completed")["run_id"]

    def spans():
        [outer] = trace_of(guarded, run_id)["childrenSpans"][0]["childrenSpans"]
        return outer, *outer["childrenSpans"]

    outer, inner = eventually(spans, PATIENCE, despite=(ValueError,))
    assert [(span["name"], span["status"]) for span in (outer, inner)] == [("transaction", "COMPLETED"), ("select", "FAILED")]
    assert json.loads(inner["userlandSpan"]["spanAttrs"]) == {"rows": 3, "tables": ["a", "b"]}

    def span(span_id, of_run):
        return {"spanId": span_id, "name": "again", "attributes": [{"key": "sdk.run.id", "value": {"stringValue": of_run}}]}

    export = {"resourceSpans": [{"scopeSpans": [{"spans": [span(inner["spanID"], run_id), span("1", "no run"), {"spanId": "2"}]}]}]}
    assert guarded.request("POST", "/v1/traces/userland", export).json["partialSuccess"]["rejectedSpans"] == 2
    assert "again" not in [span["name"] for span in described(guarded, run_id)["spans"]]
