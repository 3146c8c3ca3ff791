"""Patroni changes the primary under two nodes and a worker, and nobody helps."""

import signal

import baskets
import managed
import pytest
from members import Cluster, patiently
from temporalio.client import Client

pytestmark = pytest.mark.timeout(900)


@pytest.fixture
def stage(tmp_path, is_synchronous):
    """The nodes' role is no superuser."""
    with managed.pair(tmp_path, is_synchronous) as (first, second):
        cluster = Cluster(first, tmp_path)
        cluster.sql("CREATE ROLE steadfast LOGIN; CREATE SCHEMA steadfast AUTHORIZATION steadfast")
        first.catch_up(second)
        cluster.url = f"postgres://steadfast@127.0.0.1:{first.port},127.0.0.1:{second.port}/{cluster.database}"
        try:
            cluster.start(2)
            yield cluster, first, second
        finally:
            cluster.end()


def await_work(cluster, primary):
    primary.await_role("primary")
    cluster.postgres = primary
    since = cluster.sql("SELECT now()")
    patiently(lambda: cluster.sql(f"SELECT bool_and(at > '{since}') FROM steadfast.nodes") == "t")
    cluster.await_shares(32, 32)
    for node in cluster.nodes:
        node.await_readiness()


@pytest.mark.parametrize("is_synchronous", [False])
async def test_a_failover_that_loses_commits_and_the_way_back(stage):
    cluster, first, second = stage
    client = await Client.connect(cluster.nodes[0].address)
    async with baskets.worker(client):
        basket = await baskets.start(client)
        first.catch_up(second)
        with first.sending_nothing():
            await baskets.add(basket, "lost")
        await_work(cluster, second)
        cluster.nodes[1].restart(signal.SIGKILL)
        await_work(cluster, second)
        await baskets.add(basket, "on the second")

        first.start()
        first.await_role("replica")
        second.catch_up(first)
        second.switch_over(first)
        await_work(cluster, first)
        assert await baskets.finish(basket) == ["kept", "on the second", "new", "last"]


@pytest.mark.parametrize("is_synchronous", [True])
async def test_nodes_that_have_died_with_the_primary_start_on_its_successor(stage):
    cluster, first, second = stage
    client = await Client.connect(cluster.nodes[0].address)
    async with baskets.worker(client):
        basket = await baskets.start(client)
        cluster.end()
        first.crash()
        second.await_role("primary")
        patiently(lambda: not second.is_standby())
        for node in cluster.nodes:
            node.start()
        await_work(cluster, second)
        assert await baskets.finish(basket) == ["kept", "new", "last"]
