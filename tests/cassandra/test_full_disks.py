"""The disks of the replicas take no more writes."""

import resource

from cassandra_ring import Ring
from client import Client, refused
from keyspaces import Keyspace, await_metric, await_shares, running
from ledger import Ledger
from scene import Scene

# A plain commit log is mapped into memory, and would only fail with its next segment.
COMPRESSED_COMMIT_LOG = {"commitlog_compression": [{"class_name": "LZ4Compressor"}]}


def fill_disk(replica):
    """It has room again after its next start."""
    resource.prlimit(replica.child.pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))


def test_one_full_disk_is_reported_and_two_refuse_calls_but_lose_none():
    with Ring(settings=COMPRESSED_COMMIT_LOG) as ring:
        keyspace = Keyspace(ring.addresses()).migrate()
        with running(keyspace.url) as nodes, Ledger(nodes) as ledger:
            ledger.progress()
            fill_disk(ring.replicas[2])
            ledger.progress()
            await_metric(nodes, "steadfast_database_hosts_down", 1)
            fill_disk(ring.replicas[3])
            with refused("UNAVAILABLE", detail="any"):
                Scene(Client(nodes[0].address)).start()
            ring.restart(2, 3)
            await_shares(nodes)
            ledger.progress()
        # What was acknowledged must be on one of the other two.
        ring.kill(1)
        with running(keyspace.url) as [node]:
            ledger.check(node)
