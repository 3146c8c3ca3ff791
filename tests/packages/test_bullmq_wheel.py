"""The wheel steadfast-bullmq, in a new environment that has only what the wheel asks for."""

import shutil
import tomllib
import zipfile
from pathlib import Path

import pytest
from client import PATIENCE
from installed import started
from user import ROOT, TOOLS, User, passes

SOURCE = ROOT / "clients/bullmq-python"
NAME = f"steadfast_bullmq-{tomllib.loads((SOURCE / 'pyproject.toml').read_text())['project']['version']}"


@pytest.fixture(scope="module")
def wheel(packages):
    return packages / f"{NAME}-py3-none-any.whl"


@pytest.fixture(scope="module")
def project(wheel, programs, tmp_path_factory):
    user = User(tmp_path_factory.mktemp("bullmq-python"), programs)
    passes(user.run("python3", "-m", "venv", "--without-pip", "venv"))
    passes(user.run(TOOLS / "pip", "--python", "venv/bin/python", "install", "--no-compile", "--find-links", ROOT / "target/wheels", wheel))
    shutil.copy(Path(__file__).with_name("doubler.py"), user.folder)
    return user


def test_it_has_each_module_and_the_licence(wheel):
    with zipfile.ZipFile(wheel) as files:
        names = set(files.namelist())
    modules = {str(file.relative_to(SOURCE / "src")) for file in SOURCE.glob("src/**/*.py")}
    assert {name for name in names if not name.startswith(f"{NAME}.dist-info/")} == modules | {"steadfast_bullmq/py.typed"}
    assert f"{NAME}.dist-info/licenses/LICENSE" in names


def test_a_program_runs_a_job(project, program):
    with started(project, program) as server:
        result = project.run("venv/bin/python", "doubler.py", env={"STEADFAST_JOBS_URL": server.url}, timeout=4 * PATIENCE)
    assert (passes(result), result.stderr) == ("job: 42\n", "")


def test_wrong_arguments_are_errors_of_type(project):
    passes(project.run(TOOLS / "mypy", "--strict", "--python-executable", "venv/bin/python", "doubler.py"))
