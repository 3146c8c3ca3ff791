"""`tests/prepare`, in a folder of its own, with programs in place of npm and the compiler that note their calls."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest


@pytest.fixture
def clone(tmp_path):
    for folder in ("tests", "bin", "node_modules", "clients/workflows/src", "clients/workflows/dist/cjs"):
        (tmp_path / folder).mkdir(parents=True)
    for file in ("package-lock.json", "clients/workflows/tsconfig.json", "clients/workflows/build.js"):
        (tmp_path / file).write_text("{}")
    for program in ("npm", "node"):
        # The pause gives other copies the time to begin, too.
        (tmp_path / "bin" / program).write_text(f"#!/bin/sh\nsleep 0.2; echo {program} >>calls; test ! -e offline\n")
        (tmp_path / "bin" / program).chmod(0o755)
    shutil.copy(Path(__file__).parents[1] / "prepare", tmp_path / "tests")
    return tmp_path


def prepare(clone):
    return subprocess.Popen([clone / "tests/prepare", "node"], env=os.environ | {"PATH": f"{clone}/bin:{os.environ['PATH']}"})


def calls(clone):
    return (clone / "calls").read_text().split()


def test_of_many_copies_side_by_side_only_one_installs(clone):
    copies = [prepare(clone) for _ in range(4)]
    assert [copy.wait() for copy in copies] == [0] * 4
    assert calls(clone) == ["npm", "node"]


def test_a_failed_install_is_reported_and_is_not_taken_for_done(clone):
    (clone / "offline").touch()
    assert prepare(clone).wait() != 0
    (clone / "offline").unlink()
    assert prepare(clone).wait() == 0
    assert calls(clone) == ["npm", "npm", "node"]


def test_a_changed_lock_file_is_installed(clone):
    assert prepare(clone).wait() == 0
    (clone / "package-lock.json").write_text("{ }")
    assert prepare(clone).wait() == 0
    assert calls(clone).count("npm") == 2
