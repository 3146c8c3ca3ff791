"""The database goes back to an earlier state, or is about to, while a worker of the official SDK keeps running."""

import asyncio
import subprocess
import time
from contextlib import ExitStack

import baskets
import pytest
from members import PATIENCE, Cluster, Relay, patiently
from own_server import Server, binary
from postgres import Postgres, program
from temporalio.client import Client


@pytest.fixture
def pair(tmp_path):
    """A cluster of one node whose URL names a primary and its asynchronous standby, and that standby."""
    with ExitStack() as stack:
        primary = Postgres()
        stack.callback(primary.stop)
        cluster = Cluster(primary, tmp_path)
        standby = primary.standby()
        stack.callback(standby.stop)
        stack.callback(cluster.end)
        cluster.url = cluster.url.replace(f":{primary.port}", f":{primary.port},127.0.0.1:{standby.port}") + "?patience=1"
        cluster.start(1)
        yield cluster, standby


def run(*command):
    subprocess.run(command, check=True)


async def result_after(address, copy, go_back):
    """The result of a workflow that gets one signal between the two calls."""
    client = await Client.connect(address)
    async with baskets.worker(client):
        basket = await baskets.start(client)
        await asyncio.to_thread(copy)
        await baskets.add(basket, "between")
        await asyncio.to_thread(go_back)
        return await baskets.finish(basket)


def detach(primary, standby):
    primary.catch_up(standby)
    standby.set("primary_conninfo", "")
    patiently(lambda: standby.sql("SELECT count(*) FROM pg_stat_wal_receiver") == "0")


async def test_after_a_failover_neither_a_worker_nor_a_new_node_uses_what_was_lost(pair):
    cluster, new = pair
    old, [node] = cluster.postgres, cluster.nodes

    def fail_over():
        old.crash()
        new.promote()
        patiently(lambda: "the database has lost" in node.log())
        node.await_readiness()

    assert await result_after(node.address, lambda: detach(old, new), fail_over) == ["kept", "new", "last"]

    node.kill()
    new.crash()
    old.start()
    node.start()
    node.await_reason(f"127.0.0.1:{new.port} does not answer")
    new.start()
    node.await_readiness()
    described = node.client()("DescribeWorkflowExecution", execution={"workflow_id": "basket"})
    assert described.workflow_execution_info.HasField("close_time")


async def test_a_promotion_for_a_drill_loses_nothing(pair):
    cluster, standby = pair
    [node] = cluster.nodes

    def drill():
        standby.promote()
        node.await_reason(f"127.0.0.1:{standby.port} was promoted")
        patiently(lambda: f"this node takes no work: 127.0.0.1:{standby.port} was promoted" in node.log())
        standby.crash()
        node.await_readiness()

    result = await result_after(node.address, lambda: detach(cluster.postgres, standby), drill)
    assert result == ["kept", "between", "new", "last"]

    # After a power cut, the drill's database boots first.
    node.kill()
    cluster.postgres.crash()
    standby.start()
    node.start()
    node.await_reason(f"127.0.0.1:{cluster.postgres.port} does not answer")


def test_no_node_starts_on_the_copy_of_a_drill_although_it_has_all_commits(pair):
    cluster, standby = pair
    [node] = cluster.nodes
    node.child.terminate()
    assert node.child.wait(PATIENCE) == 0
    cluster.postgres.catch_up(standby)
    standby.promote()
    late = cluster.add()
    assert late.child.wait(PATIENCE) == 1 and f"127.0.0.1:{standby.port} was promoted" in late.log()


def test_a_promoted_host_counts_although_it_connects_more_slowly_than_the_primary(pair):
    cluster, standby = pair

    def delay_login(sent):
        if b"user\0postgres\0" in sent:
            time.sleep(0.5)

    slow = Relay(standby.port, see=delay_login)
    node = cluster.add({"--store": cluster.url.replace(f":{standby.port}/", f":{slow.port}/") + "&connect_timeout=60"})
    node.await_readiness()
    standby.promote()
    patiently(lambda: f"this node takes no work: 127.0.0.1:{slow.port} was promoted" in node.log())


async def test_a_worker_forgets_what_came_after_a_dump(cluster, tmp_path):
    [node], file = cluster.start(1), tmp_path / "dump"

    def dump():
        run(program("pg_dump"), "--format=custom", "--exclude-table-data=*.nodes", "--file", file, cluster.url)

    def restore():
        node.kill()
        run(program("pg_restore"), "--clean", "--dbname", cluster.url, file)
        node.start()
        node.await_readiness()

    assert await result_after(node.address, dump, restore) == ["kept", "new", "last"]


@pytest.mark.parametrize(("save", "load"), [(["backup"], "restore"), (["export", "--live"], "import")])
async def test_a_worker_forgets_what_came_after_a_copy_of_a_file(tmp_path, save, load):
    old, copy, new = (tmp_path / name for name in ("old.db", "copy", "new.db"))
    with Server("-f", old) as server, ExitStack() as later:

        def restore():
            server.kill()
            run(binary(), load, copy, "-f", new)
            later.enter_context(Server("-f", new, after=server))

        result = await result_after(server.address, lambda: run(binary(), *save, copy, "-f", old), restore)
        assert result == ["kept", "new", "last"]
