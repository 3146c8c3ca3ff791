"""OpenTelemetry traces (docs/operate/traces.md)."""

import resource
import time
from contextlib import ExitStack, closing

import certificates
import own_server
import pytest
from client import WORKFLOW_SERVICE, eventually, payloads, refused
from collector import Collector, attributes
from commands import activity, complete, timer
from deadlines import call_with_deadline
from http_api import request
from scene import Scene
from secured import ADMIN_KEY, Secured, unauthorized

TRACE, CALLER = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
PARENT = {"traceparent": f"00-{TRACE}-{CALLER}-01", "tracestate": "vendor=1"}
IN_SHARD = {"shard wait", "shard step", "commit"}
SERVER, ERROR = 2, 2


@pytest.fixture
def traced(tmp_path):
    """Starts a collector, and a server with these variables."""
    with ExitStack() as stack:

        def traced(protocol="http/protobuf", *flags, kind=own_server.Server, env={}, **more):
            collector = stack.enter_context(closing(Collector(protocol, **more)))
            otlp = {"ENDPOINT": collector.url, "PROTOCOL": protocol}
            env = {f"OTEL_EXPORTER_OTLP_{name}": value for name, value in otlp.items()} | env
            server = kind("-f", str(tmp_path / "steadfast.db"), "--headless", *flags, env=env)
            stack.callback(server.kill)
            return server, collector

        yield traced


def stop(server):
    """After a clean stop, the collector has all spans."""
    server.child.terminate()
    assert server.child.wait(20) == 0


@pytest.mark.parametrize("protocol", ["grpc", "http/protobuf"])
def test_a_start_can_be_followed_to_the_worker(traced, protocol):
    env = {
        "OTEL_EXPORTER_OTLP_HEADERS": "x-key=two%20words",
        "OTEL_SERVICE_NAME": "orders",
        "OTEL_RESOURCE_ATTRIBUTES": "deployment.environment.name=test,service.name=loses",
    }
    server, collector = traced(protocol, kind=Secured, env=env)
    w = Scene(server.admin)
    w.start(input=payloads("private"), metadata=PARENT.items())
    w.step(activity(input=payloads("private")))
    w.complete_activity(w.poll_activity(), "private")
    w.step(complete("private"))
    stop(server)

    assert collector.headers["x-key"] == "two words"
    assert collector.resource["service.name"] == "orders"
    assert collector.resource["deployment.environment.name"] == "test"
    assert b"private" not in collector.bytes and ADMIN_KEY.encode() not in collector.bytes

    (start,) = collector.calls("StartWorkflowExecution")
    assert (start.trace_id.hex(), start.parent_span_id.hex()) == (TRACE, CALLER)
    assert (start.kind, start.trace_state, start.status.code) == (SERVER, "vendor=1", 0)
    run = {"temporalWorkflowID": w.id, "temporalRunID": w.run_id}
    assert attributes(start) == run | {
        "rpc.system": "grpc",
        "rpc.service": "temporal.api.workflowservice.v1.WorkflowService",
        "rpc.method": "StartWorkflowExecution",
        "rpc.grpc.status_code": 0,
        "client.address": "127.0.0.1",
        "steadfast.transport": "grpc",
        "steadfast.namespace": "default",
        "steadfast.principal": "key:admin",
    }
    parts = collector.children(start)
    assert parts.keys() == IN_SHARD | {"dispatch workflow task"}
    wait, step, commit = (parts[name] for name in ["shard wait", "shard step", "commit"])
    times = [it.start_time_unix_nano for it in [start, wait, step, commit]]
    times += [it.end_time_unix_nano for it in [step, commit, start]]
    assert times == sorted(times)
    assert attributes(commit)["steadfast.commit.batch_size"] >= 1 and commit.status.code == 0

    first, last = collector.calls("RespondWorkflowTaskCompleted")
    (result,) = collector.calls("RespondActivityTaskCompleted")
    assert collector.children(last).keys() == IN_SHARD
    for cause, kind in [(start, "Workflow"), (first, "Activity"), (result, "Workflow")]:
        dispatch = collector.children(cause)[f"dispatch {kind.lower()} task"]
        poll = collector.linked(dispatch)
        assert poll.name.endswith(f"/Poll{kind}TaskQueue") and collector.linked(poll) == dispatch
        assert all(attributes(span).items() >= run.items() for span in [cause, dispatch, poll])
        # The start of a workflow task is not written.
        assert ("commit" in collector.children(poll)) == (kind == "Activity")


def test_http_refusals_failures_timers_and_empty_polls(traced):
    server, collector = traced(kind=Secured)
    w = Scene(server.admin)
    w.begin(timer(after=0.01))
    w.step()
    assert not call_with_deadline(server.admin, "PollActivityTaskQueue", 3, task_queue={"name": "q"}).task_token
    path = f"/api/v1/namespaces/default/workflows/{w.id}"
    assert server.admin.http("GET", path, headers=PARENT).status == 200
    nexus = "/namespaces/default/task-queues/q/nexus-services/s/o"
    assert request("POST", nexus, b"", address=server.http_address).status == 403
    with unauthorized():
        Scene(server.admin.create_key("default:read", name="reader")).start()
    with refused("INTERNAL"):
        server.admin.raw(f"/{WORKFLOW_SERVICE}/QueryWorkflow", b"\xff\xff\xff").result()
    limit = resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE, (1, limit[1]))
    with refused("UNAVAILABLE"):
        w.signal()
    resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE, limit)
    stop(server)

    assert not collector.calls("PollActivityTaskQueue")
    assert "dispatch workflow task" in collector.children(
        collector.calls("PollWorkflowTaskQueue")[1]
    )
    (described,) = collector.calls("DescribeWorkflowExecution")
    assert (described.trace_id.hex(), attributes(described)["steadfast.transport"]) == (
        TRACE,
        "http",
    )
    assert attributes(collector.calls("DispatchNexusTask")[0])["http.response.status_code"] == 403
    _, refusal = collector.calls("StartWorkflowExecution")
    assert (attributes(refusal)["rpc.grpc.status_code"], refusal.status.code) == (7, 0)
    assert attributes(refusal)["steadfast.principal"] == "key:reader"
    assert collector.calls("QueryWorkflow")[0].status.code == 0, "the caller's mistake"
    (signal,) = collector.calls("SignalWorkflowExecution")
    assert signal.status.code == collector.children(signal)["commit"].status.code == ERROR


def test_the_caller_or_the_sampler_decides(traced):
    env = {"OTEL_TRACES_SAMPLER": "parentbased_traceidratio", "OTEL_TRACES_SAMPLER_ARG": "0"}
    server, collector = traced(env=env)
    Scene(server.client).start(metadata=[("traceparent", f"00-{'1' * 32}-{CALLER}-00")])
    Scene(server.client).begin(complete(), metadata=PARENT.items())
    stop(server)
    assert {span.trace_id.hex() for span in collector.spans} == {TRACE}
    (start,) = collector.calls("StartWorkflowExecution")
    assert not collector.children(start)["dispatch workflow task"].links


def test_an_unknown_sampler_gives_a_warning_and_the_default(traced):
    server, collector = traced(env={"OTEL_TRACES_SAMPLER": "parentbased_jaeger_remote"})
    Scene(server.client).start()
    stop(server)
    assert collector.calls("StartWorkflowExecution")
    assert "OTEL_TRACES_SAMPLER is ignored" in server.log()


def test_the_standard_switch_turns_traces_off(traced):
    server, collector = traced(env={"OTEL_SDK_DISABLED": "true"})
    stop(server)
    assert collector.asked == 0


def test_spans_come_over_tls_and_after_a_refusal(traced, tmp_path):
    authority = certificates.authority(tmp_path, "ca")
    certificate = authority.issue("collector", "IP:127.0.0.1")
    env = {"SSL_CERT_FILE": str(authority.cert)}
    _, collector = traced("grpc", env=env, refusals=1, certificate=certificate)
    collector.wait_for("DescribeNamespace")
    assert collector.asked >= 2


@pytest.mark.parametrize("protocol", ["grpc", "http/protobuf"])
def test_the_log_says_why_the_collector_has_rejected_spans(traced, protocol):
    server, collector = traced(protocol)
    collector.answer.partial_success.rejected_spans = 1
    collector.answer.partial_success.error_message = "too old"

    def has_reported():
        server.answers()
        return "has rejected them: too old" in server.log() or None

    eventually(has_reported)


def test_the_server_pauses_as_long_as_the_collector_asks(traced):
    server, collector = traced(refusals=1)
    collector.retry_after, began = "4", time.monotonic()
    server.answers()
    eventually(lambda: collector.spans or None)
    assert time.monotonic() - began >= 4


def test_a_new_ca_needs_no_restart(traced, tmp_path):
    old, new = (certificates.authority(tmp_path, name) for name in ("old", "new"))
    server, collector = traced("grpc", env={"SSL_CERT_FILE": str(old.cert)}, certificate=new.issue("collector", "IP:127.0.0.1"))

    def has_refused():
        server.answers()
        return "UnknownIssuer" in server.log() or None

    eventually(has_refused)
    old.cert.write_bytes(new.cert.read_bytes())
    eventually(lambda: (server.answers(), collector.asked or None)[1])


def test_a_collector_that_hangs_delays_neither_calls_nor_the_stop(traced):
    server, collector = traced(env={"OTEL_EXPORTER_OTLP_TIMEOUT": "600000"})
    collector.is_open.clear()
    server.answers()
    eventually(lambda: collector.asked or None)
    for _ in range(10):
        Scene(server.client).begin(complete())
    stop(server)
