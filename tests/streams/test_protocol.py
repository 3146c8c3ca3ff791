"""What Steadfast adds to the protocol, and what the conformance suite does not ask."""

import base64
import gzip
import json
from urllib.parse import quote

import pytest
from client import payload
from own_server import started
from scene import Scene
from streams import EVENT_SOURCE, JSON, TEXT, Stream, messages
from temporalio.api.common.v1 import Payload


def test_a_reader_resumes_behind_each_event(server):
    stream = Stream(server).create()
    for attempt, word in enumerate(["a", "b", "c"], 1):
        stream.append(word, ("model", attempt, 0))
    stream.close()
    events = list(stream.events())
    assert [json.loads(event.data) for event in events if event.name == "retry"] == [{"producer": "model", "attempt": n} for n in (2, 3)]
    for index, event in enumerate(events[:-1]):
        # The header wins over the parameter.
        rest = stream.events({"last-event-id": event.id}, offset="-1")
        assert [it for it in rest if it.name != "control"] == [it for it in events[index + 1 :] if it.name != "control"]
    assert stream.request(headers={**EVENT_SOURCE, "last-event-id": events[-1].id}).status == 204


def test_entries_show_which_attempt_has_failed(server):
    stream = Stream(server).create()
    stream.append("alone")
    stream.append("wrong", ("model", 1, 0))
    stream.append("right", ("model", 2, 0))
    late = stream.post("late", ("model", 1, 1))
    assert (late.status, late.headers["producer-epoch"]) == (403, "2")
    entries = stream.request(view="entries").json
    assert [(it["producer"], it["attempt"], it.get("data"), it.get("retry")) for it in entries] == [
        (None, None, "alone", None),
        ("model", 1, "wrong", None),
        ("model", 2, None, True),
        ("model", 2, "right", None),
    ]
    assert all(it["time"].endswith("Z") for it in entries)
    assert stream.request(view="entries", offset=entries[1]["offset"]).json == entries[2:]
    stream.close()
    assert messages(stream.events(view="entries")) == entries
    assert stream.request().json == ["alone", "wrong", "right"]


def test_a_split_character_survives_each_reconnect(server):
    stream, text = Stream(server, content_type=TEXT).create(), " 😀\n\né €"
    last, read = {}, ""
    for byte in text.encode():
        stream.append(bytes([byte]))
        events = stream.events(last)
        while (event := next(events)).name != "control":
            read += event.data
        last = {"last-event-id": event.id}
        events.close()
    assert read == text
    assert "".join(entry["data"] for entry in stream.request(view="entries").json) == text


def test_text_forges_no_event(server):
    stream, text = Stream(server, content_type=TEXT).create(), 'a\r\rid: 9\r\n\r\nevent: retry\ndata: {}\n\n\r'
    stream.append(text.encode())
    stream.close()
    data, control = stream.events()
    assert (data.name, control.name) == ("data", "control")
    # Server-sent events have one kind of line break. JSON strings have all.
    assert data.data == text.replace("\r\n", "\n").replace("\r", "\n")
    assert [entry["data"] for entry in messages(stream.events(view="entries"))] == [text]
    assert stream.request().body == text.encode()


def test_a_silent_stream_has_heartbeats(server):
    events = Stream(server).create().events()
    assert [next(events).name for _ in range(2)] == ["control", ":"]


def test_a_reader_may_come_before_a_binary_stream(server):
    workflow = Scene(server.client)
    workflow.start()
    stream = Stream(server, f"workflows/{workflow.id}/audio", "audio/ogg")
    assert stream.request().status == 404
    early = stream.events()
    control = early.next("control")
    stream.create().append(b"\xff\0")
    # Only a new answer can have the header for the encoding.
    assert [event for event in early if event.name == "data"] == []
    again = stream.events({"last-event-id": control.id})
    assert again.answer.headers["stream-sse-data-encoding"] == "base64"
    assert base64.b64decode(again.next("data").data) == b"\xff\0"


def test_workflow_streams_are_filtered_by_topic_and_only_read(server):
    workflow = Scene(server.client)
    workflow.start()
    stream = Stream(server, f"workflows/{workflow.id}")
    events = stream.events(topic=["a", "c"])
    for sequence, topic in enumerate("abc", 1):
        item = {"topic": topic, "data": base64.b64encode(Payload(**payload({"n": sequence})).SerializeToString()).decode()}
        workflow.signal("__temporal_workflow_stream_publish", {"items": [item], "publisher_id": "p", "sequence": sequence})
    workflow.terminate()
    assert messages(events) == [{"topic": "a", "data": {"n": 1}}, {"topic": "c", "data": {"n": 3}}]
    assert stream.post("x").refuses(405, "can only be read")


def test_ids_and_names_may_have_any_characters(server):
    workflow = Scene(server.client)
    workflow.id = f"{workflow.id}/ä ?#%+"
    workflow.start()
    stream = Stream(server, f"workflows/{quote(workflow.id, safe='')}/{quote('a/b ü', safe='')}").create()
    stream.append(1)
    stream.path = stream.token(workflowId=workflow.id, runId=workflow.run_id, name="a/b ü")["path"]
    assert stream.request().json == [1]


def test_bad_reads_name_their_cause(server):
    stream, other = Stream(server).create(), Stream(server).create()
    offset, foreign = stream.append(1), other.append(1)
    beyond = offset[:-8] + "99" + offset[-6:]
    for query, status, words in [
        ({"offset": "first"}, 400, "offset"),
        ({"offset": f"{offset}~zz"}, 400, "offset"),
        ({"offset": beyond}, 400, "offset"),
        ({"offset": foreign}, 410, "offset"),
        ({"live": "yes"}, 400, "sse or long-poll"),
        ({"view": "all"}, 400, "entries"),
        ({"topic": "a"}, 400, "Workflow Streams"),
    ]:
        for headers in [{}, EVENT_SOURCE]:
            assert (reply := stream.request(headers=headers, **query)).refuses(status, words), (query, reply)
    assert Stream(server, "queues/q/s").request().refuses(404, "jobs/QUEUE/ID/NAME")
    assert Stream(server, "workflows/unknown/s").request(headers=EVENT_SOURCE).status == 404


def test_forks_and_subscriptions_are_refused_clearly(server):
    source = Stream(server).create()
    assert Stream(server).request("PUT", headers={"stream-forked-from": source.path}).refuses(501, "no forks")
    assert Stream(server, "named/__ds/subscriptions/s").request("PUT").refuses(501, "no subscriptions")


def test_a_body_may_be_packed_with_gzip(server):
    stream = Stream(server).create()
    assert stream.request("POST", gzip.compress(b"[1, 2]"), {"content-type": JSON, "content-encoding": "gzip"}).status == 204
    assert stream.request().json == [1, 2]


@pytest.mark.parametrize("body, words", [(b"[" + b"0," * 1_000_000 + b"0]", "messages"), (b'"' + b"x" * 9_000_000 + b'"', "maxAppendSize")], ids=["many", "large"])
def test_a_huge_append_gets_its_refusal(server, body, words):
    assert (reply := Stream(server).create().post(body)).refuses(413, words), reply


def test_a_full_stream_stays_readable():
    with started(["streams.maxSize=1000"]) as server:
        stream = Stream(server, content_type=TEXT).create()
        stream.append(b"x" * 600)
        assert (reply := stream.post(b"y" * 600)).refuses(413, "streams.maxSize"), reply
        stream.close()
        assert stream.request().body == b"x" * 600


def test_a_reader_learns_that_its_stream_is_deleted(server):
    stream = Stream(server).create()
    events = stream.events()
    assert stream.request("DELETE").status == 204
    assert json.loads(events.next("error").data)["message"]
    assert list(events) == []


def test_a_page_may_add_the_headers_of_its_tracer_but_none_that_the_port_trusts(server):
    allowed = set(Stream(server).request("OPTIONS").headers["access-control-allow-headers"].split(", "))
    assert {"content-type", "traceparent", "tracestate", "baggage", "sentry-trace"} <= allowed
    assert not {"*", "x-forwarded-host"} & allowed


def test_the_limit_of_an_owner_holds_although_not_each_creation_counts():
    with started(["streams.maxPerOwner=30"]) as server:
        (owner := Scene(server.client)).start()
        statuses = [Stream(server, f"workflows/{owner.id}/{number}").request("PUT").status for number in range(32)]
        assert statuses == [201] * 30 + [413] * 2
