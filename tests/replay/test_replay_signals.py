"""`steadfast replay` finds the recorded signals that the new code would lose, and no others."""

import pytest
from changes import CHARGE, SHIP, Change, activity, receive, timer
from client import eventually
from deploys import OFFICIAL_SDKS, SLOW_SDKS_AT_NIGHT, Worker, blamed, outcomes_of
from scripts import begin, python_workers, summaries

pytestmark = [pytest.mark.own_server, pytest.mark.slow]

APPROVE, END = receive("approve"), receive("finish")
LATE = [activity("hold"), CHARGE, timer(), APPROVE, END]
# Each run gets the signal `approve`, with a text.
CHANGES = {
    "Kept": Change([APPROVE, END], [APPROVE, END]),
    "Renamed": Change([APPROVE, END, SHIP], [receive("approved"), END, SHIP]),
    "OtherInput": Change([APPROVE, END], [receive("approve", "number"), END]),
    "ReadLater": Change([APPROVE, END], [END, APPROVE]),
    "Buffered": Change(LATE, LATE),
    "Stray": Change([END], [END]),
}


def approved(deploy):
    """The old worker, which runs, and has seen the signals."""
    deploy.bring_to_rest()
    for run in deploy.runs:
        run.signal("approve", "Ann")
    return deploy.old.start(deploy.server.address)


def assert_a_deploy_leaves_waiting(deploy, names):
    with deploy.new.start(deploy.server.address) as process:
        for run in deploy.runs:
            deploy.server.client("ResetStickyTaskQueue", execution=run.execution)
            run.complete_held_activities()
            run.signal("finish", "Bob")
        eventually(lambda: all(run.outcome() == "completes" for run in deploy.runs if run.name not in names))
        assert {name for name, outcome in outcomes_of(process, deploy.runs).items() if outcome == "rests"} == names


@pytest.mark.parametrize("sdk", SLOW_SDKS_AT_NIGHT)
def test_it_blames_the_signals_that_a_deploy_loses(deploy_of, sdk):
    deploy = deploy_of(sdk, CHANGES)
    with approved(deploy) as process:
        outcomes_of(process, deploy.runs)
        beside_old = deploy.report(deploy.new, file="beside-old.json")
    alone = deploy.report(deploy.new)

    lost = {"Renamed"} if sdk in ("typescript", "small") else {"Renamed", "OtherInput"}
    assert_a_deploy_leaves_waiting(deploy, lost)
    assert blamed(beside_old) == lost
    assert "1 of 1 open run of Renamed would lose a signal: the deployed code has a handler for `approve`, and the new code has none." in summaries(beside_old)
    unread = [note for note in beside_old["notChecked"] if "the deployed code has not read" in note]
    assert len(unread) == (sdk not in ("python", "java"))
    # Without the old code, a stray signal looks like one whose handler is gone.
    assert blamed(alone) == lost | {"Stray"}


@pytest.mark.nightly
@pytest.mark.parametrize("sdk", OFFICIAL_SDKS)
def test_it_names_the_signals_that_a_codec_hides(deploy_of, sdk):
    deploy = deploy_of(sdk, {"Renamed": CHANGES["Renamed"]}, CODEC="1")
    with approved(deploy) as process:
        outcomes_of(process, deploy.runs)
    assert "Signals whose handlers the worker does not list, as with a codec or an old SDK: 1 `approve`." in deploy.report(deploy.new)["notChecked"]


@pytest.mark.nightly
def test_a_default_handler_of_typescript(deploy_of):
    deploy = deploy_of("typescript", {"Default": Change([APPROVE, END], [{"op": "onAnySignal"}, END])})
    with approved(deploy) as process:
        outcomes_of(process, deploy.runs)
        assert deploy.report(deploy.new)["findings"] == []


DECLARED = """
import logging
logging.disable()
Approval = make_dataclass("Approval", [("by", str), ("reason", str)] if IS_NEW else [("by", str)])

@workflow.defn(failure_exception_types=[Exception])
class FieldAdded(Base):
    @workflow.signal
    def approve(self, approval: Approval):
        pass

    @workflow.run
    async def run(self):
        await self.end()

@workflow.defn
class Dynamic(Base):
    @workflow.signal(dynamic=True)
    def other(self, name: str, arguments: Sequence[RawValue]):
        pass

    @workflow.run
    async def run(self):
        await self.end()
"""


def test_python_drops_a_signal_without_a_log(deploy_of, server, tmp_path):
    deploy = deploy_of("small", {})
    old, new = python_workers(deploy, DECLARED)
    with old.start(server.address):
        for name in ("FieldAdded", "Dynamic"):
            begin(server.client, name, approve={"by": "Ann"})
    (tmp_path / "sitecustomize.py").write_text("import os; os.environ['NEW'] = '1'")
    # The program's own `sitecustomize` still runs.
    report = deploy.report(Worker(old.command, old.env | {"PYTHONPATH": str(tmp_path)}))
    assert summaries(report) == ["1 of 1 open run of FieldAdded would lose a signal: the new code cannot decode the input of `approve`."]
    assert "reason" in report["findings"][0]["message"]
    assert deploy.report(new, "--allow-lost-signal", "approve")["result"] == "fits"

    python, file = new.command
    without_hook = deploy.report(Worker((python, "-E", file), new.env))
    assert any(note.startswith("The inputs of signals") and note.endswith("2 `approve`.") for note in without_hook["notChecked"])
