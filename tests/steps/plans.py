"""Plans for the workflow of plan.mjs, and the result that each must have."""

import hashlib
import itertools
import random

FAILED = "failed"


def step(name, ms=0, failures=0, attempts=10, pause=20, fatal=False, gate=None, deaf=False, sends=()):
    """The first `failures` attempts throw, and the next comes after `pause` ms. An attempt that succeeds first waits for the `gate`.

    Each attempt begins by sending the messages of `sends` to its own run. A `deaf` one ignores its abort signal.
    """
    return {"kind": "step", **locals()}


def activity(name, ms=0, fatal=False, gate=None):
    return {"kind": "activity", **locals()}


def unawaited(name, ms):
    """A step whose promise the workflow drops."""
    return {"kind": "unawaited", **locals()}


def sleep(ms):
    return {"kind": "sleep", "ms": ms}


def signal(name, timeout=None):
    """A test sends the signal unless it has a timeout. Its value is its name."""
    return {"kind": "signal", **locals()}


def ticks(count):
    return {"kind": "ticks", "count": count}


def halt(gate):
    return {"kind": "halt", "gate": gate}


def sequence(*parts):
    return {"kind": "sequence", "parts": parts}


def parallel(*parts):
    return {"kind": "parallel", "parts": parts}


def race(name, *parts, stops=False):
    """If it `stops` its losers, it is a `ctx.race`."""
    return {"kind": "race", "parts": [caught(part) for part in parts], "then": step(name), "stops": stops}


def caught(part):
    return {"kind": "caught", "part": part}


def listen(names, count, form, keeps, reminders, each):
    """A loop that races waits for these signals until it has read `count`, and follows each with the step `each`, if any.

    If it `keeps` its first wait, that enters the next race after it has lost. The `reminders` are sleeps that also take part, one
    after the other. A 0 among them ends the loop.
    """
    return {"kind": "listen", **locals()}


def handle(name, count, timeout, each):
    """A handler that runs the step `each`, if any, and a condition that waits until it has finished `count` signals."""
    return {"kind": "handle", **locals()}


def pool(parts, form, width, swallows):
    """It tries all parts, `width` at a time. Then it throws the first error, unless it `swallows` them."""
    return {"kind": "pool", **locals()}


def guarded(name, part, undo, shielded):
    """The steps of `undo` follow the part: always if they are `shielded`, and otherwise after a CancelledError."""
    return {"kind": "guarded", **locals()}


def throwing(name, parts, as_text, awaited):
    """A branch throws after the first part. It is `awaited` only after the second, or never."""
    return {"kind": "throwing", **locals()}


def dropped(part):
    """An async function awaits the step, and nothing awaits that function."""
    return {"kind": "dropped", "part": part}


def child(name, workflow, plan, detached, task_timeout):
    return {"kind": "child", **locals()}


def continued(part):
    """The run continues as new, with this plan."""
    return {"kind": "continued", "part": part}


def broken(how, listens):
    """A "type error", or a "late call" or a "late end" after a foreign await. If it `listens`, a wait for a signal is open."""
    return {"kind": "broken", **locals()}


def walk(part):
    """All parts of one workflow id, so without those of children."""
    yield part
    for inner in part.get("parts", [part["part"]] if "part" in part else []):
        yield from walk(inner)


def _mix(*parts):
    return hashlib.sha256(" ".join(map(str, parts)).encode()).hexdigest()[:8]


def expected(part, value=""):
    """The result of a plan, or FAILED."""
    if value == FAILED:
        return FAILED
    match part["kind"]:
        case "step" if part["failures"] >= (1 if part["fatal"] else part["attempts"]):
            return FAILED
        case "step":
            return _mix(value, part["name"], part["failures"] + 1)
        case "activity":
            return FAILED if part["fatal"] else _mix(value, part["name"])
        case "signal":
            return _mix(value, "timeout" if part["timeout"] else part["name"])
        case "sequence":
            for inner in part["parts"]:
                value = expected(inner, value)
        case "parallel":
            values = [expected(inner, value) for inner in part["parts"]]
            return FAILED if FAILED in values else _mix(*values)
        case "guarded" | "continued":
            return expected(part["part"], value)
        case "throwing":
            return expected(part["parts"][1], value)
        case "child" if not part["detached"]:
            return expected(part["plan"], value)
        case "caught":
            result = expected(part["part"], value)
            return _mix(value, "caught") if result == FAILED else result
    return value


def random_plan(seed):
    """It begins with a step. Most plans catch all errors."""
    dice = random.Random(seed)
    names = (f"n{number}" for number in itertools.count())

    def ms():
        return dice.choices([0, dice.randint(1, 30), dice.randint(30, 400), 3000], [40, 40, 19, 1])[0]

    def several(depth):
        return [part(depth - 1) for _ in range(dice.randint(2, 3))]

    def leaf():
        name = next(names)
        leaves = [
            (8, step(name, ms())),
            (3, step(name, ms(), failures=dice.randint(1, 2), pause=dice.randint(1, 200))),
            (1, step(name, ms(), failures=2, attempts=2)),
            (1, step(name, ms(), failures=1, fatal=True)),
            (2, activity(name, ms(), fatal=dice.random() < 0.2)),
            (1, unawaited(name, ms())),
            (2, sleep(dice.randint(1, 300))),
            (2, signal(name)),
            (1, signal(name, timeout=dice.randint(1, 300))),
            (1, ticks(dice.randint(1, 20))),
        ]
        return dice.choices([it for _, it in leaves], [weight for weight, _ in leaves])[0]

    def part(depth):
        kind = dice.choice(["leaf", "sequence", "sequence", "parallel", "parallel", "race"]) if depth else "leaf"
        if kind == "race":
            return race(next(names), *several(depth))
        made = leaf() if kind == "leaf" else {"kind": kind, "parts": several(depth)}
        return caught(made) if expected(made) == FAILED and dice.random() < 0.6 else made

    return sequence(step("first", ms()), *several(3), step("last"))
