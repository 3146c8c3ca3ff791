"""Workers of five SDKs, open runs of their old code, and two ways to meet the new code: `steadfast replay`, and a real deploy.

The workers read TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TASK_QUEUE and these variables:

    PROGRAMS                a JSON file with the program of each workflow type (changes.py)
    EFFECTS                 a file, to which each activity, local activity and step appends its name
    CODEC                   `1` encodes payloads with a random nonce; `failures` also encodes the messages and stacks of failures
    FAIL_ON_NONDETERMINISM  `1` fails the workflow instead of its task
    WITHOUT_ACTIVITY        an activity that a worker in JavaScript lacks
"""

import json
import os
import subprocess
import sys
import uuid
from collections import Counter
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path

import grpc
import pytest
import updates
from changes import CHILDREN, HELD, State
from client import PATIENCE, TASK_TIMEOUT, payloads
from history import attributes, event_name, names
from own_server import binary
from process import Process

WORKERS = Path(__file__).resolve().parent / "workers"
SDK_TESTS = WORKERS.parents[1] / "sdk"
TASK_QUEUE = "orders"

# Parameters for tests. The small SDK has neither CODEC nor FAIL_ON_NONDETERMINISM.
OFFICIAL_SDKS = [
    "python",
    "typescript",
    pytest.param("go", marks=[pytest.mark.nightly, pytest.mark.needs("go")]),
    pytest.param("java", marks=[pytest.mark.nightly, pytest.mark.needs("java")]),
]
SDKS = [*OFFICIAL_SDKS, "small"]
# For tests of which the tier ci has time only for the workers that start fast.
SLOW_SDKS_AT_NIGHT = [pytest.param(it, marks=pytest.mark.nightly) if it == "typescript" else it for it in SDKS]
_LACKS = {"python": {"sideEffect"}, "typescript": {"sideEffect"}, "small": {"sideEffect", "onUpdate", "deprecatePatch"}}


@cache
def worker_command(sdk, builds):
    """Builds the worker into the folder `builds`, once."""
    match sdk:
        case "python":
            return sys.executable, WORKERS / "python_worker.py"
        case "small":
            return "node", WORKERS / "small.mjs"
        case "typescript":
            subprocess.run(["node", WORKERS / "typescript/bundle.cjs", builds / "bundle.js"], check=True)
            return "node", WORKERS / "typescript/worker.cjs", builds / "bundle.js"
        case "go":
            subprocess.run(["go", "build", "-o", builds / "worker", WORKERS / "worker.go"], cwd=SDK_TESTS / "go", check=True)
            return (builds / "worker",)
        case "java":
            return "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", _java_classpath(builds), "shop.Main"
    raise ValueError(f"there is no worker for {sdk}")


def _java_classpath(builds):
    listing = builds / "classpath"
    maven = ["mvn", "--quiet", "--batch-mode", "dependency:build-classpath", f"-Dmdep.outputFile={listing}"]
    subprocess.run(maven, cwd=SDK_TESTS / "java", check=True)
    classpath = f"{builds}{os.pathsep}{listing.read_text()}"
    sources = (WORKERS / "java").glob("*.java")
    subprocess.run(["javac", "-proc:none", "-Xlint:all,-path", "-Werror", "-cp", classpath, "-d", builds, *sources], check=True)
    return classpath


@dataclass(frozen=True)
class Worker:
    """`env` has neither an address nor a namespace, because `steadfast replay` must set them."""

    command: tuple
    env: dict

    def start(self, address, namespace="default"):
        return Process(self.command, env={**self.env, "TEMPORAL_ADDRESS": address, "TEMPORAL_NAMESPACE": namespace})


class Run:
    """The current run of the workflow whose id and type are `name`."""

    def __init__(self, client, name):
        self.client, self.name, self.execution = client, name, {"workflow_id": name}

    def start(self):
        fields = {"workflow_type": {"name": self.name}, "task_queue": {"name": TASK_QUEUE}, "workflow_task_timeout": TASK_TIMEOUT}
        self.client("StartWorkflowExecution", workflow_id=self.name, request_id=str(uuid.uuid4()), **fields)

    def signal(self, name, *inputs):
        """Does nothing to a run that new code has ended."""
        try:
            self.client("SignalWorkflowExecution", workflow_execution=self.execution, signal_name=name, input=payloads(*inputs) if inputs else None)
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.NOT_FOUND:
                raise

    def update(self):
        fields = {"request": updates.request("first", "amend"), "wait_policy": {"lifecycle_stage": updates.STAGE + "COMPLETED"}}
        answer = self.client("UpdateWorkflowExecution", workflow_execution=self.execution, **fields)
        assert not answer.outcome.HasField("failure"), answer

    def reset(self):
        """Goes back to the task that has scheduled the last activity."""
        *_, last = (attributes(event) for event in self.history() if event_name(event) == "ActivityTaskScheduled")
        fields = {"workflow_task_finish_event_id": last.workflow_task_completed_event_id, "request_id": str(uuid.uuid4())}
        self.client("ResetWorkflowExecution", workflow_execution=self.execution, reason="a test", **fields)

    def complete_held_activities(self):
        for activity_id in _held(self.history()):
            self.client("RespondActivityTaskCompletedById", workflow_id=self.name, activity_id=activity_id, result=payloads("x"))

    def history(self):
        events, token = [], b""
        while True:
            page = self.client("GetWorkflowExecutionHistory", execution=self.execution, next_page_token=token)
            events += page.history.events
            if not (token := page.next_page_token):
                return events

    def outcome(self):
        """One of stops, fails, completes and rests, or None while the run is busy."""
        events = self.history()
        count = Counter(names(events))
        if count["WorkflowExecutionFailed"]:
            return "fails"
        # A reset also fails a task.
        if any(event_name(event) == "WorkflowTaskFailed" and not attributes(event).new_run_id for event in events):
            return "stops"
        if count["WorkflowExecutionCompleted"]:
            return "completes"
        rests = (
            count["WorkflowTaskScheduled"] == sum(count[f"WorkflowTask{end}"] for end in ("Completed", "Failed", "TimedOut"))
            and count["ActivityTaskScheduled"] <= count["ActivityTaskCompleted"] + len(_held(events))
            and count["TimerStarted"] == count["TimerFired"]
            and count["StartChildWorkflowExecutionInitiated"] == count["ChildWorkflowExecutionCompleted"]
        )
        return "rests" if rests else None


def _held(events):
    activities = (attributes(event) for event in events if event_name(event) == "ActivityTaskScheduled")
    return [activity.activity_id for activity in activities if activity.activity_type.name in HELD]


def outcomes_of(process, runs):
    def settled(run):
        outcome = run.outcome()
        assert outcome, f"{run.name} is still busy"
        return outcome

    return {run.name: process.wait_until(partial(settled, run)) for run in runs}


def _await_rest(process, runs):
    assert outcomes_of(process, runs) == {run.name: "rests" for run in runs}


class Deploy:
    """The workers `old` and `new`, for those of the `changes` that the SDK can express. `switches` are more variables for both."""

    def __init__(self, server, folder, builds, sdk, changes, **switches):
        self.server, self.folder = server, folder
        self.changes = {name: change for name, change in changes.items() if change.operations().isdisjoint(_LACKS.get(sdk, ()))}
        self.runs = [Run(server.client, name) for name in self.changes]
        self._command, self._switches = worker_command(sdk, builds), switches
        self.old = self.worker("old", {name: change.old for name, change in self.changes.items()})
        self.new = self.worker("new", {name: change.new for name, change in self.changes.items() if change.new is not None})
        (folder / "effects").touch()

    def worker(self, name, programs):
        path = self.folder / f"{name}.json"
        path.write_text(json.dumps(CHILDREN | programs))
        inherited = {key: value for key, value in os.environ.items() if not key.startswith(("STEADFAST_", "TEMPORAL_"))}
        own = {"TASK_QUEUE": TASK_QUEUE, "PROGRAMS": str(path), "EFFECTS": str(self.folder / "effects")}
        return Worker(self._command, inherited | own | self._switches)

    def effects(self):
        return (self.folder / "effects").read_text().splitlines()

    def histories(self):
        return {run.name: run.history() for run in self.runs}

    def _runs_in(self, *states):
        return [run for run in self.runs if self.changes[run.name].state in states]

    def bring_to_rest(self):
        """Brings one run of each change to its state, with the old worker. Afterwards, no worker runs."""
        begun = self._runs_in(*set(State) - {State.NEVER_BEGUN})
        with self.old.start(self.server.address) as process:
            for run in begun:
                run.start()
            _await_rest(process, begun)
            for run in self._runs_in(State.UPDATED):
                run.update()
            for run in self._runs_in(State.RESET):
                run.reset()
            _await_rest(process, self._runs_in(State.UPDATED, State.RESET))
        # Otherwise the next task would wait for the dead worker, and its timeout would change the history.
        for run in begun:
            self.server.client("ResetStickyTaskQueue", execution=run.execution)
        for run in self._runs_in(State.JUST_RESET):
            run.reset()
        for run in self._runs_in(State.SIGNALLED):
            run.signal("proceed")
        for run in self._runs_in(State.NEVER_BEGUN):
            run.start()

    def replay(self, worker, *options):
        """Runs `steadfast replay`, and returns the completed process."""
        command = [binary(), "replay", "--address", self.server.address, "-n", "default", *options, "--", *worker.command]
        return subprocess.run(command, env=worker.env, capture_output=True, text=True, timeout=PATIENCE, check=False)

    def report(self, worker, *options, file="report.json"):
        """The JSON of `steadfast replay`, which must agree with the exit code. The folder keeps it, and the standard error."""
        done = self.replay(worker, "-o", "json", *options)
        (self.folder / file).write_text(done.stdout)
        (self.folder / file).with_suffix(".log").write_text(done.stderr)
        assert done.stdout, done.stderr
        report = json.loads(done.stdout)
        assert done.returncode == {"fits": 0, "breaks": 1, "incomplete": 2}[report["result"]], done.stderr
        return report

    def for_real(self):
        """Deploys the new worker, and returns the outcome of each run: stops, fails or completes. The folder keeps them."""
        # No program waits for this signal. The Go SDK overlooks some changes in a task that ends the run.
        for run in self.runs:
            run.signal("wake")
        with self.new.start(self.server.address) as process:
            outcomes = outcomes_of(process, self.runs)
            resting = [run for run in self.runs if outcomes[run.name] == "rests"]
            for run in resting:
                run.complete_held_activities()
            outcomes_of(process, resting)
            for run in resting:
                run.signal("finish")
            outcomes |= outcomes_of(process, resting)
        (self.folder / "outcomes.json").write_text(json.dumps(outcomes, indent=2))
        assert not [name for name, outcome in outcomes.items() if outcome == "rests"]
        return outcomes


def blamed(report):
    """The workflow types that would break. The effect `changes` is only a notice."""
    return {finding["workflowType"] for finding in report["findings"] if finding["effect"] != "changes"}
