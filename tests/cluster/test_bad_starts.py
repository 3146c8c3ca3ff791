"""A node that cannot be a member says why, and harms nobody."""

import os
import socket
from contextlib import ExitStack, suppress

import grpc
from client import eventually
from members import PATIENCE, patiently
from own_server import free_port
from own_service import own


def refusal(cluster, options):
    """The only line that a node with these flags prints before it ends."""
    node = cluster.add(options)
    assert node.child.wait(PATIENCE) == 1
    # On a busy machine, a node may stop before its row is deleted.
    [line] = [line for line in node.log().splitlines() if "other nodes must wait" not in line]
    return line


def start_workflows(node, prefix):
    """They are on many shards."""
    client, fields = node.client(), {"workflow_type": {"name": "T"}, "task_queue": {"name": "q"}}
    for id in (f"{prefix}-{number}" for number in range(10)):
        patiently(lambda: client("StartWorkflowExecution", workflow_id=id, request_id=id, **fields))


def await_goaway(node):
    """Waits until the node asks a client of HTTP/2 to connect again."""
    settings, goaway = 4, 7
    with socket.create_connection(("127.0.0.1", node.port), PATIENCE) as client, client.makefile("rb") as frames:
        client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, settings, 0, 0, 0, 0, 0]))
        while (head := frames.read(9))[3] != goaway:
            frames.read(int.from_bytes(head[:3], "big"))


def test_a_wrong_setting_is_named_and_changes_nothing(cluster):
    [first] = cluster.start(1)
    state = "SELECT * FROM steadfast.steadfast, (SELECT array_agg(id) FROM steadfast.nodes) AS n"
    before = cluster.sql(state)
    assert '"steadfast"; correct --cluster-name' in refusal(cluster, {"--cluster-name": "staging"})
    assert "choose a free one with --cluster-port" in refusal(cluster, {"--cluster-port": first.cluster_port})

    role = cluster.database
    cluster.sql(f"CREATE ROLE {role} LOGIN")
    as_role = {"--store": cluster.url.replace("postgres@", f"{role}@")}
    for grant in (
        "SELECT",
        f"GRANT USAGE ON SCHEMA steadfast TO {role}; GRANT SELECT ON ALL TABLES IN SCHEMA steadfast TO {role}",
        f"GRANT ALL ON ALL TABLES IN SCHEMA steadfast TO {role}; REVOKE INSERT ON steadfast.journal FROM {role}",
    ):
        cluster.sql(grant)
        line = refusal(cluster, as_role)
        assert "--store" in line and "permission" in line, line

    cluster.sql("UPDATE steadfast.steadfast SET version = version + 100")
    assert "use a newer one" in refusal(cluster, {})
    cluster.sql("UPDATE steadfast.steadfast SET version = version - 100")
    assert cluster.sql(state) == before

    # This node fails after it has joined. It leaves, so that nobody must fence it.
    late = cluster.add({"--ui-codec-endpoint": "nowhere"})
    assert late.child.wait(PATIENCE) == 1 and "codec server" in late.log()
    assert cluster.sql(state) == before or "other nodes must wait" in late.log()
    start_workflows(first, "after")


def test_nodes_compare_their_settings(cluster):
    [first] = cluster.start(1, {"--auth": True})
    assert "add --auth" in refusal(cluster, {})
    other = cluster.add({"--auth": True, "--dynamic-config-value": "limit.blobSize.error=100"})
    other.await_readiness()
    eventually(lambda: "different settings: limit.blobsize.error." in other.log() or None, PATIENCE)


def test_an_external_nexus_endpoint_needs_a_callback_url_for_the_whole_cluster(cluster):
    def is_reported(node):
        return "CallbackUrlMissing" in [it["reason"] for it in own("DescribeCluster", address=node.http_address).json.get("problems", [])]

    [without] = cluster.start(1)
    named = cluster.add({"--dynamic-config-value": f'nexusoperation.callback.endpoint.template="http://{without.http_address}/"'})
    named.await_readiness()
    assert not is_reported(without)
    named.client()("CreateNexusEndpoint", spec={"name": "outside", "target": {"external": {"url": f"http://{without.http_address}/"}}})
    eventually(lambda: is_reported(without), PATIENCE)
    assert not is_reported(named)


def test_a_node_that_nobody_reaches_gives_its_shards_away_and_says_why(cluster):
    # As the first node, it gets all shards.
    [lost] = cluster.start(1, {"--cluster-address": f"127.0.0.1:{free_port()}"})
    start_workflows(lost, "before")
    other = cluster.add()
    cluster.await_shares(0, 64)
    lost.await_readiness("this node is cut off")
    assert "cut off from other nodes, and gives its shards away; check --cluster-address" in lost.log()
    start_workflows(other, "before")
    await_goaway(lost)
    # Alone, it is better than nothing.
    other.child.terminate()
    cluster.await_shares(64)
    lost.await_readiness()


def test_strangers_on_the_cluster_port_keep_no_node_out(cluster):
    [first] = cluster.start(1)
    with ExitStack() as open_ones:
        for garbage in [b"", b"GET / HTTP/1.1\r\n\r\n", b"\x16\x03\x01\xff\xff", os.urandom(1 << 16)] * 50:
            stranger = open_ones.enter_context(socket.create_connection(("127.0.0.1", first.cluster_port)))
            with suppress(OSError):
                stranger.sendall(garbage)
        second = cluster.add()
        cluster.await_shares(32, 32)
        start_workflows(second, "w")
    assert len(first.log().splitlines()) < 50


def test_all_nodes_go_on_from_a_database_that_has_lost_commits(cluster):
    nodes = cluster.start(3)
    start_workflows(nodes[0], "kept")
    # A copy of the database is what a standby without the last commits has.
    name, sql = cluster.database, cluster.postgres.sql

    def while_closed(*statements):
        sql(f"ALTER DATABASE {name} ALLOW_CONNECTIONS false")
        sql(f"SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = '{name}'")
        for statement in statements:
            sql(statement)
        sql(f"ALTER DATABASE {name} ALLOW_CONNECTIONS true")

    while_closed(f"CREATE DATABASE {name}_copy TEMPLATE {name}")
    start_workflows(nodes[0], "lost")
    members = cluster.sql("SELECT string_agg(quote_literal(id), ',') FROM steadfast.nodes")
    for node in nodes:
        node.await_readiness()
    while_closed(f"DROP DATABASE {name} WITH (FORCE)", f"ALTER DATABASE {name}_copy RENAME TO {name}")

    remaining = f"SELECT count(*) FROM steadfast.nodes WHERE id IN ({members})"
    eventually(lambda: cluster.sql(remaining) == "0" or None, PATIENCE)
    cluster.await_shares(21, 21, 22)
    assert any("the database has lost about" in node.log() for node in nodes)

    def code(node, id):
        try:
            node.client()("DescribeWorkflowExecution", execution={"workflow_id": id})
        except grpc.RpcError as error:
            return error.code().name
        return "OK"

    for node in nodes:
        for number in range(10):
            assert code(node, f"kept-{number}") == "OK"
            assert code(node, f"lost-{number}") == "NOT_FOUND"
    start_workflows(nodes[1], "lost")
