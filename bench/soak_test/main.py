"""Runs workflows, jobs and functions at a fixed rate with a short retention, on several stores side by side.

It fails if work is lost, or if a size, the memory, the CPU or a latency has not levelled off. After Ctrl-C, it judges what it has.
"""

import argparse
import asyncio
import json
import os
import shutil
import signal
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

import functions
import jobs
import judge
import workflows
from ledger import Ledger
from server import Server
from stores import STORES

RATES = {"workflows": 2.0, "jobs": 4.0, "functions": 1.5}
# A store's load ends after so many faults.
FAULTS_MAX = 50
SHOWN = ("bytes: database", "bytes: bucket", "rows: executions", "rows: owned_rows", "log:", "memory:", "handles:", "cpu:", "p99:")


def positive(text: str) -> float:
    if not 0 < float(text) < float("inf"):
        raise ValueError(text)
    return float(text)


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench/soak", description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    stores = [*STORES, *(f"{name}+cold" for name in STORES)]
    parser.add_argument("--minutes", type=positive, default=150, help="how long the load runs")
    parser.add_argument("--stores", nargs="+", choices=stores, default=list(STORES), help="`+cold` adds a cold store in a folder")
    parser.add_argument("--retention", type=positive, default=120, help="the seconds for which runs, events and jobs stay")
    parser.add_argument("--every", type=positive, default=30, help="the seconds between two samples")
    for kind, rate in RATES.items():
        parser.add_argument(f"--{kind}", type=positive, default=rate, metavar="RATE", help="in a second, on each store")
    parser.add_argument("--out", type=Path, default=Path("target/soak"), help="the folder for samples.jsonl and the servers' logs")
    parser.add_argument("--judge", type=Path, metavar="FILE", help="only judge these samples, also while their test runs")
    parser.add_argument("--all", action="store_true", help="show each table and index in the report")
    return parser.parse_args()


class Soak:
    """The load on one store."""

    def __init__(self, store: str, chosen: argparse.Namespace) -> None:
        self._store, self._chosen = store, chosen
        self._began, self._faults = time.monotonic(), 0
        self.stop = asyncio.Event()

    def _record(self, **sample: Any) -> None:
        with (self._chosen.out / "samples.jsonl").open("a") as file:
            file.write(json.dumps({"store": self._store, "second": round(time.monotonic() - self._began), **sample}) + "\n")

    def _complain(self, kind: str, fault: str) -> None:
        print(f"{self._store}: {kind}: {fault}", flush=True)
        self._record(fault=f"{kind}: {fault}")
        self._faults += 1
        if self._faults >= FAULTS_MAX:
            self.stop.set()

    async def run(self) -> None:
        """A failure ends only this store's load."""
        try:
            with ExitStack() as parts:
                retention, log = max(1, round(self._chosen.retention)), self._chosen.out / f"{self._store}.log"
                await self._load(await asyncio.to_thread(Server, self._store, retention, log, parts), retention)
        except* Exception as errors:  # noqa: BLE001
            self._complain("the test has broken off", repr(errors.exceptions))

    async def _load(self, server: Server, retention: int) -> None:
        about: dict[str, Callable[[str], None]] = {kind: partial(self._complain, kind) for kind in RATES}
        of_workflows = workflows.Workflows(server.address)
        of_jobs = jobs.Jobs(server.http_address, about["jobs"])
        of_functions = functions.Functions(server.http_address, about["functions"])
        ledgers = {
            "workflows": Ledger(workflows.SHAPES, of_workflows.run, about["workflows"]),
            "jobs": Ledger(jobs.SHAPES, of_jobs.run, about["jobs"]),
            "functions": Ledger(functions.SHAPES, of_functions.run, about["functions"]),
        }
        async with of_workflows.serving(retention), of_jobs.serving(retention), of_functions.serving(), asyncio.TaskGroup() as tasks:
            asyncio.get_running_loop().call_later(60 * self._chosen.minutes, self.stop.set)
            for kind, ledger in ledgers.items():
                tasks.create_task(ledger.order_until(self.stop, getattr(self._chosen, kind)))
            await self._sample(server, ledgers)
        print(f"{self._store}: {', '.join(f'{ledger.ended:,} {kind}' for kind, ledger in ledgers.items())} have ended", flush=True)

    async def _sample(self, server: Server, ledgers: dict[str, Ledger]) -> None:
        while True:
            with suppress(TimeoutError):
                await asyncio.wait_for(self.stop.wait(), self._chosen.every)
                return
            latencies = {f"p99: {kind}": p99 for kind, ledger in ledgers.items() if (p99 := ledger.take_p99()) is not None}
            ended = {kind: ledger.ended for kind, ledger in ledgers.items()}
            load = round(os.getloadavg()[0] / len(os.sched_getaffinity(0)), 2)
            self._record(ended=ended, load=load, figures=await asyncio.to_thread(server.figures) | latencies)


async def soak(chosen: argparse.Namespace) -> None:
    soaks = [Soak(store, chosen) for store in dict.fromkeys(chosen.stores)]

    def stop() -> None:
        for it in soaks:
            it.stop.set()

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        asyncio.get_running_loop().add_signal_handler(number, stop)
    await asyncio.gather(*(it.run() for it in soaks))


def report(file: Path, shows_all: bool) -> int:
    """Returns the exit code."""
    try:
        # The last line is empty, or is being written.
        samples = [json.loads(line) for line in file.read_text().split("\n")[:-1]]
        judged = judge.verdicts(samples)
    except (OSError, ValueError, KeyError, AttributeError) as error:
        sys.exit(f"{file} has no samples of a soak test: {error}")
    print("| store | figure | first level | second | last | |\n|---|---|--:|--:|--:|---|")
    for it in judged:
        if shows_all or it.grows or it.figure.startswith(SHOWN):
            print(f"| {it.store} | {it.figure} | {' | '.join(f'{level:,}' for level in it.levels)} | {'grows' if it.grows else 'level'} |")
    problems = judge.problems(samples)
    print("", *problems or [f"Nothing is lost, and all {len(judged)} figures have levelled off."], sep="\n")
    return 1 if problems else 0


def main() -> int:
    chosen = options()
    if chosen.judge:
        return report(chosen.judge, chosen.all)
    if not shutil.which("node"):
        sys.exit("Node.js 26 is needed: see https://nodejs.org")
    samples = chosen.out / "samples.jsonl"
    chosen.out.mkdir(parents=True, exist_ok=True)
    samples.write_text("")
    print(f"The load runs for {chosen.minutes:g} minutes. For a verdict before its end: bench/soak --judge {samples}", flush=True)
    asyncio.run(soak(chosen))
    return report(samples, chosen.all)


sys.exit(main())
