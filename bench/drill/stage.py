"""Three nodes behind HAProxy, on PostgreSQL with a synchronous standby and fsync, under load. Each link has a gate that can cut it."""

import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from gate import Gate
from haproxy import HAProxy
from load import Load
from members import Cluster, Node
from own_server import free_port
from postgres import Postgres


@dataclass
class Member:
    node: Node
    # Before its cluster port.
    from_peers: Gate
    # Before each database server, by that server's port.
    to_databases: dict[int, Gate]


@dataclass
class Stage:
    cluster: Cluster
    standby: Postgres
    members: list[Member]
    balancer: HAProxy
    load: Load

    @property
    def primary(self) -> Postgres:
        return self.cluster.postgres

    def await_health(self) -> None:
        for member in self.members:
            member.node.await_readiness()
        self.cluster.await_shares(21, 21, 22)
        self.balancer.await_states("UP", "UP", "UP")

    def swap_databases(self) -> None:
        """After a promotion, makes the old primary the synchronous standby of the new one."""
        self.cluster.postgres, self.standby = self.standby, self.primary
        self.standby.rewind(self.primary)
        self.primary.catch_up(self.standby)
        self.primary.set("synchronous_standby_names", "*")


def add_member(cluster: Cluster, databases: list[Postgres]) -> Member:
    port, gates = free_port(), {database.port: Gate(database.port) for database in databases}
    store = f"postgres://postgres@{','.join(gate.address for gate in gates.values())}/{cluster.database}"
    from_peers = Gate(port)
    node = cluster.add({"--store": store, "--cluster-port": port, "--cluster-address": from_peers.address})
    return Member(node, from_peers, gates)


@contextmanager
def staged(logs: Path | None) -> Iterator[Stage]:
    """`logs` is a folder that keeps the logs of the nodes and the clients."""
    with ExitStack() as parts:
        folder = logs or Path(parts.enter_context(tempfile.TemporaryDirectory(prefix="drill-")))
        folder.mkdir(parents=True, exist_ok=True)
        primary = Postgres(fsync=True)
        parts.callback(primary.stop)
        cluster = Cluster(primary, folder)
        standby = primary.standby(synchronous=True)
        parts.callback(standby.stop)
        parts.callback(lambda: [node.child.kill() for node in cluster.nodes])
        members = [add_member(cluster, [primary, standby]) for _ in range(3)]
        for member in members:
            member.node.await_readiness()
        balancer = parts.enter_context(HAProxy(cluster.nodes))
        cluster.await_shares(21, 21, 22)
        balancer.await_states("UP", "UP", "UP")
        load = Load(balancer.address, balancer.http_address, folder)
        parts.callback(load.stop)
        load.start()
        yield Stage(cluster, standby, members, balancer, load)
