"""A TCP relay that can fall silent, as a network does that loses all packets."""

import os
import socket
import threading
from contextlib import contextmanager, suppress
from pathlib import Path


class Gate:
    """Passes connections on to a port of loopback."""

    def __init__(self, target):
        self._target, self._holds, self._changed = target, None, threading.Condition()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"
        threading.Thread(target=self._accept, daemon=True).start()

    @contextmanager
    def closed(self, only=None):
        """Holds all bytes back, and closes no connection. On Linux, `only` can name the process whose connections it holds."""
        self._holds = lambda port: only is None or _has_port(only, port)
        try:
            yield
        finally:
            with self._changed:
                self._holds = None
                self._changed.notify_all()

    def _accept(self):
        while True:
            client, (_, port) = self._listener.accept()
            threading.Thread(target=self._serve, args=[client, port], daemon=True).start()

    def _serve(self, client, port):
        verdicts = {}

        def is_open():
            if (holds := self._holds) and holds not in verdicts:
                verdicts[holds] = holds(port)
            return not verdicts.get(holds)

        def wait():
            with self._changed:
                self._changed.wait_for(is_open)

        wait()
        with client, suppress(OSError), socket.create_connection(("127.0.0.1", self._target)) as server:
            back = threading.Thread(target=_copy, args=[server, client, wait], daemon=True)
            back.start()
            _copy(client, server, wait)
            back.join()


def _copy(source, target, wait):
    with suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while sent := source.recv(1 << 16):
            wait()
            target.sendall(sent)
    wait()
    with suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def _has_port(process, port):
    """Whether the process has a TCP connection from this port."""
    rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines())
    sockets = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
    for descriptor in Path(f"/proc/{process}/fd").iterdir():
        with suppress(OSError):
            if os.readlink(descriptor) in sockets:
                return True
    return False
