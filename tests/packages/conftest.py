"""The packages, a user who installs them, and that user's app."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from own_server import binary
from user import ROOT, User, link_programs_without_rust, one, passes, xtask


@pytest.fixture(scope="session", autouse=True)
def remove_installs(tmp_path_factory):
    """Each install is a copy of the program, so they are removed even if a test fails."""
    yield
    shutil.rmtree(tmp_path_factory.getbasetemp())
    tmp_path_factory.getbasetemp().mkdir()


@pytest.fixture(scope="session")
def program(tmp_path_factory):
    """The file that each package must hold."""
    if "STEADFAST_PACKAGES" in os.environ:
        return Path(binary())
    # A third of a debug build is symbols, and each package would compress them.
    stripped = tmp_path_factory.mktemp("program") / "steadfast"
    subprocess.run(["strip", "-o", stripped, binary()], check=True)
    return stripped


@pytest.fixture(scope="session")
def packages(program, tmp_path_factory):
    if "STEADFAST_PACKAGES" in os.environ:
        return Path(os.environ["STEADFAST_PACKAGES"])
    folder = tmp_path_factory.mktemp("all packages")
    passes(xtask("dist", "--binary", program, "--out", folder))
    return folder


@pytest.fixture(scope="session")
def programs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("programs")
    link_programs_without_rust(folder)
    return folder


@pytest.fixture
def user(tmp_path, programs):
    return User(tmp_path, programs)


@pytest.fixture(scope="session")
def bullmq_package(packages):
    return one(packages, "steadfast-bullmq-*.tgz")


@pytest.fixture(scope="session")
def app(bullmq_package, programs, tmp_path_factory):
    """A program with a job and a function. Its other packages are links to those of the other suites."""
    user = User(tmp_path_factory.mktemp("app"), programs)
    links = [ROOT / "node_modules" / name for name in ("bullmq", "ws")]
    (user.folder / "package.json").write_text("{}")
    passes(user.run("npm", "install", "--ignore-scripts", bullmq_package, *links))
    (user.folder / "node_modules/inngest").symlink_to(ROOT / "node_modules/inngest")
    return shutil.copy(Path(__file__).with_name("app.mjs"), user.folder)
