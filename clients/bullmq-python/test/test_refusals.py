"""A server that is there, but cannot write."""

import asyncio
import json
import math

from websockets.asyncio.server import serve

from steadfast_bullmq import _connection


def test_a_call_that_is_refused_again_and_again_logs_the_reason_once(caplog, monkeypatch):
    monkeypatch.setattr(_connection, "WARN_AFTER_S", 0.01)
    monkeypatch.setattr(_connection, "REPEAT_PAUSE_S", 0.02)
    answers = [{"result": {}}, *[{"error": {"code": "unavailable", "message": "the disk is full"}}] * 4]

    async def answer(socket):
        async for frame in socket:
            await socket.send(json.dumps([{"id": call["id"], **answers.pop()} for call in json.loads(frame)["calls"]]))

    async def complete():
        async with serve(answer, "127.0.0.1", 0) as mock:
            server = _connection.Server(f"http://127.0.0.1:{mock.sockets[0].getsockname()[1]}", "default", None, None, None)
            await server.connection().call("queue", "complete", b"{}", lambda: math.inf, False, False)

    asyncio.run(complete())
    assert caplog.text.count("the disk is full") == 1
