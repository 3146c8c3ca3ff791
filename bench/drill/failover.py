"""Measures how long workflows, jobs and functions pause after each failure, and prints the tables of docs/operate/cluster.md#failover-what-happens-when-a-node-or-the-database-crashes.

The server is that in STEADFAST_BINARY, or the newest build. The exit code is 1 if work was lost or doubled.
"""

import argparse
import math
import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path

from stage import Member, Stage, staged

# A round counts the orders from so many seconds before the failure, until so many after it. The failure lasts until they have ended.
BEFORE, AFTER = 1, 5
# After so many seconds without work, a node has the lease of an idle one.
IDLE_AFTER = 3
# How many seconds the database is down when it restarts.
RESTART_TIME = 2

# Causes a failure, and mends it when its block ends. For a database, the block begins when one accepts writes again.
Failure = Callable[[Stage, Member], AbstractContextManager[None]]


@contextmanager
def ended(member: Member, how: signal.Signals) -> Iterator[None]:
    member.node.child.send_signal(how)
    yield
    member.node.child.wait()
    member.node.start()


@contextmanager
def killed_when_idle(stage: Stage, member: Member) -> Iterator[None]:
    with ExitStack() as failure:
        with stage.load.paused():
            time.sleep(IDLE_AFTER)
            failure.enter_context(ended(member, signal.SIGKILL))
        yield


@contextmanager
def frozen(_: Stage, member: Member) -> Iterator[None]:
    member.node.child.send_signal(signal.SIGSTOP)
    yield
    member.node.child.send_signal(signal.SIGCONT)


@contextmanager
def cut_from_database(_: Stage, member: Member) -> Iterator[None]:
    with ExitStack() as gates:
        for gate in member.to_databases.values():
            gates.enter_context(gate.closed())
        yield


@contextmanager
def cut_from_peers(stage: Stage, member: Member) -> Iterator[None]:
    with ExitStack() as gates:
        for other in stage.members:
            gates.enter_context(other.from_peers.closed(only=None if other is member else member.node.child.pid))
        yield


@contextmanager
def cut_from_both(stage: Stage, member: Member) -> Iterator[None]:
    with cut_from_database(stage, member), cut_from_peers(stage, member):
        yield


@contextmanager
def primary_killed(stage: Stage, _: Member) -> Iterator[None]:
    stage.primary.crash()
    stage.standby.promote()
    yield
    stage.swap_databases()


@contextmanager
def primary_silent(stage: Stage, _: Member) -> Iterator[None]:
    with ExitStack() as gates:
        for member in stage.members:
            gates.enter_context(member.to_databases[stage.primary.port].closed())
        stage.standby.promote()
        yield
        stage.primary.crash()
    stage.swap_databases()


@contextmanager
def primary_restarted(stage: Stage, _: Member) -> Iterator[None]:
    stage.primary.shut_down()
    time.sleep(RESTART_TIME)
    stage.primary.start()
    yield


# By the name for --failures: the words in the table, and the failure.
FAILURES: dict[str, tuple[str, Failure]] = {
    "stop": ("a node gets SIGTERM", lambda _, member: ended(member, signal.SIGTERM)),
    "kill": ("a node is killed", lambda _, member: ended(member, signal.SIGKILL)),
    "kill-idle": ("an idle node is killed", killed_when_idle),
    "freeze": ("a node freezes", frozen),
    "cut-database": ("a node loses the database", cut_from_database),
    "cut-peers": ("a node loses the other nodes", cut_from_peers),
    "cut-both": ("a node loses both", cut_from_both),
    "primary-kill": ("the primary is killed", primary_killed),
    "primary-silent": ("the primary falls silent", primary_silent),
    "primary-restart": ("the primary restarts", primary_restarted),
}


def victim(stage: Stage, number: int) -> Member:
    """In turn, the node with the connection of Temporal's SDK, and that with the most connections of the other clients."""
    connections = stage.balancer.connections("http" if number % 2 else "grpc")
    return stage.members[connections.index(max(connections))]


def run_round(stage: Stage, name: str, number: int) -> list[list[float]]:
    """Returns the pauses of each kind of work."""
    time.sleep(BEFORE)
    began = time.monotonic()
    with FAILURES[name][1](stage, victim(stage, number)):
        failed = time.monotonic()
        time.sleep(AFTER)
        stage.load.await_orders(failed + AFTER)
    stage.await_health()
    stage.load.await_orders(time.monotonic())
    database_back = failed if name.startswith("primary") else 0
    pauses = [ledger.pauses(began - BEFORE, failed + AFTER, database_back) for ledger in stage.load.ledgers]
    print(f"{time.strftime('%T')} {name}, longest:", *(f"{max(it, default=math.nan):.1f}" for it in pauses), file=sys.stderr)
    return pauses


def figures(pauses: list[float]) -> str:
    ordered = sorted(pauses) or [math.nan]
    return f"{ordered[math.ceil(0.99 * len(ordered)) - 1]:.1f} ({ordered[-1]:.1f})"


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench/failover", description=__doc__)
    parser.add_argument("--rounds", type=int, default=4, help="of each failure; one takes about 9 s")
    parser.add_argument("--failures", nargs="+", choices=FAILURES, default=list(FAILURES), metavar="NAME", help=", ".join(FAILURES))
    parser.add_argument("--logs", type=Path, help="a folder that keeps the logs of the nodes and the clients")
    return parser.parse_args()


def main() -> int:
    asked, rows = arguments(), []
    with staged(asked.logs) as stage:
        for name in asked.failures:
            rounds = [run_round(stage, name, number) for number in range(asked.rounds)]
            kinds = ([pause for pauses in kind for pause in pauses] for kind in zip(*rounds))
            rows.append(f"| {FAILURES[name][0]} | {' | '.join(map(figures, kinds))} |")
        print("The pause in seconds at p99, and the longest:\n")
        print("| failure | workflows | jobs | functions |", "|---|--:|--:|--:|", *rows, sep="\n")
        return 0 if stage.load.report() else 1


if __name__ == "__main__":
    sys.exit(main())
