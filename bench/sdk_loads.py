"""Short workflows through SDKs: on other systems, or with other settings of the worker."""

import argparse
import json
import shutil
import subprocess
import sys
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path

import loopback
import sdk_plan
import sdk_tables
import servers
from sdk_plan import CALLERS, LOADS, Row, Times
from sdk_sides import GO_PROGRAM, SDKS, Sides

NODE = ("npm", "Node.js 26 or newer is needed, with npm")
# The programs that a row needs, and what to say if one is missing.
NEEDS = {
    "small": [NODE],
    "temporal": [NODE],
    "restate": [NODE],
    "dbos": [NODE, ("psql", "PostgreSQL is needed: apt-get install postgresql")],
    "bullmq": [NODE, ("redis-server", "Redis is needed: apt-get install redis-server")],
}


def compare(repository: Path, options: argparse.Namespace, machine: Callable[[], str]) -> None:
    try:
        rows, times = sdk_plan.rows(options), sdk_plan.times(options)
    except ValueError as error:
        sys.exit(str(error))
    # Installing and building need the network. So they come first, and then this program starts again without it.
    if not shutil.which("go"):
        rows = without(rows, "go", None if loopback.is_inside() else "Go is not installed, so the rows of Temporal's Go SDK are left out.")
    binaries = options.programs if loopback.is_inside() else prepare(repository, options, {row.sdk for row in rows})
    if any(row.is_on_temporal for row in rows):
        servers.find_reference(repository)
    if options.peers and not loopback.is_inside():
        reason = loopback.enter([sys.executable, *sys.argv, "--programs", str(binaries)])
        rows = without(rows, "restate", f"Restate is left out, because it needs a network namespace with only loopback: {reason}")
    print(f"Machine: {machine()}.")
    print(f"Medians of {times.runs} runs of {times.seconds:g} s, after a warm-up of {times.warm_up_seconds:g} s for each row.")
    print("Each server syncs before it answers. CPU is for one workflow, and that of the client includes caller and worker.")
    every = []
    for caller, heading in CALLERS.items():
        if group := [row for row in rows if caller in row.callers]:
            with ExitStack() as stack:
                results = measure(Sides(stack, options, binaries), group, caller, times)
            parts = [f"## {heading}", sdk_tables.table(results), sdk_tables.ratios(results)]
            print("", "\n\n".join(filter(None, parts)), sep="\n", flush=True)
            every += [{"caller": caller, "row": title, **asdict(load), "runs": runs} for (load, title), runs in results.items()]
    if options.json:
        options.json.write_text(json.dumps(every, indent=1))


def without(rows: list[Row], sdk: str, message: str | None) -> list[Row]:
    rest = [row for row in rows if row.sdk != sdk]
    if not rest:
        sys.exit(message)
    if message and rest != rows:
        print(message)
    return rest


def prepare(repository: Path, options: argparse.Namespace, sdks: set[str]) -> Path:
    """Installs and builds what these SDKs need. Returns the folder of our programs."""
    for program, message in [need for sdk in sdks for need in NEEDS.get(sdk, [])]:
        if not shutil.which(program):
            sys.exit(message)
    packages = ["steadfast", "steadfast-loadgen", *(["steadfast-test-postgres"] if "dbos" in sdks else [])]
    binaries = servers.programs(repository, options, packages)
    if sdks - {"small", "go", "python"}:
        run([SDKS / "prepare"])
    if "small" in sdks:
        run([repository / "tests/prepare", "node"])
    if "python" in sdks:
        run([repository / "tests/prepare", "python"])
    if "go" in sdks:
        # It is built in the module of the tests, and so has their version of the SDK.
        run(["go", "build", "-C", repository / "tests/sdk/go", "-o", GO_PROGRAM, SDKS / "load.go"])
    return binaries


def run(command: list[str | Path]) -> None:
    if subprocess.run(command, stdout=sys.stderr, check=False).returncode != 0:
        sys.exit(f"this has failed: {' '.join(map(str, command))}")


def measure(starter: Sides, rows: list[Row], caller: str, times: Times) -> sdk_tables.Results:
    sides = {}
    for row in rows:
        print(f"warm-up: {row.title}", file=sys.stderr)
        sides[row.title] = starter.start(row, caller)
        for load, seconds in sdk_plan.warm_up(row, times.warm_up_seconds):
            sides[row.title].measure(load, seconds)
    results: sdk_tables.Results = {(load, row.title): [] for load in LOADS for row in rows if load in row.loads}
    # The sides take turns, so that a noisy minute hits each of them.
    for turn in range(times.runs):
        print(f"run {turn + 1}/{times.runs}", file=sys.stderr)
        for (load, title), runs in results.items():
            runs.append(sides[title].measure(load, times.seconds))
    return results
