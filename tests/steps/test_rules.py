"""The random scenarios of scenarios.py keep the rules of rules.py. A failure names the seed and the rule.

`--first-seed N --seeds 1` plays one again. The moments of crashes and of the caller's messages depend on the machine.
"""

import pytest
from crew import BATCH
from servers import on_one_server
from trial import Trial


@on_one_server
def test_three_workers_keep_the_rules(stage, seeds):
    # No lease runs out, so nothing excuses a repeated step or a missing result.
    trial = Trial(stage, seeds, [stage.worker() for _ in range(3)], task_timeout="120s")
    trial.start(seeds)
    trial.check()


@pytest.mark.nightly
@pytest.mark.parametrize("site", ["one_server", "three_nodes"], indirect=True)
def test_the_rules_hold_with_random_crashes(stage, seeds):
    trial = Trial(stage, seeds, [stage.worker(), stage.worker()], task_timeout="4s")

    def start(batch):
        # With too many runs at once, each commit on a busy machine would come after its timeout.
        trial.collect(leave=2 * BATCH)
        return trial.start(batch)

    trial.crash_between(seeds, start)
    trial.check()
