"""A server, the test app, and the calls that the tests make to both."""

import base64
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

from client import eventually
from http_api import repeating, request
from own_server import Server, binary, free_port

HERE = Path(__file__).parent
ADMIN_KEY = "an-admin-key-that-is-long-enough-for-the-server"
PATIENCE = 60


class App:
    """`sdk` is `inngest`, `inngest3`, `python`, or the path of a program. Without `keys`, it is in development mode."""

    def __init__(self, folder, http_address, sdk, connects=False, keys=None):
        self.port, self.path = "connect" if connects else free_port(), folder / f"app-{free_port()}.log"
        self.address, self.url = f"127.0.0.1:{self.port}", f"http://127.0.0.1:{self.port}/api/inngest"
        program = [sys.executable, HERE / "app.py"] if sdk == "python" else ["node", HERE / "app.js", sdk]
        program = [sdk] if isinstance(sdk, Path) else program
        self.command = [*program, str(self.port), self.path]
        self.variables = {**os.environ, "INNGEST_BASE_URL": f"http://{http_address}", "INNGEST_DEV": "0" if keys else "1", **(keys or {})}
        self.path.touch()
        self.start()

    def start(self):
        before = len(self.logged("ready"))
        self.child = subprocess.Popen(self.command, env=self.variables)
        eventually(lambda: len(self.logged("ready")) > before, PATIENCE)

    def kill(self):
        self.child.kill()
        self.child.wait()

    def register(self):
        return request("PUT", "/api/inngest", {}, address=self.address)

    def lines(self):
        return [json.loads(line) for line in self.path.read_text().split("\n")[:-1]]

    def logged(self, what):
        return [value for name, value in self.lines() if name == what]


class Shop:
    """`server` has an `address` and an `http_address`. With `is_guarded`, it has access control, and its admin has ADMIN_KEY."""

    def __init__(self, server, folder, is_guarded=False):
        self.server, self.folder, self.apps = server, folder, []
        self.headers = {"authorization": f"Bearer {ADMIN_KEY}"} if is_guarded else {}
        self.keys = {"INNGEST_EVENT_KEY": self.key("events"), "INNGEST_SIGNING_KEY": self.key("signing")} if is_guarded else None

    def steadfast(self, *arguments, stdin=None):
        variables = {**os.environ, "TEMPORAL_ADDRESS": self.server.address, "TEMPORAL_API_KEY": ADMIN_KEY if self.headers else ""}
        return subprocess.run([binary(), *arguments], env=variables, input=stdin, check=True, text=True, stdout=subprocess.PIPE).stdout

    def key(self, purpose):
        return self.steadfast("access", "create-key", purpose, "--role", "default:write", "--for", purpose).strip()

    def start(self, sdk="inngest", **options):
        """Starts an app, which does not register."""
        self.apps.append(App(self.folder, self.server.http_address, sdk, **{"keys": self.keys, **options}))
        return self.apps[-1]

    def open(self, sdk="inngest", connects=False):
        app = self.start(sdk, connects=connects)

        def register():
            reply = app.register()
            # The app reports a dropped connection with a status of its own.
            if re.search("fetch failed|ConnectError|ReadError|RemoteProtocolError", reply.text):
                raise ConnectionError(reply.text)
            return reply

        if not connects:
            assert (reply := self.repeating(register)).status == 200, reply.text
        eventually(lambda: self.api("functions").get("functions"), PATIENCE)
        return app

    def close(self):
        for app in self.apps:
            app.kill()

    def request(self, method, path, body=None, headers=None, **query):
        return request(method, path, body, self.headers if headers is None else headers, address=self.server.http_address, **query)

    def repeating(self, send):
        """On a busy machine, a node of a cluster can be fenced at any time. One server must answer the first attempt."""
        return send() if isinstance(self.server, Server) else repeating(send)

    def api(self, path, body=None, **query):
        path = f"/api/v1/namespaces/default/{path}"
        if body is None:
            reply = self.repeating(lambda: self.request("GET", path, **query))
        else:
            reply = self.request("POST", path, body, **query)
        assert reply.status == 200, reply.text
        return reply.json

    def send_all(self, events):
        """As with the SDKs, the seed tells the server that a repeat is the same send."""
        path = f"/e/{self.keys['INNGEST_EVENT_KEY'] if self.keys else 'any'}"
        seed = f"{int(time.time() * 1000)},{base64.b64encode(os.urandom(10)).decode()}"
        reply = self.repeating(lambda: self.request("POST", path, events, headers={"x-inngest-event-id-seed": seed}))
        assert reply.status == 200, reply.text
        return reply.json["ids"]

    def send(self, name, **data):
        return self.send_all({"name": name, "data": data})[0]

    def run_of(self, event_id, status=None):
        """Waits until the event's only run exists, and has this status."""

        def look():
            reply = self.request("GET", f"/v1/events/{event_id}/runs")
            assert reply.status == 200 and len(reply.json["data"]) == 1, reply.text
            assert status in (None, reply.json["data"][0]["status"]), reply.text
            return reply.json["data"][0]

        return eventually(look, PATIENCE, despite=(OSError,))

    def result(self, event_id):
        return self.run_of(event_id, "Completed")["output"]

    def why(self, event_id, reason):
        """Waits until the server gives this reason for the event's run. Returns its sentence."""
        run_id = self.run_of(event_id)["run_id"]

        def look():
            explained = self.api(f"function-runs/{run_id}/why")["explanation"]
            assert explained["reason"] == f"REASON_{reason}", explained["summary"]
            return explained["summary"]

        return eventually(look, PATIENCE)


def print_stall(shop, app, event):
    """Tells a call that hangs in the app from a checkpoint that hangs in the server, and from a call that was never made."""
    print("last steps:", dict(app.logged("count")))
    if app.port != "connect":
        print("under way in the app:", request("GET", "/under-way", address=app.address).text, sep="\n")
    run_id = shop.run_of(event)["run_id"]
    print(f"why {run_id}:", shop.api(f"function-runs/{run_id}/why"))


def counts_survive(shop, app, *faults):
    """Runs count to 30 while the faults happen. A fault may repeat a step that was not acknowledged, but no run may go back."""
    runs, steps, events = range(3 * len(faults)), 30, []
    for index, fault in enumerate(faults):
        before = len(app.logged("count"))
        # Each fault gets new runs, because the earlier ones may end while a node restarts.
        events += shop.send_all([{"name": "count", "data": {"run": run, "steps": steps}} for run in runs[index :: len(faults)]])
        eventually(lambda: len(app.logged("count")) >= before + 10, PATIENCE, every=0.005)
        fault()
    for event in events:
        try:
            assert shop.result(event) == list(range(steps))
        except AssertionError:
            print_stall(shop, app, event)
            raise
    for run in runs:
        counted = [n for of_run, n in app.logged("count") if of_run == run]
        assert set(counted) == set(range(steps))
        assert len(counted) <= steps + 2 * len(faults), counted
