"""`run.cmd` of the projects of `steadfast init`, with Python and Node.js for Windows. It installs packages from the registries."""

import shutil

import pytest
from client import PATIENCE, eventually
from wine import EXE, ROOT

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(900)]
RUN = ["cmd", "/c", "run.cmd"]


def init(terminal, language, kind):
    terminal.language = language
    terminal.run(EXE, "init", "--language", language, "--kind", kind)
    if kind == "steps":
        # Under Wine, npm copies this package before the project has compiled it.
        shutil.copytree(ROOT / "clients/workflows/dist", terminal.folder / "vendor/steadfast-workflows/dist")


@pytest.mark.parametrize(("language", "kind"), [("python", "workflow"), ("typescript", "workflow"), ("typescript", "steps")])
def test_a_workflow_runs_passes_its_test_and_replays(terminal, language, kind):
    init(terminal, language, kind)
    assert "Result: Greeted Ada" in terminal.run(*RUN)
    assert not terminal.has_server()
    terminal.run(*RUN, "test")
    assert "The new code fits 1 run" in terminal.run(*RUN, "replay", "--closed")


@pytest.mark.parametrize(("language", "kind"), [("typescript", "job"), ("python", "bullmq"), ("python", "function")])
def test_another_kind_runs_and_passes_its_test(terminal, language, kind):
    init(terminal, language, kind)
    assert "Result: Greeted Ada" in terminal.run(*RUN)
    terminal.run(*RUN, "test")


def test_a_wrong_word_is_refused(terminal):
    terminal.run(EXE, "init", "--kind", "job")
    assert "worker" in terminal.run(*RUN, "wrong", code=2)


def test_ctrl_c_stops_the_projects_server(terminal):
    terminal.run(EXE, "init", "--kind", "job")
    with terminal.start(*RUN, "server") as script:
        script.wait_until(lambda: "Ctrl-C" in script.output())
        assert terminal.has_server()
        script.press_ctrl_c()
        script.child.wait(PATIENCE)
        eventually(lambda: not terminal.has_server())
