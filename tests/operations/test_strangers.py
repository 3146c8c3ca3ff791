"""What callers without a credential, or without a role, can make the server spend."""

import gzip
import http.client
import select
import socket
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import ExitStack, closing, suppress
from urllib.parse import urlencode

import grpc
import pytest
from client import CALL_TIMEOUT, WORKFLOW_SERVICE, eventually
from own_server import free_port
from secured import ADMIN_KEY, ADMIN_PASSWORD, Secured, grants

START = "/api/v1/namespaces/default/workflows/large"
HANDLER = "/namespaces/default/task-queues/q/nexus-services/s/o"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
LARGE = 3_000_000


@pytest.fixture(scope="module")
def server():
    server = Secured("--in-memory")
    yield server
    server.kill()


def post(address, path, body, headers=FORM, source="127.0.0.1"):
    """The answer, with its `text`. A body that is a list is sent in chunks."""
    where = {"timeout": 40, "source_address": (source, 0)}
    with closing(http.client.HTTPConnection(address, **where)) as connection:
        connection.request("POST", path, body, headers)
        answer = connection.getresponse()
        answer.text = answer.read().decode()
        return answer


def sign_in(server, **proof):
    return post(server.ui_address, "/sign-in", urlencode(proof))


def refusals(server, **filters):
    found = server.admin.own("GET", "audit", outcome="AUDIT_OUTCOME_REFUSED", **filters)
    return found.get("entries", [])


@pytest.mark.parametrize(
    "rest",
    [
        b"Content-Length: 4000000\r\n\r\n{",
        b"Transfer-Encoding: chunked\r\n\r\n300000\r\n" + b" " * 20_000,
    ],
    ids=["length", "chunks"],
)
@pytest.mark.parametrize(
    "port, path, status",
    [
        ("http_address", START, 403),
        ("http_address", "/healthz", 405),
        ("http_address", HANDLER, 403),
        ("http_address", "/nexus/callback", 403),
        ("ui_address", "/namespaces/default/start-workflow", 401),
        ("ui_address", "/sign-in", 400),
    ],
)
def test_the_server_does_not_wait_for_a_large_body_of_a_stranger(server, port, path, status, rest):
    host, port = getattr(server, port).split(":")
    head = (
        f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: {FORM['Content-Type']}\r\n"
        "Authorization: Bearer revoked\r\nCookie: steadfast-session=old\r\n"
        'Temporal-Callback-Token: {"d": "", "s": ""}\r\n'
    )
    with socket.create_connection((host, int(port)), timeout=CALL_TIMEOUT) as connection:
        connection.sendall(head.encode() + rest)
        assert connection.recv(12) == f"HTTP/1.1 {status}".encode()


def test_a_stranger_that_sends_all_of_a_large_body_learns_why_it_is_refused(server):
    answer = post(server.http_address, START, b" " * LARGE, {"Authorization": "Bearer revoked"})
    assert answer.status == 403 and "may have been revoked" in answer.text


def test_known_callers_send_large_bodies(server):
    start = b'{"workflowType": {"name": "T"}, "taskQueue": {"name": "q"}}'.ljust(LARGE)
    for name in ["Authorization", "Grpc-Metadata-Authorization"]:
        answer = post(server.http_address, START + name, start, {name: f"Bearer {ADMIN_KEY}"})
        assert answer.status == 200, answer.text
    # A proxy may send the sign-in without its length.
    answer = post(server.ui_address, "/sign-in", [b"key=", ADMIN_KEY.encode()])
    cookie = answer.getheader("Set-Cookie").split(";")[0]
    form = urlencode({"key": ADMIN_KEY, "more": "x" * 100_000})
    assert post(server.ui_address, "/sign-in", form, {**FORM, "Cookie": cookie}).status == 303


@pytest.mark.parametrize("compression", [None, grpc.Compression.Gzip])
@pytest.mark.parametrize(
    "path", [f"/{WORKFLOW_SERVICE}/GetSystemInfo", "/grpc.health.v1.Health/Check"]
)
def test_a_public_method_takes_only_a_small_message_of_a_stranger(server, path, compression):
    # A field that the request does not have, with 16,384 bytes.
    large = b"\x7a\x80\x80\x01" + bytes(1 << 14)
    assert len(gzip.compress(large)) < 100
    with grpc.insecure_channel(server.address, compression=compression) as channel:
        call = lambda *given, **more: channel.unary_unary(path).future(*given, **more).code().name
        assert call(b"") == "OK"
        assert call(large) == "RESOURCE_EXHAUSTED"
        assert call(large, metadata=list(server.admin.headers.items())) == "OK"


def web_socket(server, path, key):
    """A plain socket, after the answer that makes it a WebSocket."""
    opened = socket.create_connection(server.http_address.split(":"), CALL_TIMEOUT)
    head = f"GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: a\r\n"
    opened.sendall((head + f"authorization: Bearer {key}\r\n" * bool(key) + "\r\n").encode())
    assert opened.recv(1000).startswith(b"HTTP/1.1 101")
    return opened


def is_closed(readable):
    with suppress(ConnectionError):
        return not readable.recv(1000)
    return True


@pytest.mark.parametrize("path, key, mib_each, mib_max", [("/v0/connect", None, 1, 32), ("/jobs/v1/default/connect", ADMIN_KEY, 4, 256)])
def test_half_sent_messages_of_websockets_have_a_limit(server, path, key, mib_each, mib_max):
    # The mask takes four of these bytes, so the frame is not complete.
    frame = b"\x82\xff" + (mib_each << 20).to_bytes(8) + bytes(mib_each << 20)
    with ExitStack() as stack:
        sockets = [stack.enter_context(web_socket(server, path, key)) for _ in range(mib_max // mib_each + 8)]
        for one in sockets:
            with suppress(ConnectionError):
                one.sendall(frame)
        # A time limit alone would close them in their order.
        closed = set()
        while len(closed) < 4:
            closed |= {one for one in select.select(set(sockets) - closed, [], [])[0] if is_closed(one)}
        assert closed != set(sockets[: len(closed)])


# A debug build needs up to a minute of CPU time for these frames.
@pytest.mark.nightly
def test_a_message_cannot_have_empty_frames_without_end(server):
    with web_socket(server, "/jobs/v1/default/connect", ADMIN_KEY) as opened, pytest.raises(ConnectionError):
        opened.sendall(b"\x02\x80" + bytes(4))
        for _ in range(50):
            opened.sendall((b"\x00\x80" + bytes(4)) * 200_000)


def test_a_principal_cannot_sign_in_without_end(server):
    key, other = server.admin.create_key(), server.admin.create_key()
    answers = [sign_in(server, key=key.secret) for _ in range(50)]
    statuses = [answer.status for answer in answers]
    assert statuses[:30] == [303] * 30 and statuses.count(429) >= 15
    assert "Too many sign-ins" in answers[statuses.index(429)].text
    done = {"principal": key.principal, "outcome": "AUDIT_OUTCOME_DONE"}
    assert len(server.admin.own("GET", "audit", **done)["entries"]) == statuses.count(303)
    assert sign_in(server, key=other.secret).status == 303


def test_failed_sign_ins_do_not_count_as_refusals_of_their_user(server):
    """Only 8 refusals of a kind get their own entries. Those of a stranger must not use them up for everybody."""
    user = {"name": "boss", "password": ADMIN_PASSWORD, "grants": grants("default:read")}
    server.admin.own("POST", "users", user)
    sources = [f"127.0.0.{host}" for host in range(2, 12)]
    for source in sources:
        guess = post(server.ui_address, "/sign-in", "name=boss&password=guess", source=source)
        assert guess.status == 401
    logged = lambda: [entry["address"] for entry in refusals(server, principal="user:boss")]
    eventually(lambda: sorted(logged()) == sorted(sources) or None)


def test_a_known_browser_passes_a_flood_of_guesses(server):
    form = urlencode({"name": "admin", "password": ADMIN_PASSWORD})
    cookies = post(server.ui_address, "/sign-in", form).headers.get_all("Set-Cookie")
    (mark,) = [cookie.split(";")[0] for cookie in cookies if "browser=" in cookie]

    def guess(number):
        body = f"name=n{number}&password=guess"
        return post(server.ui_address, "/sign-in", body, source=f"127.0.1.{1 + number}").status

    with ThreadPoolExecutor(100) as pool:
        guesses = [pool.submit(guess, number) for number in range(100)]
        assert any(done.result() == 429 for done in as_completed(guesses)), "the queue has a bound"
        assert post(server.ui_address, "/sign-in", form, {**FORM, "Cookie": mark}).status == 303
        assert sum(not it.done() for it in guesses) >= 5, "the guesses that came before still wait"


@pytest.mark.parametrize("ip", ["127.0.0.1", "0.0.0.0"])
def test_forms_pass_a_proxy_that_changes_the_host(ip):
    port, url = free_port(), "http://steadfast.example.com:8080"
    server = Secured("--in-memory", "--ui-ip", ip, "--ui-port", str(port), "--ui-url", url)
    try:
        for origin, status in [(url, 303), (url + "1", 403), ("http://other.example.com", 403)]:
            headers = {**FORM, "Origin": origin}
            answer = post(f"127.0.0.1:{port}", "/sign-in", f"key={ADMIN_KEY}", headers)
            assert answer.status == status, origin
    finally:
        server.kill()
