"""Workflows with a cron schedule, as recurring work."""

import asyncio

import commands as c
from client import eventually, payload
from crontabs import RARELY
from one_work import Work, outcomes
from own_server import Server
from scene import Scene
from temporalio import workflow
from temporalio.client import Client
from temporalio.worker import UnsandboxedWorkflowRunner, Worker


@workflow.defn
class Report:
    @workflow.run
    async def run(self):
        return "done"


def test_a_failure_outlasts_its_run_and_a_kill_until_a_run_succeeds(tmp_path):
    options = ["--headless", "--db-filename", str(tmp_path / "steadfast.db")]
    with Server(*options) as first:
        w = Scene(first.client)
        work = Work(first, "CRON_WORKFLOW", w.id)
        w.start(cron_schedule=RARELY, memo={"fields": {"m": payload(1)}})
        next_times = work.becomes("OK")["nextTimes"]
        assert work.change("RUN").status == 200
        assert "is still open" in work.change("RUN").text
        w.step(c.fail("the disk is full"))
        w.call("DeleteWorkflowExecution", workflow_execution=w.execution())
        first.kill()
    with Server(*options, after=first) as second:
        w.call = w.client = second.client
        assert "the disk is full" in work.becomes("FAILING")["runs"][0]["error"]
        (listed,) = w.call("ListWorkflowExecutions", query="ExecutionStatus = 'Running'").executions
        assert listed.memo.SerializeToString() == w.describe(run_id="").workflow_execution_info.memo.SerializeToString()
        assert not listed.search_attributes.indexed_fields
        assert work.change("RUN").status == 200
        w.step(c.complete())
        mended = work.becomes("OK")
        assert (outcomes(mended), mended["nextTimes"]) == (["SUCCEEDED", "FAILED"], next_times)


def test_a_child_without_a_worker_is_overdue_until_its_cron_ends(cron):
    w, work = Scene(cron.client), Work(cron.server, "CRON_WORKFLOW", "child", cron.namespace)
    w.begin(c.child("child", cron_schedule="@every 1s"))
    eventually(lambda: work.change("SET_GRACE_PERIOD", gracePeriod="1s").status == 200)
    assert "OPEN" in outcomes(work.becomes("OVERDUE"))
    w.terminate()
    eventually(lambda: work.describe().status == 404)
    assert work.list() == []


async def test_an_sdk_runs_a_workflow_that_a_pause_has_held(cron):
    client = await Client.connect(cron.server.address, namespace=cron.namespace)
    work = Work(cron.server, "CRON_WORKFLOW", "report", cron.namespace)
    await client.start_workflow(Report.run, id="report", task_queue="reports", cron_schedule=RARELY)
    assert work.change("PAUSE", reason="a migration").status == 200
    assert work.becomes("PAUSED")["note"] == "a migration"
    assert [work.change(action).status for action in ("RUN", "RESUME", "RUN")] == [400, 200, 200]
    async with Worker(client, task_queue="reports", workflows=[Report], workflow_runner=UnsandboxedWorkflowRunner()):
        await asyncio.to_thread(eventually, lambda: outcomes(work.becomes("OK")) == ["SUCCEEDED"])


def test_the_list_has_pages_and_a_search_and_no_other_workflows(cron):
    w, work = Scene(cron.client), Work(cron.server, "CRON_WORKFLOW", "b-delayed", cron.namespace)
    ids = ["a-backup", "b-report", "c-backup"]
    for workflow_id in ids:
        w.start(workflow_id=workflow_id, cron_schedule=RARELY)
    w.start(workflow_id="b-delayed", workflow_start_delay={"seconds": 3600})
    assert [it["key"]["id"] for it in work.list(pageSize=2)] == ids
    assert [it["key"]["id"] for it in work.list(search="BACKUP")] == ["a-backup", "c-backup"]
    assert (work.describe().status, work.change("RUN").status) == (404, 404)
