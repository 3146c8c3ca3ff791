"""The health and the runs of schedules, through the API."""

from client import eventually
from crontabs import RARELY, Cron
from own_server import Server
from own_service import own


def create(cron, name, queue, times=RARELY):
    action = {"workflow_id": name, "workflow_type": {"name": name}, "task_queue": {"name": queue}}
    schedule = {"spec": {"cron_string": [times]}, "action": {"start_workflow": action}}
    cron.client("CreateSchedule", schedule_id=name, schedule=schedule, request_id=name)


def change(cron, name, action, **fields):
    body = {"key": {"kind": "RECURRING_KIND_SCHEDULE", "id": name}, "action": f"RECURRING_ACTION_{action}", **fields}
    return own("ChangeRecurringWork", body, address=cron.server.http_address, namespace=cron.namespace)


def problems(cron):
    """Reads them one by one."""
    found, token = {}, {}
    while True:
        query = {"onlyProblems": "true", "pageSize": 1, **token}
        reply = own("ListRecurringWork", address=cron.server.http_address, namespace=cron.namespace, **query)
        assert reply.status == 200, reply.text
        page = reply.json
        found |= {work["key"]["id"]: work["state"].removeprefix("RECURRING_STATE_") for work in page.get("work", [])}
        if not page.get("nextPageToken"):
            return found
        token = {"nextPageToken": page["nextPageToken"]}


def end_job(cron, queue, ending, **report):
    [taken] = eventually(lambda: cron.job(queue, "take", token="w", lockMs=600_000, waitMs=1000).get("jobs"))
    cron.job(queue, ending, id=taken["id"], token="w", **report)
    return taken["id"]


def test_a_failure_outlasts_a_kill_and_ends_with_a_retry_by_hand(tmp_path):
    options = "--headless", "-f", str(tmp_path / "test.db")
    with Server(*options) as server:
        cron = Cron(server, tmp_path)
        create(cron, "backup", "jobs://backups")
        assert change(cron, "backup", "RUN").status == 200
        assert "is still open" in change(cron, "backup", "RUN").text
        job_id = end_job(cron, "backups", "fail", error="no space left")
        server.kill()
    with Server(*options) as server:
        cron = Cron(server, tmp_path)
        eventually(lambda: problems(cron) == {"backup": "FAILING"})
        [run] = cron.describe("backup")["runs"]
        assert (run["id"], run["jobQueue"], run["error"], run["attempts"]) == (job_id, "backups", "no space left", 1)
        assert {"dueTime", "startTime", "endTime", "isManual"} <= run.keys()

        cron.job("backups", "retry", id=job_id)
        end_job(cron, "backups", "complete")
        eventually(lambda: not problems(cron))
        assert [run["outcome"] for run in cron.describe("backup")["runs"]] == ["RUN_OUTCOME_SUCCEEDED"]


def test_the_list_of_problems_has_each_overdue_schedule_and_no_other(cron):
    for name, grace in [("first", "1s"), ("patient", "3600s"), ("second", "1s")]:
        create(cron, name, "nobody", "@every 1s")
        assert change(cron, name, "SET_GRACE_PERIOD", gracePeriod=grace).status == 200
    eventually(lambda: problems(cron) == {"first": "OVERDUE", "second": "OVERDUE"})
    change(cron, "first", "PAUSE")
    cron.client("DeleteSchedule", schedule_id="second")
    assert not problems(cron)
    assert "there is no schedule" in change(cron, "second", "RUN").text
    cron.client("DeleteSchedule", schedule_id="patient")


def test_the_clients_of_temporal_see_nothing_of_the_health(cron):
    create(cron, "plain", "nobody")
    [entry] = cron.client("ListSchedules").schedules
    assert (entry.memo.ByteSize(), entry.search_attributes.ByteSize()) == (0, 0)
    [row] = cron.client("ListWorkflowExecutions", query="TemporalNamespaceDivision = 'TemporalScheduler'").executions
    assert set(row.memo.fields) == {"ScheduleInfo"}
    assert set(row.search_attributes.indexed_fields) == {"TemporalNamespaceDivision", "TemporalSchedulePaused"}
