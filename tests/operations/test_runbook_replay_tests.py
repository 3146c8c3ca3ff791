"""docs/operate/runbooks/replay-tests.md"""

from runbook import ROOT, Trial
from shop import Bank, Order, results, start, waiting

WORKER = """
import asyncio

from temporalio import workflow
from temporalio.client import Client
from temporalio.envconfig import ClientConfig
from temporalio.worker import Worker

with workflow.unsafe.imports_passed_through():
    import shop

@workflow.defn
class Order(shop.Order):
    @workflow.run
    async def run(self):
        {change}
        return await super().run()

async def main():
    client = await Client.connect(**ClientConfig.load_client_connect_config())
    await Worker(client, task_queue="orders", workflows=[Order]).run()

if __name__ == "__main__":
    asyncio.run(main())
"""


async def test_replay_tests(tmp_path):
    with Trial("replay-tests", tmp_path) as trial:
        client, bank = await trial.client(), Bank()
        async with await trial.worker([Order], bank.activities):
            open_, completed = await start(client, "Order", "order 1/open", "order-2")
            await waiting(open_, completed)
            await completed.signal("approve", "Ann")
            await results(completed)
        trial.env["PYTHONPATH"] = f"{ROOT}/tests/operations:{ROOT}/tests/shared"
        trial.env["PYTHONDONTWRITEBYTECODE"] = "1"
        worker = tmp_path / "worker.py"

        worker.write_text(WORKER.format(change="await workflow.sleep(1)"))
        printed = await trial.run("check", fails=True)
        assert "1 of 1 open run of Order would stop: at step 1 it ran activity `reserve`, and the new code starts a timer." in printed
        assert "order 1/open" in printed and "worker.py:16" in printed and "workflow.patched" in printed

        worker.write_text(WORKER.format(change="if workflow.patched('p'): await workflow.sleep(1)"))
        trial.blocks["ci"] = trial.code("ci").split("run: ")[1], "read", False
        assert "The new code fits 2 runs" in await trial.run("ci")
        await trial.run("save")
        trial.systemctl("stop")
        assert "The new code fits 2 runs" in await trial.run("from")
