"""The time window of a cluster: a node that stalls for longer than its lease is fenced, and joins as a new member."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

import grpc
from members import Cluster
from windows import MissedWindow

_MEMBERS = "SELECT id FROM steadfast.nodes ORDER BY id"


@contextmanager
def same_members(cluster: Cluster) -> Iterator[Callable[[], None]]:
    """A block in which no node may lose its lease. Only if one has, may it refuse or drop a call. Yields the check, for earlier use."""
    before = cluster.sql(_MEMBERS)

    def check(refusal: Exception | None = None) -> None:
        if cluster.sql(_MEMBERS) != before:
            raise MissedWindow("a node has lost its lease") from refusal

    try:
        yield check
    except (grpc.RpcError, ConnectionError) as error:
        if isinstance(error, ConnectionError) or error.code() == grpc.StatusCode.UNAVAILABLE:
            check(error)
        raise
    check()
