"""docs/operate/runbooks/scaling-workers.md, with the trigger of ops/keda. `test_keda.py` has the scaler's other modes."""

import re

from client import Client, refused
from keda import Scaler
from runbook import ROOT, Trial
from shop import Bank, Payment, results, start


def trigger():
    """The metadata of the trigger in the example."""
    text = (ROOT / "ops/keda/scaled-object.yaml").read_text().rsplit("metadata:", 1)[1]
    return dict(re.findall(r'^ +(\w+): "?([^"\n]+)', text, re.MULTILINE))


async def test_scaling_workers(tmp_path):
    with Trial("scaling-workers", tmp_path) as trial:
        client, bank = await trial.client(), Bank()
        key = (await trial.run("key", then='echo "$KEDA_KEY"')).split()[-1]

        def scaler(old=False, **settings):
            return Scaler(Client(trial.address), {**trigger(), **settings}, old, key)

        assert scaler().backlog() == 0
        payments = await start(client, "Payment", *"abcde")
        assert re.search(r"UNVERSIONED +workflow +5 ", await trial.run("describe"))
        assert scaler().backlog() == scaler(old=True).backlog() == scaler().running() == 5
        # The role is enough to ask about a build, but not about another namespace.
        with refused("NOT_FOUND", detail="any"):
            scaler(workerDeploymentName="orders", workerDeploymentBuildId="1").backlog()
        with refused("PERMISSION_DENIED", detail="any"):
            scaler(namespace="temporal-system").backlog()

        async with await trial.worker([Payment], bank.activities):
            await results(*payments)
        assert scaler().backlog() == scaler(old=True).backlog() == scaler().running() == 0
