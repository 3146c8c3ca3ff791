"""The tutorials show the projects' files, and their commands do what they say."""

import json
import re
import shlex
import time
from urllib.request import urlopen

import pytest
from projects import RESULT, ROOT, TUTORIALS, Project, init
from windows import Window, no_stall

# The seconds for which the workflow or the function of a project sleeps.
PAUSE = 5
FENCES = {"typescript": "ts", "python": "python"}
BLOCK = re.compile(r"(?:`([^`\n]+)`:\n\n)?```(\w*)\n(.*?)```", re.DOTALL)


def follow_first_steps(commands, parent, language, kind):
    create, enter, run = commands.splitlines()
    program, verb, *arguments = shlex.split(create, comments=True)
    assert (program, verb, run) == ("steadfast", "init", "./run")
    if language == "python":
        arguments += create.split("for Python, add ")[1].split()
    assert init(*arguments, cwd=parent).returncode == 0
    return Project(parent / enter.removeprefix("cd "), language, kind).with_packages()


def is_in_pause(project):
    def get(path):
        with urlopen(project.url + path) as response:
            return json.load(response)

    if project.kind in ("workflow", "steps"):
        workflows = "/api/v1/namespaces/default/workflows"
        ids = [found["execution"]["workflowId"] for found in get(workflows).get("executions", []) if "closeTime" not in found]
        return any("TIMER_STARTED" in str(get(f"{workflows}/{workflow_id}/history")) for workflow_id in ids)
    runs = [run for event in get("/v1/events")["data"] for run in get(f"/v1/events/{event['internal_id']}/runs")["data"]]
    open_runs = [run["run_id"] for run in runs if run["status"] == "Running"]
    return any(step["name"] == "pause" for run in open_runs for step in get(f"/v1/runs/{run}/jobs")["data"])


def interrupt(project):
    """Returns the line that the worker must print afterwards."""
    if project.kind == "job":
        with project.start("start") as script:
            script.prints("Added job")
            script.interrupt()
        return "Hello, Ada!"
    with project.start() as script:
        script.prints("Hello, Ada!")
        # The server and the worker must both have got the signal within the pause.
        with no_stall(PAUSE / 3):
            window = Window(PAUSE / 2, "the wait for the pause")
            while not is_in_pause(project):
                window.check()
                time.sleep(0.05)
            window.check()
            output = script.interrupt()
        assert "Goodbye" not in output
    return "Goodbye, Ada!"


@pytest.mark.parametrize(("language", "kind"), TUTORIALS)
def test_a_reader_gets_what_the_tutorial_says(tmp_path, language, kind):
    page = (ROOT / f"docs/start/first-{kind}.md").read_text()
    blocks = BLOCK.findall(page)
    assert {fence for _, fence, _ in blocks} == {"sh", *FENCES.values()}
    first_steps, restart = [code for _, fence, code in blocks if fence == "sh"]
    project = follow_first_steps(first_steps, tmp_path, language, kind)
    for name, fence, code in blocks:
        if fence == FENCES[language]:
            assert code == (project.folder / name).read_text(), name

    output = project.run()
    assert RESULT in output and RESULT in page
    assert len(output.splitlines()) < 10, output

    expected = interrupt(project)
    assert f"prints `{expected}`" in page
    with project.start(*restart.removeprefix("./run").split()) as script:
        script.prints(expected)
        assert re.findall(r"\w+, Ada!", script.interrupt()) == [expected]


def test_the_project_with_steps_goes_on_after_a_restart_as_its_readme_says(tmp_path):
    project = Project.create(tmp_path, "typescript", "steps").with_packages()
    expected = interrupt(project)
    with project.start("worker") as script:
        script.prints(expected)
        assert re.findall(r"\w+, Ada!", script.interrupt()) == [expected]


def test_the_readme_shows_the_workflow_that_init_writes(tmp_path):
    assert init("hello", cwd=tmp_path).returncode == 0
    assert (tmp_path / "hello/src/workflows.ts").read_text() in (ROOT / "README.md").read_text()
