"""Replicas die, freeze, and come back with other settings."""

import pytest
from cassandra_settings import PERIODIC_COMMIT_LOG
from client import Client, eventually, refused
from keyspaces import (
    Keyspace,
    await_metric,
    await_shares,
    doctor,
    problems,
    running,
    shard_moves,
)
from ledger import LARGE, Ledger
from moved import refused_start, steadfast
from process import kill_all
from scene import Scene

DOWN, UNSAFE = "steadfast_database_hosts_down", "steadfast_database_hosts_unsafe"


@pytest.fixture
def keyspace(ring):
    return Keyspace(ring.addresses()).migrate()


@pytest.mark.parametrize(("harm", "cure"), [("kill", "restart"), ("freeze", "thaw")])
def test_the_loss_of_one_replica_moves_no_shard(harm, cure, ring, keyspace):
    with running(keyspace.url, 2) as nodes:
        with Ledger(nodes) as ledger:
            ledger.progress()
            moves = shard_moves(nodes)
            getattr(ring, harm)(1)
            await_metric(nodes, DOWN, 1)
            eventually(lambda: "DatabaseHostDown" in problems(nodes[0]), every=1)
            assert f"127.0.0.1:{ring.port} does not answer" in doctor(keyspace.url)
            ledger.progress(100)
            getattr(ring, cure)(1)
            await_metric(nodes, DOWN, 0)
            eventually(lambda: "DatabaseHostDown" not in problems(nodes[0]), every=1)
            ledger.progress()
        assert shard_moves(nodes) == moves
        ledger.check(nodes[0])


@pytest.mark.parametrize("harm", ["freeze", "kill"])
def test_a_node_starts_and_takes_over_without_the_first_host_of_its_url(harm, ring, keyspace):
    with running(keyspace.url) as nodes, Ledger(nodes) as ledger:
        ledger.progress()
    getattr(ring, harm)(1)
    with running(keyspace.url) as [node]:
        await_metric([node], DOWN, 1)
        ledger.check(node)


@pytest.mark.parametrize("harm", ["freeze", "kill"])
def test_work_waits_for_a_quorum_and_goes_on_by_itself(harm, ring, keyspace):
    with running(keyspace.url, 2) as nodes:
        with Ledger(nodes) as ledger:
            ledger.progress()
            getattr(ring, harm)(2)
            ledger.progress()
            getattr(ring, harm)(3)
            for node in nodes:
                with refused("UNAVAILABLE", detail="any"):
                    Scene(Client(node.address)).start()
            eventually(lambda: not any(node.readiness().startswith("ok") for node in nodes))
            advice = doctor(keyspace.url).replace(keyspace.url, "")
            # This one has missed commits.
            (ring.thaw if harm == "freeze" else ring.restart)(2)
            await_shares(nodes)
            ledger.progress()
        ledger.check(nodes[1])
    assert all(f"127.0.0.{number}:{ring.port}" in advice for number in (2, 3)), advice


def test_the_death_of_all_processes_loses_nothing(ring, keyspace):
    with running(keyspace.url, 2) as nodes, Ledger(nodes, LARGE) as ledger:
        ledger.fill()
        for number in ring.replicas:
            ring.kill(number)
        kill_all(nodes)
    ring.restart(*ring.replicas)
    with running(keyspace.url) as [node]:
        ledger.check(node)


def test_a_host_with_a_periodic_commit_log_is_reported_and_refused(ring, keyspace, monkeypatch):
    with running(keyspace.url) as [node]:
        with monkeypatch.context() as patch:
            patch.setattr(ring.replicas[3], "settings", ring.replicas[3].settings | PERIODIC_COMMIT_LOG)
            ring.restart(3)
        try:
            await_metric([node], UNSAFE, 1)
            eventually(lambda: "DatabaseHostUnsafe" in problems(node), every=1)
            migration = steadfast("migrate", *Keyspace(ring.addresses()).store, fails=True)
            for said in (refused_start(*keyspace.store), migration, doctor(keyspace.url), problems(node), node.log()):
                assert "commitlog_sync: periodic" in said and "set it to batch" in said, said
        finally:
            ring.restart(3)
        await_metric([node], DOWN, 0)
        await_metric([node], UNSAFE, 0)
