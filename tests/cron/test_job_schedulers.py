"""Job schedulers through the RPCs for recurring work. The engine's tests have their rules."""

from urllib.parse import quote

from crontabs import RARELY
from own_service import own

KIND = "RECURRING_KIND_JOB_SCHEDULER"
KEY = {"kind": KIND, "id": "nightly", "jobQueue": "q"}


def read(cron, rpc, **fields):
    return own(rpc, address=cron.server.http_address, namespace=cron.namespace, **fields).json


def change(cron, action, key=KEY, **fields):
    body = {"key": key, "action": f"RECURRING_ACTION_{action}", **fields}
    return own("ChangeRecurringWork", body, address=cron.server.http_address, namespace=cron.namespace)


def test_a_person_runs_pauses_and_resumes_a_scheduler(cron):
    def upserted():
        cron.job("q", "upsertScheduler", id="nightly", pattern=RARELY, job={"name": "dump"})
        return read(cron, "DescribeRecurringWork", **{f"key.{name}": value for name, value in KEY.items()})["work"]

    assert change(cron, "RUN").status == 404
    times = upserted()["nextTimes"]
    assert [change(cron, "RUN", requestId="once").status for _ in range(2)] == [200, 200]
    [job] = cron.job("q", "take", token="t", count=2)["jobs"]
    cron.job("q", "fail", id=job["id"], error="no room")
    change(cron, "SET_GRACE_PERIOD", gracePeriod="60s")
    work = upserted()
    assert (work["state"], work["health"]["failure"]["error"], work["health"]["gracePeriod"]) == ("RECURRING_STATE_FAILING", "no room", "60s")
    change(cron, "PAUSE", reason="a new disk")
    work = upserted()
    assert (work["state"], work["note"]) == ("RECURRING_STATE_PAUSED", "a new disk")
    change(cron, "RESUME")
    work = upserted()
    assert (work["state"], work["nextTimes"]) == ("RECURRING_STATE_OK", times)
    cron.job("q", "pause")
    assert "the whole queue q is paused" in change(cron, "RUN").text


def test_the_list_reaches_the_schedulers_of_all_tags(cron):
    expected = [(queue, name) for queue in ["a", "b", *(f"{{{tag}}}" for tag in range(9))] for name in "xy"]
    for queue, name in expected:
        cron.job(quote(queue), "upsertScheduler", id=name, pattern=RARELY, job={})
    found, token = [], ""
    while token is not None:
        page = read(cron, "ListRecurringWork", kind=KIND, pageSize=3, nextPageToken=token)
        found += [(work["key"]["jobQueue"], work["key"]["id"]) for work in page.get("work", [])]
        token = page.get("nextPageToken")
    assert sorted(found) == sorted(expected)
