"""docs/operate/runbooks/shorter-retention.md"""

from runbook import Trial


async def test_shorter_retention(tmp_path):
    with Trial("shorter-retention", tmp_path) as trial:
        trial.api("namespaces/default/workflows/order", {"workflowType": {"name": "Order"}, "taskQueue": {"name": "q"}})
        for step, flags, retention in (("undo", "", "24 h"), ("apply", " --yes", "1 h")):
            trial.api("namespaces/default/update", {"config": {"workflowExecutionRetentionTtl": "3600s"}})
            assert "shortened from 24 h" in await trial.run("look")
            await trial.run(step, flags=flags)
            assert (await trial.run("look")).splitlines()[0] == f"The namespace default has a retention of {retention}."
