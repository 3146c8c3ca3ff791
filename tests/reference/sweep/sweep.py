"""Sends invalid requests to two servers and compares the answers.

    tests/run --server --reference python tests/reference/sweep/sweep.py [--only calls|routes] [--rpc RPC,RPC]
"""

import argparse
import collections
import concurrent.futures
import sys
import uuid

import calls
import namespaces
import routes
from client import Client, eventually
from comparison import addresses, differences, reason, variable
from meant import MEANT
from windows import in_its_window

SHOWN = 300


def prepare(address, namespace):
    client = Client(address, namespace)
    namespaces.create(client)
    return client


def all_calls(options, clients, namespace):
    for name in options.rpc or calls.methods():
        for what, sent in calls.cases(name, namespace):
            yield f"{name}: {what}", [lambda c=client, n=name, s=sent: calls.ask(c, n, s) for client in clients]


def all_routes(options, namespace):
    ports = variable("REFERENCE_HTTP_ADDRESS"), variable("STEADFAST_HTTP_ADDRESS")
    for what, *request in routes.cases(namespace):
        if not options.rpc or what.split()[0] in options.rpc:
            yield what, [lambda a=address, r=request: routes.ask(a, *r) for address in ports]


def unthrottled(ask):
    """Waits while the reference says that it has too many requests."""

    def answer():
        said = ask()
        return said.get("code") != "RESOURCE_EXHAUSTED" and said.get("status") != 429 and said

    return eventually(answer)


def compare(case):
    what, (reference, ours) = case
    theirs = in_its_window(f"sweep, {what}, on the reference", lambda: unthrottled(reference))
    mine = in_its_window(f"sweep, {what}, on Steadfast", ours)
    return what, theirs, list(differences(theirs, mine))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--only", choices=["calls", "routes"], help="one half")
    parser.add_argument("--rpc", type=lambda names: names.split(","), help="RPC,RPC")
    parser.add_argument("--jobs", type=int, default=8, help="cases at the same time")
    options = parser.parse_args()

    namespace = f"sweep-{uuid.uuid4().hex[:8]}"
    clients = [prepare(address, namespace) for address in addresses()]
    for address in addresses():
        prepare(address, f"{namespace}-other")
    cases = []
    if options.only != "routes":
        cases += all_calls(options, clients, namespace)
    if options.only != "calls":
        cases += all_routes(options, namespace)
    answers, meant, differing = collections.Counter(), collections.Counter(), 0
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        for what, theirs, found in pool.map(compare, cases):
            answers[str(theirs.get("code", theirs.get("status")))] += 1
            reasons = [reason(f"{what}: {path[1:]}", one, other, MEANT) for path, one, other in found]
            meant.update(why for why in reasons if why)
            if None not in reasons:
                continue
            differing += 1
            print(what)
            for (path, one, other), why in zip(found, reasons, strict=True):
                if not why:
                    print(f"    {path[1:]}\n      reference {str(one)[:SHOWN]!r}\n      ours      {str(other)[:SHOWN]!r}")
            sys.stdout.flush()
    for why, count in meant.items():
        print(f"{count} differences on purpose: {why}")
    print(f"the reference's answers: {dict(answers.most_common())}")
    print(f"{len(cases)} cases, {differing} differ")
    sys.exit(1 if differing else 0)


if __name__ == "__main__":
    main()
