"""`steadfast replay` blames exactly the changes that break a run in a real deploy, and changes nothing itself."""

import subprocess

import pytest
from changes import CHANGES, only
from deploys import OFFICIAL_SDKS, SDK_TESTS, SDKS, WORKERS, blamed

pytestmark = pytest.mark.own_server

FEW = only(
    *("Unchanged", "NotReached", "PatchAdded", "UpdateKept", "SignalledLocal", "SignalledSideEffect", "NeverBegunLocal"),
    *("ActivityRenamed", "ActivityAddedLast", "LocalAddedLast", "TimerRemoved", "BugInThePast", "SignalledBug", "TypeRemoved"),
)


def judge(deploy):
    """Returns the report on the new worker, and the workflow types that this worker then really breaks."""
    deploy.bring_to_rest()
    effects, histories = deploy.effects(), deploy.histories()
    on_old, on_new = deploy.report(deploy.old, file="report-old.json"), deploy.report(deploy.new)
    assert deploy.effects() == effects
    assert [name for name, history in deploy.histories().items() if history != histories[name]] == []

    broken = {name for name, outcome in deploy.for_real().items() if outcome != "completes"}
    assert 0.25 < len(broken) / len(deploy.runs) < 0.75
    assert (on_old["result"], on_old["error"], on_old["findings"]) == ("fits", None, [])
    assert (on_new["result"], on_new["error"], on_new["runs"]) == ("breaks", None, len(deploy.runs))
    return on_new, broken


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
        assert blamed(report) <= broken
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
@pytest.mark.needs("go")
def test_the_go_worker_passes_the_linters():
    assert subprocess.check_output(["gofmt", "-l", WORKERS]) == b""
    subprocess.run(["go", "vet", WORKERS / "worker.go"], cwd=SDK_TESTS / "go", check=True)
