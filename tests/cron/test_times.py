"""Schedules and cron workflows keep Temporal's times at clock changes, get a warning, and can choose."""

import uuid

from client import eventually, refused

NIGHTLY = "CRON_TZ=Europe/Berlin 30 2 * * *"
ONCE = " # steadfast: clock-changes=once"
WORKFLOW = {"workflow_type": {"name": "W"}, "task_queue": {"name": "q"}}


def create(cron, name, text):
    schedule = {"spec": {"cron_string": [text]}, "action": {"start_workflow": {"workflow_id": name, **WORKFLOW}}}
    cron.client("CreateSchedule", schedule_id=name, schedule=schedule, request_id=name)


def test_a_schedule_is_warned_until_it_chooses(cron):
    create(cron, "bill", NIGHTLY)
    work = cron.describe("bill")
    assert work["when"] == "every day at 02:30, Berlin time"
    [warning] = work["warnings"]
    assert "will be lost" in warning and "will happen twice" in warning and ONCE.strip() in warning

    schedule = cron.client("DescribeSchedule", schedule_id="bill").schedule
    schedule.spec.structured_calendar[0].comment = ONCE
    cron.client("UpdateSchedule", schedule_id="bill", schedule=schedule, request_id="choose")
    eventually(lambda: not cron.describe("bill").get("warnings"))


def test_a_mistyped_option_is_refused(cron):
    with refused("INVALID_ARGUMENT", 'Invalid schedule spec: "catchup=once" is no option; write catch-up=once'):
        create(cron, "typo", NIGHTLY + " # steadfast: catchup=once")


def test_a_cron_workflow_is_warned_unless_it_chooses(cron):
    for text, count in [(NIGHTLY, 1), (NIGHTLY + ONCE, 0)]:
        name = uuid.uuid4().hex
        cron.client("StartWorkflowExecution", workflow_id=name, request_id=name, cron_schedule=text, **WORKFLOW)
        work = cron.rpc("DescribeRecurringWork", key={"kind": "RECURRING_KIND_CRON_WORKFLOW", "id": name})["work"]
        assert len(work.get("warnings", [])) == count


def test_a_job_scheduler_names_the_wrong_field(cron):
    answer = str(cron.job("reports", "upsertScheduler", id="a", pattern="0 9 * * 8", job={"name": "a"}))
    assert "day of week" in answer and "is not between 0 and 7" in answer
