"""docs/operate/runbooks/stuck-workflow.md, and the commands of docs/operate/runbooks/README.md"""


import pytest
from client import until
from runbook import Trial, counted
from shop import Bank, Order, Payment, results, start, waiting
from temporalio.client import WorkflowFailureError


async def test_the_list_of_problems(tmp_path):
    with Trial("README", tmp_path) as trial:

        async def problems():
            return (await trial.run_as_json("problems"))["problems"]

        await trial.run("api")
        assert await problems() == []
        client, bank = await trial.client(), Bank()
        async with await trial.worker([Payment], bank.activities):
            await start(client, "Order", "order-1")
            (problem,) = await until(problems)
        assert problem["reason"] == "REASON_UNKNOWN_WORKFLOW_TYPE"
        assert (problem["count"], problem["command"].split()[:3]) == (1, ["steadfast", "why", "order-1"])


async def test_stuck_workflow(tmp_path):
    with Trial("stuck-workflow", tmp_path) as trial:
        client, bank = await trial.client(), Bank()
        # These workers lack a type.
        async with await trial.worker([Payment], bank.activities):
            orders = await start(client, "Order", "order-1", "order-2", "order-3")
            await counted(client, "SteadfastStuck = true", 3)
            assert "order-1" in await trial.run("list")
            why = await trial.run("why", WORKFLOW_ID="order-1")
            assert "Order" in why.splitlines()[0]
            assert "steadfast runbook stuck-workflow" in why
            assert len(await trial.run_as_json("list")) == 3

        async with await trial.worker([Payment, Order], bank.activities):
            await waiting(*orders)
            assert await trial.run_as_json("list") == []
            why = await trial.run("why")
            assert "approve" in why and "Runbook" not in why
            await trial.run("signal", SIGNAL="approve", INPUT='"Ann"')
            assert await results(orders[0]) == ["Ann"]

            await trial.run("cancel", WORKFLOW_ID="order-2")
            await trial.run("terminate", WORKFLOW_ID="order-3")
            await counted(client, "ExecutionStatus IN ('Canceled', 'Terminated')", 2)

            bank.declines = True
            with pytest.raises(WorkflowFailureError):
                await results(*await start(client, "Payment", "payment-1"))
            assert "steadfast workflow continue payment-1" in await trial.run("why", WORKFLOW_ID="payment-1")
            bank.declines = False
            await trial.run("reset", EVENT_ID="10")  # The workflow task that has begun `charge`.
            await results(client.get_workflow_handle("payment-1"))
            assert bank.done["reserve", "payment-1"] == bank.done["charge", "payment-1"] == 1
