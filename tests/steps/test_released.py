"""Random scenarios between the released SDK and this one. The released one is built from the history of the repository."""

import subprocess

import pytest
from client import eventually
from programs import SDK
from rules import (
    a_replay_sees_what_the_worker_saw,
    no_task_fails,
    steps_follow_their_commits,
)
from servers import on_one_server
from stage import TASK_TIMEOUT
from temporalio.api.workflowservice.v1 import GetWorkflowExecutionHistoryResponse
from trial import Trial

ROOT = SDK.parents[1]
CLOSE_COMMANDS = {"Completed": 4, "Failed": 5, "Canceled": 7}

pytestmark = [pytest.mark.nightly, on_one_server]


def build(release, folder):
    archive = subprocess.run(["git", "archive", f"{release}:clients/workflows"], cwd=ROOT, stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)
    (folder / "node_modules").symlink_to(ROOT / "node_modules")
    subprocess.run(["node", ROOT / "node_modules/typescript7/bin/tsc", "--project", folder], check=True)
    return folder


@pytest.fixture(scope="session")
def released(tmp_path_factory):
    return build("c2c4fa9a", tmp_path_factory.mktemp("released"))


@pytest.fixture(scope="session")
def with_flag_1(tmp_path_factory):
    return build("b91c58c1", tmp_path_factory.mktemp("flag-1"))


def it_ends(run, _crew):
    assert run.end in CLOSE_COMMANDS, f"its end is {run.end}"


def the_released_sdk_sees_the_same(run, crew):
    """It does not know the markers of warnings, which change nothing for the code."""
    events = [it for it in run.events if it.marker_recorded_event_attributes.marker_name != "steadfast-warning"]
    page = GetWorkflowExecutionHistoryResponse(history={"events": events}).SerializeToString().hex()
    replayed = crew.caller("replayReleased", workflowId=crew.stage.id(run.name), page=page)
    assert replayed == {"trace": run.trace, "close": CLOSE_COMMANDS.get(run.end)}, "its replay has another trace or end"


def test_histories_of_the_released_sdk_replay_alike(stage, seeds, released):
    trial = Trial(stage, seeds, [stage.worker(sdk=released)], TASK_TIMEOUT, released=True)
    trial.start(seeds)
    for [run] in trial.chains():
        trial.apply([it_ends, a_replay_sees_what_the_worker_saw], run)
    trial.conclude()


def test_histories_with_flag_1_replay_alike(stage, seeds, with_flag_1):
    trial = Trial(stage, seeds, [stage.worker(sdk=with_flag_1)], "120s", workflows={"plan": 2, "strict": 1})
    trial.start(seeds)
    for chain in trial.chains():
        for run in chain:
            trial.apply([a_replay_sees_what_the_worker_saw], run)
    trial.conclude()


def test_runs_of_the_released_sdk_go_on_to_the_same_end(stage, seeds, released):
    trial = Trial(stage, seeds, [], TASK_TIMEOUT, released=True)
    for index in range(0, len(seeds), 10):
        batch = seeds[index : index + 10]
        trial.workers.append(stage.worker(sdk=released))
        trial.start(batch)
        for seed in batch:
            eventually(lambda run=f"seed_{seed}": stage.recorded(run) or stage.recorded(run, "cancelled"))
        trial.take_worker().stop(grace=50)
        trial.workers.append(stage.worker())
        chains = trial.chains()
        trial.take_worker().stop(grace=50)
    for [run] in chains:
        trial.apply([it_ends, no_task_fails, steps_follow_their_commits, a_replay_sees_what_the_worker_saw], run)
    trial.caller = stage.caller(sdk=released)
    for [run] in chains:
        trial.apply([the_released_sdk_sees_the_same], run)
    trial.conclude()


def test_workers_of_both_versions_on_one_queue_leave_no_run_stuck(stage, seeds, released):
    """A released worker may fail the task of a newer run, which then goes to another worker."""
    trial = Trial(stage, seeds, [stage.worker(sdk=released), stage.worker()], TASK_TIMEOUT, released=True)
    for index in range(0, len(seeds), 10):
        trial.start(seeds[index : index + 10])
        # Otherwise a run would stay with the new worker that has it in its cache.
        trial.workers.pop().stop(grace=50)
        trial.workers.append(stage.worker())
    for [run] in trial.chains():
        trial.apply([it_ends, steps_follow_their_commits], run)
    trial.conclude()
