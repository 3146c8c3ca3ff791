"""Starts an installed server, and does one piece of each kind of work on it."""

import asyncio
import os
import signal
from contextlib import contextmanager, suppress

from client import PATIENCE, eventually
from own_server import free_port, is_ready
from process import Process
from sleeper import nap
from temporalio.client import Client
from user import passes


class Server(Process):
    def __init__(self, user, command):
        self.port, self.http_port = free_port(), free_port()
        self.url = f"http://127.0.0.1:{self.http_port}"
        flags = ["--headless", "--db-filename", "steadfast.db", "--port", str(self.port), "--http-port", str(self.http_port)]
        super().__init__([*command, "dev", *flags], cwd=user.folder, env=user.env, start_new_session=True)

    def is_ready(self):
        return is_ready(f"127.0.0.1:{self.http_port}")

    def interrupt(self):
        """Does what Ctrl-C does, and waits until the server has stopped."""
        with suppress(ProcessLookupError):
            os.killpg(self.child.pid, signal.SIGINT)
        self.child.wait(PATIENCE)
        eventually(lambda: not self.is_ready())


@contextmanager
def started(user, *command):
    with Server(user, command) as server:
        try:
            # The command may install the server first.
            server.wait_until(server.is_ready, timeout=4 * PATIENCE)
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
