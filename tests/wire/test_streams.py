"""The RPCs of streams (docs/internals/streams.md)."""

import uuid

import commands
import namespaces
import pytest
from client import Client, eventually
from scene import Scene, reset
from stream_calls import WAIT, Stream, texts_of

pytestmark = pytest.mark.ours


@pytest.fixture
def named(client):
    return Stream(client, name=f"a/{uuid.uuid4().hex}")


@pytest.fixture
def stream(client, w):
    return Stream(client, workflow_id=w.id)


def producer(attempt, sequence):
    return {"id": "p", "attempt": attempt, "sequence": sequence}


def test_create_append_read_and_delete(named):
    named.create("a", content_type="text/plain")
    assert not named("CreateStream", content_type="TEXT/PLAIN").created
    with named.refused("ALREADY_EXISTS", "EXISTS", "text/plain"):
        named("CreateStream")
    with named.refused("FAILED_PRECONDITION", "OTHER_CONTENT_TYPE"):
        named.append("x", content_type="application/json")
    end = named("AppendStream", messages=[{"data": b"b"}, {"data": b"c"}], close=True).end_offset
    first = named("ReadStream", entries_max=2)
    assert (texts_of(first), first.up_to_date, first.closed) == (["a", "b"], False, False)
    last = named("ReadStream", offset=first.next_offset, wait=WAIT)
    assert (texts_of(last), last.next_offset, last.closed) == (["c"], end, True)
    info = named("DescribeStream").info
    assert (info.messages, info.bytes, info.end_offset, info.closed) == (3, 3, end, True)
    with named.refused("FAILED_PRECONDITION", "CLOSED"):
        named.append("d")
    named("DeleteStream")
    with named.refused("NOT_FOUND", "NO_STREAM"):
        named.texts(wait=WAIT)


def test_a_retry_is_marked_and_fences_the_attempt_before(named):
    named.create()
    named.append("a", producer=producer(1, 0))
    assert named.append("a", producer=producer(1, 0)).repeated
    with named.refused("FAILED_PRECONDITION", "SEQUENCE_GAP"):
        named.append("x", producer=producer(1, 2))
    named.append("b", producer=producer(2, 0))
    with named.refused("FAILED_PRECONDITION", "FENCED"):
        named.append("x", producer=producer(1, 1))
    assert named.texts() == ["a", "retry 2", "b"]


def test_a_long_stream_is_read_in_pages_from_the_store(named):
    named.create()
    written = [f"{number:04}" * 25_000 for number in range(30)]
    for text in written:
        named.append(text)
    pages = [named("ReadStream")]
    while not pages[-1].up_to_date:
        pages.append(named("ReadStream", offset=pages[-1].next_offset))
    assert len(pages) == 3 and [text for page in pages for text in texts_of(page)] == written


def test_each_wrong_offset_has_its_error(named):
    earlier = named.create("a")("DescribeStream").info.end_offset
    named("DeleteStream")
    end = named.create("b")("DescribeStream").info.end_offset
    for offset, code, reason in [
        ("first", "INVALID_ARGUMENT", "BAD_OFFSET"),
        (earlier, "OUT_OF_RANGE", "OFFSET_GONE"),
        (end[:-1] + "1", "OUT_OF_RANGE", "OFFSET_TOO_HIGH"),
    ]:
        with named.refused(code, reason):
            named.texts(offset=offset, wait=WAIT)


def test_bad_input_changes_nothing(client, named):
    named.create(content_type="application/json")
    for texts in [[], ["1", "{"], ["1 2"]]:
        with named.refused("INVALID_ARGUMENT", None):
            named.append(*texts)
    for texts in [["1" * (2 << 20), "1"], ["1"] * 10_001]:
        with named.refused("INVALID_ARGUMENT", "TOO_LARGE"):
            named.append(*texts)
    assert named.texts() == []
    two_owners, no_uuid = {"workflow_id": "w", "activity_id": "a"}, {"workflow_id": "w", "run_id": "r"}
    for address in [{"name": ""}, {"name": "\n"}, {"job_id": "1"}, {"workflow_id": "w", "name": ""}, two_owners, no_uuid]:
        with named.refused("INVALID_ARGUMENT", None):
            Stream(client, **address).create()


def test_a_ttl_ends_the_stream_and_frees_its_address(named):
    named.create("a", ttl={"seconds": 3})

    def is_gone():
        with named.refused("NOT_FOUND", "NO_STREAM"):
            named("DescribeStream")
        return True

    eventually(is_gone)
    assert named.create().texts() == []


def test_a_reader_waits_for_the_stream_and_gets_the_end_of_its_workflow(w, stream):
    with stream.refused("NOT_FOUND", "NO_OWNER"):
        stream.create()
    w.start()
    assert stream("ReadStream", wait={"nanos": 1}).content_type == ""
    first = stream.future("ReadStream", wait=WAIT)
    stream.create("a")
    assert texts_of(first.result()) == ["a"]
    end = stream.future("ReadStream", offset=first.result().next_offset, wait=WAIT)
    w.step(commands.complete())
    assert end.result().closed
    with stream.refused("FAILED_PRECONDITION", "CLOSED", "owner has ended"):
        stream.append("late")


def test_a_stream_belongs_to_the_chain_of_runs(client, w, stream):
    first_run = w.start().run_id
    stream.create("a")
    w.step(commands.continue_as_new())
    of_first_run = Stream(client, **stream.address, run_id=first_run)
    of_first_run.append("b")
    w.step(commands.complete())
    assert stream("ReadStream").closed
    reset(w, 4, run_id=first_run)
    stream.append("c")
    w.terminate()
    w.start()
    assert not stream("ListStreams").streams
    assert stream.create("new").texts() == ["new"]
    page = of_first_run("ReadStream")
    assert (texts_of(page), page.closed) == (["a", "b", "c"], True)


def test_streams_are_listed_by_their_owner_and_are_no_workflows():
    # In a namespace of its own, the list of all workflows must have only the owner.
    client = Client(namespace=f"streams-{uuid.uuid4().hex}")
    namespaces.create(client)
    w = Scene(client)
    stream = Stream(client, workflow_id=w.id)
    w.start()
    for name in "ab":
        Stream(client, **{**stream.address, "name": name}).create()
    assert [info.address.name for info in stream("ListStreams").streams] == ["b", "a"]
    assert [it.execution.workflow_id for it in client("ListWorkflowExecutions").executions] == [w.id]
    assert client("CountWorkflowExecutions").count == 1
    assert stream("CreateStreamToken").token
    w.close()
