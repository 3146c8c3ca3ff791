"""Streams on three nodes: any node serves them, and a takeover loses and repeats nothing."""

import grpc
from client import Client, eventually
from scene import Scene
from stream_calls import WAIT, Stream, texts_of

# With so many owners, each node has some.
OWNERS = 12


def append(stream, text, sequence):
    producer = {"id": "p", "attempt": 1, "sequence": sequence}
    return eventually(lambda: stream.append(text, producer=producer), despite=(grpc.RpcError,))


def test_streams_outlive_their_node_and_go_with_their_owners(cluster, leases):
    first, second, third = cluster.start(3)
    writing, reading = Client(first.address), Client(second.address)
    scenes = [Scene(first.client()) for _ in range(OWNERS)]
    streams = []
    with leases.same_members():
        for w in scenes:
            w.start()
            writer, reader = Stream(writing, workflow_id=w.id), Stream(reading, workflow_id=w.id)
            page = reader.future("ReadStream", wait=WAIT)
            append(writer.create(), "a", 0)
            assert texts_of(page.result()) == ["a"]
            streams.append((w, writer, reader, page.result().next_offset))
    with leases.same_members(but=[third]):
        third.child.kill()
        for w, writer, reader, offset in streams:
            assert append(writer, "a", 0).repeated
            end = append(writer, "b", 1).end_offset
            assert reader.texts(offset=offset) == ["b"]
            page = reader.future("ReadStream", offset=end, wait=WAIT)
            w.terminate()
            assert page.result().closed
            w.call("DeleteWorkflowExecution", workflow_execution=w.execution())
    eventually(lambda: cluster.sql("SELECT count(*) FROM steadfast.journal") == "0")
