"""The projects in Go and Java."""

import subprocess

import pytest
from projects import RESULT, Project

pytestmark = pytest.mark.nightly


@pytest.mark.parametrize("kind", ["workflow", "function"])
def test_go(tmp_path, secured, kind):
    project = Project.create(tmp_path, "go", kind)
    assert RESULT in project.run()
    assert RESULT in project.run(**secured)
    assert "ok  \thello" in project.run("test")
    assert subprocess.check_output(["gofmt", "-l", "."], cwd=project.folder) == b""
    subprocess.run(["go", "vet", "./..."], cwd=project.folder, check=True)


def test_java(tmp_path, secured):
    project = Project.create(tmp_path, "java", "workflow")
    project.variables["JAVA_TOOL_OPTIONS"] = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
    assert RESULT in project.run()
    assert RESULT in project.run(**secured)
    assert "Tests run: 1, Failures: 0, Errors: 0, Skipped: 0" in project.run("test")
