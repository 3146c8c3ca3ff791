"""An application's database with the outbox, the servers that drain it, and what they have accepted."""

import base64
import json
import subprocess
from contextlib import ExitStack

import psycopg
from client import eventually
from http_api import request
from own_server import Server, binary


def steadfast(*arguments):
    return subprocess.run([binary(), *arguments], capture_output=True, text=True, check=False).stdout


class Application(ExitStack):
    def __init__(self, postgres, folder, migrates=True):
        super().__init__()
        self.postgres, self.folder = postgres, folder
        self.database = postgres.create_database()
        self.url = postgres.url(self.database)
        self.server = None
        if migrates:
            self.sql(steadfast("outbox", "sql"))

    def connect(self):
        return self.enter_context(psycopg.connect(self.url))

    def sql(self, statement, *values):
        """Runs and commits it. Returns its rows, if it has any."""
        with psycopg.connect(self.url) as connection:
            cursor = connection.execute(statement, values or None)
            return cursor.description and cursor.fetchall()

    def serve(self, *options, url=None, file="db", **more):
        self.server = self.enter_context(Server("-f", str(self.folder / file), "--outbox", url or self.url, *options, **more))
        return self.server

    def drained(self):
        eventually(lambda: self.sql("SELECT count(*) FROM steadfast.outbox WHERE error IS NULL") == [(0,)])

    def errors(self):
        self.drained()
        return [error for (error,) in self.sql("SELECT error FROM steadfast.outbox ORDER BY id")]

    def call(self, queue, operation, namespace="default", **arguments):
        answer = request("POST", f"/jobs/v1/{namespace}/{queue}/{operation}", arguments, address=self.server.http_address)
        assert answer.status == 200, answer.json
        return answer.json

    def jobs(self, queue="mail", state="waiting", **more):
        jobs, page = [], {}
        while not page or "cursor" in page:
            page = self.call(queue, "list", state=state, limit=1000, cursor=page.get("cursor"), **more)
            jobs += page["jobs"]
        return jobs

    def get(self, path):
        return request("GET", f"/api/v1/{path}", address=self.server.http_address).json

    def events(self):
        """The oldest first."""
        events, before = [], ""
        while before is not None:
            page = self.get(f"namespaces/default/events?{before and f'receivedBefore={before}'}")
            events += [json.loads(event["json"]) for event in page.get("events", [])]
            before = page.get("nextBefore")
        return events[::-1]

    def inputs(self, workflow_id):
        """The name and the arguments of a workflow's start, and of each of its signals."""
        events = self.get(f"namespaces/default/workflows/{workflow_id}/history?maximumPageSize=1000&noPayloadShorthand=true")["history"]["events"]
        found = []
        for event in events:
            if it := event.get("workflowExecutionStartedEventAttributes") or event.get("workflowExecutionSignaledEventAttributes"):
                arguments = [json.loads(base64.b64decode(payload["data"])) for payload in it.get("input", {}).get("payloads", [])]
                found.append((it.get("signalName") or it["workflowType"]["name"], arguments))
        return found

    def problems(self):
        return {it["reason"]: it["summary"] for node in self.get("nodes")["nodes"] for it in node.get("problems", [])}
