"""Servers that a test starts itself, for restarts and for features that need a setting."""

import os
import random
import re
import socket
from collections import deque

import grpc
from client import Client
from http_api import request
from process import Process

# The system gives out higher ports by itself, so nobody takes one of these while its server starts or restarts. By default,
# a server also opens ports that are 10, 20 and 1000 above its own. These are no multiples of 3.
# Browsers and `fetch` refuse port 10080, and no higher one.
_PORTS = range(10_083, 16_000, 3)
_claims = deque()


def free_port():
    """A port that no other test gets, also in another process: the UDP port with the same number stays open as a claim."""
    if len(_claims) > 60:
        _claims.popleft().close()
    for port in random.SystemRandom().sample(_PORTS, 100):
        claim = socket.socket(type=socket.SOCK_DGRAM)
        try:
            claim.bind(("127.0.0.1", port))
            with socket.socket() as probe:
                probe.bind(("127.0.0.1", port))
        except OSError:
            claim.close()
        else:
            _claims.append(claim)
            return port
    raise RuntimeError("no port is free")


def binary():
    """The program under test."""
    assert "STEADFAST_BINARY" in os.environ, "use tests/run, or name the server's program in STEADFAST_BINARY"
    return os.environ["STEADFAST_BINARY"]


def is_ready(http_address):
    try:
        return request("GET", "/readyz", address=http_address).status == 200
    except OSError:
        return False


class Server(Process):
    """A server that is ready. `options` are for its command line, and `process` is for `subprocess.Popen`. `after` is a server
    that was killed: the new one has its ports. `ulimit` has arguments for that command of the shell."""

    def __init__(self, *options, after=None, ulimit=None, **process):
        port, http_port = after.ports if after else (free_port(), free_port())
        self.ports = port, http_port
        self.address, self.http_address = f"127.0.0.1:{port}", f"127.0.0.1:{http_port}"
        command = [*self.program(), "--port", str(port), "--http-port", str(http_port), *options]
        if ulimit:
            # `preexec_fn` is not safe in a process with threads.
            command = ["sh", "-c", f'ulimit {ulimit} && exec "$@"', "sh", *command]
        super().__init__(command, **process)
        self.client = Client(self.address)
        try:
            self.wait_until(self.is_ready)
        except BaseException:
            self.kill()
            raise

    def program(self):
        return [binary(), "dev"]

    def is_ready(self):
        """With TLS or access control, `client` gets no answer."""
        if "--tls-cert-file" in self.command:
            return self.has_greeted()
        if "--auth" in self.command:
            return is_ready(self.http_address)
        return self.answers() is not None

    def answers(self):
        # A client that has found the port closed would wait a second before it tries again.
        self.client = Client(self.address)
        try:
            return self.client("DescribeNamespace", namespace="default", timeout=1)
        except grpc.RpcError:
            return None

    def megabytes(self):
        """The peak of the server's memory."""
        with open(f"/proc/{self.child.pid}/status") as status:
            return int(re.search(r"VmHWM:\s+(\d+)", status.read())[1]) >> 10


class Reference(Server):
    """Temporal's server, without a database file."""

    def program(self):
        callback = f"http://{self.http_address}/namespaces/{{{{.NamespaceName}}}}/nexus/callback"
        setting = f'component.nexusoperations.callback.endpoint.template="{callback}"'
        return [os.environ["TEMPORAL"], "server", "start-dev", "--headless", "--log-level", "error", "--dynamic-config-value", setting]


def started(settings=(), **process):
    """Starts a server with these settings, as KEY=JSON, and without a database file. Use it in a `with` statement."""
    options = [f"--dynamic-config-value={setting}" for setting in settings]
    if os.environ.get("WIRE_REFERENCE"):
        return Reference(*options, **process)
    return Server("--in-memory", *options, **process)
