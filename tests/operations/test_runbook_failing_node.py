"""The page of the nodes, its alerts and its runbook, while nodes and standbys fail."""

import json
import os
import signal
import subprocess
from contextlib import closing

import grpc
import pytest
from client import eventually
from nodes import on_duty, start_secured
from postgres import Postgres, program
from receivers import Webhook
from runbook import blocks
from scene import Scene
from scraping import reaches
from secured import Visitor

BLOCKS = blocks("failing-node")


@pytest.fixture
def postgres():
    """The test changes the settings of the database server, so it shares it with no other."""
    database = Postgres()
    yield database
    database.stop()


def run(node, name, **variables):
    """Runs a block of the runbook. Returns what it has printed, or None if it has failed."""
    env = {
        "PATH": f"{os.path.dirname(program('psql'))}:{os.environ['PATH']}",
        "HTTP": f"http://{node.http_address}",
        "TEMPORAL_API_KEY": node.reader.secret,
        "DATABASE": node.cluster.url,
        **variables,
    }
    script = blocks("README")["api"][0] + BLOCKS[name][0]
    done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], env=env, stdout=-1, text=True)
    return None if done.returncode else done.stdout


def page(node):
    reply = Visitor(node, node.reader.headers).open("/nodes")
    assert reply.status == 200, reply.text
    return reply.text


def shows(node, text):
    eventually(lambda: text in page(node) or None, every=0.2, despite=[OSError])


def a_standby_is_missing(node, hook):
    sql = node.cluster.sql
    sql("SELECT pg_create_physical_replication_slot('old_standby', true)")
    # An idle cluster does not ask the database.
    eventually(lambda: Scene(node.admin).start(), despite=[grpc.RpcError])
    assert "old_standby" in hook.wait_for("StandbyMissing")["summary"]
    reaches(node, 1, "steadfast_database_standbys_missing")
    assert run(node, "check") is None
    assert run(node, "drop", SLOT="old_standby")

    sql("ALTER SYSTEM SET synchronous_standby_names = 'gone'")
    sql("SELECT pg_reload_conf()")
    shows(node, "<b>The database waits for a synchronous standby that is not there.</b>")
    assert run(node, "alone")
    eventually(lambda: run(node, "check") is not None)


def a_transaction_holds_a_lock(node):
    # The nodes do not need this lock, so that the other parts of the test find them undisturbed.
    command = [program("psql"), node.cluster.url, "-c", "SELECT pg_advisory_lock(7), pg_sleep(240)"]
    sessions = [subprocess.Popen(command, stdout=subprocess.DEVNULL) for _ in range(2)]
    try:
        eventually(lambda: "pg_advisory_lock(7)" in run(node, "locks") or None)
    finally:
        for session in sessions:
            session.kill()
            session.wait()


def a_node_freezes(node, frozen, hook):
    described = frozen.admin.rpc("DescribeCluster").json["nodes"]
    (name,) = [it["name"] for it in described if it.get("isThisNode")]
    frozen.child.send_signal(signal.SIGSTOP)
    eventually(lambda: name in str(hook.alerts("NodeFenced")) or None)
    shows(node, f"{name} stopped committing, and was fenced.")

    def look():
        assert (printed := run(node, "look"))
        lines = [json.loads(line) for line in printed.splitlines()]
        assert [it["shards"] for it in lines if "shards" in it] == [32, 32]
        assert name in [it["otherNode"] for it in lines if it.get("kind", "").endswith("FENCE")]
        return True

    eventually(look)


def test_operators_learn_what_is_wrong_with_a_cluster(cluster):
    assert set(BLOCKS) == {"look", "locks", "alone", "drop", "check"}
    with closing(Webhook()) as hook:
        nodes = start_secured(cluster, {"--alert-after": "200ms", "--alert-webhook": hook.url})
        # The node that sends the alerts is the one that fails.
        nodes.remove(frozen := on_duty(nodes))
        node = nodes[0]
        node.reader, node.cluster = node.admin.create_key("*:read"), cluster
        assert page(node).count("shows this page") == 1
        a_node_freezes(node, frozen, hook)
        a_standby_is_missing(node, hook)
        a_transaction_holds_a_lock(node)
