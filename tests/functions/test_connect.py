"""What a worker of Connect may do, but no SDK does on demand. The tests send the messages themselves."""

import json
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from threading import Event

import pytest
from client import eventually
from shop import PATIENCE, Shop
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect

with warnings.catch_warnings():
    warnings.simplefilter("ignore", DeprecationWarning)
    from inngest.connect._internal import connect_pb2 as wire

GREETING_MAX = 1 << 20


@contextmanager
def greeted(server, key="wrong", names="f", **greeting):
    """The socket of a worker that has sent its greeting. It has a function for each of the events in `names`."""
    steps = {"step": {"id": "step", "runtime": {"type": "ws", "url": "ws://connect"}}}
    app = {"app_name": "other", "functions": json.dumps([{"id": f"other-{name}", "triggers": [{"event": name}], "steps": steps} for name in names]).encode()}
    with connect(f"ws://{server.http_address}/v0/connect", subprotocols=["v0.connect.inngest.com"], proxy=None, open_timeout=PATIENCE) as socket:
        assert receive(socket).kind == wire.GATEWAY_HELLO
        send(socket, wire.WORKER_CONNECT, wire.WorkerConnectRequestData(auth_data={"session_token": f"{key}\ndefault"}, apps=[app], **greeting))
        yield socket


def send(socket, kind, message):
    socket.send(wire.ConnectMessage(kind=kind, payload=message.SerializeToString()).SerializeToString())


def receive(socket, timeout=PATIENCE):
    return wire.ConnectMessage.FromString(socket.recv(timeout))


def test_the_server_does_not_read_a_large_greeting_of_a_stranger(guarded):
    with greeted(guarded.server, instance_id="x" * (GREETING_MAX - 1000)) as socket:
        assert receive(socket).kind == wire.SYNC_FAILED
    with pytest.raises(ConnectionClosed), greeted(guarded.server, instance_id="x" * GREETING_MAX) as socket:
        receive(socket)


def test_the_socket_with_every_role(guarded):
    day = {"seconds": 86400}
    guarded.server.client("RegisterNamespace", namespace="other", workflow_execution_retention_period=day, metadata=[*guarded.headers.items()])
    for place in ["default", "other"]:
        for role in ["read", "worker", "write", "admin"]:
            key = guarded.steadfast("access", "create-key", f"{place}-{role}", "--role", f"{place}:{role}").strip()
            is_allowed = place == "default" and role in ("write", "admin")
            with greeted(guarded.server, key) as socket:
                assert receive(socket).kind == (wire.GATEWAY_CONNECTION_READY if is_allowed else wire.SYNC_FAILED), (place, role)


def test_a_worker_that_loses_its_role_gets_no_more_calls(guarded):
    key = guarded.steadfast("access", "create-key", "app", "--role", "default:write", "--role", "default:worker").strip()
    with greeted(guarded.server, key) as socket:
        assert receive(socket).kind == wire.GATEWAY_CONNECTION_READY
        guarded.steadfast("access", "revoke", "key:app", "default:write")
        guarded.send("f")
        with pytest.raises(ConnectionClosed):
            receive(socket)
    assert "Connect needs write" in guarded.steadfast("audit", "--outcome", "refused")


def reply_to(call, body):
    return wire.SDKResponse(request_id=call.request_id, status=wire.DONE, body=body)


def take_call(socket):
    while (message := receive(socket)).kind != wire.GATEWAY_EXECUTOR_REQUEST:
        pass
    return wire.GatewayExecutorRequestData.FromString(message.payload)


@contextmanager
def holding(socket, call):
    """Extends the lease of a call from a thread, as an SDK does. Otherwise, a slow test would lose the call after 15 seconds."""
    done = Event()

    def extend():
        while not done.wait(1):
            send(socket, wire.WORKER_REQUEST_EXTEND_LEASE, wire.WorkerRequestExtendLeaseData(request_id=call.request_id))

    with ThreadPoolExecutor(1) as pool:
        extending = pool.submit(extend)
        try:
            yield
        finally:
            done.set()
        extending.result()


def test_a_call_goes_to_a_worker_that_has_its_function_and_waits_for_one(shop):
    with greeted(shop.server, names="f") as old:
        receive(old)
        with greeted(shop.server, names="fg", max_worker_concurrency=1) as new:
            receive(new)
            for event in shop.send_all([{"name": "g"}] * 5):
                send(new, wire.WORKER_REPLY, reply_to(take_call(new), b"7"))
            assert shop.result(event) == 7
        assert "no worker that has this function" in shop.why(shop.send("g"), "APP_UNREACHABLE")
        shop.send("f")
        assert take_call(old).function_slug == "other-f"


def test_a_reader_cannot_extend_the_lease_of_a_call(guarded):
    reader, writer = (guarded.steadfast("access", "create-key", role, "--role", f"default:{role}").strip() for role in ("read", "write"))
    with greeted(guarded.server, writer) as socket:
        receive(socket)
        guarded.send("f")
        reply = reply_to(take_call(socket), b"7").SerializeToString()

        def is_called_again():
            assert guarded.request("POST", "/v0/connect/flush", reply, {"authorization": f"Bearer {reader}"}).status == 403
            send(socket, wire.WORKER_HEARTBEAT, wire.ConnectMessage())
            return receive(socket).kind == wire.GATEWAY_EXECUTOR_REQUEST

        eventually(is_called_again, PATIENCE, every=0.5)


@pytest.mark.parametrize("way", ["socket", "flush"])
def test_a_reply_that_the_server_has_confirmed_survives_a_kill(shop, way):
    # The server needs time to read it, so a confirmation before the commit would come much too early.
    result = [0] * 500_000
    with greeted(shop.server) as socket:
        receive(socket)
        event = shop.send("f")
        reply = reply_to(take_call(socket), json.dumps(result).encode())
        if way == "socket":
            send(socket, wire.WORKER_REPLY, reply)
            assert receive(socket).kind == wire.WORKER_REPLY_ACK
        else:
            assert shop.request("POST", "/v0/connect/flush", reply.SerializeToString()).status == 200
        shop.restart()
    assert shop.run_of(event)["status"] == "Completed"
    assert shop.result(event) == result
    # The worker may have missed the confirmation.
    assert shop.request("POST", "/v0/connect/flush", reply.SerializeToString()).status == 200


def test_the_socket_closes_if_a_reply_cannot_be_recorded(shop):
    """The SDKs send an unconfirmed reply again only on a new socket."""
    with greeted(shop.server) as socket:
        receive(socket)
        socket.send(wire.ConnectMessage(kind=wire.WORKER_REPLY, payload=b"\xff").SerializeToString())
        # Heartbeats rule out that the server closes a silent socket.
        with pytest.raises(ConnectionClosed):
            eventually(lambda: send(socket, wire.WORKER_HEARTBEAT, wire.ConnectMessage()), PATIENCE)


def test_a_close_has_the_reason_after_which_go_connects_again(shop):
    with greeted(shop.server) as socket:
        receive(socket)
        socket.send("no frame of the protocol")
        with pytest.raises(ConnectionClosed, match="connect_gateway_closing"):
            receive(socket)


def test_a_reply_counts_on_another_node_than_its_call(cluster, leases, tmp_path):
    one, other = cluster.start(2)
    shop = Shop(one, tmp_path)
    # The second socket never says that it is ready, so it gets no call.
    with leases.same_members(), greeted(one) as called, greeted(other, worker_manual_readiness_ack=True) as replying:
        assert [receive(called).kind, receive(replying).kind] == [wire.GATEWAY_CONNECTION_READY] * 2
        event = shop.send("f")

        # If a shard moves, the call comes again.
        def reply_and_look():
            with suppress(TimeoutError):
                call = wire.GatewayExecutorRequestData.FromString(receive(called, timeout=0).payload)
                send(replying, wire.WORKER_REPLY, reply_to(call, b"7"))
                assert receive(replying).kind == wire.WORKER_REPLY_ACK
            return shop.run_of(event)["status"] == "Completed"

        eventually(reply_and_look, PATIENCE)
    assert shop.result(event) == 7


def test_a_worker_gets_no_call_of_a_run_that_another_node_has_canceled(cluster, leases, tmp_path):
    one, _ = cluster.start(2)
    shop = Shop(one, tmp_path)
    with leases.same_members() as check, greeted(one, max_worker_concurrency=1) as socket:
        receive(socket)
        shop.send("f")
        call = take_call(socket)
        # About half of these runs are on the other node.
        canceled = set()
        with holding(socket, call):
            for event in [shop.send("f") for _ in range(10)]:
                check()
                shop.why(event, "FUNCTION_RUNS")
                canceled.add(run_id := shop.run_of(event)["run_id"])
                reply = shop.request("DELETE", f"/v1/runs/{run_id}")
                check()
                assert reply.status == 200, reply.text
                shop.run_of(event, "Cancelled")
        last = shop.run_of(shop.send("f"))["run_id"]
        while call.run_id != last:
            assert call.run_id not in canceled
            send(socket, wire.WORKER_REPLY, reply_to(call, b"7"))
            call = take_call(socket)
