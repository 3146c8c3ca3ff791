"""Makes outputs of the command line comparable: JSON becomes values, and tables become lines without column widths.

Ids become `#1`, `#2` in the order of their appearance. Times, addresses and sizes are removed. May depend on
`normal`.
"""

import json
import re
from datetime import UTC, datetime

from normal import Names

TIME = re.compile(r"(\d{4})-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z| ?[+-]\d\d:?\d\d( UTC)?)?")
# A time in another year is from the script, so it is compared.
YEARS = {str(datetime.now(UTC).year + more) for more in (0, 1)}
# Parts of lines that depend on the time, the machine or the server: the pattern, and its replacement.
ROUGH = [
    (
        r"\b(\d+|an?|a few|about an?) (second|minute|hour|day|week|month|year)s? (ago|from now)\b|\bnow\b",
        "MOMENT",
    ),
    (
        r"\b(StateTransitionCount|HistorySize|RunTime|Total Duration|ExecutionDuration|LongPollToken|"
        r"taskId:|historySizeBytes:) +\S+",
        r"\1 N",
    ),
    # A set, which has no fixed order.
    (r"(\.(?:core|lang)UsedFlags\[)\d+\]: \d+", r"\1]"),
    (r"\b[A-Za-z0-9+/_-]{60,}={0,2}", "TOKEN"),
    (r"127\.0\.0\.1:\d{2,}", "ADDRESS"),
    (r"\bworker-[0-9a-f]{32}\b", "STICKY"),
    (r'"(stateSizeBytes|stateTransitionCount|executionDuration)":"[^"]*"', r'"\1":"N"'),
    # Durations in a trace.
    (r"\(\d+m?s\)", "(N)"),
    # The age and rates of a backlog. A long age continues in the next line of its cell.
    (r"( (?:workflow|activity|nexus) \d+) [\d.hmsµn ]+s( -?[\d.e-]+){3}$", r"\1 AGE RATES"),
    # The time since a worker's last heartbeat.
    (r"MOMENT [\d.]+m?s$", "MOMENT"),
    (r"(ElapsedSinceLastHeartbeat) +\S+", r"\1 N"),
    (r'("CurrentHost(?:CPU|Mem)Usage"):[\d.e-]+', r"\1:N"),
    # Values of the command line, in an order that changes.
    (r"(allowed values are:) .*", r"\1 VALUES"),
    # The progress of a command, which overwrites its line.
    (r"Processing HistoryEvents \(\d+/\d+\)|\x1b\[\d*[A-Z]", ""),
]
ROUGH = [(re.compile(pattern), stays) for pattern, stays in ROUGH]
# At the end of --command-timeout, it is chance whether the command line first sees its own timer, its call's or the server's.
TIMEOUT = re.compile(
    r"^Error: (program interrupted|.*: context deadline exceeded|.*: stream terminated by RST_STREAM with error code: CANCEL)$",
    re.MULTILINE,
)
SETS = {"coreUsedFlags", "langUsedFlags"}
# It depends on timing whether a task comes with the answer to another task or with a poll. The wait of a continued
# run depends on the duration of the previous run.
OF_THE_MOMENT = {
    "workflowTaskStartedEventAttributes": "requestId",
    "workflowExecutionStartedEventAttributes": "firstWorkflowTaskBackoff",
}
LEFT_OUT = {
    "approximateBacklogAge",
    "backlogIncreaseRate",
    "currentHostCpuUsage",
    "currentHostMemUsage",
    "durationMillis",
    "elapsedSinceLastHeartbeat",
    "lastAccessTime",
    "last_access_time",
    "longPollToken",
    "tasksAddRate",
    "tasksDispatchRate",
}


class Printed:
    """The names that one player gives to ids and addresses."""

    def __init__(self, namespace, address, folder):
        self.own = {str(folder): "FOLDER", namespace: "NAMESPACE", address: "ADDRESS"}
        self.names = Names()

    def output(self, text, arguments, step):
        """Parses the output as JSON if the command asked for JSON, or else as text."""
        if step.lines is None and {"json", "jsonl"} & set(arguments):
            try:
                values = [self.words(self.names.value(lasting(value))) for value in json_values(text)]
            except ValueError:
                return self.text(text, step)
            return in_order(values) if step.sorted else values
        return self.text(text, step)

    def errors(self, text, arguments, step):
        if "--command-timeout" in arguments:
            text = TIMEOUT.sub("Error: TIMEOUT", text)
        return self.text(text, step)

    def text(self, text, step):
        found = (self.own_names(re.sub(r"\s+", " ", line).strip()) for line in text.splitlines())
        # Ids in lines that are not compared get no number.
        kept = [line for line in found if line and (step.lines is None or re.search(step.lines, line))]
        kept = [line for line in (self.word(line).strip() for line in kept) if line]
        return sorted(kept) if step.sorted else kept

    def own_names(self, text):
        for own, name in self.own.items():
            text = text.replace(own, name)
        return text

    def word(self, text):
        text = self.own_names(text)
        text = TIME.sub(lambda at: "TIME" if at[1] in YEARS else at[0], text)
        for pattern, stays in ROUGH:
            text = pattern.sub(stays, text)
        return self.names.text(text)

    def words(self, value):
        if isinstance(value, dict):
            kept = ((key, item) for key, item in value.items() if key not in LEFT_OUT)
            return {self.word(key): sorted(item) if key in SETS else self.words(item) for key, item in kept}
        if isinstance(value, list):
            return [self.words(item) for item in value]
        return self.word(value) if isinstance(value, str) else value


def lasting(value):
    """Removes the fields that depend on timing. This must come before ids get their numbers."""
    if isinstance(value, list):
        return [lasting(item) for item in value]
    if not isinstance(value, dict):
        return value
    kept = {}
    for name, item in value.items():
        kept[name] = lasting(item)
        if name in OF_THE_MOMENT and isinstance(item, dict):
            kept[name].pop(OF_THE_MOMENT[name], None)
    return kept


def in_order(value):
    """Sorts all lists in the value, for outputs without a fixed order."""
    if isinstance(value, dict):
        return {key: in_order(item) for key, item in value.items()}
    if isinstance(value, list):
        return sorted((in_order(item) for item in value), key=lambda item: json.dumps(item, sort_keys=True))
    return value


def json_values(text):
    """Parses a text with one or more JSON values."""
    decoder, at = json.JSONDecoder(), 0
    while text[at:].strip():
        at += len(text[at:]) - len(text[at:].lstrip())
        value, at = decoder.raw_decode(text, at)
        yield value
