"""Workers of Connect leave a silent node, and move when their connection is old (docs/operate/cluster.md#set-up-a-load-balancer)."""

import signal
import subprocess
from contextlib import ExitStack, closing
from http.client import HTTPConnection

import pytest
from client import eventually
from members import Relay
from postgres import program
from shop import PATIENCE, App, Shop
from test_connect import greeted, receive, reply_to, send, take_call, wire
from websockets.exceptions import ConnectionClosed

YOUNG = {"--dynamic-config-value": "frontend.keepAliveMaxConnectionAge=1"}


def http_port(node):
    return int(node.http_address.split(":")[1])


def test_a_worker_leaves_a_silent_node(cluster, tmp_path):
    frozen, healthy = cluster.start(2)
    with greeted(healthy, worker_manual_readiness_ack=True) as socket:
        assert wire.GatewayConnectionReadyData.FromString(receive(socket).payload).heartbeat_interval == "1s"
    relay = Relay(http_port(frozen))
    with closing(Shop(healthy, tmp_path)) as shop:
        shop.apps.append(App(tmp_path, f"127.0.0.1:{relay.port}", "inngest", connects=True))
        assert shop.result(shop.send("double", n=1)) == 2
        frozen.child.send_signal(signal.SIGSTOP)
        relay.ports = [http_port(healthy)]
        cluster.await_shares(64)
        assert shop.result(shop.send("double", n=2)) == 4


def test_a_worker_is_asked_to_move_only_when_it_has_no_call(cluster, leases, tmp_path):
    node, _ = cluster.start(2, YOUNG)
    shop = Shop(node, tmp_path)
    # It registers the function, so that the call waits for the next worker.
    with greeted(node, worker_manual_readiness_ack=True) as socket:
        receive(socket)
    event = shop.send("f")
    with leases.same_members(), ExitStack() as stack:

        def connect_and_take():
            socket = stack.enter_context(greeted(node))
            return socket, take_call(socket)

        # A worker whose call comes late is asked to move first.
        busy, call = eventually(connect_and_take, PATIENCE, despite=(ConnectionClosed,))
        # These connections are younger, and two in a row outlast any age.
        for _ in range(2):
            with greeted(node) as idle:
                assert [receive(idle).kind, receive(idle).kind] == [wire.GATEWAY_CONNECTION_READY, wire.GATEWAY_CLOSING]
        send(busy, wire.WORKER_HEARTBEAT, wire.ConnectMessage())
        assert receive(busy).kind == wire.GATEWAY_HEARTBEAT
        send(busy, wire.WORKER_REPLY, reply_to(call, b"7"))
        eventually(lambda: receive(busy).kind == wire.GATEWAY_CLOSING, PATIENCE)
    assert shop.result(event) == 7


def test_a_worker_stays_while_no_node_has_the_database(cluster):
    node, other = cluster.start(2)
    with greeted(node) as socket, subprocess.Popen([program("psql"), "-q", cluster.url], stdin=subprocess.PIPE, bufsize=0) as psql:
        receive(socket)
        psql.stdin.write(b"BEGIN; LOCK steadfast.nodes;\n")
        # The node sends its other clients away, again and again.
        kept = HTTPConnection(node.http_address)
        for _ in range(2):
            eventually(lambda: is_last_answer(kept), PATIENCE)
        assert other.readiness() != "ok"
        send(socket, wire.WORKER_HEARTBEAT, wire.ConnectMessage())
        assert receive(socket).kind == wire.GATEWAY_HEARTBEAT


def is_last_answer(connection):
    connection.request("GET", "/healthz")
    with connection.getresponse() as answer:
        answer.read()
        return answer.will_close


@pytest.mark.parametrize("sdk", ["inngest", "python"])
def test_runs_go_on_while_a_worker_moves(cluster, tmp_path, sdk):
    nodes, sockets = cluster.start(2, YOUNG), []

    def see(sent):
        if sent.startswith(b"GET /v0/connect "):
            sockets.append(sent)
            relay.ports = relay.ports[::-1]

    relay = Relay(*map(http_port, nodes), see=see)
    with closing(Shop(nodes[0], tmp_path)) as shop:
        shop.apps.append(App(tmp_path, f"127.0.0.1:{relay.port}", sdk, connects=True))
        eventually(lambda: shop.api("functions").get("functions"), PATIENCE)

        def work():
            assert shop.result(shop.send("double", n=2)) == 4
            return len(sockets) > 2

        eventually(work, PATIENCE)
