"""Starts an installed server, and does one piece of each kind of work on it."""

import asyncio
import os
import signal
import subprocess
import urllib.request
from contextlib import contextmanager, suppress

from client import PATIENCE, eventually
from own_server import free_port
from sleeper import nap
from temporalio.client import Client
from user import passes


class Server:
    def __init__(self, user, command):
        self.port, self.http_port = free_port(), free_port()
        self.url = f"http://127.0.0.1:{self.http_port}"
        flags = ["--headless", "--db-filename", "steadfast.db", "--port", str(self.port), "--http-port", str(self.http_port)]
        self.process = subprocess.Popen([*command, "dev", *flags], cwd=user.folder, env=user.env, start_new_session=True)

    def is_ready(self):
        try:
            with urllib.request.urlopen(f"{self.url}/readyz", timeout=PATIENCE):
                return True
        except OSError:
            return False

    def wait_until_ready(self):
        eventually(lambda: self.is_ready() or self.process.poll() is not None, timeout=4 * PATIENCE)
        assert self.process.poll() is None, "the server has ended"

    def interrupt(self):
        """Does what Ctrl-C does, and waits until the server has stopped."""
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGINT)
        self.process.wait(PATIENCE)
        eventually(lambda: not self.is_ready())


@contextmanager
def started(user, *command):
    server = Server(user, command)
    try:
        server.wait_until_ready()
        yield server
    finally:
        server.interrupt()


def does_all_work(user, app, *command):
    async def workflow(port):
        return await nap(await Client.connect(f"127.0.0.1:{port}"), seconds=0.01)

    with started(user, *command) as server:
        assert asyncio.run(workflow(server.port)) == "rested"
        output = passes(user.run("node", app, env={"STEADFAST_JOBS_URL": server.url, "INNGEST_DEV": server.url}, timeout=4 * PATIENCE))
        assert {"job: 42", "function: Hello, Ada"} <= set(output.splitlines())
