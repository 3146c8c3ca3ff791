"""Upgrades three nodes one after the other under load, as docs/operate/cluster.md says, and then rolls them back.

The new server is that in STEADFAST_BINARY, or the newest build. The exit code is 1 if work was lost or doubled, or a node has failed.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from own_server import binary
from stage import Member, Stage, staged

PACKAGE = Path(__file__).resolve().parents[2] / "clients/bullmq"
# How many seconds each mix of programs serves.
MIXED_TIME = 4


def replace(stage: Stage, member: Member, program: str) -> list[float]:
    """Returns the longest pause of each kind of work."""
    began, node = time.monotonic(), member.node
    node.child.terminate()
    if (code := node.child.wait()) != 0:
        sys.exit(f"a node has ended with exit code {code}:\n{node.log()[-2000:]}")
    node.command[0] = program
    node.start()
    stage.await_health()
    time.sleep(MIXED_TIME)
    ended = time.monotonic()
    stage.load.await_orders(ended)
    return [max(ledger.pauses(began, ended)) for ledger in stage.load.ledgers]


def unpack_package(commit: str, folder: str) -> None:
    """An older server refuses the workers of a newer `steadfast-bullmq`, so users upgrade that last."""
    archive = subprocess.run(["git", "archive", commit], cwd=PACKAGE, stdout=subprocess.PIPE, check=False)
    if archive.returncode != 0:
        sys.exit(f"--commit {commit}: git has no steadfast-bullmq of that commit")
    subprocess.run(["tar", "-xC", folder], input=archive.stdout, check=True)
    Path(folder, "node_modules").symlink_to(PACKAGE.parents[1] / "node_modules")


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench/upgrade", description=__doc__)
    parser.add_argument("old", type=Path, help="the older program")
    parser.add_argument("--commit", default="30b8f571", help="that of the older program, for its steadfast-bullmq (default: %(default)s)")
    parser.add_argument("--logs", type=Path, help="a folder that keeps the logs of the nodes and the clients")
    asked = parser.parse_args()
    if not os.access(asked.old, os.X_OK):
        parser.error(f"{asked.old} is no program")
    return asked


def upgrade(old: str, new: str, logs: Path | None) -> int:
    os.environ["STEADFAST_BINARY"] = old
    with staged(logs) as stage:
        subprocess.run([new, "migrate", "--store", stage.cluster.url], check=True)
        print("\nThe longest pause in seconds:\n\n| step | workflows | jobs | functions |\n|---|--:|--:|--:|")
        for step, program in (("upgrade", new), ("rollback", old)):
            for number, member in enumerate(stage.members, 1):
                pauses = " | ".join(f"{pause:.1f}" for pause in replace(stage, member, program))
                print(f"| {step} of node {number} | {pauses} |", flush=True)
        is_whole = stage.load.report()
        text = "".join(member.node.log() for member in stage.members)
        print(f"\n{text.count('stopped committing')} fences, {text.count('panicked')} panics")
        return 0 if is_whole and "panicked" not in text else 1


def main() -> int:
    asked = arguments()
    with tempfile.TemporaryDirectory(prefix="drill-") as package:
        unpack_package(asked.commit, package)
        os.environ["STEADFAST_PACKAGE"] = package
        return upgrade(str(asked.old.resolve()), binary(), asked.logs)


if __name__ == "__main__":
    sys.exit(main())
