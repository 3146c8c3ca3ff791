"""Work runs again without a higher attempt. Its writers use the attempt as their epoch, and each answer begins with the same word."""

import commands as c
import pytest
from client import HOUR, application_failure, seconds, values_of
from http_api import post
from scene import Scene, reset
from streams import Stream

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


def test_a_reset_does_not_publish_again_what_its_dropped_activities_have_published(w):
    w.begin(c.activity())
    task = w.poll_activity(identity="worker")
    w.signal(PUBLISH, "token", identity="worker")
    w.signal(PUBLISH, "of a client", identity="client")
    w.signal("progress", "no token", identity="worker")
    w.complete_activity(task)
    w.signal(PUBLISH, "of no activity", identity="worker")
    inputs = [values_of(event.workflow_execution_signaled_event_attributes.input) for event in w.events(reset(w, 4))]
    assert list(filter(None, inputs)) == [["of a client"], ["no token"], ["of no activity"]]


def test_a_reset_opens_the_stream_that_its_dropped_activity_has_closed(w, stream):
    w.begin(c.activity())
    write(stream, first := as_in_the_guide(w.poll_activity()), WRONG)
    closing = {"stream-closed": "true", "producer-id": first[0], "producer-epoch": "1", "producer-seq": "3"}
    assert stream.request("POST", headers=closing).status == 204
    reset(w, 4)
    w.step(c.activity())
    write(stream, as_in_the_guide(w.poll_activity()), RIGHT)
    assert story(stream) == MARKED
