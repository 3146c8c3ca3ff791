"""Two sites: a primary and its standby, the nodes of each, and a network between them that can be cut."""

import socket
import subprocess
import threading
from contextlib import suppress

from client import PATIENCE
from members import Node, _copy
from own_server import binary
from postgres import Postgres
from process import kill_all


class Link:
    """Passes connections on to a port. While it is cut, it closes all of them."""

    def __init__(self, port):
        self.target, self.is_cut, self.clients, self.lock = port, False, set(), threading.Lock()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def cut(self, is_cut):
        with self.lock:
            self.is_cut = is_cut
            for client in self.clients if is_cut else ():
                with suppress(OSError):
                    client.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.cut(True)
        self.listener.shutdown(socket.SHUT_RDWR)

    def _accept(self):
        with self.listener, suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=[self.listener.accept()[0]], daemon=True).start()

    def _serve(self, client):
        with client, suppress(OSError):
            with self.lock:
                if self.is_cut:
                    return
                self.clients.add(client)
            try:
                with socket.create_connection(("127.0.0.1", self.target)) as server:
                    back = threading.Thread(target=_copy, args=[server, client], daemon=True)
                    back.start()
                    _copy(client, server)
                    back.join()
            finally:
                with self.lock:
                    self.clients.remove(client)


class Site:
    """The other site reaches its database over `link`: for the replication, and as --other-site."""

    def __init__(self, name, postgres, folder):
        self.name, self.postgres, self.folder, self.nodes = name, postgres, folder, []
        self.url, self.link, self.other = postgres.url(), Link(postgres.port), None

    @property
    def flags(self):
        other = f"postgres://postgres@127.0.0.1:{self.other.link.port}/postgres"
        return {"--store": self.url, "--site": self.name, "--other-site": other}

    def sql(self, statement):
        return self.postgres.sql(statement)

    def add(self, options=None):
        """Starts a node, and does not wait for it. A flag without a value has True, and one with None is left out."""
        flags = {flag: value for flag, value in (self.flags | (options or {})).items() if value is not None}
        self.nodes.append(Node(self.url, self.folder / f"{self.name}-{len(self.nodes)}.log", flags))
        return self.nodes[-1]

    def command(self, *words, **flags):
        """`steadfast site` with the flags of this site. `other_site=None` leaves that flag out."""
        flags = self.flags | {f"--{name.replace('_', '-')}": value for name, value in flags.items()}
        return [binary(), "site", *words, *(f"{flag}={value}" for flag, value in flags.items() if value is not None)]

    def run(self, *words, check=True, **flags):
        command = self.command(*words, **flags)
        done = subprocess.run(command, check=False, capture_output=True, text=True, timeout=2 * PATIENCE)
        assert not check or done.returncode == 0, done.stdout + done.stderr
        return done

    def await_work(self):
        for node in self.nodes:
            node.await_readiness()

    def await_waiting(self, words):
        """Waits until each node gives a reason with these words."""
        for node in self.nodes:
            node.await_reason(words)

    def promote(self):
        self.postgres.promote()

    def follow(self):
        """Makes the database a standby of the other site's."""
        self.postgres.rewind(self.other.postgres, self.other.link.port)

    def kill(self):
        """The loss of the site."""
        for node in self.nodes:
            node.child.kill()
            node.child.wait()
        self.postgres.crash()


class Sites:
    """At first, `east` has the primary, and there are no nodes."""

    def __init__(self, folder):
        self.east = Site("east", Postgres(), folder)
        self.west = Site("west", self.east.postgres.standby(port=self.east.link.port), folder)
        self.east.other, self.west.other = self.west, self.east

    def start(self, nodes=1, options=None):
        """Starts so many nodes on each site, and waits until east works and west waits."""
        self.east.run("init")
        self.catch_up()
        for site in [self.east, self.west] * nodes:
            site.add(options)
        self.east.await_work()
        self.west.await_waiting("east")

    def catch_up(self):
        primary = self.west if self.east.postgres.is_standby() else self.east
        primary.postgres.catch_up(primary.other.postgres)

    def cut(self):
        for site in (self.east, self.west):
            site.link.cut(True)

    def join(self):
        for site in (self.east, self.west):
            site.link.cut(False)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        try:
            kill_all(self.east.nodes + self.west.nodes)
        finally:
            for site in (self.east, self.west):
                site.link.close()
                site.postgres.stop()
