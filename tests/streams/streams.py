"""A stream over raw HTTP, its server-sent events, and the programs that the tests run."""

import http.client
import json
import queue
import subprocess
import threading
import uuid
from collections import namedtuple
from contextlib import closing
from operator import call
from pathlib import Path
from urllib.parse import urlencode

from client import PATIENCE, eventually
from own_service import own

HERE = Path(__file__).parent
JSON = "application/json"
TEXT = "text/plain"
EVENT_SOURCE = {"accept": "text/event-stream"}
BROKEN = (OSError, http.client.HTTPException)

Event = namedtuple("Event", "name data id")


class Reply(namedtuple("Reply", "status headers body")):
    @property
    def json(self):
        return json.loads(self.body)

    @property
    def offset(self):
        return self.headers["stream-next-offset"]

    def refuses(self, status, words):
        return self.status == status and words in self.json["message"]


class Stream:
    """`server` has an `http_address`. Without a `path` below /streams/default/, it is a new stream without an owner."""

    def __init__(self, server, path=None, content_type=JSON, headers=None):
        self.server, self.content_type, self.headers = server, content_type, headers or {}
        self.name = (path or f"named/{uuid.uuid4().hex}").split("/")[-1]
        self.path = f"/streams/default/{path or f'named/{self.name}'}"
        self.url = f"http://{server.http_address}{self.path}"

    def through(self, server=None, headers=None):
        """The same stream on another node, or for another caller."""
        return Stream(server or self.server, self.path.split("/", 3)[3], self.content_type, headers)

    def begin(self, method="GET", body=None, headers=None, **query):
        connection = http.client.HTTPConnection(self.server.http_address, timeout=PATIENCE)
        path = f"{self.path}?{urlencode(query, doseq=True)}" if query else self.path
        connection.request(method, path, body, {**self.headers, **(headers or {})})
        return connection

    def request(self, method="GET", body=None, headers=None, **query):
        with closing(self.begin(method, body, headers, **query)) as connection:
            reply = connection.getresponse()
            return Reply(reply.status, reply.headers, reply.read())

    def create(self, send=call, **headers):
        reply = send(lambda: self.request("PUT", headers={"content-type": self.content_type, **headers}))
        assert reply.status in (200, 201), reply
        return self

    def post(self, message, producer=None):
        """`producer` is an id, an attempt and a sequence number."""
        headers = dict(zip(["producer-id", "producer-epoch", "producer-seq"], map(str, producer or ())))
        body = message if isinstance(message, bytes) else json.dumps(message)
        return self.request("POST", body, {"content-type": self.content_type, **headers})

    def append(self, message, producer=None):
        reply = self.post(message, producer)
        assert reply.status in (200, 204), reply
        return reply.offset

    def close(self):
        assert (reply := self.request("POST", headers={"stream-closed": "true"})).status == 204, reply

    def events(self, headers=None, **query):
        return Events(self.begin(headers={**EVENT_SOURCE, **(headers or {})}, **query))

    def token(self, ttl=None, send=call, **address):
        """The reply of CreateStreamToken. Without an address, it is for a stream without an owner."""
        body = {"stream": {"name": self.name, **address}, "ttl": ttl}
        reply = send(lambda: own("CreateStreamToken", body, headers=self.headers, address=self.server.http_address))
        assert reply.status == 200, reply.text
        return reply.json


class Events:
    """The events of one answer. A comment is an event with the name `:`."""

    def __init__(self, connection):
        self.answer = connection.getresponse()
        assert self.answer.status == 200, self.answer.read()

    def __iter__(self):
        return self

    def __next__(self):
        fields = {"data": []}
        while (line := self.answer.readline().decode()).endswith("\n"):
            name, _, value = line[:-1].partition(":")
            if line == "\n":
                return Event(fields.get("event", ":"), "\n".join(fields["data"]), fields.get("id"))
            value = value.removeprefix(" ")
            fields[name] = [*fields["data"], value] if name == "data" else value
        raise StopIteration

    def next(self, name):
        return next(event for event in self if event.name == name)

    def close(self):
        self.answer.close()


def messages(events):
    """The messages of a JSON stream."""
    return [message for event in events if event.name == "data" for message in json.loads(event.data)]


class Follower(threading.Thread):
    """Reads to the end as an EventSource does, each time through the next of `streams`. A status other than 200 ends it."""

    def __init__(self, *streams, **query):
        super().__init__(daemon=True)
        self.streams, self.query, self.events, self.connections = streams, query, [], 0
        self.start()

    def run(self):
        while not self.has_all():
            eventually(self.read, every=0.1, despite=BROKEN)

    def has_all(self):
        return bool(self.events) and "streamClosed" in self.events[-1].data

    def read(self):
        stream = self.streams[self.connections % len(self.streams)]
        self.connections += 1
        ids = [event.id for event in self.events if event.id]
        last = {"last-event-id": ids[-1]} if ids else {}
        try:
            events = stream.events(last, **self.query)
        except AssertionError as refusal:
            raise RuntimeError("an EventSource gives up here") from refusal
        with closing(events):
            self.events.extend(events)
        return True

    def all(self):
        self.join(PATIENCE)
        assert self.has_all(), self.events[-3:]
        return messages(self.events)


class Program:
    """A program for Node.js in this folder. It prints lines of JSON."""

    def __init__(self, *arguments, **process):
        self.child = subprocess.Popen(["node", *map(str, arguments)], cwd=HERE, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, **process)
        self.lines = queue.Queue()
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        for line in self.child.stdout:
            self.lines.put(line)
        self.lines.put(None)

    def next(self):
        line = self.lines.get(timeout=PATIENCE)
        assert line, "the program has ended"
        return json.loads(line)

    def send(self, value):
        print(json.dumps(value), file=self.child.stdin, flush=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.child.terminate()
        self.child.wait()
