"""Runs plans on two servers and compares the answers.

    tests/run --server --reference python tests/reference/differential/differential.py [--seeds 1-100] [--show]

If the answers differ for a seed, this prints the differences in their order. The same seed gives the same plan again.
Each difference counts. A play begins again only if it finds, before the comparison, that it has missed a time window.
"""

import argparse
import collections
import concurrent.futures
import json
import re
import sys
import time

import grpc

from client import PATIENCE, Client
from comparison import addresses, comparable, differences, reason, version
from jobs import rpc_of
from known import KNOWN, NEWER_RPCS
from plan import plan
from play import Player
from windows import MissedWindow, in_its_window

SHOWN = 12
COMMON = 40


def play(seed, side, address, operations):
    try:
        return in_its_window(f"differential, seed {seed} on {side}", lambda: Player(address, seed).play(operations))
    except (AssertionError, MissedWindow) as error:
        # The other side has no answer of this name, so this is a difference.
        return [(f"the play on {side}", repr(error))]


def compare(seed, without):
    """Runs the plan of one seed on both servers. Returns the answers and the differences with their reasons."""
    operations = [(verb, fields) for verb, fields in plan(seed) if without.isdisjoint({verb, rpc_of(verb, fields)})]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        plays = [pool.submit(play, seed, *side, operations) for side in zip(("the reference", "Steadfast"), addresses())]
    seen = [dict(future.result()) for future in plays]
    names = list(dict.fromkeys([*seen[0], *seen[1]]))
    names = [name for name in names if name.startswith("the play")] or names
    found = []
    for name in names:
        found += differences(seen[0].get(name), seen[1].get(name), name)
    return seed, operations, seen, [(*difference, reason(*difference, KNOWN)) for difference in found]


def compare_all(seeds, options, without):
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        yield from pool.map(lambda seed: compare(seed, without), seeds)


def prepare(address):
    """Creates the search attributes of the plans."""
    call = Client(address)
    try:
        call("AddSearchAttributes", search_attributes={"DiffKeyword": "INDEXED_VALUE_TYPE_KEYWORD", "DiffInt": "INDEXED_VALUE_TYPE_INT"})
    except grpc.RpcError as error:
        if "already" not in error.details():
            raise
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            call("ListWorkflowExecutions", query="DiffKeyword = 'k' AND DiffInt = 1")
            return
        except grpc.RpcError:
            # The reference needs some time for this.
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--seeds", default="1-20", help="FROM-TO, or one")
    parser.add_argument("--jobs", type=int, default=4, help="seeds at the same time")
    parser.add_argument("--without", default="", help="VERB,VERB: operations to leave out")
    parser.add_argument("--show", action="store_true", help="print all that was seen")
    options = parser.parse_args()
    first, _, last = options.seeds.partition("-")
    seeds = range(int(first), int(last or first) + 1)

    for address in addresses():
        prepare(address)
    without = set(options.without.split(","))
    if version(addresses()[0]) < comparable("1.32"):
        without |= NEWER_RPCS
    verbs, differing, explained = collections.Counter(), 0, collections.Counter()
    kinds = collections.defaultdict(list)
    for seed, operations, seen, found in compare_all(seeds, options, without):
        verbs.update(verb for verb, _ in operations)
        explained.update(why for *_, why in found if why)
        if options.show:
            print(json.dumps(seen[0], indent=1))
        meant = [difference for difference in found if difference[3] is None]
        if meant:
            differing += 1
            for path, theirs, mine, _ in meant:
                kinds[re.sub(r"\d+", "N", path), str(theirs)[:60], str(mine)[:60]].append(seed)
            print(f"seed {seed}: {len(meant)} differences")
            for path, theirs, mine, _ in meant[:SHOWN]:
                print(f"  {path}\n    reference {theirs!r}\n    ours      {mine!r}")
            sys.stdout.flush()
    print(f"{len(seeds)} seeds, {differing} differ; operations: {dict(verbs)}")
    for kind, where in sorted(kinds.items(), key=lambda item: -len(item[1]))[:COMMON]:
        print(f"  {len(where)} times, as with seed {where[0]}: {kind}")
    for why, count in explained.items():
        print(f"  {count} differences on purpose: {why}")
    sys.exit(1 if differing else 0)


if __name__ == "__main__":
    main()
