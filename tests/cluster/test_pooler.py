"""Nodes behind a real PgBouncer, whose backends other programs use, too."""

import signal
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import commands as c
import pytest
from client import PATIENCE, eventually
from members import Cluster, Relay, _copy
from own_server import binary
from pgbouncer import PgBouncer
from postgres import Postgres, program
from scene import Scene

# What a careless program leaves on its backend.
SPOIL = """SET search_path = theirs; SET synchronous_commit = off; SET statement_timeout = '30s';
    SET default_transaction_isolation = serializable; CREATE TEMPORARY TABLE nodes (); SET ROLE pg_monitor;
    SET default_transaction_read_only = on"""
LEFT = """SELECT pg_backend_pid(), current_user, (SELECT count(*) FROM pg_prepared_statements),
    (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()),
    (SELECT array_agg(name || '=' || setting ORDER BY name) FROM pg_settings WHERE source = 'session')"""


@pytest.fixture
def pooled(cluster):
    """Puts a pooler with these settings before the cluster's database."""
    with ExitStack() as poolers:

        def pooled(**settings):
            pooler = poolers.enter_context(PgBouncer(cluster.postgres.port, **settings))
            cluster.url = pooler.url(cluster.database)
            return pooler

        yield pooled


def psql(url, statement):
    return subprocess.check_output([program("psql"), "-XAtq", "-c", statement, url], text=True, timeout=PATIENCE)


def steadfast(*arguments):
    done = subprocess.run([binary(), *map(str, arguments)], capture_output=True, text=True, timeout=PATIENCE, check=False)
    return done.returncode, done.stdout + done.stderr


def run_workflow(node):
    w = Scene(node.client())
    w.begin(c.activity("a", start_to_close=3600))
    w.complete_activity(w.poll_activity())
    w.step(c.complete("done"))
    return w.id


def completed(node):
    listed = node.client()("ListWorkflowExecutions", query="ExecutionStatus = 'Completed'")
    return sorted(it.execution.workflow_id for it in listed.executions)


def test_a_cluster_and_its_tools_share_one_backend_with_a_careless_program(cluster, pooled, tmp_path):
    pooled(default_pool_size=1)
    psql(cluster.url, SPOIL)
    before = psql(cluster.url, LEFT)
    assert steadfast("migrate", "--store", cluster.url)[0] == 0
    nodes = cluster.start(3)
    with ThreadPoolExecutor() as threads:
        ids = sorted(threads.map(run_workflow, nodes * 2))
    assert completed(nodes[0]) == ids
    _, advice = steadfast("doctor", "--store", cluster.url, "--port", 0, "--http-port", 0, "--headless")
    assert "is in use by" in advice and "through a pooler" in advice, advice

    file, copy = tmp_path / "export", f"{cluster.url}?schema=copy"
    assert steadfast("export", file, "--live", "--store", cluster.url)[0] == 0
    assert steadfast("import", file, "--store", copy)[0] == 0
    assert cluster.sql("SELECT workflow_id FROM copy.executions WHERE workflow_id LIKE 'wf-%' ORDER BY 1").split() == ids
    # On a busy machine, a node may give a connection up in the middle of a transaction. Then the pooler replaces the backend.
    after = psql(cluster.url, LEFT)
    assert after == before or after.split("|")[1:] == ["postgres", "0", "0", "{application_name=psql}\n"]


def test_session_mode_serves_with_and_without_prepared_statements(cluster, pooled):
    pooled(pool_mode="session")
    nodes = [cluster.add(), cluster.add({"--store": f"{cluster.url}?pool_mode=session&application_name=told"})]
    for node in nodes:
        node.await_readiness()
    cluster.await_shares(32, 32)
    ids = sorted(map(run_workflow, nodes))
    assert completed(nodes[1]) == ids
    wrapped = "SELECT DISTINCT application_name FROM pg_stat_activity WHERE query = 'COMMIT' AND datname = current_database()"
    eventually(lambda: cluster.sql(wrapped) == "steadfast")


def test_a_list_ends_with_its_caller(cluster, pooled):
    pooled()
    [node] = cluster.start(1)
    # Only lists that filter by a search attribute read this table.
    slow = "SELECT * FROM steadfast.hidden WHERE (SELECT pg_sleep(50) IS NULL)"
    run_workflow(node)
    cluster.sql(f"ALTER TABLE steadfast.attributes RENAME TO hidden; CREATE VIEW steadfast.attributes AS {slow}")
    sleeping = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()"
    client = node.client()
    call = client.future("ListWorkflowExecutions", query="BuildIds = 'none'")
    eventually(lambda: cluster.sql(sleeping) == "1")
    call.cancel()
    eventually(lambda: cluster.sql(sleeping) == "0", 25)


class Freezer(Relay):
    """Once it has a `victim`, it freezes that process between the statement of a commit and its COMMIT."""

    COMMIT = b"Q\0\0\0\x0bCOMMIT\0"
    victim = None

    def _serve(self, client):
        with client, socket.create_connection(("127.0.0.1", *self.ports)) as pooler, suppress(OSError):
            threading.Thread(target=_copy, args=[pooler, client], daemon=True).start()
            has_lock = False
            while sent := client.recv(1 << 16):
                has_lock |= b"WITH fence" in sent
                if self.COMMIT in sent:
                    if has_lock and self.victim:
                        self.victim.send_signal(signal.SIGSTOP)
                        sent = sent.partition(self.COMMIT)[0]
                    has_lock = False
                pooler.sendall(sent)


def test_a_node_that_freezes_before_its_commit_is_fenced(cluster, pooled):
    freezer = Freezer(pooled().port)
    frozen = cluster.add({"--store": f"postgres://postgres@127.0.0.1:{freezer.port}/{cluster.database}"})
    other = cluster.add()
    other.await_readiness()
    cluster.await_shares(32, 32)
    freezer.victim = frozen.child
    cluster.await_shares(64)
    assert [run_workflow(other)] == completed(other)


@pytest.fixture
def alone(tmp_path):
    """A node behind a pooler with one backend, on a database that the test may harm."""
    postgres = Postgres()
    with PgBouncer(postgres.port, default_pool_size=1, server_login_retry=1) as pooler:
        cluster = Cluster(postgres, tmp_path)
        cluster.url = pooler.url(cluster.database)
        cluster.start(1, {"--store": f"{cluster.url}?patience=60"})
        yield cluster
        cluster.end()
    postgres.stop()


def test_a_commit_waits_for_its_standby_and_survives_a_crash(alone):
    [node], postgres = alone.nodes, alone.postgres

    def set_standbys(names):
        postgres.sql(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
        postgres.sql("SELECT pg_reload_conf()")

    psql(alone.url, "SET synchronous_commit = off")
    set_standbys("absent")
    waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    eventually(lambda: postgres.sql(f"SELECT count(*) {waiting}") == "1")
    # If somebody cancels the wait, the database reports success.
    postgres.sql(f"SELECT pg_cancel_backend(pid) {waiting}")
    eventually(lambda: "a standby may not have the commit" in node.log())
    set_standbys("")

    before = run_workflow(node)
    postgres.crash()
    postgres.start()
    assert sorted([before, run_workflow(node)]) == completed(node)


def test_a_role_that_the_pooler_sets_stays_if_the_schema_needs_it(cluster, pooled):
    owner = f"owner_{cluster.database}"
    roles = f"CREATE ROLE {owner}; CREATE ROLE {owner}_login LOGIN NOINHERIT IN ROLE {owner}"
    cluster.postgres.sql(f"{roles}; CREATE SCHEMA theirs AUTHORIZATION {owner}", cluster.database)
    pooled(target=f"user={owner}_login connect_query='SET ROLE {owner}'")
    code, output = steadfast("migrate", "--store", f"{cluster.url}?schema=theirs")
    assert code == 0, output
