"""Machines join the ring and are replaced, while the nodes only know the first three."""

import json

from keyspaces import Keyspace, await_metric, running
from ledger import LARGE, Ledger


def tables(ring, number, keyspace):
    return json.loads(ring.nodetool(number, "tablestats", "--format", "json", keyspace.name))[keyspace.name]["tables"]


def test_a_fourth_machine_takes_a_share_and_the_first_is_replaced(ring):
    keyspace = Keyspace(ring.addresses()).migrate()
    with running(keyspace.url, 2) as nodes:
        with Ledger(nodes, LARGE) as before:
            before.fill()
        with Ledger(nodes) as during:
            fourth = ring.add()
            await_metric(nodes, "steadfast_database_hosts", 4)
            joined = tables(ring, fourth, keyspace)
            assert int(joined["pages"]["space_used_live"]) > 1 << 20
            during.progress(100)
            assert tables(ring, fourth, keyspace)["log"]["local_write_count"] > joined["log"]["local_write_count"]
            for number in (2, 3):
                ring.nodetool(number, "cleanup", keyspace.name)

            ring.replace(1)
            await_metric(nodes, "steadfast_database_hosts_down", 0)
            await_metric(nodes, "steadfast_database_hosts", 4)
            # From now on, each quorum has one of the new machines.
            ring.kill(2)
            during.progress()
    with running(keyspace.url) as [node]:
        before.check(node)
        during.check(node)
