"""A TCP relay that holds bytes back without closing a connection, as a network does that loses packets."""

import socket
import threading
from contextlib import suppress

from client import PATIENCE


class Link:
    """One connection. `requests` and `answers` are set while bytes pass in that direction."""

    def __init__(self, client, server):
        self.client, self.server = client, server
        self.requests, self.answers = threading.Event(), threading.Event()
        self.resume()

    def resume(self):
        self.requests.set()
        self.answers.set()

    def cut(self):
        """Closes the connection. What was held back is lost."""
        for end in (self.client, self.server):
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        self.resume()


class Proxy:
    """New connections always work."""

    def __init__(self, target):
        self._target, self._links, self._trap = ("127.0.0.1", int(target.rsplit(":", 1)[1])), [], None
        self._trapped, self._has_trapped = None, threading.Event()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def silence(self):
        """The connections that are open now pass nothing any more."""
        for link in self._links:
            link.requests.clear()
            link.answers.clear()

    def trap(self, text, direction):
        """The next connection on which a client sends this text holds its "requests" or its "answers" back from then on."""
        self._has_trapped.clear()
        self._trap = text.encode(), direction

    def trapped(self):
        """Waits for the connection that `trap` has caught."""
        assert self._has_trapped.wait(PATIENCE), f"no client has sent {self._trap}"
        return self._trapped

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        for link in self._links:
            link.cut()

    def _accept(self):
        with suppress(OSError):
            while True:
                link = Link(self._listener.accept()[0], socket.create_connection(self._target))
                self._links.append(link)
                for way in ((link.client, link.server, link.requests), (link.server, link.client, link.answers)):
                    threading.Thread(target=self._copy, args=[link, *way], daemon=True).start()

    def _copy(self, link, source, target, passing):
        with suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while sent := source.recv(1 << 16):
                if source is link.client and (trap := self._trap) and trap[0] in sent:
                    getattr(link, trap[1]).clear()
                    self._trap, self._trapped = None, link
                    self._has_trapped.set()
                passing.wait()
                target.sendall(sent)
        passing.wait()
        with suppress(OSError):
            target.shutdown(socket.SHUT_WR)
