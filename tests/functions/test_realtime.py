"""Streams on realtime channels. The tests send the parts themselves, to choose where a part ends."""

import json
from contextlib import closing, contextmanager
from http.client import HTTPConnection

import pytest
from shop import PATIENCE
from websockets.sync.client import connect


@contextmanager
def subscribed(shop):
    """A function that gives the kind and the data of the next message."""
    token = shop.request("POST", "/v1/realtime/token", [{"channel": "chat", "name": "words"}]).json["jwt"]
    with connect(f"ws://{shop.server.http_address}/v1/realtime/connect?token={token}", proxy=None, open_timeout=PATIENCE) as socket:

        def receive():
            message = json.loads(socket.recv(PATIENCE))
            return message["kind"], message["data"]

        yield receive


def begin_stream(shop, headers):
    stream = HTTPConnection(shop.server.http_address, timeout=PATIENCE)
    headers = {**headers, "content-type": "text/stream", "transfer-encoding": "chunked"}
    stream.request("POST", "/v1/realtime/publish?channel=chat&topic=words", headers=headers)
    return closing(stream)


def send(stream, part):
    """An empty part ends the stream."""
    stream.send(b"%x\r\n%b\r\n" % (len(part), part))


@pytest.mark.parametrize("ends", ["in order", "by a disconnect"])
def test_a_subscriber_gets_each_part_before_the_next_is_sent(guarded, ends):
    with subscribed(guarded) as receive, begin_stream(guarded, guarded.headers) as stream:
        kind, stream_id = receive()
        assert kind == "datastream-start"
        text = "Grüße".encode()
        # The first part ends within a character.
        for part, chunk in [(text[:3], "Gr"), (text[3:], "üße")]:
            send(stream, part)
            assert receive() == ("chunk", chunk)
        if ends == "in order":
            send(stream, b"")
            assert stream.getresponse().status == 200
        else:
            stream.close()
        assert receive() == ("datastream-end", stream_id)


def test_a_stream_that_ends_within_a_character_shows_it(guarded):
    with subscribed(guarded) as receive, begin_stream(guarded, guarded.headers) as stream:
        send(stream, "ü".encode()[:1])
        send(stream, b"")
        _, stream_id = receive()
        assert [receive(), receive()] == [("chunk", "\N{REPLACEMENT CHARACTER}"), ("datastream-end", stream_id)]


def test_a_stream_ends_for_its_subscribers_if_its_key_is_revoked(guarded):
    key = guarded.steadfast("access", "create-key", "chat", "--role", "default:worker").strip()
    headers = {"authorization": f"Bearer {key}"}
    with subscribed(guarded) as receive, begin_stream(guarded, headers) as stream:
        _, stream_id = receive()
        guarded.steadfast("access", "revoke-key", "chat")
        send(stream, b"too late")
        assert receive() == ("datastream-end", stream_id)
        assert stream.getresponse().status == 403


def test_the_end_of_a_stream_does_not_reach_a_later_namespace_of_the_same_name(guarded):
    with subscribed(guarded) as receive, begin_stream(guarded, guarded.headers) as stream:
        receive()
        admin = {"metadata": [*guarded.headers.items()]}
        guarded.server.client("DeleteNamespace", namespace="default", **admin)
        guarded.server.client("RegisterNamespace", namespace="default", workflow_execution_retention_period={"seconds": 86400}, **admin)
        with subscribed(guarded) as receive_later:
            send(stream, b"")
            stream.getresponse()
            assert guarded.request("POST", "/v1/realtime/publish", {"n": 1}, channel="chat", topic="words").status == 200
            assert receive_later() == ("data", {"n": 1})


def test_a_forged_token_is_refused_and_recorded(guarded):
    assert guarded.request("GET", "/v1/realtime/connect", headers={}, token="forged.token").status == 401
    assert "SubscribeRealtime" in guarded.steadfast("audit", "--outcome", "refused")


def test_a_stranger_cannot_publish_a_stream(guarded):
    with subscribed(guarded) as receive, begin_stream(guarded, {}) as stream:
        send(stream, b"forged")
        send(stream, b"")
        assert stream.getresponse().status == 401
        assert guarded.request("POST", "/v1/realtime/publish", {"n": 1}, channel="chat", topic="words").status == 200
        assert receive() == ("data", {"n": 1})
