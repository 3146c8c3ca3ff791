"""Requests to the server's HTTP port. May depend on the standard library and `client`."""

import json
import os
import time
import urllib.error
import urllib.parse
import urllib.request
from contextlib import suppress
from http.client import IncompleteRead

from client import ADDRESS, CALL_TIMEOUT, PATIENCE

HOST, PORT = ADDRESS.rsplit(":", 1)
# By default, Steadfast's HTTP port is ten above the gRPC port. The reference of the suite uses the next port.
HTTP = os.environ.get("STEADFAST_HTTP_ADDRESS")


def _address():
    """The address of the HTTP port: the configured one, or the first of the usual ones that answers."""
    global HTTP
    candidates = [HTTP] if HTTP else [f"{HOST}:{int(PORT) + offset}" for offset in (1, 10)]
    for candidate in candidates:
        try:
            urllib.request.urlopen(f"http://{candidate}/api/v1/system-info", timeout=CALL_TIMEOUT)
            HTTP = candidate
            return candidate
        except (OSError, ValueError):
            continue
    raise RuntimeError(f"no HTTP port at {candidates}: set STEADFAST_HTTP_ADDRESS")


class Reply:
    def __init__(self, status, headers, text):
        self.status, self.headers, self.text = status, headers, text

    @property
    def json(self):
        return json.loads(self.text)


def request(method, path, body=None, headers=None, timeout=CALL_TIMEOUT, address=None, **query):
    """`query` has the parameters. The body is sent as JSON unless it is bytes. `address` is that of another server."""
    if query:
        path += "?" + urllib.parse.urlencode(query)
    if body is not None and not isinstance(body, bytes):
        body = json.dumps(body).encode()
    asked = urllib.request.Request(
        f"http://{address or _address()}{path}", data=body, method=method, headers=headers or {}
    )
    try:
        with urllib.request.urlopen(asked, timeout=timeout) as reply:
            return Reply(reply.status, reply.headers, reply.read().decode())
    except urllib.error.HTTPError as error:
        return Reply(error.code, error.headers, error.read().decode())


def repeating(send):
    """Calls `send` until its reply is not 503. A node that is fenced also drops its connections. A repeat must do no harm."""
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        with suppress(ConnectionError, IncompleteRead, urllib.error.URLError):
            if (reply := send()).status != 503:
                return reply
        time.sleep(0.05)
    return send()


def get(path, **query):
    return request("GET", path, **query)


def post(path, body=None, **more):
    return request("POST", path, body, **more)
