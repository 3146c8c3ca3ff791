"""A start refuses what would break the guarantee, and names the remedy (docs/operate/cassandra.md#required-settings)."""

import re

import pytest
from keyspaces import Keyspace, doctor, running
from moved import refused_start, steadfast
from own_server import free_port


@pytest.fixture(scope="module")
def keyspace(hosts):
    return Keyspace(hosts).migrate()


def refusals(keyspace):
    return [refused_start(*keyspace.store), steadfast("migrate", *keyspace.store, fails=True), doctor(keyspace.url)]


@pytest.mark.parametrize(("strategy", "replicas"), [("NetworkTopologyStrategy", 1), ("SimpleStrategy", 3)])
def test_unsafe_replication_is_refused(strategy, replicas, hosts):
    own = Keyspace(hosts)
    own.cql(f"CREATE KEYSPACE {own.name} WITH replication = {{'class': '{strategy}', 'replication_factor': {replicas}}}")
    own.await_schema()
    for said in refusals(own):
        assert "NetworkTopologyStrategy with at least 3 replicas" in said and "ALTER KEYSPACE" in said, said


@pytest.mark.parametrize(
    "change",
    [
        "KEYSPACE {} WITH durable_writes = false",
        "TABLE {}.pages WITH default_time_to_live = 86400",
        "TABLE {}.log WITH read_repair = 'NONE'",
    ],
    ids=["durable_writes", "time_to_live", "read_repair"],
)
def test_the_statement_in_a_refusal_repairs_the_setting(change, keyspace):
    keyspace.cql(f"ALTER {change.format(keyspace.name)}")
    keyspace.await_schema()
    [remedy] = {re.search(r"run (ALTER .*) \(docs/", said)[1] for said in refusals(keyspace)}
    keyspace.cql(remedy)
    keyspace.await_schema()
    assert "Nothing must be done" in doctor(keyspace.url)


def test_a_start_creates_no_keyspace(hosts):
    missing = Keyspace(hosts)
    assert "steadfast migrate" in refused_start(*missing.store)
    assert "steadfast migrate" in doctor(missing.url)
    assert not missing.cql(f"SELECT * FROM system_schema.keyspaces WHERE keyspace_name = '{missing.name}'")


def test_a_closed_port_is_explained():
    for said in refusals(Keyspace(f"127.0.0.1:{free_port()}")):
        assert "check the hosts and their ports" in said, said


def test_another_protocol_and_another_cluster_are_refused(keyspace):
    with running(keyspace.url) as [node]:
        assert "the port for CQL" in refused_start(*Keyspace(node.http_address).store)
        assert 'belongs to the cluster "steadfast"' in refused_start(*keyspace.store, "--cluster-name", "other")


def test_features_of_other_stores_are_refused(keyspace, tmp_path):
    for flag, value in (("--site", "east"), ("--cold-store", tmp_path.as_uri())):
        assert f"{flag} is not available on Cassandra" in refused_start(*keyspace.store, flag, value)
