"""The Nexus protocol over HTTP: requests to handlers, completions, and external endpoints."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import quote

import commands as c
import history
import nexus
import pytest
from client import eventually, value_of
from http_api import request
from scene import reset

TYPED = {"Content-Type": "application/json"}
WHOLE = {**TYPED, "Temporal-Nexus-Failure-Support": "true"}
UNKNOWN = "11111111-1111-4111-8111-111111111111"


class Call:
    """A request in a thread, so that the test itself can answer it as the worker."""

    def __init__(self, path, body=b'"in"', headers=WHOLE, method="POST", **query):
        def run():
            self.reply = request(method, path, body, headers=headers, **query)

        self.thread = threading.Thread(target=run)
        self.thread.start()

    def result(self):
        self.thread.join()
        return self.reply


@pytest.fixture(params=["endpoint", "task queue"])
def base(request, w):
    """The two paths to the same handler."""
    if request.param == "endpoint":
        return f"/nexus/endpoints/{w.endpoints[nexus.endpoint(w)].id}/services"
    return f"/namespaces/default/task-queues/{w.queue}/nexus-services"


def test_an_immediate_result(w, base):
    headers = {
        **WHOLE,
        "Nexus-Request-Id": "r1",
        "Nexus-Callback-A": "b",
        "Foo": "bar",
        "Request-Timeout": "20s",
    }
    call = Call(f"{base}/my%20svc/op", headers=headers, callback="http://c/d?e=f")
    task = nexus.poll(w)
    start = task.request.start_operation
    assert (start.service, start.operation, start.request_id) == ("my svc", "op", "r1")
    assert value_of(start.payload) == "in"
    assert start.callback == "http://c/d?e=f" and dict(start.callback_header) == {"a": "b"}
    assert task.request.header["foo"] == "bar"
    nexus.succeed(w, task)
    reply = call.result()
    assert (reply.status, reply.json) == (200, "out")
    assert reply.headers["Content-Type"] == "application/json"


@pytest.mark.parametrize(
    "service, operation",
    [
        ("100%", "ä"),
        # The reference does not find these.
        pytest.param("a/b", "o", marks=pytest.mark.ours),
        pytest.param("svc", "x/cancel", marks=pytest.mark.ours),
    ],
)
def test_names_may_have_any_characters(w, base, service, operation):
    call = Call(f"{base}/{quote(service, safe='')}/{quote(operation, safe='')}")
    task = nexus.poll(w)
    start = task.request.start_operation
    assert (start.service, start.operation) == (service, operation)
    nexus.succeed(w, task)
    assert call.result().status == 200


def test_a_started_operation_and_its_cancellation(w, base):
    call = Call(f"{base}/svc/op")
    nexus.start(w, nexus.poll(w))
    reply = call.result()
    assert (reply.status, reply.json) == (201, {"token": "tok", "state": "running"})
    call = Call(f"{base}/svc/op/cancel", b"", {"Nexus-Operation-Token": "tok"})
    task = nexus.poll(w)
    cancel = task.request.cancel_operation
    assert (cancel.service, cancel.operation, cancel.operation_token) == ("svc", "op", "tok")
    nexus.complete(w, task, cancel_operation={})
    assert call.result().status == 202


@pytest.mark.parametrize("kind, state", [("application", "failed"), ("canceled", "canceled")])
def test_an_operation_that_fails(w, base, kind, state):
    call = Call(f"{base}/svc/op")
    failure = {"message": "no", f"{kind}_failure_info": {}}
    nexus.complete(w, nexus.poll(w), start_operation={"failure": failure})
    reply = call.result()
    assert reply.status == 424 and reply.headers["Nexus-Operation-State"] == state
    body = reply.json
    assert body["metadata"]["type"] == "nexus.OperationError"
    assert body["details"] == {"state": state}
    cause = body["cause"]
    assert cause["message"] == "no"
    assert cause["metadata"] == {"type": "temporal.api.failure.v1.Failure"}
    assert f"{kind}FailureInfo" in cause["details"]


@pytest.mark.parametrize(
    "type_, status",
    [("BAD_REQUEST", 400), ("NOT_FOUND", 404), ("INTERNAL", 500), ("UNAVAILABLE", 503)],
)
def test_a_handler_that_refuses(w, base, type_, status):
    call = Call(f"{base}/svc/op")
    nexus.refuse(w, nexus.poll(w), type_)
    reply = call.result()
    assert reply.status == status
    assert reply.headers["Temporal-Nexus-Failure-Source"] == "worker"
    expected = {
        "message": "no",
        "metadata": {"type": "nexus.HandlerError"},
        "details": {"type": type_},
    }
    assert reply.json == expected


def refusal(reply):
    details = reply.json["details"]
    return reply.status, details["type"], reply.json["message"]


def test_refused_requests(w):
    queue = f"/namespaces/default/task-queues/{w.queue}/nexus-services"
    unknown = f"/nexus/endpoints/{UNKNOWN}/services/svc/op"
    reply = request("POST", unknown, b"", headers=WHOLE)
    assert refusal(reply) == (404, "NOT_FOUND", "nexus endpoint not found")
    reply = request("GET", f"{queue}/svc/op", headers=WHOLE)
    text = 'invalid request method: expected POST, got "GET"'
    assert refusal(reply) == (400, "BAD_REQUEST", text)
    reply = request("POST", f"{queue}/svc/op/cancel", b"", headers=WHOLE)
    assert refusal(reply) == (400, "BAD_REQUEST", "missing operation token")
    reply = request("POST", f"{queue}/svc/op//cancel", b"", headers=WHOLE)
    assert refusal(reply) == (400, "BAD_REQUEST", "missing operation token")
    reply = request("POST", f"{queue}/svc/op/a/b/c", b"", headers=WHOLE)
    assert refusal(reply) == (404, "NOT_FOUND", "not found")
    headers = {**WHOLE, "Request-Timeout": "soon"}
    reply = request("POST", f"{queue}/svc/op", b"1", headers=headers)
    assert refusal(reply) == (400, "BAD_REQUEST", "invalid request timeout header")
    unknown = "/namespaces/nope/task-queues/q/nexus-services/svc/op"
    reply = request("POST", unknown, b"1", headers=WHOLE)
    assert refusal(reply) == (404, "NOT_FOUND", 'namespace not found: "nope"')


@pytest.mark.ours
@pytest.mark.parametrize(
    "queue, text",
    [
        ("x" * 1001, "taskQueue length exceeds limit"),
        ("/_sys/q", "task queue name cannot start with reserved prefix /_sys/"),
    ],
)
def test_a_task_queue_that_no_worker_can_poll(queue, text):
    path = f"/namespaces/default/task-queues/{quote(queue, safe='')}/nexus-services/svc/op"
    reply = request("POST", path, b"1", headers={**WHOLE, "Request-Timeout": "30s"})
    assert refusal(reply) == (400, "BAD_REQUEST", text)


def test_a_handler_that_does_not_answer(w):
    path = f"/namespaces/default/task-queues/{w.queue}/nexus-services/svc/op"
    reply = request("POST", path, b"1", headers={**WHOLE, "Request-Timeout": "3s"})
    assert refusal(reply) == (520, "UPSTREAM_TIMEOUT", "upstream timeout")


def completion(task, state="succeeded", **headers):
    token = task.request.start_operation.callback_header["temporal-callback-token"]
    return {
        **TYPED,
        "Nexus-Operation-State": state,
        "Temporal-Callback-Token": token,
        **headers,
    }


CALLBACK = "/namespaces/default/nexus/callback"


@pytest.mark.parametrize("path", [CALLBACK, "/nexus/callback"])
def test_a_completion(w, path):
    w.begin(nexus.schedule(nexus.endpoint(w)))
    task = nexus.poll(w)
    headers = completion(task, **{"Nexus-Operation-Token": "tok"})
    assert request("POST", path, b'"done"', headers=headers).status == 200
    w.wait_for("NexusOperationCompleted")
    names = history.names(w.events())
    assert names.index("NexusOperationStarted") < names.index("NexusOperationCompleted")
    started = history.attributes(w.wait_for("NexusOperationStarted"))
    assert started.operation_token == "tok"
    completed = history.attributes(w.wait_for("NexusOperationCompleted"))
    assert value_of(completed.result) == "done"


@pytest.mark.parametrize(
    "state, event", [("failed", "NexusOperationFailed"), ("canceled", "NexusOperationCanceled")]
)
def test_a_completion_without_a_result(w, state, event):
    w.begin(nexus.schedule(nexus.endpoint(w)))
    task = nexus.poll(w)
    body = json.dumps({"message": "no"}).encode()
    reply = request("POST", CALLBACK, body, headers=completion(task, state))
    assert reply.status == 200, reply.text
    failure = history.attributes(w.wait_for(event)).failure
    assert failure.cause.message == "no"


def test_refused_completions(w):
    w.begin(nexus.schedule(nexus.endpoint(w)))
    task = nexus.poll(w)
    for headers, text in [
        (
            completion(task, **{"Temporal-Callback-Token": "x"}),
            "invalid callback token",
        ),
        (completion(task, "nope"), 'invalid request operation state: "nope"'),
        (
            completion(task, "failed", **{"Content-Type": "text/plain"}),
            'invalid request content type: "text/plain"',
        ),
        (
            completion(task, **{"Nexus-Operation-Start-Time": "soon"}),
            "failed to parse operation start time header",
        ),
    ]:
        reply = request("POST", CALLBACK, b"1", headers=headers)
        assert refusal(reply) == (400, "BAD_REQUEST", text)
    other = f"/namespaces/{quote('temporal-system')}/nexus/callback"
    reply = request("POST", other, b"1", headers=completion(task))
    assert refusal(reply) == (400, "BAD_REQUEST", "invalid callback token")


@pytest.mark.ours
def test_a_completion_after_the_caller_has_closed(w):
    """The server keeps the result for a reset. The reference refuses it, and after a reset the new run waits for
    ever."""
    w.begin(nexus.schedule(nexus.endpoint(w)))
    task = nexus.poll(w)
    w.signal()
    w.step()
    w.terminate()
    for _ in range(2):
        assert request("POST", CALLBACK, b"1", headers=completion(task)).status == 200
    names = history.names(w.events(reset(w, 9)))
    assert names.count("NexusOperationCompleted") == 1


@pytest.mark.ours
@pytest.mark.parametrize("next_run", ["continued", "new"])
@pytest.mark.parametrize("handler", ["workflow", "external_server"])
def test_a_completion_after_another_run_has_begun(w, w2, handler, next_run):
    """The server keeps the result for a reset of the run that scheduled the operation. The reference refuses it."""
    w.begin(nexus.schedule(nexus.endpoint(w)))
    task = nexus.poll(w)
    if handler == "workflow":
        w2.start(completion_callbacks=[nexus.callback(task)])
    w.signal()
    if next_run == "continued":
        w.step(c.continue_as_new(task_queue={"name": w.queue}))
    else:
        w.step(c.complete())
        w.start()
    if handler == "workflow":
        w2.step(c.complete("done"))
        eventually(lambda: w2.describe().callbacks[0].attempt or None)
    else:
        for _ in range(2):
            assert request("POST", CALLBACK, b"1", headers=completion(task)).status == 200
    again = reset(w, 9, run_id=w.run_id)
    names = history.names(w.events(again))
    assert names.count("NexusOperationCompleted") == 1
    assert not w.describe(again).pending_nexus_operations


@pytest.fixture
def external_server():
    """An external handler. It sends the `answers` one after the other, and `asked` has the requests."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            length = int(self.headers.get("Content-Length", 0))
            server.asked.append((self.path, dict(self.headers), self.rfile.read(length)))
            status, headers, body = server.answers.pop(0)
            self.send_response(status)
            for name, value in headers.items():
                self.send_header(name, value)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.asked, server.answers = [], []
    server.url = f"http://127.0.0.1:{server.server_port}/base"
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield server
    server.shutdown()


def test_an_external_endpoint_answers_at_once(w, external_server):
    external_server.answers.append((200, TYPED, b'"far"'))
    w.begin(nexus.schedule(nexus.endpoint(w, external={"url": external_server.url}), operation="o p"))
    completed = history.attributes(w.wait_for("NexusOperationCompleted"))
    assert value_of(completed.result) == "far"
    ((path, headers, body),) = external_server.asked
    assert path.startswith("/base/svc/o%20p?callback=http") and body == b'"in"'
    headers = {name.lower(): value for name, value in headers.items()}
    assert headers["content-type"] == "application/json"
    assert headers["nexus-request-id"] == completed.request_id
    assert "nexus-callback-temporal-callback-token" in headers
    assert headers["nexus-link"].startswith("<temporal:///namespaces/default/workflows/")


def test_an_external_endpoint_answers_later(w, external_server):
    started = json.dumps({"token": "far", "state": "running"}).encode()
    external_server.answers += [(201, TYPED, started), (202, {}, b"")]
    w.begin(nexus.schedule(nexus.endpoint(w, external={"url": external_server.url})))
    w.wait_for("NexusOperationStarted")
    w.step(nexus.cancel(5))
    w.wait_for("NexusOperationCancelRequestCompleted")
    (_, first, _), (path, second, _) = external_server.asked
    assert path == "/base/svc/op/cancel"
    assert {name.lower(): v for name, v in second.items()}["nexus-operation-token"] == "far"
    first = {name.lower(): value for name, value in first.items()}
    headers = {
        **TYPED,
        "Nexus-Operation-State": "succeeded",
        "Temporal-Callback-Token": first["nexus-callback-temporal-callback-token"],
    }
    assert request("POST", CALLBACK, b'"late"', headers=headers).status == 200
    completed = history.attributes(w.wait_for("NexusOperationCompleted"))
    assert value_of(completed.result) == "late"


def test_an_external_endpoint_refuses(w, external_server):
    body = json.dumps({"message": "no such thing"}).encode()
    external_server.answers.append((404, TYPED, body))
    w.begin(nexus.schedule(nexus.endpoint(w, external={"url": external_server.url})), c.timer())
    failure = history.attributes(w.wait_for("NexusOperationFailed")).failure.cause
    assert failure.cause.message == "no such thing"
    assert failure.nexus_handler_failure_info.type == "NOT_FOUND"
