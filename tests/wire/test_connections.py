"""Limits on the memory, connections and calls of one client, so that others can still work.

These tests are only for Steadfast: the reference has no such limits.
"""

import socket
import struct
import time
from contextlib import suppress
from threading import Thread

import commands as c
import grpc
import history
import nexus
import pytest
from client import CALL_TIMEOUT, PATIENCE, TASK_TIMEOUT, WORKFLOW_SERVICE, Client, eventually, payloads, refused, seconds
from hpack import Encoder
from http2 import Http2
from own_server import started
from windows import Window

MB = 1 << 20
# No protobuf field begins with this byte. The server reads a run of "x" as fields when it counts the messages of a request,
# which takes a debug build seconds for the requests of one test.
FILLER = "w"
DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED = 4, 8
# The seconds after which the server closes a connection that has sent no whole head, or that reads nothing.
HEAD_TIME = 10
STALL_TIME = 30


@pytest.fixture
def server():
    with started() as server:
        yield server


def is_closed(connection):
    """Waits until the server closes the connection. If it has not read all of a request, that is a reset."""
    try:
        return connection.recv(9) == b""
    except ConnectionResetError:
        return True


def start(client, workflow_id, input_="", queue="q", **options):
    return client(
        "StartWorkflowExecution",
        workflow_id=workflow_id,
        workflow_type={"name": "T"},
        task_queue={"name": queue},
        input=payloads(input_),
        request_id=workflow_id,
        workflow_task_timeout=TASK_TIMEOUT,
        **options,
    )


@pytest.mark.own_server
@pytest.mark.needs("linux")
def test_requests_that_never_end(server):
    neighbour = Client(server.address)
    attacker = Http2(server.address)
    calls = [attacker.begin("StartWorkflowExecution", FILLER.encode() * MB, MB + 9, timeout="8S") for _ in range(400)]
    while len(attacker.status) < len(calls) and not attacker.closed:
        attacker.exchange()
        start(neighbour, "w")
    # Some requests had room until their deadline, some waited for room, and the others were refused at once.
    assert set(attacker.status.values()) == {DEADLINE_EXCEEDED, RESOURCE_EXHAUSTED}
    assert server.megabytes() < 300


@pytest.mark.own_server
@pytest.mark.needs("linux")
def test_answers_that_the_client_does_not_read(server):
    neighbour = Client(server.address)
    start(neighbour, "w", FILLER * 1_900_000)
    attacker = Http2(server.address, window=0)
    # A request with a namespace and a workflow id.
    read = b"\x0a\x07default\x12\x03\x0a\x01w"
    calls = [attacker.begin("GetWorkflowExecutionHistory", read) for _ in range(300)]
    while len(attacker.status) < len(calls) and not attacker.closed:
        attacker.exchange()
        neighbour("DescribeWorkflowExecution", execution={"workflow_id": "w"})
    assert server.megabytes() < 300


@pytest.mark.own_server
def test_tasks_are_not_lost_when_a_worker_takes_them_slowly(server):
    """The tasks are larger than the limit of the connection. Each worker that gets a task must receive its answer."""
    client = Client(server.address)
    names = [f"w{number}" for number in range(40)]
    for name in names:
        start(client, name, FILLER * 1_900_000)
    worker = Http2(server.address, window=0)
    # A request with a namespace and the name of a task queue.
    poll = b"\x0a\x07default\x12\x03\x0a\x01q"
    polls = [worker.begin("PollWorkflowTaskQueue", poll, timeout="60S") for _ in names]

    def is_started(name):
        run = client("DescribeWorkflowExecution", execution={"workflow_id": name})
        return run.pending_workflow_task.HasField("started_time")

    def all_are_started():
        worker.exchange()
        return all(map(is_started, names)) or None

    with Window(STALL_TIME):
        eventually(all_are_started)
        worker.widen(4 * MB)
    while len(worker.status) < len(polls):
        worker.exchange()
        assert not worker.closed
    assert set(worker.status.values()) == {0}


@pytest.mark.own_server
def test_calls_that_wait_do_not_keep_others_waiting(server):
    """Callers and workers share a connection. The workers' calls must find room, because the callers wait for
    them."""
    client = Client(server.address)
    # While no worker has taken the first task of a workflow, one query can wait for it.
    ids = [f"w{number}" for number in range(80)]
    for id_ in ids:
        start(client, id_)
    queries = [
        client.future(
            "QueryWorkflow",
            execution={"workflow_id": id_},
            query={"query_type": "q", "query_args": payloads(FILLER * MB)},
            timeout=120,
        )
        for id_ in ids
    ]
    # Before that, the connection carries 80 MB.
    start(client, "other", FILLER * MB)
    assert not any(query.done() for query in queries)


@pytest.mark.own_server
@pytest.mark.slow
def test_a_worker_reports_while_callers_wait_for_room(server):
    """The worker and the callers share a connection. Calls in progress may need the report, and other callers wait
    for them."""
    client = Client(server.address)
    start(client, "reported", queue="reports")
    ids = [f"w{number}" for number in range(110)]
    for id_ in ids:
        start(client, id_)
    large = payloads(FILLER * 1_900_000)
    queries = [
        client.future(
            "QueryWorkflow",
            execution={"workflow_id": id_},
            query={"query_type": "q", "query_args": large},
            timeout=120,
        )
        for id_ in ids
    ]

    # The first signal may overtake the queries.
    def finds_no_room():
        with refused("DEADLINE_EXCEEDED"):
            client("SignalWorkflowExecution", signal_name="s", input=large, timeout=3)
        return True

    eventually(finds_no_room)
    task = client("PollWorkflowTaskQueue", task_queue={"name": "reports"})
    report = [c.marker("m", k=FILLER * MB)]
    client("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=report)
    assert not any(query.done() for query in queries)


@pytest.fixture
def external_server():
    """Starts servers that send this answer to each request and never end it. Returns their addresses."""
    listeners = []

    def answer(connection, reply):
        with suppress(OSError):
            connection.recv(1 << 16)
            connection.sendall(reply)
            connection.recv(1)

    def serve(listener, reply):
        with suppress(OSError):
            while True:
                connection, _ = listener.accept()
                Thread(target=answer, args=(connection, reply), daemon=True).start()

    def listen(reply):
        listeners.append(socket.create_server(("127.0.0.1", 0), backlog=1000))
        Thread(target=serve, args=(listeners[-1], reply), daemon=True).start()
        return f"http://127.0.0.1:{listeners[-1].getsockname()[1]}/"

    yield listen
    for listener in listeners:
        listener.close()


@pytest.mark.own_server
@pytest.mark.needs("linux")
def test_answers_of_nexus_endpoints_that_never_end(server, external_server):
    client = Client(server.address)
    head = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: "
    urls = {
        "slow": external_server(head + b"8000000\r\n\r\n" + b"x" * 7_900_000),
        "good": external_server(head + b"2\r\n\r\n{}"),
    }
    for name, url in urls.items():
        client("CreateNexusEndpoint", spec={"name": name, "target": {"external": {"url": url}}})

    def ask(workflow_id, endpoint, operations):
        start(client, workflow_id)
        task = client("PollWorkflowTaskQueue", task_queue={"name": "q"})
        command = nexus.schedule(endpoint, schedule_to_close_timeout=seconds(10))
        commands = [command] * operations
        client("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=commands)

    def ended(workflow_id, how):
        execution = {"workflow_id": workflow_id}
        answer = client("GetWorkflowExecutionHistory", execution=execution)
        return how in history.names(answer.history.events) or None

    # This is more than one endpoint may get at a time.
    for number in range(5):
        ask(f"w{number}", "slow", 30)
    ask("neighbour", "good", 1)
    eventually(lambda: ended("neighbour", "NexusOperationCompleted"))
    eventually(lambda: ended("w4", "NexusOperationTimedOut"))
    assert server.megabytes() < 300


@pytest.mark.own_server
def test_many_large_messages_of_a_good_client(server):
    """The messages are larger than the limit of the connection, so each waits for its turn."""
    client = Client(server.address)
    large = FILLER * 1_900_000
    starts = [
        client.future(
            "StartWorkflowExecution",
            workflow_id=f"w{number}",
            workflow_type={"name": "T"},
            task_queue={"name": "q"},
            input=payloads(large),
        )
        for number in range(60)
    ]
    assert all(call.result().run_id for call in starts)
    reads = [
        client.future(
            "GetWorkflowExecutionHistory", execution={"workflow_id": f"w{number}"}
        )
        for number in range(60)
    ]
    for call in reads:
        event = call.result().history.events[0]
        assert len(event.workflow_execution_started_event_attributes.input.payloads[0].data) > 1e6


@pytest.mark.own_server
def test_many_connections_use_up_the_allowance(server):
    neighbour = Client(server.address)
    poll = neighbour.future("PollWorkflowTaskQueue", task_queue={"name": "q"})
    # Each connection announces a message that has room, and sends none of it.
    attackers = [Http2(server.address) for _ in range(60)]
    for attacker in attackers:
        for _ in range(15):
            attacker.begin("StartWorkflowExecution", b"x", 4_000_000, timeout="60S")

    def some_are_closed():
        for attacker in attackers:
            attacker.closed or attacker.exchange()
        return any(attacker.closed for attacker in attackers) or None

    eventually(some_are_closed)
    assert not all(attacker.closed for attacker in attackers)
    start(neighbour, "w", FILLER * 1_900_000)
    assert poll.result().workflow_execution.workflow_id == "w"


@pytest.mark.own_server
def test_more_connections_than_descriptors():
    with started(ulimit="-n 256") as server:
        host, port = server.http_address.split(":")
        idle = []
        for _ in range(300):
            idle.append(socket.create_connection((host, int(port)), timeout=CALL_TIMEOUT))
            idle[-1].sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nX-Slow: ")
        window = Window(HEAD_TIME - 1)
        start(Client(server.address), "w")
        # The server has closed the oldest connection, and serves the newest one.
        assert is_closed(idle[0])
        window.check()
        idle[-1].sendall(b"x\r\n\r\n")
        assert idle[-1].recv(99).startswith(b"HTTP/1.1 200")


@pytest.mark.own_server
@pytest.mark.slow
def test_an_http_request_that_never_ends(server):
    host, port = server.http_address.split(":")
    resting, slow = (socket.create_connection((host, int(port)), timeout=PATIENCE) for _ in range(2))
    resting.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert resting.recv(999).startswith(b"HTTP/1.1 200")
    slow.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n")
    assert is_closed(slow)
    # Between two requests, a connection may be idle for longer than a request may take.
    resting.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert resting.recv(999).startswith(b"HTTP/1.1 200")


def frame(kind, flags, stream, content=b""):
    head = struct.pack(">I", len(content))[1:] + bytes([kind, flags])
    return head + struct.pack(">I", stream) + content


@pytest.mark.own_server
def test_calls_that_are_cancelled_at_once(server):
    host, port = server.address.split(":")
    attacker = socket.create_connection((host, int(port)), timeout=CALL_TIMEOUT)
    attacker.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0))
    path = f"/{WORKFLOW_SERVICE}/GetSystemInfo"
    names = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "a"}
    headers = Encoder().encode(names.items(), huffman=False)
    # The calls do not use the server's header table, so all of them have the same bytes.
    with pytest.raises(ConnectionError):
        for first in range(1, 2_000_000, 2000):
            calls = range(first, first + 2000, 2)
            cancelled = (frame(1, 5, n, headers) + frame(3, 0, n, b"\0\0\0\x08") for n in calls)
            attacker.sendall(b"".join(cancelled))


@pytest.mark.own_server
def test_a_worker_that_stops_cancels_its_polls(server):
    client = Client(server.address)
    # These are more polls than the number of other calls that a client may cancel at once.
    polls = [
        client.future("PollActivityTaskQueue", task_queue={"name": f"q{n % 50}"})
        for n in range(15_000)
    ]
    client("GetSystemInfo")
    # The rule is about age: a call that was open for a second may be cancelled freely.
    time.sleep(1.1)
    states = []
    client.channel.subscribe(states.append)
    eventually(lambda: states or None)
    for poll in polls:
        poll.cancel()
    client("GetSystemInfo")
    assert set(states) == {grpc.ChannelConnectivity.READY}


@pytest.mark.own_server
def test_headers_that_are_costly_to_decode(server):
    """Each header takes one byte on the wire, because it refers to an earlier one."""
    attacker = Http2(server.address)
    call = attacker.begin("GetSystemInfo", b"", more_headers=[("b", "")] * 100_000)
    while call not in attacker.status:
        attacker.exchange()
    # The server refuses the headers before the call begins, and the connection still works.
    assert attacker.status[call] is None
    call = attacker.begin("GetSystemInfo", b"")
    while call not in attacker.status:
        attacker.exchange()
    assert attacker.status[call] == 0


@pytest.mark.direct
@pytest.mark.parametrize("size", [20_000, 200_000, 500_000])
def test_long_tokens(client, size):
    token = "x" * size
    assert client("GetSystemInfo", metadata=[("authorization", token)]).server_version
