"""The lock of the scripts that install the suites' packages."""

import os
import shutil
import subprocess

import pytest
from user import ROOT


@pytest.mark.parametrize("locker", [name for name in ("flock", "perl") if shutil.which(name)])
def test_of_many_copies_side_by_side_only_one_installs(tmp_path, locker):
    for program in (locker, "sleep"):
        (tmp_path / program).symlink_to(shutil.which(program))
    (tmp_path / "prepare").write_text('set -eu; source "$LOCK"; [[ -e installed ]] || { sleep 0.2; echo once >>installed; }')
    env = os.environ | {"PATH": str(tmp_path), "LOCK": str(ROOT / "tests/shared/lock.sh")}
    copies = [subprocess.Popen([shutil.which("bash"), "prepare"], cwd=tmp_path, env=env) for _ in range(4)]
    assert [copy.wait() for copy in copies] == [0] * 4
    assert (tmp_path / "installed").read_text() == "once\n"
