"""The longest commit of three nodes, and the shards that move, while one replica is frozen or dead."""

import argparse
import statistics
import threading
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from .stage import Node, Stage, await_shares, head, row

MOVES = ["steadfast_cluster_shards_taken_total", "steadfast_cluster_shards_handed_over_total"]


def measure(stage: Stage, options: argparse.Namespace) -> None:
    with stage.nodes(3) as nodes:
        head("phase", "commits", "median, ms", "longest, ms", "shards moved")
        for name in ("warm-up", "no fault"):
            with phase(name, nodes):
                time.sleep(options.seconds)
        for turn in range(options.rounds):
            replica = turn % 3 + 1
            for verb in ("freeze", "thaw", "kill", "restart"):
                with phase(f"{verb} {replica}", nodes):
                    stage.control(f"{verb} {replica}")
                    time.sleep(options.seconds)


@contextmanager
def phase(name: str, nodes: list[Node]) -> Iterator[None]:
    """Puts a light load on the nodes during the block, and prints its row."""
    before, is_over = moves(nodes), threading.Event()
    with ThreadPoolExecutor(len(nodes)) as pool:
        callers = [pool.submit(commit_until, node, is_over) for node in nodes]
        try:
            # A busy node has the short lease.
            time.sleep(1)
            yield
        finally:
            is_over.set()
    took = [ms for caller in callers for ms in caller.result()]
    await_shares(nodes)
    # The counters of a fenced node may begin again.
    moved = sum(now - then if now >= then else now for now, then in zip(moves(nodes), before, strict=True))
    row(name, len(took), round(statistics.median(took)), round(max(took)), moved)


def moves(nodes: list[Node]) -> list[int]:
    return [node.metric(name) for node in nodes for name in MOVES]


def commit_until(node: Node, is_over: threading.Event) -> list[float]:
    """Starts workflows on random shards. Returns the ms of each start, with its repetitions after UNAVAILABLE."""
    took = []
    while not is_over.wait(0.03):
        name, began = str(uuid.uuid4()), time.monotonic()
        node.client("StartWorkflowExecution", workflow_id=name, request_id=name, workflow_type={"name": "T"}, task_queue={"name": "q"})
        took.append((time.monotonic() - began) * 1000)
    return took
