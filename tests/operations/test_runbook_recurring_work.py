"""docs/operate/runbooks/recurring-work.md"""

from client import until
from runbook import QUEUE, Trial, counted
from shop import Bank, Payment
from temporalio.client import Schedule, ScheduleActionStartWorkflow, ScheduleSpec


async def test_recurring_work(tmp_path):
    with Trial("recurring-work", tmp_path) as trial:
        client, bank = await trial.client(), Bank()
        action = ScheduleActionStartWorkflow("Payment", id="payment", task_queue=QUEUE)
        async with await trial.worker([Payment], bank.activities):
            bank.declines = True
            await client.create_schedule("nightly", Schedule(action, ScheduleSpec(cron_expressions=["0 2 1 1 *"])), trigger_immediately=True)
            await until(lambda: trial.api("namespaces/default/problems").get("problems"))
            assert "nightly" in await trial.run("list")
            assert "is failing" in await trial.run("why", ID="nightly")
            await trial.run("check", fails=True)

            bank.declines = False
            await trial.run("grace")
            await trial.run("run")
            assert "Nothing is wrong" in await trial.run("check")
            await trial.run("backfill", FROM="2023-06-01T00:00:00Z", TO="2025-06-01T00:00:00Z")
            await counted(client, "TemporalScheduledById = 'nightly' AND ExecutionStatus = 'Completed'", 3)
            await trial.run("pause")
            assert "Paused" in await trial.run("check")
