"""Random plans with signals, cancellations, clean-up, children and mistakes.

A message comes from the caller after some delay, or from inside a step. The latter hits its moment on any machine.
"""

import itertools
import random

import plans
from plans import FAILED, caught, expected, parallel, sequence, step, walk

CANCEL = {"kind": "cancel"}
QUERY = {"kind": "query", "name": "input"}
# The names of the steps that may begin after a cancellation begin with this.
UNDO = "undo-"
# In these races, a signal may go to a branch that has lost. The run must then warn of that.
LOSSY_FORMS = ["nested", "wrapped", "hand-made"]
# `ctx.select` and `ctx.race`.
EXACT_FORMS = ["select", "stopping"]
# The workflows "plan" and "strict" have edition 1, and "second" has edition 2.
WORKFLOWS = {"plan": 3, "strict": 1, "second": 4}
# A theme says when the run is cancelled, or what else is special. They take turns, so that each group of seeds has them all.
THEMES = ["plain", "any step", "last step", "any time", "pool", "clean-up", "last signal", "after race", "long", "broken", "continued"]
RELEASED_THEMES = ["plain", "any step", "last step", "any time", "pool", "after race"]


def signal_of(name):
    return {"kind": "signal", "name": name}


class Scenario:
    """`plan` is for the `workflow`, and `messages` are for the caller, each with its delay in ms.

    A `released` one has only what the first released SDK can run to an end.
    """

    def __init__(self, seed, task_timeout, released=False, workflows=WORKFLOWS):
        self._dice = random.Random(seed)
        self._numbers = itertools.count()
        self._task_timeout, self._released = task_timeout, released
        self._is_in_child = False
        themes = RELEASED_THEMES if released else THEMES
        self.theme = themes[seed % len(themes)]
        self.workflow = "plan" if released else self._dice.choices([*workflows], [*workflows.values()])[0]
        self._has_editions = "second" in workflows and not released
        self.messages = []
        self.plan = sequence(step("first"), *self._themed()) | {"released": released}
        if self._chance(0.3) and not released:
            self._send_later(QUERY)

    def _themed(self):
        match self.theme:
            case "any step":
                return [self._cancelled_within(self._guarded(self._part(3))), step("last")]
            case "any time":
                self._send_later(CANCEL)
                return [self._guarded(self._part(3)), step("last")]
            case "last step" | "last signal":
                message = CANCEL if self.theme == "last step" else signal_of("unread")
                return [self._part(1) if self._chance(0.3) else self._step(), step("last", sends=[message])]
            case "pool":
                return [self._guarded(parallel(self._cancelled_within(self._pool()), self._part(2))), step("last")]
            case "clean-up":
                saga = self._guarded(sequence(self._part(1), step(self._name(), failures=1, fatal=True)), shielded=True)
                saga["undo"][0]["sends"] = [CANCEL]
                return [parallel(saga, self._part(2)), step("last")]
            case "after race":
                race = self._race(self._part(1), self._guarded(plans.sleep(3_600_000)))
                return [self._listen(), race, step(self._name(), sends=[CANCEL]), self._part(1), step("last")]
            case "long":
                steps = plans.pool([step(self._name()) for _ in range(150)], "lanes", 10, swallows=False)
                rest = sequence(self._listen(), self._handle(), self._guarded(self._part(2)))
                return [steps, self._cancelled_within(rest) if self._chance(0.5) else rest, step("last")]
            case "broken":
                how = self._dice.choice(["type error", "late call", "late call", "late end"])
                return [self._step(), plans.broken(how, listens=self._chance(0.8))]
            case "continued":
                return [self._generations()]
        return [self._throwing(1), self._listen(), self._part(3), plans.dropped(step(self._name(), ms=300)), step("last")]

    def _generations(self):
        """The last step of each run sends a signal that only the final run reads."""
        name, count = self._name(), self._dice.randint(1, 3)
        plan = sequence(*[plans.signal(name)] * count, self._listen(), step("last"))
        for _ in range(count):
            sends = [signal_of(name), CANCEL] if self._chance(0.15) else [signal_of(name)]
            plan = sequence(self._part(1), step(self._name(), sends=sends), plans.continued(plan))
        return plan

    def _cancelled_within(self, part):
        part = sequence(part, self._step())
        chosen = self._dice.choice([it for it in walk(part) if it["kind"] == "step"])
        chosen["sends"] = [*chosen["sends"], CANCEL]
        return part

    def _part(self, depth):
        if depth == 0:
            return self._leaf()
        made = self._one_of(
            (1, self._leaf),
            (3, lambda: sequence(*self._several(depth))),
            (4, lambda: parallel(*self._several(depth))),
            (2, lambda: self._race(*self._several(depth))),
            (2, lambda: self._guarded(self._part(depth - 1))),
            (1, lambda: self._throwing(depth - 1)),
            (0 if self._released else 2, lambda: self._child(depth - 1)),
        )
        return caught(made) if expected(made) == FAILED and self._chance(0.8) else made

    def _race(self, *parts):
        return plans.race(self._name(), *parts, stops=self.workflow == "second" and self._chance(0.6))

    def _several(self, depth):
        return [self._part(depth - 1) for _ in range(self._dice.randint(2, 3))]

    def _leaf(self):
        return self._one_of(
            (8, self._step),
            (1, lambda: step(self._name(), self._ms(), failures=1, fatal=True)),
            (2, lambda: plans.activity(self._name(), self._ms(), fatal=self._chance(0.2))),
            (1, lambda: plans.unawaited(self._name(), self._ms())),
            (1, lambda: plans.dropped(self._step())),
            (2, lambda: plans.sleep(1 + self._ms())),
            (1, lambda: plans.ticks(self._dice.randint(1, 20))),
            (1, self._pool),
            (3, self._listen),
            (0 if self._released else 3, self._handle),
        )

    def _step(self, prefix=""):
        """It succeeds in the end. Few different pauses make retries share their timers."""
        failures = self._dice.choice([0, 0, 0, 1])
        return step(prefix + self._name(), self._ms(), failures, pause=self._dice.choice([20, 100]), deaf=self._chance(0.5))

    def _pool(self):
        """In the workflow "plan", what follows a swallowed cancellation counts as clean-up."""
        length = self._dice.randint(1, 2)
        items = [sequence(*[self._step() for _ in range(length)]) for _ in range(self._dice.randint(3, 7))]
        return plans.pool(items, self._dice.choice(["limit", "lanes"]), self._dice.randint(1, 4), swallows=self.workflow != "plan")

    def _guarded(self, part, shielded=False):
        shielded = shielded or (self._chance(0.5) and not self._released)
        prefix = UNDO if shielded or self.workflow == "plan" else ""
        return plans.guarded(prefix + self._name(), part, [self._step(prefix), self._step(prefix)], shielded)

    def _throwing(self, depth):
        if self._released:
            return self._part(depth)
        parts = [step(self._name()), sequence(self._part(depth), self._step())]
        return plans.throwing(self._name(), parts, as_text=self._chance(0.3), awaited=self._chance(0.7))

    def _child(self, depth):
        was_in_child, self._is_in_child = self._is_in_child, True
        plan = sequence(self._part(depth), step("last"))
        if self._chance(0.2):
            plan = sequence(self._step(), plans.continued(plan))
        self._is_in_child = was_in_child
        return plans.child(self._name(), self.workflow, plan, self._chance(0.2), self._task_timeout)

    def _listen(self):
        names = [self._name() for _ in range(self._dice.randint(2, 3))]
        sent = self._dice.choices(names, k=self._dice.randint(2, 5))
        forms = [] if self.workflow == "second" else ["bare", "bare", "mapped", "mapped", "any", *LOSSY_FORMS]
        form = self._dice.choice(forms + EXACT_FORMS if self._has_editions else forms)
        reminders = [1 + self._ms() for _ in range(self._dice.choice([0, 0, 1, 2]))]
        # A loop that can lose signals must not wait for all of them.
        if form in LOSSY_FORMS or self._released:
            reminders += [200, 0]
        count = len(sent) - self._dice.choice([0, 0, 1])
        return self._fed(plans.listen(names, count, form, form not in EXACT_FORMS and self._chance(0.3), reminders, self._reaction()), sent)

    def _handle(self):
        name, count = self._name(), self._dice.randint(1, 3)
        timeout = 1 + self._ms() if self._chance(0.3) else None
        return self._fed(plans.handle(name, count, timeout, self._reaction()), [name] * (count + self._dice.randint(0, 1)))

    def _reaction(self):
        return self._step() if self._chance(0.6) else None

    def _fed(self, reader, names):
        """The signals come from the caller, all before the reader begins, all in one task, or one by one."""
        signals = [signal_of(name) for name in names]
        if self._chance(0.4) and not self._is_in_child:
            for signal in signals:
                self._send_later(signal)
            return reader
        return self._one_of(
            (1, lambda: sequence(step(self._name(), sends=signals), reader)),
            (1, lambda: parallel(reader, step(self._name(), sends=signals))),
            (2, lambda: parallel(reader, sequence(*[step(self._name(), self._ms(), sends=[it]) for it in signals]))),
        )

    def _send_later(self, message):
        self.messages.append((message, self._dice.randint(0, self._dice.choice([50, 400, 1500]))))

    def _one_of(self, *options):
        weights, makers = zip(*options)
        return self._dice.choices(makers, weights)[0]()

    def _name(self):
        return f"n{next(self._numbers)}"

    def _ms(self):
        return self._dice.randint(0, self._dice.choice([0, 0, 30, 30, 200]))

    def _chance(self, probability):
        return self._dice.random() < probability
