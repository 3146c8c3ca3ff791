"""docs/operate/runbooks/replay-tests.md"""

import asyncio
import shutil

from runbook import ROOT, Trial
from shop import Bank, Order, results, start, waiting

PYTHON = """
from temporalio import workflow

with workflow.unsafe.imports_passed_through():
    import shop

@workflow.defn
class Order(shop.Order):
    @workflow.run
    async def run(self):
        {change}
        return await super().run()
"""

TYPESCRIPT = """
import { condition, defineSignal, patched, proxyActivities, setHandler, sleep } from '@temporalio/workflow';

const { reserve, charge } = proxyActivities<Record<string, () => Promise<void>>>({ startToCloseTimeout: '1m' });

export async function Order(): Promise<string> {
  let approver = '';
  setHandler(defineSignal<[string]>('approve'), (name) => void (approver = name));
  CHANGE
  await reserve();
  await condition(() => approver !== '');
  await charge();
  return approver;
}
"""


async def test_replay_tests(tmp_path):
    """A Python worker writes the histories. The replayers of both SDKs read them."""
    with Trial("replay-tests", tmp_path) as trial:
        client, bank = await trial.client(), Bank()
        async with await trial.worker([Order], bank.activities):
            open_, completed = await start(client, "Order", "order 1/open", "order-2")
            await waiting(open_, completed)
            await completed.signal("approve", "Ann")
            await results(completed)
        await trial.run("export")
        trial.systemctl("stop")

        for name in ("replay.py", "replay.mjs"):
            (tmp_path / name).write_text(trial.code(name))
        (tmp_path / "node_modules").symlink_to(ROOT / "node_modules")
        (tmp_path / "src").mkdir()
        trial.env["PYTHONPATH"] = f"{ROOT}/tests/operations:{ROOT}/tests/shared"
        trial.env["PYTHONDONTWRITEBYTECODE"] = "1"

        async def replay(python, typescript, fails):
            (tmp_path / "workflows.py").write_text(PYTHON.format(change=python))
            (tmp_path / "src/workflows.ts").write_text(TYPESCRIPT.replace("CHANGE", typescript))
            return await asyncio.gather(trial.run("python", fails), trial.run("typescript", fails))

        patches = (
            "if workflow.patched('p'): await workflow.sleep(1)",
            "if (patched('p')) await sleep(1);",
        )
        for printed in await replay(*patches, fails=False):
            assert "0 of 2 histories do not fit" in printed
        for printed in await replay("await workflow.sleep(1)", "await sleep(1);", fails=True):
            assert "2 of 2 histories do not fit" in printed
            assert "order 1/open" in printed and "TMPRL1100" in printed

        shutil.rmtree(tmp_path / "histories")
        (tmp_path / "histories").mkdir()
        assert "0 of 0" in await trial.run("python", fails=True)
