"""Many readers, slow readers, and too many."""

import os
import re
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from client import eventually
from http_api import request
from own_server import started
from streams import EVENT_SOURCE, TEXT, Stream, messages


def count_reads(server):
    metrics = request("GET", "/metrics", address=server.http_address).text
    return sum(map(float, re.findall(r'^service_requests{.*operation="SteadfastReadStream".*} (\S+)', metrics, re.MULTILINE)))


def count_files(server):
    return len(os.listdir(f"/proc/{server.child.pid}/fd"))


def test_the_readers_of_a_stream_share_their_reads():
    with started() as server:
        stream = Stream(server).create()
        readers = [stream.events() for _ in range(100)]
        for number in range(50):
            stream.append(number)
            for reader in readers:
                assert reader.next("data").data == f"[{number}]"
        stream.close()
        assert all(messages(reader) == [] for reader in readers)
        # One for each reader and one for each append. Without sharing, there are 5,000.
        assert 150 <= count_reads(server) < 250


def test_readers_that_never_read_hold_little_and_are_dropped():
    with started() as server:
        stream, part = Stream(server, content_type=TEXT).create(), b"x" * 50_000
        files, megabytes = count_files(server), server.megabytes()
        deaf = [stream.begin(headers=EVENT_SOURCE) for _ in range(40)]
        for connection in deaf:
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        with closing(stream.events()) as reader:
            for _ in range(300):
                stream.append(part)
                assert reader.next("data").data == part.decode()
        # Their copies of the stream would take 600 MB.
        assert server.megabytes() - megabytes < 200
        eventually(lambda: count_files(server) < files + 5, every=0.5)


@pytest.mark.parametrize(("batch", "readers"), [([0] * 2000, 100), (["x" * 600_000], 200)], ids=["small", "large"])
def test_readers_that_catch_up_together_take_little_memory(batch, readers):
    with started() as server:
        stream = Stream(server).create()
        for _ in range(5):
            stream.append(batch)
        megabytes, whole = server.megabytes(), stream.request()
        assert whole.json == batch * 5
        with ThreadPoolExecutor(readers) as pool:
            assert all(pool.map(lambda _: stream.request().body == whole.body, range(readers)))
        assert server.megabytes() - megabytes < 200


def test_readers_are_limited_and_leave_room_for_writers():
    with started(ulimit="-n 200") as server:
        streams, readers = [Stream(server).create() for _ in range(2)], []
        for stream, whose in zip(streams, ["this stream", "all streams"]):
            while (answer := stream.begin(offset="-1", live="sse").getresponse()).status == 200:
                readers.append(answer)
            assert (answer.status, answer.headers["retry-after"]) == (429, "1")
            assert f"live readers of {whose}" in answer.read().decode()
        # An EventSource would give up after 429.
        [notice] = streams[0].events({"last-event-id": "now"})
        assert notice.name == "notice" and "live readers" in notice.data and notice.id == "now"
        streams[0].append(1)
        readers.pop(0).close()
        assert eventually(lambda: messages([next(streams[0].events())]) or None) == [1]


@pytest.mark.parametrize("size", [10, 1_500_000])
def test_a_late_reader_catches_up_and_then_follows(server, size):
    stream, words = Stream(server).create(), [letter * size for letter in "abcd"]
    early = stream.events()
    for word in words[:2]:
        stream.append(word)
    late = stream.events()
    for word in words[2:]:
        stream.append(word)
    stream.close()
    assert messages(late) == words and messages(early) == words
