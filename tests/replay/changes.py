"""Changes of workflow code, safe and breaking. The table does not say which is which: a real deploy does, and the SDKs differ.

A program is a list of operations, which each worker in workers/ interprets as workflow code.
"""

import random
from dataclasses import dataclass
from enum import Enum, auto

# These activities always fail and are retried, so they stay pending until the test completes them.
HELD = ("hold", "holdAgain")


def activity(name, size=1, seconds=600):
    """`name` is reserve, charge, ship or one of HELD. The argument `size` is the length of the result, and `seconds` the timeout."""
    return {"op": "activity", "name": name, "size": size, "seconds": seconds}


def local(name):
    """A local activity, or a step in the small SDK."""
    return {**activity(name), "op": "local"}


def parallel(*body):
    return {"op": "parallel", "body": body}


def repeat(times, *body):
    return {"op": "repeat", "times": times, "body": body}


def timer(milliseconds=10):
    return {"op": "timer", "milliseconds": milliseconds}


def signal(name):
    return {"op": "signal", "name": name}


def receive(name, kind="text"):
    """Waits for a signal whose input is a text or a number, in the SDKs with types. Unlike `signal`, it has no dynamic handler in Java."""
    return {"op": "receive", "name": name, "kind": kind}


def child(name):
    return {"op": "child", "name": name}


def on_update(*body):
    return {"op": "onUpdate", "name": "amend", "body": body}


def patch(old, new):
    return {"op": "patch", "name": "fix", "old": old, "body": new}


RESERVE, CHARGE, SHIP = activity("reserve"), activity("charge"), activity("ship")
# What remains of a patch when its old branch is deleted.
DEPRECATE_PATCH = {"op": "deprecatePatch", "name": "fix"}
SIDE_EFFECT, LOG, BUG, FAIL, RETURN = ({"op": op} for op in ("sideEffect", "log", "bug", "fail", "return"))
# A run gets the first signal while no worker runs, and the second at the end of a deploy.
PROCEED, FINISH = signal("proceed"), signal("finish")


class State(Enum):
    """How a run comes to the deploy. After the last three, it has a pending workflow task."""

    RESTING = auto()
    UPDATED = auto()
    RESET = auto()
    JUST_RESET = auto()
    SIGNALLED = auto()
    NEVER_BEGUN = auto()


@dataclass(frozen=True)
class Change:
    """If `new` is None, the new worker lacks the workflow type."""

    old: list
    new: list | None
    state: State = State.RESTING

    def operations(self):
        return set(_operations([*self.old, *(self.new or [])]))


def _operations(program):
    for operation in program:
        yield operation["op"]
        yield from _operations([*operation.get("body", []), *operation.get("old", [])])


def edit(old, new, state=State.RESTING):
    """Both programs then wait for the last signal."""
    return Change([*old, FINISH], [*new, FINISH], state)


def keep(program, state=State.RESTING):
    return edit(program, program, state)


def after_signal(operation):
    """The operation is new, and the first one of the pending task."""
    return edit([RESERVE, PROCEED], [RESERVE, PROCEED, operation], State.SIGNALLED)


def at_start(operation):
    return edit([RESERVE], [operation, RESERVE], State.NEVER_BEGUN)


PATCH = patch([RESERVE], [CHARGE])
OVER_1000_EVENTS = repeat(8, parallel(*[RESERVE] * 41))
OVER_4_MB = repeat(5, activity("reserve", size=900_000))

# Each worker also has these workflow types.
CHILDREN = {"Invoice": [], "Receipt": []}

# The key is the workflow type, and the id of its run.
CHANGES = {
    "Unchanged": keep([RESERVE, timer(), local("charge"), parallel(CHARGE, SHIP), child("Invoice")]),
    "LogAdded": edit([RESERVE], [LOG, RESERVE, LOG]),
    "NotReached": Change([RESERVE, FINISH, CHARGE], [RESERVE, FINISH, SHIP, timer()]),
    "ActivityRenamed": edit([RESERVE, SHIP], [CHARGE, SHIP]),
    "ActivityAdded": edit([RESERVE, SHIP], [RESERVE, CHARGE, SHIP]),
    "ActivityAddedLast": edit([RESERVE], [RESERVE, CHARGE]),
    "ActivityRemoved": edit([RESERVE, CHARGE, SHIP], [RESERVE, SHIP]),
    "ActivityRemovedLast": edit([RESERVE, CHARGE], [RESERVE]),
    "ActivityOtherArgument": edit([RESERVE], [activity("reserve", size=2)]),
    "ActivityOtherTimeout": edit([RESERVE], [activity("reserve", seconds=900)]),
    "ActivitiesSwapped": edit([RESERVE, CHARGE], [CHARGE, RESERVE]),
    "ActivitiesMadeParallel": edit([RESERVE, CHARGE], [parallel(RESERVE, CHARGE)]),
    "PendingActivityKept": keep([RESERVE, activity("hold")]),
    "PendingActivityRenamed": edit([RESERVE, activity("hold")], [RESERVE, activity("holdAgain")]),
    "LocalRenamed": edit([local("reserve"), SHIP], [local("charge"), SHIP]),
    "LocalAdded": edit([RESERVE, SHIP], [RESERVE, local("charge"), SHIP]),
    "LocalAddedLast": edit([RESERVE], [RESERVE, local("charge")]),
    "SideEffectKept": keep([SIDE_EFFECT, RESERVE]),
    "SideEffectAdded": edit([RESERVE], [SIDE_EFFECT, RESERVE]),
    "TimerAdded": edit([RESERVE], [timer(), RESERVE]),
    "TimerRemoved": edit([timer(), RESERVE], [RESERVE]),
    "TimerOtherDuration": edit([timer(10), RESERVE], [timer(20), RESERVE]),
    "ChildAdded": edit([RESERVE], [child("Invoice"), RESERVE]),
    "ChildRemoved": edit([child("Invoice"), RESERVE], [RESERVE]),
    "ChildOtherType": edit([child("Invoice")], [child("Receipt")]),
    "UpdateKept": keep([on_update(CHARGE), RESERVE], State.UPDATED),
    "UpdateChanged": edit([on_update(CHARGE), RESERVE], [on_update(SHIP), RESERVE], State.UPDATED),
    "UpdateRemoved": edit([on_update(CHARGE), RESERVE], [RESERVE], State.UPDATED),
    "PatchAdded": edit([RESERVE], [PATCH]),
    "PatchKept": keep([PATCH]),
    "PatchRemoved": edit([PATCH], [CHARGE]),
    "PatchDeprecated": edit([PATCH], [DEPRECATE_PATCH, CHARGE]),
    "PatchDeprecatedEarly": edit([RESERVE], [DEPRECATE_PATCH, CHARGE]),
    "TypeRemoved": Change([RESERVE, FINISH], None),
    "TypeRemovedNeverBegun": Change([RESERVE, FINISH], None, State.NEVER_BEGUN),
    "BugInThePast": edit([RESERVE, SHIP], [RESERVE, BUG, SHIP]),
    "FailsEarly": edit([RESERVE, SHIP], [RESERVE, FAIL, SHIP]),
    "ReturnsEarly": edit([RESERVE, SHIP], [RESERVE, RETURN, SHIP]),
    "SignalledActivity": after_signal(CHARGE),
    "SignalledLocal": after_signal(local("charge")),
    "SignalledSideEffect": after_signal(SIDE_EFFECT),
    "SignalledPatch": after_signal(PATCH),
    "SignalledDeprecatedPatch": after_signal(DEPRECATE_PATCH),
    "SignalledBug": after_signal(BUG),
    "SignalledFails": after_signal(FAIL),
    "SignalledRenamed": edit([RESERVE, PROCEED], [CHARGE, PROCEED], State.SIGNALLED),
    "NeverBegunLocal": at_start(local("charge")),
    "NeverBegunSideEffect": at_start(SIDE_EFFECT),
    "NeverBegunPatch": at_start(PATCH),
    "NeverBegunBug": at_start(BUG),
    "ResetKept": keep([RESERVE, SHIP], State.RESET),
    "ResetRenamed": edit([RESERVE, SHIP], [RESERVE, CHARGE], State.RESET),
    "ResetBeforeTheChange": edit([RESERVE, SHIP], [RESERVE, CHARGE], State.JUST_RESET),
    "LongKept": keep([OVER_1000_EVENTS, SHIP]),
    "LongRenamed": edit([OVER_1000_EVENTS, SHIP], [OVER_1000_EVENTS, CHARGE]),
    "LargeKept": keep([OVER_4_MB, SHIP]),
    "LargeRenamed": edit([OVER_4_MB, SHIP], [OVER_4_MB, CHARGE]),
}


def only(*names):
    return {name: CHANGES[name] for name in names}


def random_changes(seed, count):
    """Random programs, in which one operation is kept, patched, removed, replaced or added."""
    chance = random.Random(seed)
    simple = [RESERVE, CHARGE, local("reserve"), local("ship"), timer(), child("Invoice"), LOG]

    def operation():
        return parallel(*chance.sample(simple, 2)) if chance.random() < 0.2 else chance.choice(simple)

    def change():
        old = [operation() for _ in range(chance.randint(1, 4))]
        at = chance.randint(0, len(old))
        before, replaced, after = old[:at], old[at : at + 1], old[at + 1 :]
        added = [operation()]
        middle = chance.choice([replaced, [patch(replaced, added)], [], added, added + replaced])
        return edit(old, before + middle + after)

    return {f"Random{number}": change() for number in range(count)}
