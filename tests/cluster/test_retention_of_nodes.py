"""A changed retention reaches the shards of all nodes (docs/operate/retention.md)."""

from client import eventually
from cold import SHORT_RETENTION, finished


def test_all_nodes_delete_what_is_too_old_also_for_one_that_is_killed(cluster):
    first, _, third = cluster.start(3, dict([SHORT_RETENTION]))
    client = first.client()
    for _ in range(20):
        finished(client)
    client("UpdateNamespace", config={"workflow_execution_retention_ttl": {"seconds": 1}})
    third.child.kill()
    cluster.await_shares(32, 32)
    left = "SELECT (SELECT count(*) FROM steadfast.executions) + (SELECT count(*) FROM steadfast.journal)"
    eventually(lambda: int(cluster.sql(left)) == 0, every=0.2)
