"""A workflow with one step, through SDKs: on other systems, or with other settings of the worker."""

import argparse
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median
from urllib.request import ProxyHandler, build_opener

import servers

SDKS = Path(__file__).resolve().parent / "sdks"
IN_FLIGHT = [1, 50]
# Node compiles code only after it has run often. Before that, a workflow costs more. Python needs no such time.
WARM_UP_SECONDS = 15
# Each is a row. The programs in `sdks` know the words.
COMMON = ["defaults", "eager-start", "local-activity", "eager-start+local-activity"]
COMMON += ["no-eager-activities", "no-cache", "no-gzip", "autoscaling"]
SETTINGS = {
    "typescript": [*COMMON, "20-pollers", "one-connection", "no-reuse-v8-context"],
    "python": [*COMMON, "no-sandbox", "eager-start+local-activity+no-sandbox"],
}
COLUMNS = [("per s", 0), ("p50 ms", 1), ("p99 ms", 1), ("server CPU ms", 2), ("client CPU ms", 2), ("calls", 1)]


def calls(metrics_url: str) -> float:
    """The calls that Steadfast has got from clients."""
    with build_opener(ProxyHandler({})).open(metrics_url, timeout=10) as reply:
        metrics = reply.read().decode()
    return sum(map(float, re.findall(r'^service_requests\{.*service_name="frontend".* (\S+)$', metrics, re.MULTILINE)))


def listens(target: str) -> bool:
    host, port = target.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


@dataclass
class Side:
    """A server, and the process that starts and executes its workflows."""

    server_pid: int
    client: subprocess.Popen
    calls: Callable[[], float] | None

    def cpu_ms(self) -> list[float]:
        return [servers.cpu_ms(self.server_pid), servers.cpu_ms(self.client.pid)]

    def measure(self, in_flight: int, seconds: float) -> list[float]:
        """The figures of one load, in the order of `COLUMNS`."""
        # The calls are read outside of the time in which CPU counts.
        calls_before = self.calls() if self.calls else 0
        before, began = self.cpu_ms(), time.monotonic()
        print(in_flight, seconds, file=self.client.stdin, flush=True)
        answer = self.client.stdout.readline()
        took = time.monotonic() - began
        if not answer:
            sys.exit(f"the load has failed: {' '.join(map(str, self.client.args))}")
        latencies = sorted(json.loads(answer))
        count = len(latencies)
        spent = [(now - earlier) / count for now, earlier in zip(self.cpu_ms(), before)]
        spent += [(self.calls() - calls_before) / count] if self.calls else []
        return [count / took, latencies[count // 2], latencies[count * 99 // 100], *spent]


class Sides:
    """Starts servers and clients. They all run until the stack closes, so that each must warm up only once."""

    def __init__(self, stack: ExitStack, options: argparse.Namespace, binaries: Path):
        self.stack, self.options, self.binaries = stack, options, binaries
        self.ports = iter(range(options.port, options.port + 50, 3))

    def server(self, command: Callable[[Path, int], list], is_ready: Callable[[str], bool]) -> tuple[servers.Server, int]:
        port = next(self.ports)
        data = self.options.data / f"sdk-{os.getpid()}-{port}"
        return self.stack.enter_context(servers.Server(command(data, port), data, port, is_ready)), port

    def side(self, server_pid: int, command: list, counts_calls: Callable[[], float] | None = None) -> Side:
        client = subprocess.Popen(command, cwd=SDKS, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.stack.enter_context(client)
        self.stack.callback(client.kill)
        side = Side(server_pid, client, counts_calls)
        side.measure(max(IN_FLIGHT), WARM_UP_SECONDS if command[0] == "node" else 1)
        return side

    def ours(self, program: list, settings: str) -> Side:
        is_ready = partial(servers.completes_workflows, [str(self.binaries / "steadfast-loadgen")])
        server, port = self.server(partial(servers.our_command, self.binaries / "steadfast"), is_ready)
        counts_calls = partial(calls, f"http://127.0.0.1:{port + 1}/metrics") if self.options.worker_settings else None
        return self.side(server.pid, [*program, server.target, *settings.split("+")], counts_calls)

    def restate(self) -> Side:
        """It syncs its log by default."""

        def command(data: Path, port: int) -> list:
            # The program in `.bin` would put a Node process in front of the server.
            binary = next(SDKS.glob("node_modules/@restatedev/restate-server-*/bin/restate-server"))
            variables = [f"RESTATE_INGRESS__BIND_PORT={port}", f"RESTATE_ADMIN__BIND_PORT={port + 1}", "RESTATE_DISABLE_TELEMETRY=true"]
            network = ["--listen-mode", "tcp", "--bind-ip", "127.0.0.1", "--advertised-host", "127.0.0.1", "--bind-port", str(port + 2)]
            # By default it logs each invocation. This is work that the others do not do.
            return ["env", *variables, binary, *network, "--base-dir", data, "--log-filter", "warn"]

        server, _ = self.server(command, listens)
        return self.side(server.pid, ["node", "load.js", "restate", server.target])

    def dbos(self) -> Side:
        url = self.stack.enter_context(servers.postgres(self.binaries))
        if os.stat(tempfile.gettempdir()).st_dev != self.options.data.stat().st_dev:
            print("note: PostgreSQL is on another file system than the other servers. TMPDIR moves it.")
        return self.side(servers.postgres_pid(url), ["node", "load.js", "dbos", url])

    def bullmq(self) -> Side:
        def command(data: Path, port: int) -> list:
            durability = ["--appendonly", "yes", "--appendfsync", "always", "--save", ""]
            return ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", data, *durability]

        server, _ = self.server(command, listens)
        return self.side(server.pid, ["node", "load.js", "bullmq", server.target])


def rows(repository: Path, sides: Sides, sdk: str | None) -> dict[str, Callable[[], Side]]:
    """The name of each row, and how its side starts. Without an SDK, the rows are the peers."""
    if sdk == "python":
        subprocess.run([repository / "tests/shared/prepare"], check=True)
        ours = partial(sides.ours, [repository / "target/venv-wire/bin/python", "load.py"])
    else:
        subprocess.run([SDKS / "prepare"], check=True)
        ours = partial(sides.ours, ["node", "load.js", "temporal"])
    if sdk:
        wanted = sides.options.cases.split(",") if sides.options.cases else SETTINGS[sdk]
        if unknown := set("+".join(wanted).split("+")) - set(SETTINGS[sdk]):
            sys.exit(f"no setting has one of these names: {', '.join(sorted(unknown))}")
        return {settings: partial(ours, settings) for settings in wanted}
    return {
        "Steadfast": partial(ours, "defaults"),
        "Steadfast, eager start, local activity": partial(ours, "eager-start+local-activity"),
        "Restate": sides.restate,
        "DBOS on PostgreSQL": sides.dbos,
        "BullMQ on Redis": sides.bullmq,
    }


def table(results: dict[tuple[int, str], list[list[float]]]) -> str:
    columns = COLUMNS[: len(next(iter(results.values()))[0])]
    lines = [f"| in flight | | {' | '.join(title for title, _ in columns)} |", "|--:|---|" + "--:|" * len(columns)]
    for (in_flight, name), runs in results.items():
        cells = [f"{median(figures):,.{digits}f}" for figures, (_, digits) in zip(zip(*runs), columns)]
        lines.append(f"| {in_flight} | {name} | {' | '.join(cells)} |")
    return "\n".join(lines)


def compare(repository: Path, options: argparse.Namespace) -> None:
    if options.worker_settings != "python" and not shutil.which("npm"):
        sys.exit("Node.js 20 or newer is needed, with npm")
    if options.peers and not (shutil.which("redis-server") and shutil.which("psql")):
        sys.exit("Redis and PostgreSQL are needed: apt-get install redis-server postgresql")
    binaries = repository / "target" / "release"
    if not options.no_build:
        binaries = servers.build(repository, ["steadfast", "steadfast-loadgen", "steadfast-test-postgres"])
    runs, seconds = options.runs or 5, 10 if options.full else 2
    with ExitStack() as stack:
        sides = {}
        for name, start in rows(repository, Sides(stack, options, binaries), options.worker_settings).items():
            print(f"warm-up: {name}", file=sys.stderr)
            sides[name] = start()
        results = {(in_flight, name): [] for in_flight in IN_FLIGHT for name in sides}
        # The sides take turns, so that a noisy minute hits each of them.
        for turn in range(runs):
            print(f"run {turn + 1}/{runs}", file=sys.stderr)
            for (in_flight, name), figures in results.items():
                figures.append(sides[name].measure(in_flight, seconds))
    print(f"Medians of {runs} runs of {seconds} s. Each server syncs before it answers. CPU is for one workflow.\n")
    print(table(results))
