"""One server and three nodes, with the same ways to end them."""

import signal

import pytest
from members import Cluster, RepeatingClient
from own_server import Server

on_one_server = pytest.mark.parametrize("site", ["one_server"], indirect=True)


class OneServer:
    def __init__(self, folder):
        self._options = ["--headless", "--db-filename", str(folder / "steadfast.db")]
        self.nodes = [Server(*self._options)]

    def client(self):
        return RepeatingClient(next(node.address for node in reversed(self.nodes) if node.child.poll() is None))

    def end(self, nodes=None, how=signal.SIGKILL):
        """Ends these nodes, or all."""
        for node in nodes or self.nodes:
            node.child.send_signal(how)
        for node in nodes or self.nodes:
            node.child.wait()

    def revive(self):
        """Starts the nodes that have ended, and waits until they are ready."""
        if self.nodes[0].child.poll() is not None:
            self.nodes[0].kill()
            self.nodes[0] = Server(*self._options, after=self.nodes[0])

    def await_balance(self):
        """Waits until each node has its share of the shards."""

    def close(self):
        self.nodes[0].kill()


class ThreeNodes(OneServer):
    def __init__(self, postgres, folder):
        self._cluster = Cluster(postgres, folder)
        self.nodes = self._cluster.start(3)

    def revive(self):
        for node in self.nodes:
            if node.child.poll() is not None:
                node.start()
        for node in self.nodes:
            node.await_readiness()

    def await_balance(self):
        self._cluster.await_shares(21, 21, 22)

    def close(self):
        self._cluster.end()
