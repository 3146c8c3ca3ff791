"""Why workflows are not progressing, as scripts get it. `tests/sdk` has the situations with real workers."""

import commands as c
import pytest
from client import application_failure, eventually, seconds
from own_service import own

pytestmark = pytest.mark.ours


def unstalled(ask):
    """Other tests can stall the shared store, and then each explanation says only that."""

    def look():
        answer = ask()
        assert "REASON_SERVER_REFUSES_WRITES" not in answer.text, answer.text
        return [answer]

    [answer] = eventually(look)
    assert answer.status == 200, answer.text
    return answer.json


def why(w):
    return unstalled(lambda: own("ExplainExecution", workflow_id=w.id))["explanation"]


def summary(w):
    named = [{"workflowId": w.id}, {"workflowId": "there is none"}]
    first, missing = unstalled(lambda: own("SummarizeWorkflows", {"executions": named}))["summaries"]
    assert missing == {}
    return first


def problems(w):
    found = own("ListProblems").json.get("problems", [])
    return [it for it in found if w.queue in (it.get("taskQueue"), it.get("activityType"))]


def test_a_workflow_without_a_worker(w):
    w.start()
    explained = why(w)
    assert explained["condition"] == "CONDITION_STUCK"
    assert explained["summary"].startswith(f"No worker polls {w.queue}")
    assert explained["nextSteps"]
    assert summary(w)["reason"] == explained["reason"] == "REASON_NEVER_A_WORKER"


def test_an_activity_that_keeps_failing(w):
    w.start()
    # Problems are grouped by the type of the activity, so this test has its own.
    retries = {"initial_interval": seconds(0.01), "backoff_coefficient": 1.0}
    w.complete(w.poll(), c.activity(queue=w.queue, type_=w.queue, retry_policy=retries))
    for _ in range(5):
        w.fail_activity(w.poll_activity(), application_failure("out of paper"))
    explained = why(w)
    assert explained["reason"] == "REASON_ACTIVITY_FAILS"
    assert "keeps failing with out of paper" in explained["summary"]
    assert summary(w)["step"] == w.queue
    (problem,) = eventually(lambda: problems(w) or None)
    assert problem["example"]["workflowId"] == w.id
    listed = w.call("ListWorkflowExecutions", query=problem["query"]).executions
    assert [it.execution.workflow_id for it in listed] == [w.id]


def test_what_cannot_be_explained(w):
    assert own("ExplainExecution", workflow_id="there is none").status == 404
    too_many = [{"workflowId": w.id}] * 201
    assert own("SummarizeWorkflows", {"executions": too_many}).status == 400


def test_a_report_that_was_too_large_gets_its_limit_and_a_remedy(w):
    w.start()
    w.fail_task(w.poll(), "GRPC_MESSAGE_TOO_LARGE", failure={"message": "too large"})
    explained = why(w)
    assert "16 MiB" in str(explained)
    assert "limit.blobSize.error" in str(explained["nextSteps"])
