"""Runs areas of commands against two servers and compares the output of the command line.

    tests/run --server --reference python tests/reference/cli/compare.py [--area AREA,AREA] [--show]
"""

import argparse
import collections
import concurrent.futures
import difflib
import json
import os
import sys
import tempfile
import time
from pathlib import Path

from comparison import addresses, differences, reason, variable, version
from meant import MEANT
from play import Player, new_namespace
from script import areas, read

SHOWN = 400
# The areas that take longest begin first.
LONG = ["worker", "workflow_look", "activity", "workflow_messages", "workflow_batch", "activity_workflow"]


def text_differences(reference, ours, path):
    """Compares two lists of lines, and yields the pairs of lines that differ."""
    for tag, a, b, c, d in difflib.SequenceMatcher(None, reference, ours, autojunk=False).get_opcodes():
        if tag == "replace" and b - a == d - c:
            yield from ((path, theirs, mine) for theirs, mine in zip(reference[a:b], ours[c:d], strict=True))
        elif tag != "equal":
            yield path, "\n".join(reference[a:b]), "\n".join(ours[c:d])


def is_text(value):
    return all(isinstance(line, str) for line in value)


def command_differences(reference, ours):
    # If a wait of the script failed on both servers, the outputs could still be equal.
    if reference["unmet"] or ours["unmet"]:
        yield "unmet", reference["unmet"], ours["unmet"]
    if reference["exit"] != ours["exit"]:
        yield "exit", reference["exit"], ours["exit"]
    for path in ("stdout", "stderr"):
        theirs, mine = reference[path], ours[path]
        if is_text(theirs) and is_text(mine):
            yield from text_differences(theirs, mine, path)
        else:
            yield from differences(theirs, mine, path)


def compare(area):
    """Runs one area on both servers. Returns (commands, differences with their reasons, seconds)."""
    began = time.monotonic()
    steps, namespace = read(area, version(addresses()[0])), new_namespace(area)
    with tempfile.TemporaryDirectory() as folder, concurrent.futures.ThreadPoolExecutor(2) as pool:
        plays = []
        for side, address in zip(("reference", "ours"), addresses()):
            own = Path(folder, side)
            own.mkdir()
            plays.append(pool.submit(play, address, namespace, own, steps))
        seen = [future.result() for future in plays]
    found = []
    for (command, theirs, _), (_, mine, _) in zip(*seen, strict=True):
        for path, *pair in command_differences(theirs, mine):
            found.append((command, path, *pair, reason(f"{area}: {command}: {path}", *pair, MEANT)))
    return area, seen, found, time.monotonic() - began


def in_order(names):
    return sorted(names, key=lambda name: LONG.index(name) if name in LONG else len(LONG))


def play(address, namespace, folder, steps):
    return Player(variable("TEMPORAL"), address, namespace, folder).play(steps)


def show(area, seen):
    for (command, theirs, raw), (_, mine, _) in zip(*seen, strict=True):
        print(f"--- {area} $ {command}\n{raw}")
        if theirs != mine:
            print(json.dumps(mine, indent=1))


def tell(area, seen, found, took, options):
    """Prints the result of an area. Returns the number of differences that are not on purpose."""
    if options.show:
        show(area, seen)
    found = [difference for difference in found if difference[-1] is None]
    print(f"{area}: {len(seen[0])} commands, {len(found)} differences, {took:.0f} s")
    last = None
    for command, path, theirs, mine, _ in found:
        if command != last:
            print(f"  $ {command}")
        last = command
        print(f"    {path}\n      reference {str(theirs)[:SHOWN]!r}\n      ours      {str(mine)[:SHOWN]!r}")
    sys.stdout.flush()
    return len(found)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--area", default=",".join(in_order(areas())), help="AREA,AREA")
    parser.add_argument("--jobs", type=int, default=4, help="areas at the same time")
    parser.add_argument("--show", action="store_true", help="print all that was printed")
    options = parser.parse_args()

    commands, meant, differing = 0, collections.Counter(), 0
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        for done in concurrent.futures.as_completed([pool.submit(compare, area) for area in options.area.split(",")]):
            area, seen, found, took = done.result()
            commands += len(seen[0])
            meant.update(why for *_, why in found if why)
            differing += tell(area, seen, found, took, options)
    for why, count in meant.items():
        print(f"{count} differences on purpose: {why}")
    print(f"{commands} commands, {differing} differences", flush=True)
    # A thread of the SDK can abort Python while it shuts down, so this skips the shutdown.
    os._exit(1 if differing else 0)


if __name__ == "__main__":
    main()
