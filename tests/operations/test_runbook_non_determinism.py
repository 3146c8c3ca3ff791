"""docs/operate/runbooks/non-determinism.md"""

import textwrap
from datetime import timedelta

from runbook import Trial, counted
from shop import Bank, Order, results, start, step, waiting
from temporalio import workflow

PROBLEM = 'SteadfastProblem = "Nondeterminism"'


@workflow.defn(name="Order")
class Changed(Order):
    @workflow.run
    async def run(self):
        await step("check_fraud")
        await step("reserve")
        return await self.finish()


@workflow.defn(name="Order")
class Patched(Order):
    # The code of the runbook.
    patch = None

    @workflow.run
    async def run(self):
        await Patched.patch()
        await step("reserve")
        return await self.finish()


async def test_non_determinism(tmp_path):
    with Trial("non-determinism", tmp_path) as trial:
        client, bank = await trial.client(), Bank()
        async with await trial.worker([Order], bank.activities):
            orders = await start(client, "Order", *"abcde")
            await waiting(*orders)
        rolled_back, patched, *reset = orders

        async def approve(*orders):
            for order in orders:
                await order.signal("approve", "Ann")
            await counted(client, PROBLEM, len(orders))

        async with await trial.worker([Changed], bank.activities):
            await approve(rolled_back)
            assert "a" in (await trial.run("list")).split()
            why = await trial.run("why", WORKFLOW_ID="a")
            assert "check_fraud" in why and "steadfast runbook non-determinism" in why
        async with await trial.worker([Order], bank.activities):
            assert await results(rolled_back) == ["Ann"]

        async with await trial.worker([Changed], bank.activities):
            await approve(patched)
        names = {"workflow": workflow, "timedelta": timedelta}
        exec("async def patch():\n" + textwrap.indent(trial.code("patch"), "    "), names)
        Patched.patch = names["patch"]
        async with await trial.worker([Patched], bank.activities):
            (new,) = await start(
                client, "Order", "new", start_signal="approve", start_signal_args=["Bob"]
            )
            assert await results(patched, new) == ["Ann", "Bob"]
            assert (bank.done["check_fraud", "b"], bank.done["check_fraud", "new"]) == (0, 1)

        async with await trial.worker([Changed], bank.activities):
            await approve(*reset)
            await trial.run("reset", WORKFLOW_ID="c")
            await results(client.get_workflow_handle("c"))
            assert len(await trial.run_as_json("list")) == 2
            await trial.run("reset-all")
            await counted(client, "ExecutionStatus = 'Completed'", 6)
            assert await trial.run_as_json("list") == []
        # As the runbook warns, a reset repeats steps.
        assert [bank.done["reserve", id_] for id_ in "abcde"] == [1, 1, 2, 2, 2]
