"""The evidence about one run: its history from the server, and its entries in the ledger."""

import json
import re
from collections import defaultdict

from audit import markers
from client import value_of, values_of
from history import attributes, event_name

ENDS = {"Completed", "Failed", "Canceled", "ContinuedAsNew", "Terminated", "TimedOut"}


def time_of(event):
    return event.event_time.ToMilliseconds()


class Run:
    def __init__(self, stage, name, run_id):
        self.name, self.id = name, run_id
        self.events = stage.history(name, run_id)
        self._kinds = [event_name(it) for it in self.events]
        self.input = values_of(attributes(self.events[0]).input)
        self.markers = markers(self.events)
        end = self._kinds[-1].removeprefix("WorkflowExecution")
        self.end = end if end in ENDS else None
        self.cancellation = next(iter(self.of("WorkflowExecutionCancelRequested")), None)
        self._stage = stage
        # What the code sees in a replay of the whole history.
        self.trace = []

    def of(self, *kinds, after=None):
        first = after.event_id if after else 0
        return [event for event, kind in zip(self.events[first:], self._kinds[first:]) if kind in kinds]

    def ledger(self, kind):
        return [it for it in self._stage.ledger(kind) if it["run"] == self.id]

    def live_traces(self, pid=None):
        """One for each time that a worker has invoked the run's function."""
        traces = defaultdict(list)
        for entry in self.ledger("seen"):
            if pid in (None, entry["pid"]):
                traces[entry["trace"]].append(entry["what"])
        return list(traces.values())

    def seen(self, kind):
        return [it[1] for it in self.trace if it[0] == kind]

    def warnings(self):
        recorded = map(attributes, self.of("MarkerRecorded"))
        return [value_of(it.details["warning"].payloads[0]) for it in recorded if it.marker_name == "steadfast-warning"]

    def warns(self, kind, name):
        """A long list of names ends with a count of the others."""
        return any(it["kind"] == kind and re.search(rf"\b{name}\b|\d+ more", it["message"]) for it in self.warnings())

    def describe(self):
        events = [f"{it.event_id} {time_of(it)} {kind} {_gist(it)}" for it, kind in zip(self.events, self._kinds)]
        steps = [f"{it['at']} {it['name']} attempt {it['attempt']} in process {it['pid']}" for it in self.ledger("step")]
        return "\n".join([json.dumps(self.input), *events, *steps, *map(json.dumps, [*self.live_traces(), self.trace])])


def _gist(event):
    fields = attributes(event)
    if event_name(event) == "MarkerRecorded":
        details = [it.data.decode() for key, value in fields.details.items() if key != "result" for it in value.payloads]
        return " ".join([fields.marker_name, *details])
    texts = [getattr(fields, name, "") for name in ("timer_id", "signal_name", "workflow_id", "identity")]
    return " ".join(filter(None, [*texts, hasattr(fields, "failure") and fields.failure.message]))
