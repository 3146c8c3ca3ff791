"""Random workflows with random crashes. A failure names the seed of its workflow; the first seed of a group also chooses the crashes.

The moments of the crashes depend on the machine, so a failure may need several runs of its group to come again.
"""

import random
import re

from crew import Crew
from plans import random_plan, walk
from servers import on_one_server

# The warnings about branches that have lost a race, or whose sibling has failed.
LEFTOVERS = re.compile("has ended without waiting for|has ended with unread signals|lost a race")
OUTAGES = ("UnreachableError", "ServerError")


def is_from_an_outage(error):
    """The connection reports a call that it repeats. An activity reports a heartbeat, which is sent only once."""
    is_heartbeat = error["message"].startswith("the server has not taken a report of activity")
    return error["cause" if is_heartbeat else "name"] in OUTAGES


class Troupe(Crew):
    """Two workers with plans that nothing cancels."""

    def __init__(self, stage, dice):
        super().__init__(stage, dice, [stage.worker(), stage.worker()])
        self.results, self.unsent = {}, []

    def start(self, seed):
        run, plan = f"seed_{seed}", random_plan(seed)
        self.stage.start(self.starter(), **{run: plan})
        self.results[run] = self.caller.future("result", id=self.stage.id(run))
        self.unsent += [(run, it["name"]) for it in walk(plan) if it["kind"] == "signal" and not it["timeout"]]

    def send_signals(self, share):
        """A run may have ended without the signal, so the answers do not count."""
        self.dice.shuffle(self.unsent)
        for _ in range(round(len(self.unsent) * share)):
            run, name = self.unsent.pop()
            self.caller.future("signal", id=self.stage.id(run), name=name, value=name)

    def check(self):
        self.send_signals(1)
        for run, result in self.results.items():
            self.stage.check(run, result)
        # The history has only the first failure of a task.
        errors = [it for it in self.stage.ledger("error") if not is_from_an_outage(it)]
        assert [it for it in errors if not LEFTOVERS.search(it["message"])] == []


@on_one_server
def test_random_workflows_without_crashes_have_the_expected_results(stage, seeds):
    troupe = Troupe(stage, random.Random(seeds[0]))
    for seed in seeds:
        troupe.start(seed)
        troupe.send_signals(0.5)
    troupe.check()


def test_random_workflows_with_random_crashes_have_the_same_results(stage, seeds):
    troupe = Troupe(stage, random.Random(seeds[0]))

    def start(batch):
        for seed in batch:
            troupe.start(seed)
        troupe.send_signals(0.5)
        # Each plan executes at least its first step.
        return len(batch)

    troupe.crash_between(seeds, start)
    troupe.check()
