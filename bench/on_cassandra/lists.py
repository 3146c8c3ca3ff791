"""The server's memory as the runs add up, and then the time of first pages and of counts."""

import argparse
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import partial

import grpc
import large_namespace
from client import seconds

from .stage import Node, Stage, head, row

PARTS = 10
# These have the search attribute `Customer`. The others come from the load generator, which needs less CPU.
SHARES = {large_namespace.failed: 0.02, large_namespace.sleeping: 0.005, large_namespace.without_worker: 0.001}
FILTERS = [
    "",
    "ExecutionStatus = 'Running'",
    "ExecutionStatus = 'Completed'",
    "ExecutionStatus = 'Failed'",
    "ExecutionStatus = 'Terminated'",
    "ExecutionStatus != 'Completed'",
    "WorkflowType = 'Load'",
    "WorkflowType = 'Invoice'",
    "WorkflowType = 'Load' AND ExecutionStatus = 'Failed'",
    "WorkflowType = 'Invoice' OR ExecutionStatus = 'Failed'",
    "WorkflowId = 'payment-0'",
    "WorkflowId STARTS_WITH 'payment-1'",
    "TaskQueue = 'reminder'",
    "Customer = 'customer-7'",
    "Customer = 'nobody'",
    "Customer = 'customer-7' AND ExecutionStatus = 'Running'",
    "StartTime < '{early}'",
    "StartTime > '{late}'",
    "CloseTime < '{early}'",
    "HistoryLength > 1000",
]
ORDERS = ["ORDER BY StartTime", "ORDER BY CloseTime DESC"]
QUERIES = [("List", query) for query in FILTERS + ORDERS] + [("Count", query) for query in [*FILTERS, "GROUP BY ExecutionStatus"]]


def measure(stage: Stage, options: argparse.Namespace) -> None:
    with stage.nodes() as [node]:
        times = fill(stage, node, options.runs)
        head("after the fill", "query", "first, ms", "median, ms", "memory, MiB", "answer")
        for verb, query in QUERIES:
            time_query(node, verb, query.format(**times), options.views)
    head("each after a restart", "query", "first, ms", "median, ms", "memory, MiB", "answer")
    for verb, query in QUERIES:
        with stage.nodes() as [node]:
            time_query(node, verb, query.format(**times), 1)


def fill(stage: Stage, node: Node, runs: int) -> dict[str, str]:
    """Returns the times at which the first part was stored, and the last one was begun."""
    node.client("UpdateNamespace", config={"workflow_execution_retention_ttl": seconds(30 * 86400)})
    node.client("AddSearchAttributes", search_attributes={"Customer": "INDEXED_VALUE_TYPE_KEYWORD"})
    head("runs", "a second", "anonymous memory, MiB")
    row(0, "", node.anonymous_mib())
    size, ends = max(runs // PARTS, 1), []
    counts = {make: round(size * share) for make, share in SHARES.items()}
    for part in range(PARTS):
        began = time.monotonic()
        with ThreadPoolExecutor(64) as pool:
            made = [pool.submit(make, node.client, part * count + index) for make, count in counts.items() for index in range(count)]
        if errors := [error for one in made if (error := one.exception())]:
            print(f"{len(errors)} runs may be missing: {errors[0]}", file=sys.stderr)
        stage.load(node, "zero", size - len(made), 300, "--eager")
        ends.append(datetime.now(UTC).isoformat(timespec="seconds"))
        row((part + 1) * size, round(size / (time.monotonic() - began)), node.anonymous_mib())
    return {"early": ends[0], "late": ends[-2]}


def time_query(node: Node, verb: str, query: str, views: int) -> None:
    """A slow query is repeated for ten seconds at most."""
    took: list[float] = []
    while len(took) < views and sum(took) < 10_000:
        began = time.monotonic()
        answer = ask(node, verb, query)
        took.append((time.monotonic() - began) * 1000)
    row(verb, query or "all", round(took[0]), round(statistics.median(took)), node.anonymous_mib(), answer)


def ask(node: Node, verb: str, query: str) -> str:
    call = partial(node.client.future, f"{verb}WorkflowExecutions", timeout=60, query=query)
    try:
        if verb == "Count":
            return str(call().result().count)
        page = call(page_size=100).result()
    except grpc.RpcError as error:
        return f"{error.code().name}: {error.details()}"
    return f"{len(page.executions)} runs{', and a next page' if page.next_page_token else ''}"
