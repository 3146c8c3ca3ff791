"""One rule for all that recurs, and its RPCs (docs/reference/alerts.md#recurring-work)."""

import json
import sqlite3
import subprocess
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from client import TASK_TIMEOUT, eventually
from commands import complete, fail
from own_server import Server, binary
from own_service import own
from receivers import Webhook
from scene import Scene
from scraping import reaches
from troubles import jobs, post

RARELY = "0 0 29 2 *"
FAILING, OVERDUE = "ScheduleActionFails", "ScheduleMissedRuns"


@pytest.fixture
def hook():
    with closing(Webhook()) as hook:
        yield hook


def alerting(hook):
    return ["--alert-webhook", hook.url, "--alert-after", "200ms", "--alert-disk-free", "0", "--alert-ignore", "NoWorker,NoJobWorker"]


@pytest.fixture
def server(hook):
    with Server("--in-memory", "--headless", *alerting(hook)) as server:
        yield server


def cli(server, *arguments, code=0):
    done = subprocess.run([binary(), *arguments, "--address", server.address], check=False, capture_output=True, text=True)
    assert done.returncode == code, done
    return done.stdout


def create_schedule(client, name, queue, retry_policy=None, **more):
    start = {"workflow_id": name, "workflow_type": {"name": "T"}, "task_queue": {"name": queue}, "workflow_task_timeout": TASK_TIMEOUT}
    schedule = {"spec": {"cron_string": [RARELY]}, "action": {"start_workflow": start | {"retry_policy": retry_policy}}}
    client("CreateSchedule", schedule_id=name, schedule=schedule, request_id=f"{name}-{queue}", **more)


def key_of(kind, name="nightly", **more):
    return {"kind": f"RECURRING_KIND_{kind}", "id": name, **more}


def change(server, key, action, **more):
    reply = own("ChangeRecurringWork", {"key": key, "action": f"RECURRING_ACTION_{action}", **more}, address=server.http_address)
    assert reply.status == 200, reply.text


def end_job(server, error):
    [job] = jobs(server, "dumps", "take", token="w", waitMs=30_000)["jobs"]
    jobs(server, "dumps", "fail" if error else "complete", id=job["id"], token="w", **({"error": error} if error else {}))


def heard(hook):
    """The reason and the status of each alert so far, and how many ids they have."""
    alerts = [alert for message in hook.messages for alert in message["alerts"]]
    return [(it["reason"], it["status"]) for it in alerts], len({it["id"] for it in alerts})


# Each kind gives its key, and a function that ends its open run with an error or with `None`.


@pytest.fixture
def scheduled_workflow(server):
    w = Scene(server.client)
    create_schedule(server.client, "nightly", w.queue)
    return key_of("SCHEDULE"), lambda error: w.step(fail(error) if error else complete())


@pytest.fixture
def scheduled_job(server):
    create_schedule(server.client, "nightly", "jobs://dumps")
    return key_of("SCHEDULE"), lambda error: end_job(server, error)


@pytest.fixture
def cron_workflow(server):
    w = Scene(server.client)
    w.start(cron_schedule=RARELY)
    return key_of("CRON_WORKFLOW", w.id), lambda error: w.step(fail(error) if error else complete())


@pytest.fixture
def job_scheduler(server):
    jobs(server, "dumps", "upsertScheduler", id="nightly", pattern=RARELY, job={"name": "dump"})
    return key_of("JOB_SCHEDULER", jobQueue="dumps"), lambda error: end_job(server, error)


@pytest.fixture
def cron_function(server):
    errors = []

    class App(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["content-length"]))
            error = eventually(lambda: errors).pop()
            self.send_response(400 if error else 200)
            self.send_header("x-inngest-sdk", "inngest-js:v3.40.0")
            self.send_header("x-inngest-no-retry", "true")
            self.end_headers()
            self.wfile.write(json.dumps({"name": "Error", "message": error} if error else "done").encode())

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), App) as app:
        threading.Thread(target=app.serve_forever, args=[0.05], daemon=True).start()
        url = f"http://127.0.0.1:{app.server_port}/"
        function = {"id": "nightly", "triggers": [{"cron": RARELY}], "steps": {"step": {"runtime": {"url": url}}}}
        post(server, "/fn/register", {"appName": "shop", "url": url, "functions": [function]})
        yield key_of("CRON_FUNCTION"), errors.append
        app.shutdown()


@pytest.mark.parametrize("kind", ["scheduled_workflow", "scheduled_job", "cron_workflow", "job_scheduler", "cron_function"])
def test_failing_work_is_one_problem_until_a_success_or_a_pause(server, hook, request, kind):
    key, end = request.getfixturevalue(kind)
    questions = [[key["id"]], *([["--job-queue", "dumps"]] if "job" in kind else [])]

    def run(error):
        change(server, key, "RUN")
        end(error)
        for about in questions:
            eventually(lambda about=about: (error or "") in cli(server, "why", *about, "--check", code=2 if error else 0))

    run("no password")
    summary = hook.wait_for(FAILING)["summary"]
    assert key["id"] in summary and "no password" in summary
    status = cli(server, "status", "--check", code=2)
    assert summary in status and "1 thing needs attention" in status
    reaches(server, 1, "steadfast_recurring_problems", state="failing")

    run("disk full")
    run(None)
    hook.wait_for(FAILING, "resolved")
    eventually(lambda: cli(server, "status", "--check"))
    assert reaches(server, 0, "steadfast_recurring_problems")("steadfast_recurring_last_success_timestamp_seconds")

    run("no password")
    assert "Its last success was at" in hook.wait_for(FAILING, count=2)["detail"]
    change(server, key, "PAUSE")
    hook.wait_for(FAILING, "resolved", count=2)
    assert heard(hook) == ([(FAILING, "firing"), (FAILING, "resolved")] * 2, 1)


def test_a_hung_run_becomes_overdue_without_a_write_and_keeps_its_alert_when_it_fails(server, hook):
    jobs(server, "dumps", "upsertScheduler", id="nightly", everyMs=86_400_000, job={"name": "dump"})
    [job] = jobs(server, "dumps", "take", token="w", waitMs=30_000, lockMs=3_600_000)["jobs"]
    change(server, key_of("JOB_SCHEDULER", jobQueue="dumps"), "SET_GRACE_PERIOD", gracePeriod="2s")
    assert hook.wait_for(OVERDUE)["summary"] == f"The job scheduler nightly of dumps is overdue. Its run {job['id']} has not finished."
    assert "runbook recurring-work" in cli(server, "why", "nightly", "--check", code=2)
    jobs(server, "dumps", "fail", id=job["id"], token="w", error="killed")
    hook.wait_for(FAILING)
    assert heard(hook) == ([(OVERDUE, "firing"), (FAILING, "firing")], 1)


def test_a_scheduled_workflow_that_is_retried_without_a_limit_is_a_new_error(server, hook):
    w = Scene(server.client)
    create_schedule(server.client, "nightly", w.queue, {"backoff_coefficient": 2}, initial_patch={"trigger_immediately": {}})
    w.step(fail("no password"))
    assert "no password" in hook.wait_for("Failed")["summary"]


@pytest.mark.parametrize(("kind", "reason"), [("scheduled_workflow", "Failed"), ("scheduled_job", "JobsFailed")])
def test_the_next_run_of_a_backfill_hides_no_failure(server, hook, request, kind, reason):
    _, end = request.getfixturevalue(kind)
    leap_days = {"start_time": {"seconds": 1_580_000_000}, "end_time": {"seconds": 1_710_000_000}}
    backfill = leap_days | {"overlap_policy": "SCHEDULE_OVERLAP_POLICY_BUFFER_ALL"}
    server.client("PatchSchedule", schedule_id="nightly", patch={"backfill_request": [backfill]}, request_id="backfill")
    end("no data")
    end(None)
    assert "no data" in hook.wait_for(reason)["summary"]


@pytest.mark.parametrize("is_created_again", [False, True])
def test_only_a_failure_after_the_deletion_of_its_schedule_is_a_new_error(server, hook, scheduled_workflow, is_created_again):
    key, end = scheduled_workflow
    change(server, key, "RUN")
    end("no password")
    hook.wait_for(FAILING)
    change(server, key, "RUN")
    eventually(lambda: server.client("DescribeSchedule", schedule_id="nightly").info.running_workflows)
    server.client("DeleteSchedule", schedule_id="nightly")
    if is_created_again:
        create_schedule(server.client, "nightly", "other")
        cli(server, "schedule", "show", "nightly")
    end("disk full")
    hook.wait_for("Failed")
    assert ["disk full" in it["summary"] for it in hook.alerts("Failed")] == [True]


def test_a_failure_after_the_last_of_many_deletions_of_its_schedule_is_a_new_error(server, hook):
    # More than the 1,000 rows that the search reads at a time.
    for number in range(1010):
        create_schedule(server.client, "nightly", f"earlier-{number}")
        server.client("DeleteSchedule", schedule_id="nightly")
    w = Scene(server.client)
    create_schedule(server.client, "nightly", w.queue, initial_patch={"trigger_immediately": {}})
    eventually(lambda: server.client("DescribeSchedule", schedule_id="nightly").info.running_workflows)
    server.client("DeleteSchedule", schedule_id="nightly")
    w.step(fail("disk full"))
    assert "disk full" in hook.wait_for("Failed")["summary"]


def test_a_failure_after_the_first_of_many_deletions_of_its_schedule_is_a_new_error(server, hook):
    w = Scene(server.client)
    create_schedule(server.client, "nightly", w.queue, initial_patch={"trigger_immediately": {}})
    eventually(lambda: server.client("DescribeSchedule", schedule_id="nightly").info.running_workflows)
    server.client("DeleteSchedule", schedule_id="nightly")
    # More than the 50 deletions that one filter covers.
    for number in range(60):
        create_schedule(server.client, "nightly", f"later-{number}")
        server.client("DeleteSchedule", schedule_id="nightly")
    w.step(fail("disk full"))
    assert "disk full" in hook.wait_for("Failed")["summary"]


def test_a_flood_is_counted_whole_and_grouped(server, hook):
    count = 53
    for number in range(count):
        create_schedule(server.client, f"s{number}", "jobs://dumps", initial_patch={"trigger_immediately": {}})
        end_job(server, "disk full")
    eventually(lambda: f"{count - 50} more schedules are failing or overdue" in cli(server, "status"))
    eventually(lambda: any(it["count"] == count - 20 for it in hook.alerts(FAILING)))
    reaches(server, count, "steadfast_recurring_problems")


@pytest.mark.usefixtures("scheduled_job", "cron_workflow", "job_scheduler", "cron_function")
def test_a_list_has_each_kind_once_whatever_the_size_of_its_pages(server):
    def listed(**query):
        page = own("ListRecurringWork", address=server.http_address, **query).json
        kinds = [it["key"]["kind"].removeprefix("RECURRING_KIND_") for it in page.get("work", [])]
        assert len(kinds) <= query.get("pageSize", 100)
        return kinds + (listed(**query | {"nextPageToken": page["nextPageToken"]}) if "nextPageToken" in page else [])

    for size in (1, 3, 5000):
        assert listed(pageSize=size) == ["SCHEDULE", "CRON_WORKFLOW", "JOB_SCHEDULER", "CRON_FUNCTION"]
    assert listed(kind="RECURRING_KIND_JOB_SCHEDULER") == ["JOB_SCHEDULER"]
    assert len(listed(search="night")) == 3
    assert listed(onlyProblems="true") == []
    assert own("ListRecurringWork", address=server.http_address, nextPageToken="AAAA").status == 400


def test_a_change_is_checked_and_audited(ours):
    create_schedule(ours, "nightly", "q")
    reader, place = ours.create_key(f"{ours.namespace}:read"), {"namespace": ours.namespace}
    pause = {"key": key_of("SCHEDULE"), "action": "RECURRING_ACTION_PAUSE", "reason": "a move"}
    wrong = [{"key": key} for key in ({}, {"id": "nightly"}, key_of("JOB_SCHEDULER"), key_of("SCHEDULE", jobQueue="q"))]
    wrong += [{"action": 0}, {"reason": "x" * 1001}, {"gracePeriod": "1s"}]
    wrong += [{"action": "RECURRING_ACTION_SET_GRACE_PERIOD", "gracePeriod": span} for span in ("0s", "-5s", "99999999s")]
    for fields in wrong:
        assert ours.rpc("ChangeRecurringWork", pause | fields, **place).status == 400, fields
    assert ours.rpc("ChangeRecurringWork", pause | {"key": key_of("SCHEDULE", "other")}, **place).status == 404
    assert [caller.rpc("ChangeRecurringWork", pause, **place).status for caller in (reader, ours)] == [403, 200]

    described = reader.rpc("DescribeRecurringWork", **place, **{f"key.{name}": value for name, value in pause["key"].items()})
    assert described.json["work"]["state"] == "RECURRING_STATE_PAUSED"
    audit = ours.run("audit", "-n", ours.namespace, "--outcome", "done", "-o", "json").stdout
    [entry] = [it for it in json.loads(audit) if it["action"] == "ChangeRecurringWork"]
    assert entry["subject"] == "Schedule nightly" and "a move" in entry["detail"]


def test_a_damaged_row_is_reported_and_resolves_no_alert_of_a_scheduler(hook, tmp_path):
    # This queue is in another set, which lists have after the default one.
    mail = "{~}mail"
    file = tmp_path / "steadfast.db"
    flags = ["--db-filename", str(file), "--headless", *alerting(hook)]
    with Server(*flags) as server:
        for queue, name in [("dumps", "nightly"), ("dumps", "damaged"), (mail, "digest")]:
            jobs(server, queue, "upsertScheduler", id=name, pattern=RARELY, job={"name": "dump"})
        change(server, key_of("JOB_SCHEDULER", jobQueue="dumps"), "RUN")
        end_job(server, "no password")
        hook.wait_for(FAILING)
        server.terminate()
    with closing(sqlite3.connect(file)) as database, database:
        assert database.execute("UPDATE owned_rows SET value = x'ff' WHERE substr(key, -7) = ?", [b"damaged"]).rowcount

    with Server(*flags) as server:
        assert "a row is damaged" in hook.wait_for(FAILING, count=2)["summary"]
        assert "a row is damaged" in cli(server, "schedule", "show", "(unreadable)")
        first = own("ListRecurringWork", address=server.http_address, pageSize=1).json
        second = own("ListRecurringWork", address=server.http_address, pageSize=1, nextPageToken=first["nextPageToken"]).json
        assert [work["key"]["id"] for work in first["work"] + second["work"]] == ["(unreadable)", "digest"]

        # A later alert shows that the server has had the time to resolve the first.
        change(server, key_of("JOB_SCHEDULER", "digest", jobQueue=mail), "RUN")
        [job] = jobs(server, mail, "take", token="w", waitMs=30_000)["jobs"]
        jobs(server, mail, "fail", id=job["id"], token="w", error="no route")
        hook.wait_for(FAILING, count=3)
        assert (FAILING, "resolved") not in heard(hook)[0]
