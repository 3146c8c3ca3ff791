"""A server with access control, and callers with an API key or a token."""

import http.client
import json
import re
import subprocess
import urllib.parse
import uuid
from contextlib import closing

import own_server
import own_service
from client import CALL_TIMEOUT, Client, refused, seconds
from http_api import Reply, request

ADMIN_KEY = "key-of-the-admin-0123456789"
ADMIN_PASSWORD = "password of the admin"


def unauthorized():
    """Checks that a call in the block is refused by access control. The error's `detail.reason` says why."""
    return refused("PERMISSION_DENIED", "Request unauthorized.", "PermissionDeniedFailure")


def grants(*roles):
    """`"shop:read"` as the API has it."""
    pairs = [role.rsplit(":", 1) for role in roles]
    return [{"namespace": name, "role": f"ROLE_{role.upper()}"} for name, role in pairs]


class Caller(Client):
    """A client that sends this API key or token with each call, or nothing."""

    def __init__(self, server, secret, namespace="default"):
        super().__init__(server.address, namespace)
        self.server, self.secret = server, secret
        self.headers = {"authorization": f"Bearer {secret}"} if secret else {}

    def raw(self, path, request_bytes, response_name=None, timeout=CALL_TIMEOUT, metadata=()):
        metadata = [*self.headers.items(), *metadata]
        return super().raw(path, request_bytes, response_name, timeout, metadata)

    def http(self, method, path, body=None, headers=None, **query):
        headers = {**self.headers, **(headers or {})}
        return request(method, path, body, headers, address=self.server.http_address, **query)

    def own(self, method, path, body=None, **query):
        """Calls Steadfast's own service below /api/v1, and returns the answer. The call must succeed."""
        reply = self.http(method, f"/api/v1/{path}", body, **query)
        assert reply.status == 200, reply.text
        return reply.json

    def rpc(self, rpc, body=None, **fields):
        """Calls a method of Steadfast's own service by its name, and returns the reply."""
        where = {"headers": self.headers, "address": self.server.http_address}
        return own_service.own(rpc, body, **where, **fields)

    def run(self, *arguments, input=None):
        """Runs a command of `steadfast` as this caller."""
        command = [own_server.binary(), *arguments, "--address", self.server.address]
        env = {"TEMPORAL_API_KEY": self.secret} if self.secret else {}
        return subprocess.run(command, env=env, input=input or "", capture_output=True, text=True)

    def create_key(self, *roles, name=None, **more):
        """A caller with a new key. Its default namespace is that of its first role."""
        body = {"name": name or uuid.uuid4().hex[:12], "grants": grants(*roles), **more}
        reply = self.rpc("CreateApiKey", body)
        assert reply.status == 200, reply.text
        created = reply.json
        namespace = body["grants"][0]["namespace"] if roles else "*"
        caller = Caller(self.server, created["key"], "default" if namespace == "*" else namespace)
        caller.principal = created["principal"]["name"]
        return caller

    def create_namespace(self):
        name = f"n-{uuid.uuid4().hex[:12]}"
        self(
            "RegisterNamespace", namespace=name, workflow_execution_retention_period=seconds(86400)
        )
        return name


class Secured(own_server.Server):
    """A server with `--auth`. `admin` may do everything, and `stranger` has no key."""

    def __init__(self, *options, **more):
        if "--headless" not in options and "--ui-port" not in options:
            ui_port = own_server.free_port()
            self.ui_address = f"127.0.0.1:{ui_port}"
            options += ("--ui-port", str(ui_port))
        secrets = ["--admin-key", ADMIN_KEY, "--admin-password", ADMIN_PASSWORD]
        super().__init__("--auth", *secrets, *options, **more)
        self.admin, self.stranger = Caller(self, ADMIN_KEY), Caller(self, None)


class Visitor:
    """A visitor of the web UI that keeps its cookies. It sends `headers` with each request."""

    def __init__(self, server, headers=None):
        self.address = server.ui_address
        self.headers, self.cookies = headers or {}, {}

    def open(self, path, form=None):
        """Gets a page or posts a form, and follows no redirect."""
        headers = {**self.headers, "Cookie": "; ".join(map("=".join, self.cookies.items()))}
        if form is not None:
            headers["Content-Type"] = "application/x-www-form-urlencoded"
            form = urllib.parse.urlencode(form)
        with closing(http.client.HTTPConnection(self.address, timeout=CALL_TIMEOUT)) as connection:
            connection.request("GET" if form is None else "POST", path, form, headers)
            reply = connection.getresponse()
            for cookie in reply.headers.get_all("Set-Cookie", []):
                self.cookies.update([cookie.split(";")[0].split("=", 1)])
            return Reply(reply.status, reply.headers, reply.read().decode())

    def sign_in(self, **proof):
        """`proof` is `key`, or `name` and `password`. Returns whether the server has accepted it."""
        return self.open("/sign-in", proof).status == 303

    def sign_out(self):
        token = re.search(r'name="csrf" value="([^"]+)"', self.open("/account").text)[1]
        assert self.open("/sign-out", {"csrf": token}).status == 303


def reason(reply):
    """Why access control refused an HTTP request."""
    assert reply.status == 403, reply.text
    return json.loads(reply.text)["details"][0]["reason"]
