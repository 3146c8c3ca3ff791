"""Two rules for all four kinds of recurring work: a run that has not begun is late, and work that is removed keeps its history."""

import json
from contextlib import closing

import pytest
from client import eventually
from crontabs import IN_STEP, Cron
from http_api import request
from one_work import outcomes
from own_server import Server
from receivers import Webhook
from scene import Scene

pytestmark = pytest.mark.needs("linux")
NIGHTLY = "30 2 * * *"
IDS = ["crontab.dump", "report", "shop-backup", "sweep"]


def deploy(cron, *names):
    """Nothing listens at the app's address."""
    url = "http://127.0.0.1:1/"
    functions = [{"id": f"shop-{name}", "triggers": [{"cron": NIGHTLY}], "steps": {"step": {"runtime": {"url": url}}}} for name in names]
    functions.append({"id": "shop-other", "triggers": [{"event": "other"}], "steps": {"step": {"runtime": {"url": url}}}})
    body = {"appName": "shop", "url": url, "sdk": "js:v4", "functions": functions}
    assert request("POST", "/fn/register", body, address=cron.server.http_address).status == 200


def listed(cron, *flags):
    return {it["id"]: it for it in json.loads(cron.cli("schedule", "list", *flags, "-o", "json").stdout)}


def states(cron):
    return {name: it["state"] for name, it in listed(cron, "--removed").items()}


@pytest.fixture
def webhook():
    with closing(Webhook()) as started:
        yield started


@pytest.fixture
def night(tmp_path, machines, webhook):
    """One piece of each kind, due at 02:30, and no worker for any. It is 02:00."""
    machines.advance_to(2, 0)
    flags = ["--in-memory", "--headless", "--alert-webhook", webhook.url, "--alert-after", "1s"]
    with Server(*flags, env=machines.env()) as server, Cron(server, tmp_path) as cron:
        cron.start(cron.write(f"# steadfast: name=dump\n{NIGHTLY} true\n"), env=machines.env()).terminate()
        Scene(cron.client).start(workflow_id="report", cron_schedule=NIGHTLY)
        deploy(cron, "backup")
        cron.job("q", "upsertScheduler", id="sweep", pattern=NIGHTLY, timeZone="UTC", job={})
        eventually(lambda: states(cron) == dict.fromkeys(IDS, "ok"))
        yield cron


@pytest.mark.slow
def test_a_run_that_has_not_begun_is_late_after_five_minutes(night, machines, webhook):
    machines.advance_to(2, 33)
    eventually(lambda: outcomes(night.describe("crontab.dump")) == ["OPEN"])
    assert states(night) == dict.fromkeys(IDS, "ok")
    machines.advance_to(2, 36)
    eventually(lambda: sorted(listed(night, "--problems")) == IDS)
    assert night.cli("schedule", "list").stdout.count("late: ") == len(IDS)
    webhook.wait_for("ScheduleMissedRuns", count=len(IDS))
    assert any("crontab on web1) is late" in it["summary"] for it in webhook.alerts("ScheduleMissedRuns"))

    # A run that has begun has until the end of its grace period.
    assert eventually(lambda: night.job("q", "take", token="t", lockMs=600_000).get("jobs"))
    eventually(lambda: states(night)["sweep"] == "ok")


@pytest.mark.slow
def test_removed_work_keeps_its_history_and_sends_one_notice(night, machines, webhook):
    runner = night.start(night.folder / "crontab", env=machines.env())
    night.run("crontab.dump")
    night.write("@yearly date\n")
    runner.wait_until(lambda: runner.log().count(IN_STEP) > 1)
    night.client("TerminateWorkflowExecution", workflow_execution={"workflow_id": "report"})
    deploy(night)
    night.job("q", "removeScheduler", id="sweep")
    eventually(lambda: sorted(name for name, state in states(night).items() if state == "removed") == IDS)
    assert not listed(night).keys() & set(IDS), "a script finds only what exists"
    [run] = json.loads(night.cli("schedule", "show", "crontab.dump", "-o", "json").stdout)["runs"]
    assert run["outcome"] == "succeeded"
    webhook.wait_for("RecurringWorkRemoved", count=len(IDS))
    assert any("(line 2 of" in it["summary"] for it in webhook.alerts("RecurringWorkRemoved"))
    assert night.cli("status", "--check").returncode == 0

    deploy(night, "backup")
    assert states(night)["shop-backup"] == "ok"
    machines.advance(25 * 3600)
    eventually(lambda: not night.problems("RECURRING_WORK_REMOVED"))
    assert (states(night)["sweep"], len(webhook.alerts("RecurringWorkRemoved"))) == ("removed", len(IDS))


def test_a_scheduler_that_is_removed_and_upserted_reports_the_run_that_it_has_lost(night, machines):
    machines.advance_to(2, 31)
    night.job("q", "removeScheduler", id="sweep")
    night.job("q", "upsertScheduler", id="sweep", pattern=NIGHTLY, timeZone="UTC", job={})
    assert states(night)["sweep"] == "overdue"
    assert not night.problems("RECURRING_WORK_REMOVED")
