"""The time window of a cluster: a node that stalls for longer than its lease is fenced, and joins as a new member.

A fence is a missed window only if a probe has measured a stall that explains it. Any other fence fails the test.
"""

import re
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime
from functools import partial

import grpc
import psutil
import pytest
from client import eventually
from members import Cluster, Node
from postgres import program
from websockets.exceptions import ConnectionClosed
from windows import STALL_MAX, MissedWindow

# The peers fence a node when its lease is over and it has not answered a ping. Both take a second (docs/internals/cluster.md#ownership).
NODE_STALL = 1.0
# A node that answers pings gets 2 seconds more. Its lease may have had only half a second left when the database stalled.
DATABASE_STALL = 2.5
# A node renews its lease as soon as a stall ends. A peer that was faster has this many seconds to commit the fence and to log it.
FENCE_DELAY = 2.0
_PROBE_INTERVAL = 0.1

_MEMBERS = "SELECT id, name FROM steadfast.nodes"
_FENCE = re.compile(r"^(\S+) .*a node has stopped committing.*:(\d+)\)", re.MULTILINE)


@dataclass(frozen=True)
class Silence:
    """The time between two answers to a probe, by the clock of the logs. `cpu_seconds` is what the process has used meanwhile."""

    began: float
    ended: float
    cpu_seconds: float = 0

    def stall_before(self, fence: float) -> float:
        """The seconds for which it may have kept a node from renewing its lease before a fence at this time."""
        is_too_old = self.ended < fence - FENCE_DELAY
        is_hang = self.ended - self.began > STALL_MAX
        is_own_work = self.cpu_seconds >= NODE_STALL
        if is_too_old or is_hang or is_own_work:
            return 0
        return max(0, min(self.ended, fence) - self.began)


class _Meter:
    """Calls a probe again and again, in another thread. The probe returns the CPU time that its process has used so far."""

    def __init__(self, probe: Callable[[], float], has_ended: threading.Event) -> None:
        self._silences: list[Silence] = []
        self.thread = threading.Thread(target=self._run, args=(probe, has_ended), daemon=True)
        self.thread.start()

    def _run(self, probe: Callable[[], float], has_ended: threading.Event) -> None:
        began = time.time()
        cpu_before = 0.0
        while not has_ended.wait(_PROBE_INTERVAL):
            cpu = probe()
            ended = time.time()
            self._silences.append(Silence(began, ended, cpu - cpu_before))
            began = ended
            cpu_before = cpu

    def longest_stall_before(self, fence: float) -> float:
        # The stall may still go on, and the probe notes it only at its end.
        eventually(lambda: any(silence.ended > fence for silence in self._silences))
        return max(silence.stall_before(fence) for silence in self._silences)


def _probe_node(node: Node) -> float:
    """The route needs neither a lease nor the database. A node that does not listen refuses at once, so that is no stall."""
    host, port = node.http_address.split(":")
    with suppress(OSError), socket.create_connection((host, int(port)), timeout=STALL_MAX) as connection:
        connection.sendall(b"GET /healthz HTTP/1.0\r\n\r\n")
        while connection.recv(1024):
            pass
    try:
        used = psutil.Process(node.child.pid).cpu_times()
    except psutil.NoSuchProcess:
        return 0
    return used.user + used.system


class Leases:
    """Measures the stalls of a cluster's database, and those of each node from its start. Tests get it as the fixture `leases`."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._has_ended = threading.Event()
        self._psql = subprocess.Popen([program("psql"), "-XAtq", cluster.postgres.url()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self._database = _Meter(self._probe_database, self._has_ended)
        self._nodes: dict[int, _Meter] = {}
        cluster.on_add = self._watch

    def _probe_database(self) -> float:
        assert self._psql.stdin and self._psql.stdout
        self._psql.stdin.write(b"SELECT 1;\n")
        self._psql.stdout.readline()
        return 0

    def _watch(self, node: Node) -> None:
        self._nodes[node.cluster_port] = _Meter(partial(_probe_node, node), self._has_ended)

    def close(self) -> None:
        self._has_ended.set()
        for meter in [self._database, *self._nodes.values()]:
            meter.thread.join()
        self._psql.communicate()

    def _fences(self, but: Iterable[Node]) -> list[tuple[float, int]]:
        """The time of each fence in the logs, and the cluster port of the fenced node."""
        ended = {node.cluster_port for node in but}
        logs = "\n".join(node.log() for node in self._cluster.nodes)
        return [(datetime.fromisoformat(at).timestamp(), int(port)) for at, port in _FENCE.findall(logs) if int(port) not in ended]

    def _explain(self, fence: float, port: int) -> str:
        """Names the stall that has caused a fence, or fails the test. The stall of another node takes no lease away."""
        of_node = self._nodes[port].longest_stall_before(fence)
        of_database = self._database.longest_stall_before(fence)
        fenced = f"the node with the cluster port {port} has lost its lease"
        if of_node >= NODE_STALL:
            return f"{fenced}, after it stalled for {of_node:.2f} s"
        if of_database >= DATABASE_STALL:
            return f"{fenced}, after the database stalled for {of_database:.2f} s"
        pytest.fail(
            f"{fenced}, and no stall of the machine explains that. Just before, the node stalled for {of_node:.2f} s of the "
            f"{NODE_STALL:g} s that a fence needs, and the database for {of_database:.2f} s of {DATABASE_STALL:g} s. "
            "Neither a hang nor the node's own work counts as a stall."
        )

    def check_no_fence(self, but: Iterable[Node] = (), refusal: Exception | None = None) -> None:
        """For tests in which nodes join or leave. Call it in each wait, and before each verdict.

        `but` has the nodes that the test ends. `refusal` is the error of a call that a fence would excuse.
        """
        if stalls := [self._explain(fence, port) for fence, port in self._fences(but)]:
            raise MissedWindow(stalls[0]) from refusal

    @contextmanager
    def same_members(self, but: Iterable[Node] = ()) -> Iterator[Callable[[], None]]:
        """A block in which no node may lose its lease. Only if one has, may it refuse or drop a call. Yields the check, for earlier use.

        `but` has the nodes that the test ends.
        """
        but = list(but)
        ended = tuple(f":{node.cluster_port})" for node in but)

        def members() -> set[str]:
            return {row for row in self._cluster.sql(_MEMBERS).splitlines() if not row.endswith(ended)}

        def has_logged_a_fence(row: str) -> bool:
            assert any(row.endswith(f":{port})") for _, port in self._fences(but)), f"the member {row} has come or gone without a fence"
            return True

        before = members()

        def check(refusal: Exception | None = None) -> None:
            changed = members() ^ before
            for row in changed:
                # A node logs a fence after it has committed it.
                eventually(partial(has_logged_a_fence, row), STALL_MAX)
            if changed:
                self.check_no_fence(but, refusal)

        try:
            yield check
        except (grpc.RpcError, ConnectionError, ConnectionClosed) as error:
            if not isinstance(error, grpc.RpcError) or error.code() == grpc.StatusCode.UNAVAILABLE:
                check(error)
            raise
        check()
