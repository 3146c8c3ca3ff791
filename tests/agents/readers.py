"""The servers of a test, and readers of a workflow's own stream."""

import itertools
import json
import threading
import urllib.request

import http_api
from client import PATIENCE, eventually
from members import RepeatingClient
from own_service import own

# A sixteenth of the default.
HISTORY_MAX = (50 << 20) // 16


class Site:
    """Each read goes to the next node."""

    def __init__(self, nodes, restart):
        self.restart, self.address = restart, nodes[0].address
        self.nodes = nodes
        self._ports = itertools.cycle([node.http_address for node in nodes])

    def port(self):
        return next(self._ports)

    def call(self, name, **fields):
        return RepeatingClient(self.address)(name, **fields)

    def ask(self, rpc, workflow_id):
        return own(rpc, address=self.port(), **{"stream.workflowId": workflow_id}).json

    def token_path(self, workflow_id):
        return own("CreateStreamToken", {"stream": {"workflowId": workflow_id}}, address=self.port()).json["path"]

    def get(self, workflow_id, **query):
        return http_api.get(f"/streams/default/workflows/{workflow_id}", address=self.port(), **query)

    def entries(self, workflow_id, offset="-1", **query):
        """All that the stream has now."""
        found = []
        while True:
            reply = self.get(workflow_id, offset=offset, view="entries", **query)
            assert reply.status == 200, reply.text
            found, offset = found + reply.json, reply.headers["stream-next-offset"]
            if reply.headers["stream-up-to-date"]:
                return found

    def written(self, workflow_id):
        """What any write to the current run changes."""
        info = self.call("DescribeWorkflowExecution", execution={"workflow_id": workflow_id}).workflow_execution_info
        return info.history_length, info.state_transition_count


class Reader(threading.Thread):
    """Reads server-sent events as an EventSource does. One that `is_restless` connects anew after each event with messages."""

    def __init__(self, site, workflow_id, is_restless=False, last_id=None):
        super().__init__(daemon=True)
        self.site, self.workflow_id, self.is_restless, self.last_id = site, workflow_id, is_restless, last_id
        self.messages, self.notices, self.marks, self.error, self.is_closed = [], [], [], None, False
        self.start()

    def run(self):
        while not self.is_closed and not self.error:
            headers = {"Accept": "text/event-stream"} | ({"Last-Event-ID": self.last_id} if self.last_id else {})
            url = f"http://{self.site.port()}/streams/default/workflows/{self.workflow_id}"
            try:
                with urllib.request.urlopen(urllib.request.Request(url, headers=headers), timeout=PATIENCE) as answer:
                    self._read(answer)
            except OSError as error:
                self.error = error

    def _read(self, answer):
        fields = {}
        for line in answer:
            if line := line.decode().rstrip("\n"):
                name, _, value = line.partition(":")
                fields[name] = fields.get(name, "") + value.removeprefix(" ")
                continue
            self.last_id = fields.get("id", self.last_id)
            name, data, fields = fields.get("event"), json.loads(fields.get("data", "null")), {}
            if name == "data":
                self.messages += data
                if self.is_restless:
                    return
            elif name == "notice":
                self.notices.append(data["message"])
            elif name == "retry":
                self.marks.append(data)
            elif name == "error":
                self.error = data
            elif name == "control":
                self.is_closed = data.get("streamClosed", False)

    @property
    def data(self):
        return [message["data"] for message in self.messages]

    def until(self, check):
        eventually(lambda: bool(self.error or check(self)))
        assert not self.error
        return self

    def to_end(self):
        return self.until(lambda reader: reader.is_closed)
