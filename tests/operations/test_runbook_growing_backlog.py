"""docs/operate/runbooks/growing-backlog.md"""

from client import until
from runbook import QUEUE, Trial, counted
from shop import Bank, Payment, results, start


async def test_growing_backlog(tmp_path):
    with Trial("growing-backlog", tmp_path) as trial:
        client, bank = await trial.client(), Bank()

        async def queue(kind):
            queues = await trial.run_json("queues")
            return next((q for q in queues if q["type"].endswith(kind)), {})

        payments = await start(client, "Payment", *"abcdef")
        await start(client, "Import", *"xyz")
        found = await queue("WORKFLOW")
        assert (found["name"], found["backlog"], found["workers"]) == (QUEUE, 9, 0)

        mistake = "WorkflowType = 'Import' AND ExecutionStatus = 'Running'"
        assert "Total: 3" in await trial.run("count", FILTER=mistake)
        await trial.run("terminate")
        await counted(client, mistake, 0)
        assert (await queue("WORKFLOW"))["backlog"] == 6

        await trial.run("set-limit", RATE=0.01)
        async with await trial.worker([Payment], bank.activities, identity="worker-1"):

            async def is_held_back():
                found = await queue("ACTIVITY")
                return found.get("backlog") == 6 and found["workers"] == 1 and found

            assert (await until(is_held_back))["rateLimit"] == 0.01
            assert "worker-1" in await trial.run("pollers")
            assert "backlog" in await trial.run("limit")
            await trial.run("set-limit", RATE="default")
            await results(*payments)
            assert {found["backlog"] for found in await trial.run_json("queues")} == {0}
