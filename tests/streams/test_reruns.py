"""Work runs again without a higher attempt. Its writers use the attempt as their epoch, and each answer begins with the same word."""

import base64

import commands as c
import pytest
from client import HOUR, application_failure, payload, seconds
from http_api import post
from scene import Scene, reset
from streams import Stream
from temporalio.api.common.v1 import Payload

WRONG, RIGHT = ["Well", "your", "refund"], ["Well", "no"]
MARKED = [*WRONG, "mark", *RIGHT]
PUBLISH = "__temporal_workflow_stream_publish"
AT_ONCE = {"initial_interval": seconds(0.01)}


@pytest.fixture
def w(server):
    scene = Scene(server.client)
    yield scene
    scene.close()


@pytest.fixture
def stream(server, w):
    return Stream(server, f"workflows/{w.id}/answer")


def as_in_the_guide(task):
    return f"{task.workflow_execution.run_id}/{task.activity_id}", task.attempt


def with_a_fixed_id(task):
    return task.activity_id, task.attempt


def write(stream, producer, words):
    stream.create()
    for sequence, word in enumerate(words):
        stream.append(word, (*producer, sequence))


def story(stream):
    return [entry.get("data", "mark") for entry in stream.request(view="entries").json]


def is_fenced(stream, producer):
    return stream.post("late", (*producer, len(WRONG))).status == 403


@pytest.mark.parametrize("producer", [as_in_the_guide, with_a_fixed_id])
@pytest.mark.parametrize("attempts", [1, 3])
def test_an_activity_is_reset_beside_another_one(w, stream, producer, attempts):
    w.begin(c.activity("a", retry_policy=AT_ONCE), c.activity("b", queue=f"{w.id}-other"))
    w.poll_activity({"name": f"{w.id}-other"})
    for _ in range(attempts - 1):
        w.fail_activity(w.poll_activity(), application_failure())
    first = w.poll_activity()
    for _ in range(2):
        write(stream, producer(first), WRONG)
    w.fail_activity(first, application_failure(next_retry_delay=HOUR))
    w.call("ResetActivity", execution=w.execution(), id="a")
    write(stream, producer(w.poll_activity()), RIGHT)
    assert is_fenced(stream, producer(first))
    assert story(stream) == MARKED


@pytest.mark.parametrize("producer", [as_in_the_guide, with_a_fixed_id])
@pytest.mark.parametrize("is_pending", [False, True])
def test_a_reset_marks_only_the_work_that_it_drops(w, stream, producer, is_pending):
    w.begin(c.activity("kept"))
    write(stream, producer(kept := w.poll_activity()), ["kept"])
    w.complete_activity(kept)
    point = w.step(c.activity("a"))
    write(stream, first := producer(w.poll_activity()), WRONG)
    stream.append("question", ("web", 0, 0))
    if is_pending:
        w.signal()
        reset(w, w.step().started_event_id + 1)
    else:
        reset(w, point.started_event_id + 1)
        assert producer is with_a_fixed_id or is_fenced(stream, first)
        w.step(c.activity("a"))
    write(stream, producer(w.poll_activity()), RIGHT)
    assert is_fenced(stream, first)
    stream.append("thanks", ("web", 0, 1))
    assert story(stream) == ["kept", *WRONG, "question", "mark", *RIGHT, "thanks"]


def test_activities_of_replaced_runs_that_begin_to_write_late_are_marked_or_fenced(w, stream):
    w.begin(c.activity())
    first = as_in_the_guide(w.poll_activity())
    reset(w, 4)
    w.step(c.activity())
    second = as_in_the_guide(w.poll_activity())
    reset(w, 4)
    w.step(c.activity())
    write(stream, second, WRONG)
    write(stream, as_in_the_guide(w.poll_activity()), RIGHT)
    assert is_fenced(stream, second) and stream.post("late", (*first, 0)).status == 403
    assert story(stream) == MARKED


def test_a_retry_of_a_workflow_is_marked_and_continue_as_new_is_not(w, stream):
    w.start(retry_policy=AT_ONCE)
    for words, end in [(["kept"], c.continue_as_new(retry_policy=AT_ONCE)), (WRONG, c.fail()), (RIGHT, c.complete())]:
        w.step(c.activity(words[-1]))
        write(stream, as_in_the_guide(task := w.poll_activity()), words)
        w.complete_activity(task)
        w.step(end)
    assert story(stream) == ["kept", *MARKED]


def test_a_job_counts_its_attempts_from_the_beginning_again(server):
    def job(operation, **body):
        reply = post(f"/jobs/v1/default/reruns/{operation}", body, address=server.http_address)
        assert reply.status == 200, reply.text

    stream = Stream(server, "jobs/reruns/j/answer")
    job("add", id="j")
    for attempt, words in [(1, []), (2, WRONG), (1, RIGHT)]:
        job("take", token="t")
        write(stream, ("model", attempt), words)
        job("fail", id="j", token="t")
        job("retry", id="j", resetAttemptsStarted=attempt == 2)
    assert is_fenced(stream, ("model", 2))
    assert story(stream) == MARKED


def test_a_local_activity_outlasts_a_heartbeat_and_runs_again_after_a_failed_task(w, stream):
    w.start()
    task = w.poll()
    write(stream, ("model", 2), WRONG[:2])
    w.complete(task, force_create_new_workflow_task=True)
    task = w.poll()
    write(stream, ("model", 2), WRONG)
    w.fail_task(task)
    w.poll()
    write(stream, ("model", 1), RIGHT)
    assert is_fenced(stream, ("model", 2))
    assert story(stream) == MARKED


def publish(w, publisher, sequence=1, identity="worker"):
    """Publishes the publisher's id to Workflow Streams."""
    item = {"topic": "t", "data": base64.b64encode(Payload(**payload(publisher)).SerializeToString()).decode()}
    w.signal(PUBLISH, {"items": [item], "publisher_id": publisher, "sequence": sequence}, identity=identity)


def published(server, w):
    entries = Stream(server, f"workflows/{w.id}").request(view="entries").json
    return [("mark", entry["producer"]) if entry.get("retry") else entry["data"] for entry in entries]


def test_a_reset_keeps_all_that_was_published_and_marks_its_dropped_activity(server, w):
    w.start()
    publish(w, "early client")
    w.step(c.activity())
    task = w.poll_activity(identity="worker")
    publish(w, "activity")
    publish(w, "early client", 2)
    publish(w, "late client")
    w.complete_activity(task)
    publish(w, "late client", 2)
    reset(w, 5)
    kept = ["early client", "activity", "early client", "late client", "late client"]
    assert published(server, w) == [*kept, ("mark", "activity")]


@pytest.mark.parametrize(("identity", "named"), [("worker", []), ("other process", [("mark", "activity")])])
def test_a_mark_does_not_name_a_client_that_has_published_beside_an_activity(server, w, identity, named):
    w.begin(c.activity())
    w.poll_activity(identity="worker")
    publish(w, "activity")
    publish(w, "client", identity=identity)
    reset(w, 4)
    publish(w, "rerun")
    assert published(server, w) == ["activity", "client", *named, ("mark", None), "rerun"]


def test_a_reset_into_an_activity_marks_what_it_copies(server, w):
    w.begin(c.activity())
    w.poll_activity(identity="worker")
    publish(w, "activity")
    task = w.step()
    publish(w, "activity", 2)
    reset(w, task.started_event_id + 1, reset_reapply_exclude_types=["RESET_REAPPLY_EXCLUDE_TYPE_SIGNAL"])
    assert published(server, w) == ["activity", ("mark", "activity")]


def test_a_reset_marks_the_activities_of_later_runs(server, w):
    w.begin(c.continue_as_new())
    publish(w, "client")
    w.step(c.activity())
    w.poll_activity(identity="worker")
    publish(w, "activity")
    reset(w, 4)
    assert published(server, w) == ["client", "activity", ("mark", "activity")]


@pytest.mark.parametrize(("work", "marks"), [(c.marker("core_local_activity"), [("mark", None)]), (c.marker("core_patch"), [])], ids=["local activity", "patch"])
def test_a_mark_names_nobody_if_no_publisher_fits_the_dropped_work(server, w, work, marks):
    w.begin(work)
    publish(w, "anybody")
    reset(w, 4)
    assert published(server, w) == ["anybody", *marks]


def test_a_reset_opens_the_stream_that_its_dropped_activity_has_closed(w, stream):
    w.begin(c.activity())
    write(stream, first := as_in_the_guide(w.poll_activity()), WRONG)
    closing = {"stream-closed": "true", "producer-id": first[0], "producer-epoch": "1", "producer-seq": "3"}
    assert stream.request("POST", headers=closing).status == 204
    reset(w, 4)
    w.step(c.activity())
    write(stream, as_in_the_guide(w.poll_activity()), RIGHT)
    assert story(stream) == MARKED
