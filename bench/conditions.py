"""The conditions under which a case runs: its store, and whether retention is at work."""

import argparse
import json
import sys
import urllib.error
import urllib.request
from dataclasses import dataclass, replace
from pathlib import Path

from cases import Case

# Each store, and what the names of its rows get.
STORES = {"sqlite": "", "postgres": ", PostgreSQL", "sqlite-without-redo": ", no redo log"}
STATES = {"steady": [True], "new": [False], "both": [True, False]}
# Runs expire in groups, so a run may stay this much longer than its retention.
LATE_SECONDS = 6
# A measurement of this length has several groups, and several checkpoints of SQLite.
MEASURED_SECONDS_MIN = 15


@dataclass(frozen=True)
class Condition:
    store: str
    retention_seconds: int
    is_steady: bool
    # Whether the run on a new database is compared with a steady one. Then it takes as long.
    is_base: bool = False

    def suits(self, side: str) -> bool:
        return self.store == "sqlite" or side in ("ours", "before")

    def row(self, name: str) -> str:
        return name + STORES[self.store] + (", new database" if self.is_base else "")

    def applied_to(self, case: Case) -> Case:
        """In the steady state, the warm-up lasts until as many runs expire as start."""
        arguments = list(case.arguments)
        if self.is_steady:
            arguments[arguments.index("--warmup") + 1] = str(self.retention_seconds + LATE_SECONDS)
        if self.is_steady or self.is_base:
            seconds = arguments.index("--seconds") + 1
            arguments[seconds] = str(max(float(arguments[seconds]), MEASURED_SECONDS_MIN))
        return replace(case, name=self.row(case.name), arguments=tuple(arguments))

    def prepare(self, data: Path) -> None:
        if self.store == "sqlite-without-redo":
            # The store uses no redo log while this file exists (docs/internals/sqlite.md).
            data.mkdir(parents=True)
            (data / "ours.db-redo.damaged").touch()

    def settings(self, side: str) -> list[str]:
        """The server's flags that allow a short retention."""
        settings = ['system.namespaceMinRetentionLocal="1s"'] if self.is_steady else []
        if self.is_steady and side == "reference":
            # By default, it deletes a run up to half an hour late.
            settings.append('history.retentionTimerJitterDuration="1s"')
        return [word for setting in settings for word in ("--dynamic-config-value", setting)]

    def set_retention(self, http_port: int, api_key: str | None) -> None:
        if not self.is_steady:
            return
        config = {"workflowExecutionRetentionTtl": f"{self.retention_seconds}s"}
        request = urllib.request.Request(
            f"http://127.0.0.1:{http_port}/api/v1/namespaces/default/update",
            data=json.dumps({"config": config}).encode(),
            headers={"Content-Type": "application/json"} | ({"Authorization": f"Bearer {api_key}"} if api_key else {}),
        )
        try:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30).close()
        except urllib.error.HTTPError as refusal:
            sys.exit(f"the server refuses a short retention, so use --state new: {refusal.read().decode()}")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--store", choices=STORES, action="append", help="may be repeated; default: sqlite and postgres")
    parser.add_argument(
        "--state",
        choices=STATES,
        default="steady",
        help="steady (the default): as many runs expire as start; new: nothing expires yet; both: with their ratios",
    )
    parser.add_argument("--retention", type=int, default=10, metavar="SECONDS", help="of the steady state")


def of(case: Case, options: argparse.Namespace) -> list[Condition]:
    """A case without a steady state runs on a new database."""
    states = STATES[options.state] if case.is_even else [False]
    return [
        Condition(store, options.retention, is_steady, is_base=len(states) > 1 and not is_steady)
        for store in options.store or ["sqlite", "postgres"]
        for is_steady in states
    ]


def pairs(chosen: list[Case], options: argparse.Namespace) -> list[tuple[str, str]]:
    """The rows that are worth dividing: the steady state by a new database, and the redo log by its absence."""
    found = []
    for case in chosen:
        every = of(case, options)
        for one in every:
            bases = [replace(one, is_steady=False, is_base=True)]
            bases += [replace(one, store="sqlite-without-redo")] if one.store == "sqlite" else []
            found += [(one.row(case.name), base.row(case.name)) for base in bases if base != one and base in every]
    return found


def summary(options: argparse.Namespace) -> str:
    state = f"Closed loops have a retention of {options.retention} s at work."
    database = "On PostgreSQL, CPU and bytes include those of the database."
    return f"{'Nothing expires.' if options.state == 'new' else state} {database}"
