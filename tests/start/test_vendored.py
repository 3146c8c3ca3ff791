"""The projects that hold a copy of one of our clients install that copy, and nothing that only its own tests need."""

import json
import subprocess

import pytest
from projects import RESULT, ROOT, Project


def files(project):
    """What a user would commit."""
    subprocess.run(["git", "init", "--quiet"], cwd=project.folder, check=True)
    listed = subprocess.check_output(["git", "ls-files", "--others", "--exclude-standard"], cwd=project.folder, text=True)
    return {name: (project.folder / name).read_bytes() for name in listed.splitlines()}


@pytest.mark.parametrize(("language", "kind"), [("typescript", "steps"), ("python", "bullmq")])
def test_the_first_run_needs_only_the_projects_files_and_adds_none(tmp_path, language, kind):
    project = Project.create(tmp_path, language, kind)
    before = files(project)
    output = project.run()
    assert "Installing" in output and RESULT in output and len(output.splitlines()) < 10, output
    assert files(project).keys() - before.keys() <= {"package-lock.json"}
    assert not list(project.folder.glob("**/node_modules/@temporalio"))


def test_the_copy_of_the_small_sdk_has_the_manifest_of_the_package(tmp_path):
    """It cannot be a link, because npm would install the development dependencies too."""
    copy = json.loads((Project.create(tmp_path, "typescript", "steps").folder / "vendor/steadfast-workflows/package.json").read_text())
    package = json.loads((ROOT / "clients/workflows/package.json").read_text())
    assert copy == {key: value for key, value in package.items() if key not in ("scripts", "devDependencies")}


def test_in_typescript_the_job_is_the_project_with_bullmq(tmp_path):
    job, bullmq = (files(Project.create(tmp_path / kind, "typescript", kind)) for kind in ("job", "bullmq"))
    assert job == bullmq and "vendor/steadfast-bullmq/src/index.js" in job
