"""Makes answers comparable: replaces or removes values that may differ between two correct servers.

Run ids and other UUIDs become `#1`, `#2` in the order of their appearance. Times, tokens, sizes and names of the
servers are removed. May depend only on the generated messages.
"""

import base64
import re

from google.protobuf.json_format import MessageToDict

UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
ACTION = re.compile(r"-\d{4}-\d\d-\d\dT[\d:]+Z$")
TIME = re.compile(r"^\d{4}-\d\d-\d\dT[\d:.]+Z$")

# Fields with times, sizes, or numbers that only one of the servers counts.
LEFT_OUT = {
    "taskId",
    "eventTime",
    "taskToken",
    "backlogCountHint",
    "nextPageToken",
    "historySizeBytes",
    "stateTransitionCount",
    "externalPayloadStats",
    "externalPayloadSizeBytes",
    "externalPayloadCount",
    "executionDuration",
    "stateSizeBytes",
    # These depend on the speed of the machine.
    "pollerScalingDecision",
    "longPollToken",
    "conflictToken",
}
# Lists that have a random order on the reference.
SORTED = {"pendingActivities": "activityId", "pendingChildren": "workflowId"}
# Durations whose fraction of a second depends on the exact start of the previous run.
ROUGH = {"firstWorkflowTaskBackoff", "currentRetryInterval", "startToCloseTimeout"}


class Names:
    """The names that one player gives to ids. `known` has ids with fixed names."""

    def __init__(self, unique="", known=()):
        self.unique = unique
        self.known = dict(known)

    def text(self, text):
        # The library for field masks varies its error texts on purpose.
        text = text.replace(self.unique, "").replace("\u00a0", " ")
        text = ACTION.sub("-TIME", text)
        if TIME.match(text):
            return "TIME" if not text.startswith("0001") else text
        return UUID.sub(lambda found: self.known.setdefault(found[0], f"#{len(self.known)}"), text)

    def message(self, message):
        return self.value(MessageToDict(message))

    def value(self, value, field=""):
        if isinstance(value, dict) and value.keys() == {"data", "metadata"}:
            return self.text(base64.b64decode(value["data"]).decode(errors="replace"))
        if field == "requestIdInfos":
            # In later runs of a chain, the reference has a random request id for the start, and Steadfast keeps that
            # of the first run.
            is_start = lambda info: info["eventType"] == "EVENT_TYPE_WORKFLOW_EXECUTION_STARTED"  # noqa: E731
            value = {"start" if is_start(info) else id_: info for id_, info in value.items()}
        if isinstance(value, dict):
            kept = ((key, item) for key, item in sorted(value.items()) if key not in LEFT_OUT)
            # An empty list means the same as no list.
            kept = ((key, item) for key, item in kept if (key, item) != ("autoResetPoints", {}))
            return {self.text(key): self.value(item, key) for key, item in kept}
        if isinstance(value, list):
            if field in SORTED:
                value = sorted(value, key=lambda item: item.get(SORTED[field], ""))
            return [self.value(item) for item in value]
        if isinstance(value, str):
            if field in ROUGH and value.endswith("s"):
                return f"{round(float(value[:-1]))}s"
            return self.text(value)
        return value
