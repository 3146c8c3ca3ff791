"""Plays scenarios, collects their runs with all children and continuations, and applies rules to them."""

import random
import time

from audit import failed_tasks
from client import PATIENCE
from crew import Crew
from google.protobuf.json_format import MessageToDict
from history import attributes
from programs import Rejected
from rules import (
    RULES,
    it_is_reported_as_stuck,
    last_worker_died_at_once,
    no_signal_is_lost,
)
from runs import Run
from scenarios import WORKFLOWS, Scenario


class Trial(Crew):
    def __init__(self, stage, seeds, workers, task_timeout, released=False, workflows=WORKFLOWS):
        super().__init__(stage, random.Random(seeds[0]), workers)
        self._task_timeout, self._kind = task_timeout, {"released": released, "workflows": workflows}
        self._pending, self._chains, self._violations = [], [], []
        self._patience = PATIENCE

    def start(self, seeds):
        """Returns how many steps are sure to begin."""
        scenarios = {f"seed_{seed}": Scenario(seed, self._task_timeout, **self._kind) for seed in seeds}
        for name, scenario in scenarios.items():
            self.check_lives()
            options = self.stage.options(name, scenario.plan, self._task_timeout)
            run_id = self.starter()("start", workflow=scenario.workflow, **options)
            follow = self._follow_until_stuck if scenario.theme == "broken" else self._follow_to_end
            self._pending.append((follow, name, run_id))
            for message, ms in scenario.messages:
                self.caller.future("send", id=options["id"], message=message, ms=ms)
        return sum(it.theme != "any time" for it in scenarios.values())

    def check(self):
        for chain in self.chains():
            for run in chain:
                self.apply(RULES, run)
            self._judge(no_signal_is_lost, chain, chain)
        self.conclude()

    def chains(self):
        """Waits for all scenarios. Returns the runs of each workflow id."""
        self.collect(leave=0)
        return self._chains

    def collect(self, leave):
        """Waits for the oldest scenarios, until only so many are left."""
        while len(self._pending) > leave:
            follow, name, run_id = self._pending.pop(0)
            follow(name, run_id)

    def _follow_to_end(self, name, run_id):
        chain = []
        self._chains.append(chain)
        while run_id:
            run = self._await(name, run_id, lambda it: it.end)
            chain.append(run)
            self.apply([it_replays], run)
            for event in run.of("ChildWorkflowExecutionStarted"):
                child = attributes(event).workflow_execution
                self._follow_to_end(child.workflow_id.removeprefix(self.stage.id("")), child.run_id)
            run_id = run.events[-1].workflow_execution_continued_as_new_event_attributes.new_execution_run_id

    def _follow_until_stuck(self, name, run_id):
        run = self._await(name, run_id, lambda it: it.end or failed_tasks(it.events) or last_worker_died_at_once(it, self))
        self.apply([it_is_reported_as_stuck], run)
        if not run.end:
            self.stage.site.client()("TerminateWorkflowExecution", workflow_execution={"workflow_id": self.stage.id(name)})

    def _await(self, name, run_id, is_ready):
        """After the deadline, it returns the run as it is, so that the rules can say what is wrong."""
        deadline = time.monotonic() + self._patience
        while True:
            self.check_lives()
            run = Run(self.stage, name, run_id)
            if is_ready(run):
                return run
            if time.monotonic() > deadline:
                # The other runs have had the same time.
                self._patience = 0
                return run
            time.sleep(0.5)

    def apply(self, rules, run):
        for rule in rules:
            self._judge(rule, run, [run])

    def _judge(self, rule, subject, runs):
        try:
            rule(subject, self)
        except (AssertionError, Rejected) as error:
            self._violations.append(f"{runs[0].name}: {rule.__name__}: {error}")
            for run in runs:
                (self.stage.folder / f"{run.name}-{run.id}.txt").write_text(run.describe())

    def conclude(self):
        self.check_lives()
        assert not self._violations, "\n".join([f"plans, histories and traces are in {self.stage.folder}", *self._violations])


def it_replays(run, crew):
    run.trace = crew.caller("replay", history={"events": [MessageToDict(it) for it in run.events]})
