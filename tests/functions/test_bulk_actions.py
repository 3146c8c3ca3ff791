"""Actions on many jobs or function runs (docs/guides/bulk-actions.md)."""

import json
import signal
import threading
import time
import uuid
from collections import Counter

import pytest
from client import eventually
from conftest import OwnShop
from own_service import own
from scripted_site import registration
from shop import PATIENCE, Shop

RETRY = {"verb": "VERB_RETRY", "jobQueue": "mail"}
REPLAY = {"verb": "VERB_REPLAY", "functionId": "shop-doomed"}
CANCEL = {"verb": "VERB_CANCEL", "functionId": "shop-reminder"}
HOUR_MS = 3_600_000


def rpc(shop, name, body=None, headers=None, **fields):
    return shop.repeating(lambda: own(name, body, headers=headers or shop.headers, address=shop.server.http_address, **fields))


def answer(reply):
    assert reply.status == 200, reply.text
    return reply.json


def preview(shop, action):
    page = {}
    while (page := answer(rpc(shop, "PreviewBulkAction", {"action": action, "nextPageToken": page.get("nextPageToken", "")}))).get("nextPageToken"):
        pass
    return page


def start(shop, action, snapshot="", job_id="it", **more):
    answer(rpc(shop, "StartBulkAction", {"action": action, "snapshot": snapshot, **more}, job_id=job_id))


def done(shop, job_id="it"):
    return int(shop.api(f"batch-operations/{job_id}").get("completeOperationCount", 0))


def ended(shop, job_id="it", state="COMPLETED"):
    """Waits for the end. Returns how many targets are done, have failed, and were skipped."""
    eventually(lambda: shop.api(f"batch-operations/{job_id}")["state"] == f"BATCH_OPERATION_STATE_{state}", PATIENCE, despite=(OSError,))
    batch, bulk = shop.api(f"batch-operations/{job_id}"), answer(rpc(shop, "DescribeBulkAction", job_id=job_id))
    return done(shop, job_id), int(batch.get("failureOperationCount", 0)), int(bulk.get("skippedCount", 0))


def jobs(shop, operation, queue="mail", **arguments):
    headers = {**shop.headers, "idempotency-key": uuid.uuid4().hex}
    return answer(shop.repeating(lambda: shop.request("POST", f"/jobs/v1/default/{queue}/{operation}", arguments, headers)))


def add_failed(shop, count, error="timeout", hours_ago=0, queue="mail"):
    history = {"state": "failed", "error": error, "attemptsMade": 1, "finishedAt": int(time.time() * 1000) - hours_ago * HOUR_MS}
    sizes = [min(500, count - first) for first in range(0, count, 500)]
    return [id for size in sizes for id in jobs(shop, "addMany", queue, jobs=[{"name": "send", "history": history}] * size)["ids"]]


def fail_next(shop, error="timeout"):
    [job] = jobs(shop, "take", token="t")["jobs"]
    jobs(shop, "fail", id=job["id"], token="t", error=error)
    return job["id"]


def counts(shop, queue="mail"):
    return {state: count for state, count in jobs(shop, "describe", queue)["counts"].items() if count}


def runs(shop, function, status, count):
    """Waits until the function has so many runs with a status."""

    def look():
        found = shop.api("function-runs", functionId=function, status=f"FUNCTION_RUN_STATUS_{status}").get("runs", [])
        assert len(found) == count
        return {"runs": found}

    return eventually(look, PATIENCE)["runs"]


@pytest.fixture
def slow(tmp_path):
    """An action makes ten calls a second."""
    shop = OwnShop(tmp_path, is_guarded=False)
    shop.options += ["--dynamic-config-value", "worker.batcherRPS=10"]
    shop.restart()
    yield shop
    shop.close()


@pytest.mark.parametrize("count", [5, 450])
def test_a_retry_applies_to_what_the_preview_has_shown(shop, count):
    add_failed(shop, 2, hours_ago=30)
    add_failed(shop, 3, error="no such mailbox")
    failed_again, removed, *rest = add_failed(shop, count, error="Timeout after 30 s")
    action = {**RETRY, "filter": {"error": "timeout", "after": "in the last hour"}}
    shown = preview(shop, action)
    assert (int(shown["count"]), len(shown["sample"]), shown["sample"][0]["id"]) == (count, min(count, 10), rest[-1])

    jobs(shop, "retry", id=failed_again)
    fail_next(shop)
    jobs(shop, "remove", id=removed)
    add_failed(shop, 4)
    start(shop, action, shown["snapshot"])
    assert ended(shop) == (count - 2, 0, 2)
    assert [job["id"] for job in jobs(shop, "list", state="waiting", limit=1000)["jobs"]] == rest

    fail_next(shop)
    start(shop, action, shown["snapshot"])
    start(shop, action, shown["snapshot"], job_id="second")
    assert ended(shop, "second") == (0, 0, count)
    assert rpc(shop, "StartBulkAction", {"action": RETRY}, job_id="it").status == 409


def test_a_removal_leaves_a_job_that_got_its_text_after_the_preview(shop):
    late, *_ = jobs(shop, "addMany", jobs=[{"data": "ham"}] + [{"data": "spam"}] * 101)["ids"]
    action = {"verb": "VERB_REMOVE", "jobQueue": "mail", "jobStates": ["JOB_STATE_WAITING"], "filter": {"text": "spam"}}
    snapshot = preview(shop, action)["snapshot"]
    jobs(shop, "changeData", id=late, data="no spam")
    start(shop, action, snapshot)
    assert ended(shop) == (101, 0, 0)
    assert [job["id"] for job in jobs(shop, "list", state="waiting")["jobs"]] == [late]
    assert preview(shop, action)["count"] == "1"


def test_a_removal_leaves_the_jobs_that_workers_have_taken(shop):
    jobs(shop, "addMany", jobs=[{"name": "send"}] * 300 + [{"name": "send", "priority": 3}] * 2 + [{"name": "send", "delayMs": HOUR_MS}] * 3)
    drain = {"verb": "VERB_REMOVE", "jobQueue": "mail", "jobStates": ["JOB_STATE_WAITING", "JOB_STATE_PRIORITIZED"]}
    shown = preview(shop, drain)
    first, _ = jobs(shop, "take", token="t", count=2, lockMs=HOUR_MS)["jobs"]
    jobs(shop, "complete", id=first["id"], token="t")
    jobs(shop, "add", name="late")
    start(shop, drain, shown["snapshot"])
    assert ended(shop) == (300, 0, 2)
    assert counts(shop) == {"waiting": 1, "active": 1, "completed": 1, "delayed": 3}
    start(shop, {"verb": "VERB_PROMOTE", "jobQueue": "mail", "ids": ["303", "305"]}, job_id="promote")
    assert (ended(shop, "promote"), counts(shop)["delayed"]) == ((2, 0, 0), 1)
    jobs(shop, "upsertScheduler", id="yearly", pattern="0 0 1 1 *", job={"name": "report"})
    assert [job["id"] for job in preview(shop, {**drain, "jobStates": ["JOB_STATE_DELAYED"]})["sample"]] == ["304"]


def test_an_action_that_cannot_apply_is_refused(shop):
    shop.open()
    add_failed(shop, 1)
    shop.run_of(shop.send("doomed"), "Failed")
    for action, words in [
        ({**RETRY, "verb": "VERB_PROMOTE", "jobStates": ["JOB_STATE_FAILED"]}, "cannot promote failed jobs"),
        ({**RETRY, "verb": "VERB_PROMOTE", "ids": ["1"]}, "is failed, not delayed"),
        ({**RETRY, "ids": ["1", "7"]}, 'no job "7"'),
        ({**RETRY, "jobQueue": "mial"}, "no job queue"),
        ({**RETRY, "filter": {"after": "soon"}}, "filter.after"),
        ({**REPLAY, "functionId": "shop-domed"}, "no function"),
        ({**REPLAY, "fromStep": "chrage"}, "their steps are: charge"),
        ({**CANCEL, "ids": ["none"]}, "does not exist"),
    ]:
        for reply in [rpc(shop, "PreviewBulkAction", {"action": action}), rpc(shop, "StartBulkAction", {"action": action}, job_id="it")]:
            assert reply.status in (400, 404) and words in reply.json["message"], reply.text
    other = rpc(shop, "StartBulkAction", {"action": RETRY, "snapshot": preview(shop, REPLAY)["snapshot"]}, job_id="it")
    assert other.status == 400 and "not from a preview of this action" in other.text
    assert not shop.api("batch-operations").get("operationInfo")


def test_each_job_is_retried_once_when_the_server_is_killed(slow):
    add_failed(slow, 3000)
    start(slow, RETRY)
    for _ in range(2):
        before = done(slow)
        eventually(lambda before=before: done(slow) > before, PATIENCE, every=0.01)
        fail_next(slow)
        slow.restart()
    assert ended(slow) == (3000, 0, 0)
    assert counts(slow) == {"waiting": 2998, "failed": 2}


def test_a_stop_keeps_true_counts_and_workflows_keep_their_slot(slow):
    add_failed(slow, 2000)
    answer(slow.request("POST", "/api/v1/quotas", {"namespace": "default", "quota": {"requestsPerSecond": 40}}))
    start(slow, RETRY, reason="the mail server is back")
    eventually(lambda: done(slow) > 0, PATIENCE)
    batch = {"reason": "r", "visibilityQuery": "WorkflowId = 'none'", "cancellationOperation": {}}
    slow.api("batch-operations/of-workflows", batch)
    slow.api("batch-operations/it/stop", {"reason": "it is down again"})
    answer(slow.request("POST", "/api/v1/quotas", {"namespace": "default", "quota": {}}))
    retried, _, _ = ended(slow, state="FAILED")
    assert counts(slow) == {"waiting": retried, "failed": 2000 - retried}
    described = slow.server.client("DescribeBatchOperation", namespace="default", job_id="it")
    assert (described.query, described.total_operation_count) == ('retry the failed jobs of the queue "mail"', 2000)
    assert len(slow.server.client("ListBatchOperations", namespace="default").operation_info) == 2


def test_each_run_is_replayed_and_canceled_once_when_the_server_is_killed(slow):
    app = slow.open()
    slow.send_all([{"name": "count", "data": {"run": run, "steps": 2}} for run in range(12)] + [{"name": "reminder", "data": {}}] * 12)
    runs(slow, "shop-count", "COMPLETED", 12)
    runs(slow, "shop-reminder", "RUNNING", 12)
    replay = {"verb": "VERB_REPLAY", "functionId": "shop-count", "runStatus": "FUNCTION_RUN_STATUS_COMPLETED", "fromStep": "step-1"}
    snapshots = [preview(slow, action)["snapshot"] for action in (replay, CANCEL)]
    late = slow.send("reminder")
    slow.run_of(late)
    start(slow, replay, snapshots[0], job_id="replay")
    start(slow, CANCEL, snapshots[1], job_id="cancel")
    eventually(lambda: len(app.logged("count")) > 25, PATIENCE, every=0.01)
    slow.restart()
    assert ended(slow, "replay") == ended(slow, "cancel") == (12, 0, 0)
    runs(slow, "shop-count", "COMPLETED", 24)
    runs(slow, "shop-count", "RUNNING", 0)
    assert Counter(step for _, step in app.logged("count"))[0] == 12
    assert [run["id"] for run in runs(slow, "shop-reminder", "RUNNING", 1)] == [slow.run_of(late)["run_id"]]


def test_a_cancellation_leaves_the_runs_that_got_its_error_after_the_preview(shop, site):
    """A snapshot knows only the newest 100 runs by their ids, and the late run is older than all of them."""
    may_fail, headers = threading.Event(), [("x-inngest-sdk", "js"), ("retry-after", "3600")]
    step = {"id": "a", "op": "StepError", "displayName": "book", "error": {"name": "Error", "message": "ledger is down"}}
    failure = (206, "application/json", json.dumps([step]).encode(), *headers)
    site.answers = [lambda: may_fail.wait(PATIENCE) and failure] + [failure] * 101
    answer(shop.request("POST", "/fn/register", registration(site.url)))
    late = shop.send("f")
    eventually(lambda: len(site.answers) == 101, PATIENCE)
    shop.send_all([{"name": "f", "data": {}}] * 101)
    cancel = {"verb": "VERB_CANCEL", "functionId": "other-f", "filter": {"error": "ledger"}}
    eventually(lambda: preview(shop, cancel).get("count") == "101", PATIENCE, every=0.2)
    snapshot = preview(shop, cancel)["snapshot"]
    may_fail.set()
    eventually(lambda: preview(shop, cancel)["count"] == "102", PATIENCE, every=0.2)
    # It leaves room in the count, so the count alone does not protect the late run.
    shop.api(f"function-runs/{preview(shop, cancel)['sample'][0]['id']}/cancel", {})
    start(shop, cancel, snapshot)
    assert ended(shop) == (100, 0, 1)
    assert [run["id"] for run in runs(shop, "other-f", "RUNNING", 1)] == [shop.run_of(late)["run_id"]]


def test_a_cancellation_leaves_a_run_that_has_missed_its_app_only_after_the_preview(shop, site):
    wait = {"id": "a", "op": "WaitForEvent", "name": "go", "opts": {"event": "go", "timeout": "1h"}}
    site.answers = [(206, "application/json", json.dumps([wait]).encode(), ("x-inngest-sdk", "js"))]
    answer(shop.request("POST", "/fn/register", registration(site.url)))
    shop.send("f")
    [late] = runs(shop, "other-f", "RUNNING", 1)
    eventually(lambda: shop.api(f"function-runs/{late['id']}")["run"].get("steps"), PATIENCE)
    site.shutdown()
    site.server_close()
    shop.send_all([{"name": "f", "data": {}}] * 101)
    cancel = {"verb": "VERB_CANCEL", "functionId": "other-f", "onlyStuck": True}
    eventually(lambda: preview(shop, cancel).get("count") == "101", PATIENCE, every=0.2)
    shown = preview(shop, cancel)
    shop.send("go")
    eventually(lambda: preview(shop, cancel)["count"] == "102", PATIENCE, every=0.2)
    shop.api(f"function-runs/{shown['sample'][0]['id']}/cancel", {})
    start(shop, cancel, shown["snapshot"])
    assert ended(shop) == (100, 0, 1)
    assert [run["id"] for run in runs(shop, "other-f", "RUNNING", 1)] == [late["id"]]


def test_other_nodes_take_over_the_actions_of_one_that_is_killed(cluster, tmp_path):
    asked, killed, _ = cluster.start(3, {"--dynamic-config-value": "worker.batcherRPS=2"})
    shop, queues = Shop(asked, tmp_path), [f"{{{number}}}mail" for number in range(6)]
    for queue in queues:
        add_failed(shop, 700, queue=queue)
    for number, queue in enumerate(queues):
        start(shop, {**RETRY, "jobQueue": queue}, job_id=str(number))
    killed.restart(signal.SIGKILL)
    for number, queue in enumerate(queues):
        assert (ended(shop, str(number)), counts(shop, queue)) == ((700, 0, 0), {"waiting": 700})


def test_a_reader_may_preview_and_only_a_writer_may_start(guarded):
    add_failed(guarded, 3, error="no mailbox ada@example.com")
    action = {**RETRY, "filter": {"error": "ada@example.com"}}
    body = {"action": action, "snapshot": preview(guarded, action)["snapshot"], "reason": "ticket-7"}
    for role, statuses in [("worker", [403, 403, 403]), ("read", [200, 403, 404]), ("write", [200, 200, 200])]:
        key = {"authorization": f"Bearer {guarded.steadfast('access', 'create-key', role, '--role', f'default:{role}').strip()}"}
        previewed = rpc(guarded, "PreviewBulkAction", {"action": action}, key)
        started = rpc(guarded, "StartBulkAction", body, key, job_id="it")
        assert [previewed.status, started.status, rpc(guarded, "DescribeBulkAction", None, key, job_id="it").status] == statuses
    assert ended(guarded) == (3, 0, 0)
    [entry] = guarded.api("audit", action="StartBulkAction", outcome="AUDIT_OUTCOME_DONE")["entries"]
    assert entry["principal"] == guarded.api("batch-operations/it")["identity"] == "key:write"
    assert entry["detail"] == "retry, state failed, count 3, by error, queue mail, reason ticket-7"
