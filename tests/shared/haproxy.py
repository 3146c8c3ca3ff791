"""A real HAProxy on loopback, with the configuration of docs/operate/cluster.md."""

import csv
import re
import socket
import subprocess
import tempfile
from pathlib import Path

from client import PATIENCE, eventually
from own_server import free_port

_MANUAL = Path(__file__).parents[2] / "docs/operate/cluster.md"
# The ports of the manual, and the attributes that have their addresses here and in a node.
_ADDRESSES = {"7233": "address", "7243": "http_address", "8233": "ui_address"}
# Only faults of the configuration are printed, and not each change of a node's state.
_GUARD = '"$0" -c -f "$1/haproxy.cfg" >/dev/null; "$0" -db -f "$1/haproxy.cfg" 2>/dev/null & read line; kill $!; wait; rm -rf "$1"'


def _configuration(balancer, nodes):
    """Only the addresses and the number of nodes differ from the manual."""

    def servers(first):
        addresses = (getattr(node, _ADDRESSES[first["port"]]) for node in nodes)
        lines = (f"    server node1 {address} {first['options']}\n" for address in addresses)
        return "".join(line.replace("node1", f"node{number}") for number, line in enumerate(lines, 1))

    text = re.search(r"```haproxy\n(.*?)```", _MANUAL.read_text(), re.DOTALL)[1]
    text = re.sub(r"bind :(\d+)", lambda bind: f"bind {getattr(balancer, _ADDRESSES[bind[1]])}", text)
    return re.sub(r" +server node1 \S+:(?P<port>\d+) (?P<options>.*)\n( +server .*\n)*", servers, text)


class HAProxy:
    """It has an `address`, an `http_address` and a `ui_address`, as each of its nodes has. It ends with `stop`, with its `with`
    block, or with the test's process."""

    def __init__(self, nodes, check="check"):
        """`check` replaces that word in the lines of the servers."""
        self.nodes, folder = list(nodes), tempfile.mkdtemp(prefix="haproxy-")
        self.address, self.http_address, self.ui_address = (f"127.0.0.1:{free_port()}" for _ in range(3))
        self._socket = f"{folder}/stats"
        own = f"global\n    maxconn 1000\n    nbthread 1\n    stats socket {self._socket}\n\n"
        Path(folder, "haproxy.cfg").write_text(own + _configuration(self, self.nodes).replace(" check\n", f" {check}\n"))
        self._guard = subprocess.Popen(["sh", "-c", _GUARD, "haproxy", folder], stdin=subprocess.PIPE, start_new_session=True)
        # Until its first check, each node counts as ready.
        eventually(lambda: "INI" not in "".join(self._column("http", "check_status")) or None, PATIENCE, despite=(OSError,))

    def states(self):
        """For each node: UP, NOLB if it only keeps its connections, or DOWN."""
        return [status.split()[0] for status in self._column("http", "status")]

    def await_states(self, *wanted):
        def check():
            found = self.states()
            assert found == list(wanted), found
            return found

        eventually(check, PATIENCE)

    def connections(self, port="grpc"):
        """For each node, how many connections it has now on this port: grpc, http or ui."""
        return [int(count) for count in self._column(port, "scur")]

    def _column(self, section, name):
        with socket.socket(socket.AF_UNIX) as stats:
            stats.connect(self._socket)
            stats.sendall(b"show stat -1 4 -1\n")
            with stats.makefile() as table:
                return [row[name] for row in csv.DictReader(table) if row["# pxname"] == section]

    def stop(self):
        self._guard.communicate()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
