"""`steadfast replay` blames exactly the changes that break a run in a real deploy, and changes nothing itself."""

import os
import subprocess

import pytest
from changes import CHANGES, only, random_changes
from deploys import OFFICIAL_SDKS, SDK_TESTS, SDKS, WORKERS, blamed

pytestmark = pytest.mark.own_server

FEW = only(
    *("Unchanged", "NotReached", "PatchAdded", "UpdateKept", "SignalledLocal", "SignalledSideEffect", "NeverBegunLocal"),
    *("ActivityRenamed", "ActivityAddedLast", "LocalAddedLast", "TimerRemoved", "BugInThePast", "SignalledBug", "TypeRemoved"),
)


def judge(deploy, broken_share_min=0.25):
    """Returns the report on the new worker, and the workflow types that this worker then really breaks."""
    deploy.bring_to_rest()
    effects, histories = deploy.effects(), deploy.histories()
    on_old, on_new = deploy.report(deploy.old, file="report-old.json"), deploy.report(deploy.new)
    assert deploy.effects() == effects
    assert [name for name, history in deploy.histories().items() if history != histories[name]] == []

    broken = {name for name, outcome in deploy.for_real().items() if outcome != "completes"}
    assert broken_share_min < len(broken) / len(deploy.runs) < 0.75
    assert (on_old["result"], on_old["error"], on_old["findings"]) == ("fits", None, [])
    assert (on_new["result"], on_new["error"], on_new["runs"]) == ("breaks", None, len(deploy.runs))
    # Code may mean to fail at a signal, and no history says whether the old code would. So this is only a notice.
    if "SignalledFails" in broken:
        assert [it["effect"] for it in on_new["findings"] if it["workflowType"] == "SignalledFails"] == ["changes"]
    return on_new, broken - {"SignalledFails"}


@pytest.mark.slow
@pytest.mark.parametrize("sdk", SDKS)
def test_it_blames_what_a_deploy_breaks(deploy_of, sdk):
    deploy = deploy_of(sdk, CHANGES)
    report, broken = judge(deploy)
    assert blamed(report) == broken
    assert min(len(broken), len(deploy.runs) - len(broken)) >= 15
    histories = deploy.histories()
    assert len(histories["LongRenamed"]) > 1000
    assert sum(event.ByteSize() for event in histories["LargeRenamed"]) > 4 << 20


@pytest.mark.slow
@pytest.mark.parametrize("sdk", OFFICIAL_SDKS)
def test_with_a_codec(deploy_of, sdk):
    report, broken = judge(deploy_of(sdk, CHANGES, CODEC="1"))
    assert blamed(report) == broken


@pytest.mark.slow
@pytest.mark.parametrize("sdk", OFFICIAL_SDKS)
def test_with_encoded_failures(deploy_of, sdk):
    report, broken = judge(deploy_of(sdk, FEW, CODEC="failures"))
    if sdk == "go":
        # This worker gets the weaker check, which misses renamed and appended activities (docs/reference/replay.md).
        missed = {"ActivityRenamed", "ActivityAddedLast"}
        assert (blamed(report), broken & missed) == (broken - missed, missed)
        assert any("weaker" in note for note in report["notChecked"])
    else:
        assert blamed(report) == broken


@pytest.mark.slow
@pytest.mark.parametrize("sdk", OFFICIAL_SDKS)
def test_with_a_worker_that_fails_the_workflow_instead_of_the_task(deploy_of, sdk):
    deploy = deploy_of(sdk, FEW, FAIL_ON_NONDETERMINISM="1")
    report, broken = judge(deploy)
    assert blamed(report) == broken
    assert "fails" in [run.outcome() for run in deploy.runs]


@pytest.mark.nightly
@pytest.mark.parametrize("sdk", SDKS)
def test_random_changes(deploy_of, sdk):
    report, broken = judge(deploy_of(sdk, random_changes(int(os.environ.get("STEADFAST_FUZZ_FROM", "1")), 100)), broken_share_min=0.1)
    assert blamed(report) == broken


@pytest.mark.nightly
@pytest.mark.needs("go")
def test_the_go_worker_passes_the_linters():
    assert subprocess.check_output(["gofmt", "-l", WORKERS]) == b""
    subprocess.run(["go", "vet", WORKERS / "worker.go"], cwd=SDK_TESTS / "go", check=True)
