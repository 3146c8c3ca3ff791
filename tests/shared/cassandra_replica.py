"""The process of one Cassandra replica."""

import json
import signal
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

import psutil
from cassandra_program import CHEAP_JIT, CassandraError, java_command, libraries
from cassandra_settings import Settings
from own_server import free_port

# By default, these waits add up to minutes.
_SHORT_WAITS = [
    "-Dcassandra.skip_wait_for_gossip_to_settle=0",
    "-Dcassandra.ring_delay_ms=5000",
    "-Dcassandra.broadcast_interval_ms=5000",
    "-Dcassandra.superuser_setup_delay_ms=2000",
]


@dataclass
class Replica:
    """A change of `settings` holds from the next start."""

    host: str
    listen_host: str
    folder: Path
    settings: Settings
    java_options: list[str]
    process_group: int
    jmx_port: int = field(default_factory=free_port)
    child: subprocess.Popen[bytes] | None = None
    is_frozen: bool = False
    _earlier_cpu: float = 0

    def start(self, *java_options: str) -> None:
        """Does not wait for it."""
        self.folder.mkdir(exist_ok=True)
        config = self.folder / "cassandra.yaml"
        config.write_text(json.dumps({name: value for name, value in self.settings.items() if value is not None}, indent=2))
        own = [
            f"-javaagent:{next(libraries().glob('jamm-*.jar'))}",
            f"-Dcassandra.config={config.as_uri()}",
            f"-Dcassandra.storagedir={self.folder}",
            f"-Djava.io.tmpdir={self.folder}",
            "-Dcassandra-foreground=yes",
            f"-Dcassandra.jmx.local.port={self.jmx_port}",
            f"-Dcom.sun.management.jmxremote.rmi.port={self.jmx_port}",
        ]
        command = [*java_command(), *own, *_SHORT_WAITS, *self.java_options, *java_options, "org.apache.cassandra.service.CassandraDaemon"]
        with (self.folder / "log").open("a") as log:
            self.child = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.folder, process_group=self.process_group
            )

    def kill(self) -> None:
        if child := self.child:
            self._earlier_cpu = self.cpu_seconds()
            self.child, self.is_frozen = None, False
            child.kill()
            child.wait()

    def set_frozen(self, frozen: bool) -> None:
        if not self.child:
            raise CassandraError(f"the replica at {self.host} is dead")
        self.child.send_signal(signal.SIGSTOP if frozen else signal.SIGCONT)
        self.is_frozen = frozen

    def check(self) -> None:
        """Fails if the process has ended by itself."""
        if (child := self.child) and child.poll() is not None:
            raise CassandraError(f"the replica at {self.host} has ended with exit code {child.returncode}:\n{self.log()[-3000:]}")

    def log(self) -> str:
        return (self.folder / "log").read_text(errors="replace")

    def cpu_seconds(self) -> float:
        """Includes the processes that were killed."""
        if not (child := self.child) or child.poll() is not None:
            return self._earlier_cpu
        times = psutil.Process(child.pid).cpu_times()
        return self._earlier_cpu + times.user + times.system

    def nodetool(self, *arguments: str) -> str:
        if not self.child or self.is_frozen:
            raise CassandraError(f"the replica at {self.host} is dead or frozen")
        return self._run("nodetool", self.nodetool_command(*arguments))

    def nodetool_command(self, *arguments: str) -> list[str]:
        return [*self._tool("NodeTool"), "-h", "127.0.0.1", "-p", str(self.jmx_port), *arguments]

    def sstableloader(self, *arguments: str) -> str:
        """Finds the other replicas through this one."""
        ring = ["--nodes", f"{self.host}:{self.settings['native_transport_port']}", "--conf-path", str(self.folder / "cassandra.yaml")]
        return self._run("sstableloader", [*self._tool("BulkLoader"), "--no-progress", *ring, *arguments])

    def _tool(self, name: str) -> list[str]:
        folders = [f"-Duser.home={self.folder}", f"-Dcassandra.config={(self.folder / 'cassandra.yaml').as_uri()}"]
        return [*java_command(), *CHEAP_JIT, "-Xmx256m", *folders, f"org.apache.cassandra.tools.{name}"]

    def _run(self, name: str, command: list[str]) -> str:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, check=False, capture_output=True, text=True, process_group=self.process_group
        )
        if done.returncode != 0:
            raise CassandraError(f"{name} has ended with exit code {done.returncode}: {done.stdout}{done.stderr}")
        return done.stdout
