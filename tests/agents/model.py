"""A mock of OpenAI's chat completions on loopback."""

import json
import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from client import PATIENCE

TOKENS = [f"token{number} " for number in range(40)]
HALF = len(TOKENS) // 2


class Model(ThreadingHTTPServer):
    """It calls the tool `look_up` so many times, and then answers. Its first streamed answer breaks off. The second stops in
    the middle until `go_on` is set."""

    def __init__(self, tool_calls):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.tool_calls, self.calls, self.has_broken, self.go_on = tool_calls, 0, False, threading.Event()
        self.url = f"http://127.0.0.1:{self.server_port}/v1"
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.server.calls += 1
        results = sum(message["role"] == "tool" for message in request["messages"])
        function = {"name": "look_up", "arguments": json.dumps({"word": os.urandom(4).hex()})}
        call = {"index": 0, "id": f"call{results}", "type": "function", "function": function}
        calls = [call] if results < self.server.tool_calls else None
        self.send_response(200)
        self.send_header("content-type", "text/event-stream" if request.get("stream") else "application/json")
        self.send_header("transfer-encoding", "chunked")
        self.end_headers()
        reason = "tool_calls" if calls else "stop"
        if not request.get("stream"):
            message = {"role": "assistant", "content": None if calls else "".join(TOKENS), "tool_calls": calls}
            self._send(self._completion("chat.completion", message=message, finish_reason=reason))
        elif self._stream(calls):
            self._delta({}, reason)
            self._send("data: [DONE]\n\n")
        else:
            self.close_connection = True
            return
        self._send("")

    def _stream(self, calls):
        if calls:
            self._delta({"role": "assistant", "tool_calls": calls})
            return True
        if not self.server.has_broken:
            self.server.has_broken = True
            self._delta({"role": "assistant", "content": "broken "})
            return False
        for number, token in enumerate(TOKENS):
            if number == HALF:
                self.server.go_on.wait(PATIENCE)
            self._delta({"role": "assistant", "content": token})
        return True

    def _completion(self, kind, **choice):
        return json.dumps({"id": "c", "object": kind, "created": 1, "model": "mock", "choices": [{"index": 0, **choice}]})

    def _delta(self, delta, reason=None):
        self._send(f"data: {self._completion('chat.completion.chunk', delta=delta, finish_reason=reason)}\n\n")

    def _send(self, text):
        self.wfile.write(f"{len(text):x}\r\n{text}\r\n".encode())
