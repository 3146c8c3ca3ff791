"""The CPU for a workflow with one activity, from its start until its last page is deleted."""

import argparse
import statistics
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial

import servers
from client import eventually, seconds
from postgres import Postgres

from .stage import Node, Stage, head, row


@dataclass
class Side:
    name: str
    node: Node
    database_cpu_ms: Callable[[], float]
    # Of the database and of the server, in ms for each second.
    idle: tuple[float, float] = (0, 0)
    rounds: list[list[float]] = field(default_factory=list)

    def meter(self) -> Callable[[], tuple[float, float, float]]:
        """The function returns the seconds since now, and the ms of CPU of the database and of the server."""
        began, database, server = time.monotonic(), self.database_cpu_ms(), self.node.cpu_ns()
        return lambda: (time.monotonic() - began, self.database_cpu_ms() - database, (self.node.cpu_ns() - server) / 1e6)


def measure(stage: Stage, options: argparse.Namespace) -> None:
    with ExitStack() as stack:
        postgres = Postgres(fsync=True, settings="shared_buffers = 128MB\nwal_log_hints = off\n")
        stack.callback(postgres.stop)
        [first], [second] = (stack.enter_context(stage.nodes(url=url)) for url in (stage.url, postgres.url()))
        postgres_cpu_ms = partial(servers.cpu_ms, servers.postgres_pid(postgres.url()))
        sides = [Side("Cassandra", first, stage.replicas_cpu_ms), Side("PostgreSQL", second, postgres_cpu_ms)]
        for side in sides:
            side.node.client("UpdateNamespace", config={"workflow_execution_retention_ttl": seconds(options.retention)})
        print("CPU in ms for each workflow. The database is all three replicas. Net is without the idle CPU.")
        titles = ["round", "store", "a second", "database during the load", "database", "server", "database, net", "server, net"]
        head(*titles[:-2])
        for side, figures in zip(sides, one_round(stage, sides, options), strict=True):
            row("warm-up", side.name, *figures[:-2])
        measure_idle(sides, options.idle)
        head(*titles)
        for number in range(1, options.rounds + 1):
            for side, figures in zip(sides, one_round(stage, sides, options), strict=True):
                side.rounds.append(figures)
                row(number, side.name, *figures)
        for side in sides:
            row("median", side.name, *map(statistics.median, zip(*side.rounds, strict=True)))


def measure_idle(sides: list[Side], duration: int) -> None:
    head("idle, ms of CPU a second", "database", "server")
    meters = [side.meter() for side in sides]
    time.sleep(duration)
    for side, meter in zip(sides, meters, strict=True):
        took, database, server = meter()
        side.idle = database / took, server / took
        row(side.name, *side.idle)


def one_round(stage: Stage, sides: list[Side], options: argparse.Namespace) -> list[list[float]]:
    """The sides get their load in turn, and wait together."""
    count, meters, figures = options.workflows, [], []
    for side in sides:
        meters.append(side.meter())
        stage.load(side.node, "one", count, options.in_flight, "--random-ids")
        took, database, _ = meters[-1]()
        figures.append([count / took, database / count])
    time.sleep(options.retention)
    eventually(lambda: not any(side.node.client("CountWorkflowExecutions").count for side in sides), 900, every=3)
    time.sleep(options.settle)
    for side, meter, own in zip(sides, meters, figures, strict=True):
        took, *spent = meter()
        net = [ms - idle * took for ms, idle in zip(spent, side.idle, strict=True)]
        own.extend(ms / count for ms in spent + net)
    return figures
