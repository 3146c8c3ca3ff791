"""Runs plans on two servers and compares the answers.

    tests/reference/differential/run --seeds 1-100            with new servers
    tests/reference/differential/run --seeds 7 --show         print all answers

If the answers differ for a seed, this prints the differences in their order. The same seed gives the same plan again.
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
from jobs import rpc_of
from known import NEWER_RPCS, comparable, reason
from plan import plan
from play import Player

SHOWN = 12
COMMON = 40


def differences(reference, ours, path=""):
    """Yields the differences between two comparable values: (path, reference's value, Steadfast's value)."""
    if isinstance(reference, dict) and isinstance(ours, dict):
        for key in sorted(reference.keys() | ours.keys()):
            yield from differences(reference.get(key), ours.get(key), f"{path}.{key}")
    elif isinstance(reference, list | tuple) and isinstance(ours, list | tuple):
        for index in range(max(len(reference), len(ours))):
            pair = (side[index] if index < len(side) else None for side in (reference, ours))
            yield from differences(*pair, f"{path}.{index}")
    elif reference != ours:
        yield path, reference, ours


def version(address):
    return comparable(Client(address)("GetSystemInfo").server_version)


def compare(seed, reference, ours, without):
    """Runs the plan of one seed on both servers. Returns the answers and the differences with their reasons."""
    operations = [(verb, fields) for verb, fields in plan(seed) if without.isdisjoint({verb, rpc_of(verb, fields)})]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        plays = [pool.submit(Player(address, seed).play, operations) for address in (reference, ours)]
    seen = [dict(play.result()) for play in plays]
    names = list(dict.fromkeys([*seen[0], *seen[1]]))
    found = []
    for name in names:
        found += differences(seen[0].get(name), seen[1].get(name), name)
    return operations, seen, [(*difference, reason(*difference)) for difference in found]


def compare_all(seeds, options, without):
    """Yields each seed with its comparison. While other plans run, a server may be slower than a player's pauses. So a
    difference counts only if it remains when the plan runs alone."""

    def play(seed):
        return seed, *compare(seed, options.reference, options.ours, without)

    again = []
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        for seed, operations, seen, found in pool.map(play, seeds):
            if unexplained := [difference for *difference, why in found if not why]:
                print(f"seed {seed} will run again, alone: {unexplained[0]}", flush=True)
                again.append(seed)
            else:
                yield seed, operations, seen, found
    yield from map(play, again)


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
    parser.add_argument("--reference", required=True, help="HOST:PORT of the reference")
    parser.add_argument("--ours", required=True, help="HOST:PORT of our server")
    parser.add_argument("--seeds", default="1-20", help="FROM-TO, or one")
    parser.add_argument("--jobs", type=int, default=8, help="seeds at the same time")
    parser.add_argument("--without", default="", help="VERB,VERB: operations to leave out")
    parser.add_argument("--show", action="store_true", help="print all that was seen")
    options = parser.parse_args()
    first, _, last = options.seeds.partition("-")
    seeds = range(int(first), int(last or first) + 1)

    for address in (options.reference, options.ours):
        prepare(address)
    without = set(options.without.split(","))
    if version(options.reference) < comparable("1.32"):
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
