"""Random workflows with random crashes. A failure names the seed of its workflow; the first seed of a group also chooses the crashes.

The moments of the crashes depend on the machine, so a failure may need several runs of its group to come again.
"""

import random
import signal

from client import PATIENCE, eventually
from plans import random_plan, walk
from servers import on_one_server

# So many workflows start before each crash.
BATCH = 5


class Troupe:
    """Two workers, and a caller that outlasts all crashes."""

    def __init__(self, stage, dice):
        self.stage, self.dice = stage, dice
        self.workers, self.caller = [stage.worker(), stage.worker()], stage.caller()
        self.results, self.unsent = {}, []

    def start(self, seed):
        run, plan = f"seed_{seed}", random_plan(seed)
        # A worker runs what it starts.
        self.stage.start(self.dice.choice([self.caller, *self.workers]), **{run: plan})
        self.results[run] = self.caller.future("result", id=self.stage.id(run))
        self.unsent += [(run, it["name"]) for it in walk(plan) if it["kind"] == "signal" and not it["timeout"]]

    def send_signals(self, share):
        """A run may have ended without the signal, so the answers do not count."""
        self.dice.shuffle(self.unsent)
        for _ in range(round(len(self.unsent) * share)):
            run, name = self.unsent.pop()
            self.caller.future("signal", id=self.stage.id(run), name=name, value=name)

    def kill_worker(self):
        self.workers.pop(self.dice.randrange(2)).kill()
        self.workers.append(self.stage.worker())

    def stop_worker(self):
        self.workers.pop(self.dice.randrange(2)).stop(grace=self.dice.choice([0, 50, PATIENCE * 1000]))
        self.workers.append(self.stage.worker())

    def kill_node(self, how=signal.SIGKILL):
        self.stage.site.end([self.dice.choice(self.stage.site.nodes)], how)
        self.stage.site.revive()

    def stop_node(self):
        self.kill_node(signal.SIGTERM)

    def kill_worker_and_node(self):
        self.workers.pop(self.dice.randrange(2)).kill()
        self.kill_node()
        self.workers.append(self.stage.worker())

    def check(self):
        self.send_signals(1)
        for run, result in self.results.items():
            self.stage.check(run, result)
        # The history has only the first failure of a task.
        assert [it for it in self.stage.ledger("error") if it["name"] not in ("UnreachableError", "ServerError")] == []


@on_one_server
def test_random_workflows_without_crashes_have_the_expected_results(stage, seeds):
    troupe = Troupe(stage, random.Random(seeds[0]))
    for seed in seeds:
        troupe.start(seed)
        troupe.send_signals(0.5)
    troupe.check()


def test_random_workflows_with_random_crashes_have_the_same_results(stage, seeds):
    dice = random.Random(seeds[0])
    troupe = Troupe(stage, dice)
    crashes = [*[troupe.kill_worker] * 3, *[troupe.stop_worker] * 2, troupe.kill_node, troupe.stop_node, troupe.kill_worker_and_node]
    dice.shuffle(crashes)
    for index, crash in zip(range(0, len(seeds), BATCH), crashes):
        batch = seeds[index : index + BATCH]
        # Each plan executes at least its first step.
        moment = len(stage.ledger("step")) + dice.randint(1, len(batch))
        for seed in batch:
            troupe.start(seed)
        troupe.send_signals(0.5)
        eventually(lambda moment=moment: len(stage.ledger("step")) >= moment, every=0.01)
        crash()
    troupe.check()
