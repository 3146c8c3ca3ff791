"""ListActivityAttempts of our own service: all attempts of an activity, with their failures."""

import commands as c
import pytest
from client import HOUR, application_failure, eventually
from own_service import own

pytestmark = pytest.mark.ours

RETRY = {"retry_policy": {"initial_interval": {"nanos": 1_000_000}, "backoff_coefficient": 1.0}}


def attempts(w, activity_id="a", **query):
    answer = own("ListActivityAttempts", workflow_id=w.id, activity_id=activity_id, **query)
    assert answer.status == 200, answer.text
    return answer.json


def fail(w, message, **more):
    w.fail_activity(w.poll_activity(), application_failure(message, **more))


def summary(listed):
    return [
        (it["attempt"], it.get("failure", {}).get("message"), "endedTime" in it)
        for it in listed.get("attempts", [])
    ]


def test_attempts_of_a_workflows_activity(w):
    w.begin(c.activity("a", **RETRY), c.activity("b", w.queue + "-other"))
    for message in ["one", "one", "two"]:
        fail(w, message)
    task = w.poll_activity()
    listed = attempts(w)
    assert summary(listed) == [(1, "one", True), (2, None, True), (3, "two", True), (4, None, False)]
    assert [it.get("sameFailure", False) for it in listed["attempts"]] == [False, True, False, False]
    assert summary(attempts(w, "b")) == []
    w.complete_activity(task)
    eventually(lambda: "endedTime" in attempts(w)["attempts"][3] or None)
    # In pages. Each begins with a failure.
    first = attempts(w, pageSize=2)
    assert summary(first) == [(1, "one", True), (2, None, True)]
    second = attempts(w, pageSize=2, nextPageToken=first["nextPageToken"])
    assert summary(second) == [(3, "two", True), (4, None, True)]


def test_attempts_of_a_standalone_activity(w):
    w.call(
        "StartActivityExecution",
        activity_id=w.id,
        activity_type={"name": "A"},
        task_queue={"name": w.queue},
        start_to_close_timeout={"seconds": HOUR},
        request_id="r",
        **RETRY,
    )
    fail(w, "one")
    fail(w, "last", non_retryable=True)
    listed = own("ListActivityAttempts", activity_id=w.id).json
    assert summary(listed) == [(1, "one", True), (2, "last", True)]


def test_an_unknown_workflow(w):
    assert own("ListActivityAttempts", workflow_id=w.id, activity_id="a").status == 404
