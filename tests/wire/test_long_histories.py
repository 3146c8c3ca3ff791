"""Histories with large payloads: whole for readers, lean for workers, and what `why` says at their limits."""

import base64
import os

import commands as c
import history
import http_api
import pytest
from client import Client, payloads, refused, values_of
from cold import ColdServer
from own_server import started
from scene import Scene, sticky_attributes
from test_sticky import sticky_task
from windows import Window

pytestmark = [pytest.mark.own_server, pytest.mark.ours]
PAGE_MAX = (2 << 20) + 1000
SDK = [("client-name", "temporal-java"), ("client-version", "1.30.0")]
TOO_LARGE = "Workflow history size exceeds limit."


def noise(size):
    """A text that neither repeats nor compresses well."""
    return base64.b85encode(os.urandom(size * 4 // 5)).decode()


@pytest.fixture(scope="module")
def server():
    with started(["limit.historySize.error=3000000", "limit.historyCount.error=450"]) as server:
        yield server


@pytest.fixture
def client(server):
    return server.client


def converse(w, calls=12):
    """Runs activities whose inputs grow from 500 kB on, and returns the inputs. A workflow task waits then."""
    w.start()
    inputs = [noise(500_000)]
    for number in range(calls):
        w.step(c.activity(f"a{number}", type_="call_model", input=payloads(inputs[-1])))
        task = w.poll_activity()
        assert values_of(task.input) == inputs[-1:]
        w.complete_activity(task, number)
        inputs.append(inputs[-1] + noise(5000))
    return inputs[:-1]


def pages(w, rpc="GetWorkflowExecutionHistory", token=b"", **fields):
    while True:
        page = w.call(rpc, execution=w.execution(), next_page_token=token, **fields)
        yield page
        if not (token := page.next_page_token):
            return


def events_of(all_pages):
    all_pages = list(all_pages)
    assert all(0 < page.history.ByteSize() < PAGE_MAX for page in all_pages)
    return [event for page in all_pages for event in page.history.events]


def inputs_of(events):
    scheduled = [event for event in events if history.event_name(event) == "ActivityTaskScheduled"]
    return [value for event in scheduled for value in values_of(history.attributes(event).input) if value]


def events_of_task(w, task):
    return [*task.history.events, *(events_of(pages(w, token=task.next_page_token)) if task.next_page_token else [])]


def assert_whole(w, inputs):
    events = events_of(pages(w))
    assert inputs_of(events) == inputs
    assert [event.event_id for event in events] == list(range(1, len(events) + 1))
    assert events_of(pages(w, maximum_page_size=2)) == events
    return events


def why(server, w):
    return http_api.get(f"/api/v1/namespaces/default/workflows/{w.id}/why", address=server.http_address).text


def test_readers_get_whole_events_in_pages_of_a_bounded_size(w):
    inputs = converse(w)
    w.step(c.complete())
    events = assert_whole(w, inputs)
    assert events_of(pages(w, wait_new_event=True)) == events
    assert events_of(pages(w, "GetWorkflowExecutionHistoryReverse")) == events[::-1]
    assert w.describe().workflow_execution_info.history_size_bytes > sum(map(len, inputs))


def test_a_cold_run_gives_the_same_events(tmp_path):
    with ColdServer(tmp_path) as server:
        w = Scene(server.client)
        inputs = converse(w)
        w.step(c.complete())
        server.await_cold(1)
        with server.restarted() as again:
            w.call = again.client
            assert events_of(pages(w, "GetWorkflowExecutionHistoryReverse")) == assert_whole(w, inputs)[::-1]


def test_tasks_and_their_pages_are_lean(w):
    inputs = converse(w)
    # The inputs of the second page.
    for _ in range(300):
        w.signal()
    w.step(c.activity("last", input=payloads(inputs[-1])), c.activity("small", input=payloads("stays")))
    w.signal()
    task = w.poll()
    assert task.next_page_token
    lean, whole = events_of_task(w, task), w.events()
    assert inputs_of(lean) == ["stays"] and inputs_of(whole) == [*inputs, inputs[-1], "stays"]
    for both in zip(lean, whole):
        if both[1].ByteSize() > 100_000:
            for event in both:
                history.attributes(event).input.Clear()
    assert lean == whole

    w.complete(task)
    answer = w.query_future()
    assert inputs_of(events_of_task(w, w.poll())) == ["stays"]
    answer.cancel()


def test_the_task_of_a_short_history_is_whole(w):
    inputs = converse(w, calls=2)
    assert inputs_of(events_of_task(w, w.poll())) == inputs


def test_a_reader_gets_whole_events_while_a_sticky_task_runs(w, server):
    inputs = converse(w)
    w.step(sticky_attributes=sticky_attributes(w.id))
    sticky_task(w, w.id)
    assert inputs_of(events_of(pages(w))) == inputs
    assert inputs_of(events_of(pages(w, metadata=SDK, maximum_page_size=256))) == inputs
    w.call = Client(server.address)
    assert inputs_of(events_of(pages(w, metadata=SDK))) == inputs


def test_a_worker_without_the_run_in_its_cache_is_sent_to_the_normal_queue(w):
    converse(w)
    w.step(sticky_attributes=sticky_attributes(w.id))
    # The request must come within 3 s after the task. It has arrived when a later call has its answer.
    with Window(2.5):
        task = sticky_task(w, w.id)
        reading = w.client.future("GetWorkflowExecutionHistory", execution=w.execution(), metadata=SDK)
        w.describe()
    with refused("FAILED_PRECONDITION", contains="The next task brings a lean history."):
        reading.result()
    w.fail_task(task)
    events = events_of_task(w, w.poll())
    assert events[0].event_id == 1 and inputs_of(events) == []


def test_why_names_the_results_that_have_filled_a_history(w, server):
    w.start()
    with refused("INVALID_ARGUMENT", TOO_LARGE):
        for number in range(20):
            w.step(c.activity(f"s{number}", type_="think"), c.activity(f"a{number}", type_="search"))
            for task in [w.poll_activity(), w.poll_activity()]:
                w.complete_activity(task, noise(400_000 if task.activity_type.name == "search" else 10))
    said = why(server, w)
    for words in ["the results of the activity", "search", "Return less", "continue as new", "limit.historySize.error"]:
        assert words in said, said
    assert "think" not in said and "codec" not in said


def test_why_names_a_codec_that_keeps_inputs_from_being_shared(w, server):
    def encrypted(size):
        return {"payloads": [{"metadata": {"encoding": b"binary/encrypted"}, "data": os.urandom(size)}]}

    w.start()
    for number in range(9):
        w.step(c.activity(f"a{number}", type_="call_model", input=encrypted(290_000)))
        w.complete_activity(w.poll_activity(), result=encrypted(100))
    said = why(server, w)
    for words in ["the inputs of the activity", "call_model", "binary/encrypted", "Pass only what is new"]:
        assert words in said, said


@pytest.mark.parametrize(
    "signal, size, words",
    [
        ("progress", 400_000, ["the signal", "progress", "Pass less"]),
        ("__temporal_workflow_stream_publish", 400_000, ["published to its Workflow Stream", "/streams/"]),
        ("tick", 0, ["latest events come from the signal", "tick", "limit.historyCount.error"]),
    ],
)
def test_why_names_the_signal_that_has_filled_a_history(w, server, signal, size, words):
    w.start()
    with refused("INVALID_ARGUMENT", prefix="Workflow history"):
        for _ in range(450):
            w.signal(signal, noise(size))
    said = why(server, w)
    assert all(word in said for word in words), said


def test_why_names_the_setting_after_an_input_that_was_too_large(w, server):
    w.start()
    with refused("INVALID_ARGUMENT", contains="Input exceeds size limit"):
        w.step(c.activity(input=payloads("x" * 2_200_000)))
    assert "limit.blobSize.error" in why(server, w)


def test_requests_and_buffers_follow_the_limit_of_payloads():
    with started([f"limit.blobSize.error={32 << 20}"]) as server:
        w, large = Scene(server.client), "x" * 20_000_000
        limits = w.call("DescribeNamespace").namespace_info.limits
        assert limits.blob_size_limit_error == 32 << 20 < limits.workflow_task_completion_size_limit_error
        w.start()
        task = w.poll()
        w.signal("s", large)
        w.complete(task)
        # White space makes a body large, and costs little.
        path, body = f"/api/v1/namespaces/default/workflows/{w.id}/signal/s", b"{}" + b" " * 5_000_000
        assert http_api.post(path, body, address=server.http_address).status == 200
        assert values_of(history.attributes(w.wait_for("WorkflowExecutionSignaled")).input) == [large]
