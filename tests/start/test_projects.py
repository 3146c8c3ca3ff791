"""Each project in TypeScript and Python runs, passes its test, and has correct types."""

import subprocess

import pytest
from projects import KINDS, PACKAGES, RESULT, ROOT, TEMPLATES, Project


@pytest.mark.parametrize("language", PACKAGES)
def test_the_first_run_installs_the_packages_and_the_second_does_not(tmp_path, language):
    project = Project.create(tmp_path, language, "job")
    first, second = project.run(), project.run()
    assert "Installing" in first and RESULT in first
    assert "Installing" not in second and "Added job 2" in second
    # That is a package which only the tests of steadfast-bullmq need.
    assert not list(project.folder.glob("**/node_modules/bull"))
    subprocess.run(["git", "init", "--quiet"], cwd=project.folder, check=True)
    seen = subprocess.check_output(["git", "status", "--short"], cwd=project.folder, text=True)
    assert not [name for name in (".steadfast", "dist", "__pycache__", *PACKAGES.values()) if name in seen]


@pytest.mark.parametrize(("language", "kind"), TEMPLATES)
def test_its_test_passes_and_ignores_the_users_server(tmp_path, language, kind):
    project = Project.create(tmp_path, language, kind).with_packages()
    output = project.run("test", TEMPORAL_NAMESPACE="missing")
    count = 2 if kind in ("job", "bullmq") else 1
    assert f"pass {count}" in output or f"{count} passed" in output


@pytest.mark.parametrize(
    ("language", "kind", "file"), [("typescript", "job", "src/greet.ts"), ("typescript", "steps", "src/workflows.ts"), ("python", "job", "greet.py")]
)
def test_its_test_fails_for_wrong_code(tmp_path, language, kind, file):
    project = Project.create(tmp_path, language, kind).with_packages()
    project.edit(file, "Greeted", "Ignored")
    assert "Ignored Grace" in project.run("test", code=1)


@pytest.mark.parametrize(("language", "kind"), TEMPLATES)
def test_it_uses_a_running_server_with_a_namespace_and_a_key(tmp_path, secured, language, kind):
    project = Project.create(tmp_path, language, kind).with_packages()
    output = project.run(**secured)
    assert RESULT in output and "/namespaces/shop/" in output
    assert not (project.folder / ".steadfast/steadfast.db").exists()


@pytest.mark.parametrize("kind", [*KINDS, "bullmq"])
def test_python_has_correct_types(tmp_path, kind):
    """TypeScript's are checked by each run."""
    folder = Project.create(tmp_path, "python", kind).with_packages().folder
    mypy = [ROOT / "target/venv/bin/mypy", "--strict", "--cache-dir", ROOT / "target/start/mypy" / kind]
    subprocess.run([*mypy, "--python-executable", ".venv/bin/python", "."], cwd=folder, check=True)


@pytest.mark.parametrize(
    ("language", "kind", "file", "line"),
    [
        ("python", "workflow", "workflows.py", "await workflow.sleep(5)"),
        ("typescript", "workflow", "src/workflows.ts", "await sleep('5s');"),
        ("typescript", "steps", "src/workflows.ts", "await ctx.sleep(pauseMs);"),
    ],
)
def test_its_replay_finds_changed_code(tmp_path, language, kind, file, line):
    project = Project.create(tmp_path, language, kind).with_packages()
    assert "no server answers" in project.run("replay", code=2)
    project.run()
    assert "The new code fits 1 run" in project.run("replay", "--closed")
    project.edit(file, line, "")
    output = project.run("replay", "--closed", code=1)
    assert "at step 2 it started a timer, and the new code runs" in output and f"{file}:" in output
