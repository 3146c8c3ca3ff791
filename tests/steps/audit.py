"""Compares the history of a run with the ledger, in which each execution of a step has noted its beginning.

The server and the workers share a clock, and a marker has the time at which the server took its commit.
"""

import re
from dataclasses import dataclass

from client import value_of
from history import attributes, event_name, show

# The server refuses a commit that would end a run which has news.
HARMLESS_CAUSES = {"UNHANDLED_COMMAND", "FORCE_CLOSE_COMMAND"}


@dataclass
class Marker:
    name: str
    attempt: int
    state: str
    at: int
    execution: str | None
    event_id: int


def markers(events):
    return [_marker(event) for event in events if event.marker_recorded_event_attributes.marker_name == "steadfast-step"]


def _marker(event):
    recorded, execution = attributes(event), None
    step = value_of(recorded.details["step"].payloads[0])
    if step["state"] == "completed":
        [execution] = value_of(recorded.details["result"].payloads[0])["after"]
    elif step["state"] == "failed":
        found = re.search(r"execution (\S+) has failed", recorded.failure.message)
        assert found, f"{step} has an error that the plan does not throw: {recorded.failure}"
        execution = found[1]
    return Marker(step["name"], step["attempt"], step["state"], event.event_time.ToMilliseconds(), execution, event.event_id)


def audit(events, executions):
    audit_steps(events, executions)
    assert not failed_tasks(events), f"a workflow task has failed: {failed_tasks(events)}"


def failed_tasks(events):
    failed = [attributes(it) for it in events if event_name(it) == "WorkflowTaskFailed"]
    return [it for it in failed if show(it, "cause") not in HARMLESS_CAUSES]


def audit_steps(events, executions):
    outcomes = [it for it in markers(events) if it.execution]
    _each_attempt_has_one_outcome(outcomes, executions)
    for execution in executions:
        _is_no_repetition(execution, outcomes)
        _follows_recorded_outcomes(execution, outcomes)
    keys = {(it["name"], it["idempotencyKey"]) for it in executions}
    assert len(keys) == len(dict(keys)) == len({key for _, key in keys}), f"each step must have one key of its own: {keys}"


def _each_attempt_has_one_outcome(outcomes, executions):
    begun = {(it["name"], it["attempt"], it["execution"]) for it in executions}
    for outcome in outcomes:
        assert (outcome.name, outcome.attempt, outcome.execution) in begun, f"{outcome} is not in the ledger"
        attempts = [it.attempt for it in outcomes if it.name == outcome.name]
        assert attempts == list(range(1, len(attempts) + 1)), f"{outcome.name} has outcomes of the attempts {attempts}"


def _is_no_repetition(execution, outcomes):
    for outcome in outcomes:
        is_settled = outcome.state == "completed" or outcome.attempt >= execution["attempt"]
        if outcome.name == execution["name"] and is_settled:
            assert execution["at"] <= outcome.at, f"{execution} began although the server had {outcome}"


def _follows_recorded_outcomes(execution, outcomes):
    earlier = [it for it in outcomes if it.at <= execution["at"]]
    missing = set(execution["after"]) - {it.execution for it in earlier}
    assert not missing, f"{execution} began before the server had the outcome of {missing}"
    failures = sum(it.name == execution["name"] and it.attempt < execution["attempt"] for it in earlier)
    assert failures == execution["attempt"] - 1, f"{execution} began when the server had {failures} of its failures"
