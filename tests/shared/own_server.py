"""Servers that a test starts itself, for restarts and for features that need a setting."""

import os
import random
import re
import socket
import subprocess
import tempfile
from collections import deque
from contextlib import contextmanager
from pathlib import Path

import grpc
from client import Client, eventually

TARGET = Path(__file__).resolve().parents[2] / "target"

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
    """The Steadfast binary in `STEADFAST_BINARY`, or the newest build."""
    named = os.environ.get("STEADFAST_BINARY")
    built = [TARGET / profile / "steadfast" for profile in ("release", "debug")]
    built = sorted((path for path in built if path.exists()), key=lambda path: path.stat().st_mtime)
    return named or str(built[-1])


class Server:
    """A running server. `options` are for its command line, and `process` is for `subprocess.Popen`. `after` is a server
    that was killed: the new one has its ports. `ulimit` has arguments for that command of the shell."""

    verb = "dev"

    def __init__(self, *options, after=None, ulimit=None, **process):
        port, http_port = after.ports if after else (free_port(), free_port())
        self.ports = port, http_port
        self.address, self.http_address = f"127.0.0.1:{port}", f"127.0.0.1:{http_port}"
        if os.environ.get("WIRE_REFERENCE"):
            command = [os.environ["TEMPORAL"], "server", "start-dev", "--headless"]
            command += ["--log-level", "error"]
        else:
            command = [binary(), self.verb]
        command += ["--port", str(port), "--http-port", str(http_port), *options]
        if ulimit:
            # `preexec_fn` is not safe in a process with threads.
            command = ["sh", "-c", f'ulimit {ulimit} && exec "$@"', "sh", *command]
        self.log = tempfile.TemporaryFile()
        self.child = subprocess.Popen(
            command, stdout=subprocess.DEVNULL, stderr=self.log, **process
        )
        self.client = Client(self.address)
        try:
            eventually(self.answers)
        except AssertionError:
            self.kill()
            raise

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

    def kill(self):
        """Ends the server, and fails if it panicked. pytest shows the log of a test that fails."""
        self.child.kill()
        self.child.wait()
        self.log.seek(0)
        log = self.log.read().decode()
        print(log)
        assert "panicked" not in log


@contextmanager
def started(settings=(), **process):
    """Starts a server with these settings, as KEY=JSON, and without a database file."""
    # The reference has no database file by default.
    options = [] if os.environ.get("WIRE_REFERENCE") else ["--in-memory"]
    for setting in settings:
        options += ["--dynamic-config-value", setting]
    server = Server(*options, **process)
    try:
        yield server
    finally:
        server.kill()
