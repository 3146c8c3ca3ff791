"""A changed retention reaches the shards of all nodes (docs/operate/storage.md)."""

from client import eventually
from cold import LOW_MINIMUM, finished, run


def test_all_nodes_delete_what_is_too_old_also_for_one_that_is_killed(cluster):
    first, second, third = cluster.start(3, dict([LOW_MINIMUM]))
    client = first.client()
    for _ in range(20):
        finished(client)
    client("UpdateNamespace", config={"workflow_execution_retention_ttl": {"seconds": 1}})
    assert "shortened from 24 h" in run("retention", "show", "--address", second.address)
    assert client("CountWorkflowExecutions").count == 20
    run("retention", "apply", "--yes", "--address", second.address)
    third.child.kill()
    cluster.await_shares(32, 32)
    left = "SELECT (SELECT count(*) FROM steadfast.executions) + (SELECT count(*) FROM steadfast.journal)"
    eventually(lambda: int(cluster.sql(left)) == 0, every=0.2)
