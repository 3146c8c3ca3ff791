"""The nodes of one database, and a TCP relay."""

import socket
import threading
import time
import urllib.error
import urllib.request
from contextlib import suppress

import grpc
from client import PATIENCE, Client, eventually
from own_server import binary, free_port
from process import Process, kill_all

# What a caller sees while shards move. On a busy machine, they can move at any time. A KeyError comes from the JSON of an error.
HICCUPS = (grpc.RpcError, OSError, KeyError)


def patiently(check):
    return eventually(check, PATIENCE, despite=HICCUPS)


class RepeatingClient(Client):
    """As an SDK does, it repeats a call that ends with UNAVAILABLE."""

    def __call__(self, *arguments, **fields):
        deadline = time.monotonic() + PATIENCE
        while True:
            try:
                return super().__call__(*arguments, **fields)
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.UNAVAILABLE or time.monotonic() > deadline:
                    raise
            time.sleep(0.05)


class Node(Process):
    def __init__(self, url, log, options, **process):
        self.port, self.cluster_port, http_port, ui_port = (free_port() for _ in range(4))
        self.address, self.http_address, self.ui_address = (f"127.0.0.1:{it}" for it in (self.port, http_port, ui_port))
        flags = {"--store": url, "--port": self.port, "--http-port": http_port, "--ui-port": ui_port}
        flags |= {"--cluster-port": self.cluster_port, "--log-level": "info", **options}
        command = [binary(), "start", *(k if v is True else f"{k}={v}" for k, v in flags.items())]
        super().__init__(command, log, **process)

    def restart(self, how):
        """Ends the node with this signal, starts it again, and waits until it is ready."""
        self.child.send_signal(how)
        self.child.wait()
        self.start()
        self.await_readiness()

    def client(self):
        return RepeatingClient(self.address)

    def readiness(self):
        """The text of /readyz."""
        try:
            with urllib.request.urlopen(f"http://{self.http_address}/readyz") as answer:
                return answer.read().decode().strip()
        except urllib.error.HTTPError as refusal:
            return refusal.read().decode().strip()
        except OSError as error:
            return str(error)

    def await_readiness(self, words="ok"):
        def check():
            assert (found := self.readiness()).startswith(words), found
            return found

        eventually(check, PATIENCE)

    def await_reason(self, words):
        """Waits until /readyz has these words anywhere."""

        def check():
            assert words in (found := self.readiness()), found
            return found

        eventually(check, PATIENCE)


class Cluster:
    def __init__(self, postgres, folder):
        self.postgres, self.folder, self.nodes = postgres, folder, []
        self.database = postgres.create_database()
        self.url = postgres.url(self.database)
        self.on_add = lambda node: None

    def sql(self, statement):
        return self.postgres.sql(statement, self.database)

    def add(self, options={}, **process):
        """Starts a node with these flags, and does not wait for it. A flag without a value has True."""
        log = self.folder / f"node-{len(self.nodes)}.log"
        self.nodes.append(Node(self.url, log, options, **process))
        self.on_add(self.nodes[-1])
        return self.nodes[-1]

    def start(self, count, options={}):
        """Starts nodes, and waits until all have shared the shards."""
        new = [self.add(options) for _ in range(count)]
        for node in new:
            node.await_readiness()
        self.await_shares(*((64 + index) // count for index in range(count)))
        return new

    def await_shares(self, *wanted):
        """Waits until the members have so many shards, in ascending order."""
        query = "SELECT count(shard) FROM steadfast.nodes LEFT JOIN steadfast.shards ON node = id GROUP BY id"

        def check():
            assert (found := sorted(map(int, self.sql(query).split()))) == list(wanted), found
            return found

        eventually(check, PATIENCE, every=0.1)

    def end(self):
        kill_all(self.nodes)


class Relay:
    """Passes each connection on to the first of `ports` that accepts it. `see` gets what the clients send."""

    def __init__(self, *ports, see=lambda sent: None):
        self.ports, self.see = ports, see
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            client, _ = self.listener.accept()
            threading.Thread(target=self._serve, args=[client], daemon=True).start()

    def _serve(self, client):
        with client:
            for port in self.ports:
                with suppress(OSError), socket.create_connection(("127.0.0.1", port)) as server:
                    back = threading.Thread(target=_copy, args=[server, client], daemon=True)
                    back.start()
                    _copy(client, server, self.see)
                    return back.join()


def _copy(source, target, see=lambda sent: None):
    with suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while sent := source.recv(1 << 16):
            see(sent)
            target.sendall(sent)
    with suppress(OSError):
        target.shutdown(socket.SHUT_WR)
