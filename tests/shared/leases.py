"""The time window of a cluster: a node that stalls for longer than its lease is fenced, and joins as a new member."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

import grpc
from members import Cluster, Node
from websockets.exceptions import ConnectionClosed
from windows import MissedWindow

_MEMBERS = "SELECT id, name FROM steadfast.nodes ORDER BY id"


def check_no_fence(cluster: Cluster) -> None:
    """For tests in which nodes join or leave, but none is killed. Call it in each wait, and before each verdict."""
    if any("a node has stopped committing" in node.log() for node in cluster.nodes):
        raise MissedWindow("a node has lost its lease")


@contextmanager
def same_members(cluster: Cluster, but: Iterable[Node] = ()) -> Iterator[Callable[[], None]]:
    """A block in which no node may lose its lease. Only if one has, may it refuse or drop a call. Yields the check, for earlier use.

    `but` has the nodes that the test ends.
    """
    ended = tuple(f":{node.cluster_port})" for node in but)

    def members() -> list[str]:
        return [row for row in cluster.sql(_MEMBERS).splitlines() if not row.endswith(ended)]

    before = members()

    def check(refusal: Exception | None = None) -> None:
        if members() != before:
            raise MissedWindow("a node has lost its lease") from refusal

    try:
        yield check
    except (grpc.RpcError, ConnectionError, ConnectionClosed) as error:
        if not isinstance(error, grpc.RpcError) or error.code() == grpc.StatusCode.UNAVAILABLE:
            check(error)
        raise
    check()
