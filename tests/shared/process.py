"""The process of a server. Python tests start their servers through this class, unless they run a user's script."""

import os
import signal
import subprocess
import tempfile

from client import PATIENCE, eventually

_CRASHES = (signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGSEGV)


class Process:
    """Runs `command`, with `options` for `subprocess.Popen`. The standard error goes to the file `path`, or to a temporary one.

    As a context manager, it kills the server at the end.
    """

    def __init__(self, command, path=None, **options):
        self.command = command
        self.path = path
        self._options = options
        self._log = _for_appending(path)
        self._output = _for_appending(None)
        self.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def start(self):
        """Also starts it again after it has ended. The log goes on."""
        self.child = subprocess.Popen(self.command, stdout=self._output, stderr=self._log, **self._options)

    def log(self):
        return _read(self._log)

    def output(self):
        """The standard output, where a server prints its addresses when it is ready."""
        return _read(self._output)

    def wait_until(self, condition, timeout=PATIENCE):
        """Like `eventually`, but it fails at once if the server has ended."""

        def check():
            if self.child.poll() is not None:
                raise RuntimeError(f"the server has ended with exit code {self.child.returncode}: {self.log()}")
            return condition()

        return eventually(check, timeout)

    def has_greeted(self):
        return "Database:" in self.output()

    def terminate(self, timeout=PATIENCE):
        """Sends SIGTERM, and returns the exit code."""
        self.child.terminate()
        return self.child.wait(timeout)

    def kill(self):
        kill_all([self])


def kill_all(servers):
    """Ends the servers, and fails if one has panicked, crashed or ended with an error. pytest shows the logs of a test that fails.

    A test that expects an error must have read the exit code, with `child.wait` or `child.poll`.
    """
    unread = [server.child for server in servers if server.child.returncode is None]
    for server in servers:
        server.child.kill()
        server.child.wait()
        print(server.path or "", server.log(), sep="\n")
    for server in servers:
        panics = [line for line in server.log().splitlines() if "panicked" in line]
        assert not panics, panics
        assert -server.child.returncode not in _CRASHES, f"the server has crashed with signal {-server.child.returncode}"
    for child in unread:
        assert child.returncode <= 0, f"the server has ended by itself with exit code {child.returncode}"


def _for_appending(path):
    return open(path, "a+b") if path else tempfile.TemporaryFile("a+b")


def _read(file):
    # The server shares the position in the file, so this must not use it.
    size = os.fstat(file.fileno()).st_size
    return os.pread(file.fileno(), size, 0).decode(errors="replace")
