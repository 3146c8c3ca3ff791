"""The ledger of a load: what its callers were told, and the invariants that compare this with what the workflow has seen."""

from collections import Counter
from enum import Enum


class Reason(Enum):
    """What a refusal claims."""

    TRANSIENT = "try again"
    NOT_FOUND = "no run is open"
    PAUSED = "the workflow is paused"
    OTHER = "none of these"


class Ledger:
    """A message is a unique text. One that was sent and got no acknowledgement may be seen once, or not at all."""

    def __init__(self, true_reasons=()):
        self._true_reasons = {Reason.TRANSIENT, *true_reasons}
        self._sent = set()
        self._rejected = set()
        self._queries = []
        self.refusals = []
        self.acknowledged = []

    def send(self, message):
        assert message not in self._sent, f"{message} is not unique"
        self._sent.add(message)

    def acknowledge(self, message):
        self.acknowledged.append(message)

    def reject(self, message):
        """The workflow's validator has rejected it, so it must have no effect."""
        self._rejected.add(message)

    def refuse(self, message, reason, text):
        self.refusals.append((message, reason, text))

    def begin_query(self, name):
        """Returns the function that takes the answer, which must show all that is acknowledged by now."""
        due = set(self.acknowledged)
        return lambda shown: self._queries.append((name, due - set(shown)))

    def false_refusals(self):
        return [f"{message} was refused: {text}" for message, reason, text in self.refusals if reason not in self._true_reasons]

    def violations(self, seen):
        """One line for each broken invariant. `seen` has the messages that the workflow has seen, with their repeats."""
        counts = Counter(seen)
        return [
            *self.false_refusals(),
            *(f"{message} was acknowledged, and is lost" for message in self.acknowledged if message not in counts),
            *(f"{message} was seen {count} times" for message, count in counts.items() if count > 1),
            *(f"{message} was seen, but never sent" for message in counts if message not in self._sent),
            *(f"{message} was seen, but rejected" for message in counts if message in self._rejected),
            *(f"{name} does not show {', '.join(sorted(missing))}" for name, missing in self._queries if missing),
        ]

    def check(self, seen):
        assert self.acknowledged, "nothing was acknowledged"
        violations = self.violations(seen)
        assert not violations, "\n".join([f"{len(violations)} violations with {len(self._sent)} messages:", *violations])
