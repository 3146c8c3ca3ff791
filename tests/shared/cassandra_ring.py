"""Real Cassandra replicas in a temporary folder. They end with the test's process, also if that is killed."""

import ssl
import subprocess
import tempfile
import time
import uuid
from collections.abc import Sequence
from contextlib import ExitStack
from itertools import product
from pathlib import Path
from typing import Self

from cassandra_cql import Login, Row, execute
from cassandra_program import CHEAP_JIT, CassandraError
from cassandra_relays import Relays
from cassandra_replica import Replica
from cassandra_settings import (
    DEFAULTS,
    DISK_LIMITS,
    NEWCOMER,
    Settings,
    client_tls,
    founder,
    network,
)
from certificates import Certificate
from own_server import free_port

# The guard leads a process group that has only the ring's processes. If one is frozen when the test dies, the group gets SIGHUP.
_GUARD = 'trap "" HUP; read line; rm -rf "$0"; kill -s KILL -- -$$'
_PATIENCE = 300


def fresh_keyspace() -> str:
    return f"test_{uuid.uuid4().hex[:12]}"


class Ring:
    """Replicas that see each other as up, in the data center `datacenter1`. Replica N, from 1 on, is at 127.0.0.N.

    `settings` are for cassandra.yaml. `cut` needs `relays`, which slow all traffic.
    `full_jit` is for benchmarks, so it also leaves out `DISK_LIMITS`: a small commit log forces more flushes.
    `tls` is the certificate of all replicas. With `client_ca`, which must also have signed `tls`, clients need a certificate.
    """

    def __init__(
        self,
        count: int = 3,
        settings: Settings | None = None,
        *,
        heap: str = "512m",
        full_jit: bool = False,
        java_options: Sequence[str] = (),
        relays: bool = False,
        tls: Certificate | None = None,
        client_ca: Path | None = None,
    ) -> None:
        self.replicas: dict[int, Replica] = {}
        self.port, self._storage_port = free_port(), free_port()
        self.login = Login(tls=_tls_context(tls) if tls else None)
        limits = {} if full_jit else DISK_LIMITS
        self._settings = limits | (client_tls(tls, client_ca) if tls else {}) | (settings or {})
        # Logins must outlast a replica, and `_probe` needs a table with a single copy.
        copies = [f"-Dcassandra.system_auth.default_rf={min(count, 3)}", "-Dcassandra.system_traces.default_rf=1"]
        self._java_options = [f"-Xms{heap}", f"-Xmx{heap}", *([] if full_jit else CHEAP_JIT), *copies, *java_options]
        self.folder = Path(tempfile.mkdtemp(prefix="steadfast-cassandra-"))
        with ExitStack() as stack:
            self._guard = stack.enter_context(subprocess.Popen(["sh", "-c", _GUARD, self.folder], stdin=subprocess.PIPE, process_group=0))
            self._relays = Relays() if relays else None
            stack.callback(self._end)
            self._found(count)
            self._cleanup = stack.pop_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Ends the replicas, and deletes their files."""
        self._cleanup.close()

    def addresses(self) -> str:
        return ",".join(f"{replica.host}:{self.port}" for replica in self.replicas.values())

    def url(self, keyspace: str) -> str:
        return f"cassandra://{self.addresses()}/{keyspace}"

    def cql(self, statement: str, consistency: str = "QUORUM", on: int | None = None) -> list[Row]:
        """Runs it on the replica `on`, or on the first healthy one. A cut from clients does not stop it."""
        replicas = [self.replicas[on]] if on else self._healthy()
        if not replicas:
            raise CassandraError("no replica is healthy")
        return self._execute(replicas[0], statement, consistency)

    def nodetool(self, number: int, *arguments: str) -> str:
        return self.replicas[number].nodetool(*arguments)

    def cpu_seconds(self) -> float:
        """What the present members have used since the ring's start, with the JVM's compiler."""
        return sum(replica.cpu_seconds() for replica in self.replicas.values())

    def kill(self, number: int) -> None:
        self.replicas[number].kill()

    def restart(self, *numbers: int) -> None:
        """Kills those that still run, starts them with their data, and waits until they are up."""
        for replica in [self.replicas[number] for number in numbers]:
            replica.kill()
            replica.start()
        self.await_up()

    def freeze(self, number: int) -> None:
        """Its process stands still. The kernel still accepts connections and bytes for it."""
        self.replicas[number].set_frozen(True)

    def thaw(self, number: int) -> None:
        self.replicas[number].set_frozen(False)
        self.await_up()

    def cut(self, number: int, *, replicas: bool = True, clients: bool = True) -> None:
        """Stops its traffic in both directions with the other replicas, with clients, or with both."""
        if not self._relays:
            raise CassandraError("a cut needs relays: Ring(relays=True), or STEADFAST_TEST_CASSANDRA_RELAYS=1 for tests/run")
        self._relays.set_cut(self.replicas[number].host, replicas=replicas, clients=clients)

    def heal(self, number: int) -> None:
        self.cut(number, replicas=False, clients=False)
        self.await_up()

    def add(self) -> int:
        """Bootstraps a new replica, and returns its number. The others keep its share until `nodetool cleanup`."""
        return self._join()

    def replace(self, number: int) -> int:
        """Kills it if it still runs. A new replica takes its tokens, and gets the data from the others. Returns the new number."""
        self.kill(number)
        new = self._join(f"-Dcassandra.replace_address_first_boot={self.replicas[number].host}:{self._storage_port}")
        del self.replicas[number]
        return new

    def await_up(self) -> None:
        """Waits until all replicas that are not dead, frozen or cut off can read from each other."""
        deadline = time.monotonic() + _PATIENCE
        while True:
            healthy = self._healthy()
            for replica in healthy:
                replica.check()
            try:
                for reader, owner in product(reversed(healthy), repeat=2):
                    self._probe(reader, owner)
                return
            except OSError as error:
                if time.monotonic() > deadline:
                    logs = "".join(f"\n{replica.host}:\n{replica.log()[-30_000:]}" for replica in healthy)
                    raise CassandraError(f"the replicas are not up after {_PATIENCE} s: {error}{logs}") from error
            time.sleep(0.25)

    def _probe(self, reader: Replica, owner: Replica) -> None:
        """Reads a token that only `owner` has. `nodetool status` would cost a JVM, and shows a killed replica as up for a while."""
        table = "system.local" if reader is owner else f"system.peers_v2 WHERE peer = '{owner.host}'"
        rows = self._execute(reader, f"SELECT tokens FROM {table}")
        if not rows or not rows[0]["tokens"]:
            raise CassandraError(f"{reader.host} does not know the tokens of {owner.host}")
        self._execute(reader, f"SELECT session_id FROM system_traces.sessions WHERE token(session_id) = {rows[0]['tokens'][0]}")

    def _execute(self, replica: Replica, statement: str, consistency: str = "ONE") -> list[Row]:
        return execute((replica.listen_host, self.port), statement, consistency, self.login)

    def _healthy(self) -> list[Replica]:
        cut_off = self._relays.cut_from_replicas if self._relays else frozenset()
        return [it for it in list(self.replicas.values()) if it.child and not it.is_frozen and it.host not in cut_off]

    def _found(self, count: int) -> None:
        numbers = range(1, count + 1)
        for number in numbers:
            # In a new ring, a replica need not ask the others whether its address is taken.
            self._create(number, numbers, founder(number, count)).start("-Dcassandra.allow_unsafe_join=true")
        self.await_up()

    def _join(self, *java_options: str) -> int:
        number = max(self.replicas) + 1
        self._create(number, list(self.replicas), NEWCOMER).start(*java_options)
        self.await_up()
        return number

    def _create(self, number: int, seeds: Sequence[int], role: Settings) -> Replica:
        host = listen_host = _host(number)
        if self._relays:
            listen_host = f"127.0.1.{number}"
            self._relays.add(host, listen_host, self.port, for_clients=True)
            self._relays.add(host, listen_host, self._storage_port, for_clients=False)
        place = network(host, listen_host, self.port, self._storage_port, [_host(seed) for seed in seeds])
        settings = DEFAULTS | {"cluster_name": self.folder.name} | place | role | self._settings
        self.replicas[number] = Replica(host, listen_host, self.folder / str(number), settings, self._java_options, self._guard.pid)
        return self.replicas[number]

    def _end(self) -> None:
        for replica in self.replicas.values():
            replica.kill()
        if self._relays:
            self._relays.close()


def _host(number: int) -> str:
    return f"127.0.0.{number}"


def _tls_context(certificate: Certificate) -> ssl.SSLContext:
    """It accepts any certificate, because a test may give the replicas a bad one."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.load_cert_chain(certificate.cert, certificate.key)
    return context
