"""A job that a schedule adds obeys the action, also while its worker lives."""

import pytest
from client import eventually, seconds


def create(cron, overlap="SKIP", **action):
    start = {"workflow_id": "dump", "workflow_type": {"name": "dump"}, "task_queue": {"name": "jobs://q"}, **action}
    schedule = {"spec": {}, "action": {"start_workflow": start}, "policies": {"overlap_policy": f"SCHEDULE_OVERLAP_POLICY_{overlap}"}}
    cron.client("CreateSchedule", schedule_id="s", schedule=schedule, request_id="create")
    cron.trigger("s")


def take(cron, token="first"):
    return eventually(lambda: cron.job("q", "take", token=token, lockMs=600_000, waitMs=1000)["jobs"])[0]["id"]


def has_lost(cron, job):
    return cron.job("q", "extend", locks=[{"id": job, "token": "first"}])["ids"] == [job]


def outcomes(cron):
    return [run["outcome"].removeprefix("RUN_OUTCOME_") for run in cron.ended_runs("s")]


def test_a_hung_job_times_out_and_keeps_its_log(cron):
    create(cron, workflow_run_timeout=seconds(1))
    job = take(cron)
    cron.job("q", "log", id=job, line="connecting")
    eventually(lambda: has_lost(cron, job))
    assert eventually(lambda: outcomes(cron)) == ["TIMED_OUT"]
    assert cron.log(cron.ended_runs("s")[0]) == ["connecting"]


@pytest.mark.parametrize("overlap", ["CANCEL_OTHER", "TERMINATE_OTHER"])
def test_the_next_run_replaces_a_hung_job(cron, overlap):
    create(cron, overlap)
    job = take(cron)
    cron.trigger("s")
    take(cron, "second")
    assert has_lost(cron, job)
    assert eventually(lambda: outcomes(cron)) == ["CANCELED"]


@pytest.mark.parametrize("command", ["terminate", "remove"])
def test_a_person_ends_a_hung_job(cron, command):
    create(cron)
    job = take(cron)
    assert cron.cli("job", command, "q", job).returncode == 0
    assert has_lost(cron, job)
    assert eventually(lambda: outcomes(cron)) == ["CANCELED"]
