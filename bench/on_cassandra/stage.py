"""The replicas, a new keyspace, and servers on it."""

import argparse
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import http_api
import servers
from cassandra_control import control_port
from cassandra_ring import Ring, fresh_keyspace
from client import eventually
from members import RepeatingClient
from own_server import free_port, is_ready

SHARDS = 64


def row(*cells: object) -> None:
    print("|", " | ".join(f"{cell:.2f}" if isinstance(cell, float) else str(cell) for cell in cells), "|", flush=True)


def head(*titles: str) -> None:
    print()
    row(*titles)
    row(*["---"] * len(titles))


class Node(servers.Server):
    def __init__(self, binary: Path, url: str, folder: Path) -> None:
        port, http_port, cluster_port = (free_port() for _ in range(3))
        self.http_address = f"127.0.0.1:{http_port}"
        command = [str(binary), "start", "--headless", f"--store={url}", f"--port={port}", f"--http-port={http_port}"]
        command += [f"--cluster-port={cluster_port}", '--dynamic-config-value=system.namespaceMinRetentionLocal="1s"']
        super().__init__(command, folder / str(port), port, lambda _: is_ready(self.http_address), keeps_data=True)
        self.client = RepeatingClient(self.target)

    def anonymous_mib(self) -> int:
        return int(re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{self.pid}/status").read_text())[0]) // 1024

    def metric(self, name: str) -> int:
        """The sum over all labels."""
        reply = http_api.request("GET", "/metrics", address=self.http_address)
        return round(sum(map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$", reply.text, re.MULTILINE))))


def await_shares(nodes: list[Node]) -> None:
    shares = [(SHARDS + index) // len(nodes) for index in range(len(nodes))]
    eventually(lambda: sorted(node.metric("numshards_gauge") for node in nodes) == shares, 120, every=0.2, despite=(OSError,))


@dataclass
class Stage:
    options: argparse.Namespace
    url: str
    control_address: str
    folder: Path

    @classmethod
    @contextmanager
    def open(cls, options: argparse.Namespace) -> Iterator["Stage"]:
        """After a failure, the logs of the servers stay."""
        hosts, control = (os.environ.get(f"STEADFAST_TEST_CASSANDRA{end}", "") for end in ("", "_CONTROL"))
        if hosts and not control:
            sys.exit("STEADFAST_TEST_CASSANDRA also needs STEADFAST_TEST_CASSANDRA_CONTROL")
        with ExitStack() as stack:
            if not hosts:
                ring = stack.enter_context(Ring(heap=options.heap, full_jit=True))
                hosts, control = ring.addresses(), stack.enter_context(control_port(ring))
            url, folder = f"cassandra://{hosts}/{fresh_keyspace()}", Path(tempfile.mkdtemp(prefix="steadfast-bench-"))
            print(f"{url}, with logs in {folder}", flush=True)
            subprocess.run([options.binary.absolute(), "migrate", "--store", url], stdout=subprocess.DEVNULL, check=True)
            yield cls(options, url, control, folder)
            shutil.rmtree(folder)

    def control(self, line: str) -> str:
        """A command of tests/shared/cassandra_control.py."""
        host, port = self.control_address.rsplit(":", 1)
        with socket.create_connection((host, int(port))) as connection, connection.makefile() as answers:
            connection.sendall(f"{line}\n".encode())
            verdict, _, result = answers.readline().strip().partition(" ")
        if verdict != "ok":
            sys.exit(f"{line}: {result}")
        return result

    def replicas_cpu_ms(self) -> float:
        return float(self.control("cpu"))

    @contextmanager
    def nodes(self, count: int = 1, url: str | None = None) -> Iterator[list[Node]]:
        """They have shared the shards. `url` is that of another store."""
        with ExitStack() as stack:
            nodes = []
            for _ in range(count):
                nodes.append(Node(self.options.binary.absolute(), url or self.url, self.folder))
                stack.callback(nodes[-1].stop)
            await_shares(nodes)
            yield nodes

    def load(self, node: Node, scenario: str, count: int, in_flight: int, *flags: str) -> None:
        command = [self.options.loadgen.absolute(), "--target", node.target, "--scenario", scenario, "--warmup", "0"]
        command += ["--workflows", str(count), "--concurrency", str(in_flight), *flags]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"the load has failed:\n{done.stdout}")
