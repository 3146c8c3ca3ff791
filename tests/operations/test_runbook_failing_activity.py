"""docs/operate/runbooks/failing-activity.md"""

import asyncio
import re

import pytest
from client import until
from runbook import QUEUE, Trial, counted
from shop import MINUTE, Bank, Payment, results, start
from temporalio.client import WorkflowFailureError


async def test_failing_activity(tmp_path):
    with Trial("failing-activity", tmp_path) as trial:
        client, bank = await trial.client(), Bank()
        bank.is_down = True
        async with await trial.worker([Payment], bank.activities):
            first, *others = await start(client, "Payment", *"acd")
            # Its last attempt waits as long as its retry policy says. Without a backoff, that is a second.
            (hopeless,) = await start(client, "Payment", "b", arg=1.0)

            async def pending(handle):
                activities = (await handle.describe()).raw_description.pending_activities
                return activities and activities[0].attempt == 7 and activities[0]

            for handle in (first, hopeless, *others):
                await until(lambda handle=handle: pending(handle))
            assert re.search(r"! .*\b4 .*the bank is down", await trial.run("group"))
            why = await trial.run("why", WORKFLOW_ID="a")
            assert "steadfast runbook failing-activity" in why
            activity_id = re.search(r"activity retry (\w+)", why)[1]
            attempts = await trial.run_json("attempts", ACTIVITY_ID=activity_id)
            assert (attempts[0]["attempt"], attempts[0]["error"]) == (1, "the bank is down")

            await trial.run("timeout", TIMEOUT="10m")
            assert (await pending(first)).activity_options.start_to_close_timeout.seconds == 600
            await trial.run("pause")
            assert (await pending(first)).paused
            await trial.run("unpause")

            await trial.run("give-up", WORKFLOW_ID="b")
            with pytest.raises(WorkflowFailureError):
                await results(hopeless)

            bank.is_down = False
            await trial.run("retry", WORKFLOW_ID="a")
            await results(first)
            assert len(await trial.run_as_json("list")) == 2
            await trial.run("retry-all")
            await results(*others)
            assert await trial.run_as_json("list") == []
            await counted(client, "ExecutionStatus = 'Completed'", 3)

            bank.hangs = True
            (hanging,) = await start(client, "Payment", "order/1 a")
            await until(lambda: asyncio.sleep(0, not bank.hangs))
            attempts = await trial.run_json("attempts", WORKFLOW_ID="order/1 a")
            assert [attempt["error"] for attempt in attempts] == [None]
            await trial.run("timeout", TIMEOUT="1s")
            await results(hanging)

            bank.declines = True
            options = {"id": "job-1", "task_queue": QUEUE, "start_to_close_timeout": MINUTE}
            with pytest.raises(Exception, match="Activity"):
                await client.execute_activity("charge", **options)
            why = await trial.run("why-job", ACTIVITY_ID="job-1")
            assert "card declined" in why and "steadfast runbook failing-activity" in why
